package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"rollcall/cluster/gossip"
	"rollcall/cluster/peers"
	"rollcall/cluster/topology"
	"rollcall/cmd/cli"
	"rollcall/gateway/front"
	"rollcall/internal/clientrules"
	"rollcall/node"
	"rollcall/persistence/datadir"
)

// Verify returns all errors in the settings and in the files that they name, each with its line or environment
// variable. It opens no port or store and contacts no issuer.
func (s *Flags) Verify(ctx context.Context) error {
	found := errors.Join(
		errorOf(s.mode()), s.checkBlanks(), s.checkName(), s.checkLimits(), checkFeedRetention(s),
		checkListener("--listen", s.Listen), checkListener("--admin-listen", s.AdminListen), checkListener("--redirect-listen", s.RedirectListen),
		s.checkPorts(), s.checkData(),
		errorOf(s.level()), errorOf(s.collector()), errorOf(s.ack()), errorOf(s.base(&net.TCPAddr{})), s.checkCluster(ctx),
		s.checkTLS(publicPair(s)), s.checkTLS(adminPair(s)), s.checkACME(),
		errorOf(ReadAdminTokens(s.AdminTokenFile)), errorOf(s.proxies()), s.checkIssuers(), s.checkOwn(), s.checkUserIDs(),
		s.checkPage(), s.checkLDAP(), errorOf(s.defaults()),
	)
	all := []error{s.mistakes}
	for _, err := range unjoin(found) {
		if !s.settings.Explained(err) {
			all = append(all, s.settings.Locate(err))
		}
	}
	return errors.Join(all...)
}

// unjoin flattens nested results of errors.Join into a list.
func unjoin(err error) (all []error) {
	if err == nil {
		return nil
	}
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok || errors.Join(joined.Unwrap()...).Error() != err.Error() { // keep an error of fmt.Errorf with several %w whole
		return []error{err}
	}
	for _, one := range joined.Unwrap() {
		all = append(all, unjoin(one)...)
	}
	return all
}

func errorOf[T any](_ T, err error) error { return err }

// The range of --feed-retention. Nodes need the feed of the last minutes to repair each other's, and forget the origin
// of a change after 29 days.
const (
	minFeedRetention = 10 * time.Minute
	maxFeedRetention = 28 * 24 * time.Hour
)

func checkFeedRetention(s *Flags) error {
	age := s.FeedRetention
	if age == 0 && s.settings == nil { // a Go program has left the field out, so the default applies
		return nil
	}
	if age < minFeedRetention || age > maxFeedRetention {
		return fmt.Errorf("--feed-retention %s: use a time from 10m to 672h", age)
	}
	return nil
}

func (s *Flags) checkLimits() error {
	atLeastOne := func(flag string, n int) error {
		if n < 1 {
			return fmt.Errorf("%s is at least 1", flag)
		}
		return nil
	}
	var copies error
	if s.MinCopies < 1 || s.MinCopies > topology.Replicas {
		copies = fmt.Errorf("--min-copies %d: a user is held by up to %d nodes, use a number from 1 to %[2]d", s.MinCopies, topology.Replicas)
	}
	var pings error
	if s.PingAfter != 0 && (s.PingAfter < time.Second || s.PingAfter > clientrules.MaxPingAfter) {
		pings = fmt.Errorf("--ping-after %s: use a time from 1s to %s", s.PingAfter, clientrules.MaxPingAfter)
	}
	var reads error
	if s.AppReads != 0 && (s.AppReads < front.MaxRead || s.AppReads > maxAppReads) {
		reads = fmt.Errorf("--max-app-reads %d: it counts users, use a number from %d, which one request may name, to %d", s.AppReads, front.MaxRead, maxAppReads)
	}
	return errors.Join(atLeastOne("--max-sockets", cmp.Or(s.MaxSockets, 1)), atLeastOne("--max-sockets-per-address", s.PerAddress),
		atLeastOne("--max-handshakes", cmp.Or(s.Handshakes, 1)), copies, pings, reads)
}

// maxAppReads is far more than a node can read, and keeps the size of a burst from overflowing.
const maxAppReads = 100_000_000

func (s *Flags) checkTLS(p keyPair) error {
	name := strings.TrimPrefix(p.flag, "--")
	switch { // these two errors do not name the failed flag, or Verify would drop them
	case s.settings.Failed(name+"-cert") && p.key == "":
		return fmt.Errorf("%s-key is missing: a certificate needs its key", p.flag)
	case s.settings.Failed(name+"-key") && p.cert == "":
		return fmt.Errorf("%s-cert is missing: a key needs its certificate", p.flag)
	case (p.cert == "") != (p.key == ""):
		return fmt.Errorf("%[1]s-cert and %[1]s-key belong together", p.flag)
	}
	return errorOf(p.read())
}

// checkIssuers checks the issuers' settings. It fills in a missing audience, so that the other errors are found too.
func (s *Flags) checkIssuers() error {
	if len(s.issuers()) == 0 {
		return nil
	}
	complete := *s
	complete.Audience = cmp.Or(s.Audience, node.Audience)
	return errorOf(complete.trust())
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

// checkPorts refuses two listeners with one address.
func (s *Flags) checkPorts() error {
	var all []error
	listeners := [][2]string{
		{"--listen", s.Listen}, {"--admin-listen", s.AdminListen}, {"--redirect-listen", s.RedirectListen},
		{"--gossip-listen", s.GossipListen}, {"--peer-listen", s.PeerListen},
	}
	for i, one := range listeners {
		for _, earlier := range listeners[:i] {
			if overlap(one[1], earlier[1]) {
				all = append(all, fmt.Errorf("%s %s has the port of %s %s: give each its own", one[0], one[1], earlier[0], earlier[1]))
			}
		}
	}
	return errors.Join(all...)
}

// overlap reports whether two addresses cannot both be listened on. It resolves no name but localhost.
func overlap(a, b string) bool {
	split := func(address string) (string, int) {
		host, service, _ := net.SplitHostPort(address) // checkListener reports these two errors
		port, _ := net.LookupPort("tcp", service)
		if host == "localhost" {
			host = "127.0.0.1"
		}
		return host, port
	}
	hostA, portA := split(a)
	hostB, portB := split(b)
	return portA != 0 && portA == portB && (hostA == hostB || everyAddress(a) || everyAddress(b))
}

func (s *Flags) checkData() error {
	if err := datadir.CheckDir(s.Data); err != nil {
		return fmt.Errorf("--data: %w", err)
	}
	return nil
}

func (s *Flags) checkCluster(ctx context.Context) error {
	all := []error{errorOf(s.ClusterFlags.Config(ctx)), s.checkMembership()}
	if s.wanted() && s.hasRole(topology.Gateway) && s.PublicURL == "" && everyAddress(s.Listen) {
		all = append(all, errPublicURL(s.Listen))
	}
	if s.wanted() && s.Secrets != "" && s.checkSecretFiles() == nil {
		_, err := peers.LoadCredentials(s.Secrets, s.Cluster, slog.New(slog.DiscardHandler), s.certificateTime)
		if err != nil {
			all = append(all, fmt.Errorf("--secrets for --cluster %s: %w", s.Cluster, err))
		}
		if err := gossip.CheckKeys(filepath.Join(s.Secrets, "gossip.keys")); err != nil {
			all = append(all, fmt.Errorf("--secrets: %w", err))
		}
	}
	return errors.Join(all...)
}

// hasRole reports whether the node has the role. It returns true if --roles is invalid, so that no check is skipped.
func (s *Flags) hasRole(role topology.Role) bool {
	roles, err := topology.ParseRoles(s.Roles)
	return err != nil || roles&role != 0
}

// PureGateway reports whether the node stores no users.
func (s *Flags) PureGateway() bool { return !s.hasRole(topology.Presence) }

// clusterWarnings warns of unusable seed files, which may still be filled after the start.
func (s *Flags) clusterWarnings() (warnings []string) {
	for _, seed := range s.Join {
		if path, ok := strings.CutPrefix(seed, "file:"); ok {
			for _, err := range unjoin(errorOf(gossip.ReadSeeds(path))) {
				warnings = append(warnings, fmt.Sprintf("--join %s: %v; a node is not ready until it has reached a member", seed, err))
			}
		}
	}
	return warnings
}

// Warnings returns warnings about settings that are valid but probably unintended.
func (s *Flags) Warnings() []string {
	warnings := slices.Concat(s.settings.Typos(s.input.Environ), s.blankWarnings(), s.modeWarnings(), s.clusterWarnings(), s.acmeWarnings(),
		s.notifyWarnings(), s.issuerWarnings(), s.userIDWarnings(), s.pageWarnings(), s.agentWarnings())
	if s.LDAPURL != "" && s.LDAPTenant == "" && len(s.Tenant) > 1 {
		warnings = append(warnings, "the node has several tenants, so the sync from LDAP will fail: name its tenant with --ldap-tenant")
	}
	if s.DirectoryOn && (len(s.TenantClaim) > 0 || s.ownTokens() && len(s.Issuer) > 0) {
		warnings = append(warnings, `--directory-on has no effect on a node with several tenants: run "rollcall directory on --tenant" for each`)
	}
	for _, p := range []keyPair{publicPair(s), adminPair(s)} {
		if c, _ := p.read(); c != nil && expired(c) { // Verify reports the error
			warnings = append(warnings, p.flag+"-cert has expired, so clients refuse it: renew it")
		}
	}
	for _, one := range s.settings {
		if one.Name == "reset-data" && s.ResetData && one.Source != cli.FromCommandLine {
			warnings = append(warnings, one.Source+": reset-data moves the store aside at every start: remove it after one")
		}
	}
	return warnings
}
