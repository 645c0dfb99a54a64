package serve

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"time"

	"rollcall/cluster/gossip"
	"rollcall/cluster/peers"
	"rollcall/cluster/topology"
	"rollcall/cmd/settings"
)

// Verify joins all that is wrong with the settings and the files that they name, each with its line or
// variable. It opens no port and no store, and asks no issuer.
func (s *Flags) Verify(ctx context.Context) error {
	dev, err := s.mode()
	all := []error{
		err, s.checkName(), s.checkLimits(), checkListener("--listen", s.Listen), checkListener("--admin-listen", s.AdminListen),
		errorOf(s.level()), errorOf(s.collector()), errorOf(s.ack()), errorOf(s.base(&net.TCPAddr{})), s.checkCluster(ctx),
		errorOf(readCertificate(s.TLSCert, s.TLSKey)), errorOf(ReadAdminTokens(s.AdminTokenFile)), errorOf(s.proxies()),
	}
	if err == nil && !dev {
		all = append(all, errorOf(s.trust()))
	}
	for i, err := range all {
		all[i] = s.settings.Locate(err)
	}
	return errors.Join(all...)
}

func errorOf[T any](_ T, err error) error { return err }

func (s *Flags) checkLimits() error {
	flag := ""
	switch {
	case s.MaxSockets < 1:
		flag = "--max-sockets"
	case s.PerAddress < 1:
		flag = "--max-sockets-per-address"
	case s.Handshakes < 1:
		flag = "--max-handshakes"
	default:
		return nil
	}
	return fmt.Errorf("%s is at least 1", flag)
}

func checkListener(flag, address string) error {
	_, port, err := net.SplitHostPort(address)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err != nil && address != "" {
		return fmt.Errorf("%s %q is not host:port, as 127.0.0.1:8080", flag, address)
	}
	return nil
}

func (s *Flags) checkCluster(ctx context.Context) error {
	c, err := s.ClusterFlags.Config(ctx)
	switch {
	case err != nil || c == nil:
		return err
	case c.Roles&topology.Gateway != 0 && s.PublicURL == "" && everyAddress(s.Listen):
		return s.errPublicURL()
	case c.Secrets == "":
		return nil
	}
	if _, err = peers.LoadCredentials(c.Secrets, c.Name, slog.New(slog.DiscardHandler), time.Now); err == nil {
		err = gossip.CheckKeys(filepath.Join(c.Secrets, "gossip.keys"))
	}
	if err != nil {
		return fmt.Errorf("--secrets: %w", err)
	}
	return nil
}

// Warnings are about settings that work and are hardly meant.
func (s *Flags) Warnings() []string {
	warnings := append(s.settings.Typos(s.input.Environ), s.issuerWarnings()...)
	if s.AdminListen != "" && !loopback(s.AdminListen) && s.AdminTokenFile == "" {
		warnings = append(warnings, "whoever reaches --admin-listen can take a backup and drain the node: give --admin-token-file")
	}
	if c, _ := readCertificate(s.TLSCert, s.TLSKey); c != nil && expired(c) { // Verify has the error
		warnings = append(warnings, "--tls-cert has expired, so clients refuse it: renew it")
	}
	for _, one := range s.settings {
		if one.Name == "reset-data" && s.ResetData && one.Source != settings.CommandLine {
			warnings = append(warnings, one.Source+": reset-data moves the store aside at every start: remove it after one")
		}
	}
	return warnings
}
