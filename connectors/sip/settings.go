// Package sip is the connector for desk phones. It subscribes to the calls of each extension in the directory, as the busy
// lamp of a phone does, and publishes a call source for the extension's owner.
//
// It never stores, logs or publishes who the other party is. It publishes only what the telephone system has just said,
// with a short duration, so a call that nobody confirms ends by itself. It clears a call only after a hang-up or a change
// in the directory, which makes a second process with the same settings harmless.
package sip

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"rollcall/connectors"
	"rollcall/internal/files"
	"rollcall/internal/lazy"
)

// Type is the connector type "sip".
var Type = connectors.Type{Name: "sip", Subject: connectors.Phone, New: func() connectors.Connector {
	return &Connector{Transport: "udp", MaxCall: 4 * time.Hour}
}}

// Connector holds the settings for one telephone system.
type Connector struct {
	Server       string                `yaml:"server" required:""` // host or host:port
	Transport    string                `yaml:"transport"`
	CAFile       string                `yaml:"ca-file"`
	Domain       string                `yaml:"domain"` // the SIP domain; by default the server's host
	User         string                `yaml:"user" required:""`
	AuthUser     string                `yaml:"auth-user"` // the name for digest authentication; by default User
	PasswordFile connectors.SecretFile `yaml:"password-file" required:""`
	Group        string                `yaml:"group"` // limits the connector to the members of a group
	Prefixes     []string              `yaml:"prefixes"`
	MaxCall      time.Duration         `yaml:"max-call"`
}

var (
	hostSyntax     = lazy.Regexp(`^[\w.-]+$`)
	userSyntax     = lazy.Regexp(`^[\w.!~*'()&=+$-]+$`)
	authUserSyntax = lazy.Regexp(`^[\w.!~*'()&=+$@/-]*$`)
)

// Check validates the settings.
func (c *Connector) Check() error {
	_, linkErr := c.linkConfig()
	_, planErr := c.numberPlan()
	errs := []error{linkErr, planErr}
	if !userSyntax().MatchString(c.User) {
		errs = append(errs, connectors.Invalid("user", "%q is not the user part of a SIP address; what follows an @ belongs in the setting domain", c.User))
	}
	if !authUserSyntax().MatchString(c.AuthUser) {
		errs = append(errs, connectors.Invalid("auth-user", "%q contains a character that SIP does not allow", c.AuthUser))
	}
	if c.MaxCall < time.Minute {
		errs = append(errs, connectors.Invalid("max-call", "it must be at least a minute"))
	}
	return errors.Join(errs...)
}

func (c *Connector) numberPlan() (plan numberPlan, err error) {
	for _, text := range c.Prefixes {
		p, err := parsePrefix(text)
		if err != nil {
			return nil, connectors.Invalid("prefixes", "%w", err)
		}
		plan = append(plan, p)
	}
	return plan, nil
}

func (c *Connector) linkConfig() (linkConfig, error) {
	cfg := linkConfig{Transport: strings.ToLower(c.Transport), User: c.User, AuthUser: cmp.Or(c.AuthUser, c.User), Password: c.PasswordFile.Read}
	defaultPort, known := map[string]string{"udp": "5060", "tcp": "5060", "tls": "5061"}[cfg.Transport]
	if !known {
		return cfg, connectors.Invalid("transport", "%q is not udp, tcp or tls", c.Transport)
	}
	server := strings.TrimPrefix(strings.TrimSpace(c.Server), "sip:")
	host, port, err := net.SplitHostPort(server)
	if err != nil {
		host, port = strings.Trim(server, "[]"), defaultPort
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || !validHost(host) {
		return cfg, connectors.Invalid("server", "it must be a host or host:port, such as pbx.example.com:5060")
	}
	cfg.Address, cfg.Domain = net.JoinHostPort(host, port), cmp.Or(c.Domain, host)
	if !validHost(cfg.Domain) {
		return cfg, connectors.Invalid("domain", "%q is not a host name or an IP address", c.Domain)
	}
	if cfg.Transport != "tls" && c.CAFile != "" {
		return cfg, connectors.Invalid("ca-file", "it needs the setting transport: tls")
	}
	cfg.TLS = &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}
	if c.CAFile != "" {
		if cfg.TLS.RootCAs, err = readAuthorities(c.CAFile); err != nil {
			return cfg, connectors.Invalid("ca-file", "%w", err)
		}
	}
	return cfg, nil
}

func validHost(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil || hostSyntax().MatchString(host)
}

func readAuthorities(path string) (*x509.CertPool, error) {
	text, err := files.ReadText(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s contains no certificate in PEM format", path)
	}
	return pool, nil
}
