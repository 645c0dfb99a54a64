package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"rollcall/cluster/secrets"
	"rollcall/cluster/topology"
	"rollcall/gateway/front"
	"rollcall/gateway/graph"
	"rollcall/internal/condition"
	"rollcall/internal/limit"
	"rollcall/internal/system"
	"rollcall/node"
	"rollcall/persistence"
	"rollcall/persistence/datadir"
)

// Main is a running node, as returned by Start.
type Main struct {
	URL    string // the URL for clients
	Admin  string // the URL of the admin listener, or "" if there is none
	Failed <-chan error

	node    *node.Node
	admin   net.Listener // nil if there is no admin listener
	log     *nodeLog
	live    live
	userIDs *userIDFile
	page    string // the address of the page in production, or "" if it is off
	dev     bool
	drains  bool // the node drains before it stops

	recordRelease func() // acts once
}

// Start checks the flags, opens the store and starts serving. The node writes its log to log.
//
// A start that is refused leaves nothing for the next one. Settings and ports are checked before the data directory is
// touched, the stored data before the first commit, and recordStart waits for the cluster.
func Start(ctx context.Context, s *Flags, log io.Writer) (*Main, error) {
	logs := newLog(s.Log, log)
	logs.Logger = logs.With("node", s.name())
	if err := datadir.Recover(s.Data); err != nil { // first, because the checks read files in that directory
		return nil, err
	}
	if err := cmp.Or(s.Verify(ctx), logs.set(s.LogFlags)); err != nil {
		return nil, err
	}
	dev, err := s.mode()
	if err != nil {
		return nil, err
	}
	cluster, err := s.clusterConfig(ctx)
	if err != nil {
		return nil, err
	}
	ack, err := s.ack()
	if err != nil {
		return nil, err
	}
	failed, fatal := firstFailure()
	c := node.Config{
		Log: logs.Logger, Limits: s.limits(), Origins: s.Origin, Cluster: cluster, Drain: s.DrainTimeout, DrainDelay: s.DrainDelay,
		Handover: s.HandoverTimeout,
		Ack:      ack, Min: s.MinCopies, Fatal: fatal, Notify: s.notifyHosts(), Build: Build(), LogRequests: logs.requests.Load,
		LDAP: s.ldap(), PingAfter: s.PingAfter, StoreNames: s.StoreNames, PlaceClients: s.PlaceClients, Conditions: new(condition.Board),
	}
	c.DefaultPolicy, _ = s.defaults() // Verify has checked it
	limitMemory(c.Log, system.CgroupLimit)
	c.Graph = func(f *front.Front) http.Handler { return graph.New(graph.Config{Front: f, Demo: dev}) }
	c.Store = persistence.Config{Dir: s.Data, NoSync: !s.Fsync, Retention: persistence.Retention{Age: s.FeedRetention}}
	if c.Server, err = s.listen(); err != nil {
		return nil, err
	}
	if c.Base, err = s.base(c.Server.Public.Addr()); err == nil {
		err = s.requirePublicURL(&c)
	}
	m := &Main{URL: c.Base, Failed: failed, log: logs, userIDs: s.newUserIDFile(c.Log), dev: dev, admin: c.Server.Admin}
	m.recordRelease = sync.OnceFunc(func() { s.recordRelease(c.Log) })
	if err == nil {
		err = s.tryClusterPorts(cluster)
	}
	if err == nil {
		m.live.trust, err = s.tokens(ctx, dev, &c)
	}
	if err != nil {
		return nil, errors.Join(err, closeAll(&c.Server))
	}
	m.drains = cluster != nil && s.DrainTimeout > 0 || s.DrainDelay > 0
	if c.SignIn != nil {
		m.page = c.SignIn.URL
		c.Origins = withOrigin(c.Origins, m.page)
	}
	if c.Server.Admin != nil {
		m.Admin = scheme(s.AdminTLSCert != "" || s.adminUsesACME()) + c.Server.Admin.Addr().String()
	}
	if err = m.startNode(ctx, s, c); err != nil {
		return nil, err
	}
	return m, nil
}

// resetData carries out --reset-data, and logs where the store is now.
func (s *Flags) resetData(log *slog.Logger) error {
	if !s.ResetData {
		return nil
	}
	aside, err := persistence.Reset(persistence.Config{Dir: s.Data})
	switch {
	case aside != "":
		log.Warn("--reset-data has moved the store aside, whether or not it was damaged; the node starts empty", "from", s.Data, "to", aside,
			"undo", "stop the node, and replace the new directory with the old one")
	case err == nil:
		log.Info("--reset-data found no store to move aside", "data", s.Data)
	}
	return err
}

// firstFailure returns a channel and a function that sends to it without blocking. The channel keeps the first error.
func firstFailure() (<-chan error, func(error)) {
	failed := make(chan error, 1)
	return failed, func(err error) {
		select {
		case failed <- err:
		default: // an earlier error is already stopping the node
		}
	}
}

func (s *Flags) limits() front.Limits {
	l := front.Limits{Sockets: s.MaxSockets, PerAddress: s.PerAddress, AppReads: s.AppReads}
	if s.Handshakes > 0 {
		l.Handshakes = limit.Rate{Count: s.Handshakes, Per: time.Second, Burst: s.Handshakes}
	}
	return l
}

// ack returns the number of nodes that must store a change before it is acknowledged, or 0 for all replicas.
func (s *Flags) ack() (int, error) {
	if s.Ack == "all" {
		return 0, nil
	}
	n, err := strconv.Atoi(s.Ack)
	if err != nil || n < 1 || n > topology.Replicas {
		return 0, fmt.Errorf("--ack %s: use 1, 2 or all", s.Ack)
	}
	return n, nil
}

// Close ends the node gracefully.
func (m *Main) Close() error {
	m.live.close()
	m.recordStart()
	return m.node.Close()
}

// closeDrained is like Close, but keeps the admin port bound until the store and all other ports are closed. A request
// that arrives meanwhile fails only then, which tells the drain command that the node has ended.
func (m *Main) closeDrained() error {
	defer holdPort(m.admin)()
	return m.Close()
}

// holdPort keeps the port of l bound, even if l is closed, until release is called. It does nothing where that is not
// possible.
func holdPort(l net.Listener) (release func()) {
	if tcp, ok := l.(*net.TCPListener); ok {
		if socket, err := tcp.File(); err == nil {
			return func() { _ = socket.Close() }
		}
	}
	return func() {}
}

func loopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

func (s *Flags) listen() (c node.ServerConfig, err error) {
	c.ProxyProtocol = s.ProxyProtocol
	if c.Proxies, err = s.proxies(); err != nil {
		return c, err
	}
	if c.Public, err = node.Listen(s.Listen); err != nil {
		return c, s.errListen(fmt.Errorf("--listen: %w", err))
	}
	if s.AdminListen != "" {
		if c.Admin, err = node.Listen(s.AdminListen); err != nil {
			return c, errors.Join(s.errListen(fmt.Errorf("--admin-listen: %w", err)), c.Public.Close())
		}
	}
	if s.RedirectListen != "" {
		if c.Redirect, err = node.Listen(s.RedirectListen); err != nil {
			return c, errors.Join(s.errListen(fmt.Errorf("--redirect-listen: %w", err)), closeAll(&c))
		}
	}
	return c, nil
}

// tryClusterPorts returns an error if the node could not use its addresses in the cluster, which it opens only after the store.
func (s *Flags) tryClusterPorts(c *node.ClusterConfig) error {
	if c == nil {
		return nil
	}
	if _, err := net.ResolveUDPAddr("udp", c.GossipAdvertise); err != nil {
		return s.settings.Locate(fmt.Errorf("--gossip-advertise: %w", err))
	}
	release, err := secrets.Ports{Gossip: c.Gossip, Peer: c.Peer}.Listen()
	if err != nil {
		return s.errListen(err)
	}
	release()
	return nil
}

func (s *Flags) errListen(err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		err = fmt.Errorf("%w; stop the program that listens there, or name another port", err)
	}
	return s.settings.Locate(err)
}

func closeAll(c *node.ServerConfig) error {
	err := c.Public.Close()
	for _, l := range []net.Listener{c.Admin, c.Redirect} {
		if l != nil {
			err = errors.Join(err, l.Close())
		}
	}
	return err
}

// scheme returns the beginning of the URL of a listener.
func scheme(hasTLS bool) string {
	if hasTLS {
		return "https://"
	}
	return "http://"
}

// base returns the public URL of the node.
func (s *Flags) base(listening net.Addr) (string, error) {
	if s.PublicURL == "" {
		return scheme(s.TLSCert != "") + listening.String(), nil
	}
	u, err := url.Parse(s.PublicURL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
		return "", fmt.Errorf("--public-url must be a URL such as https://presence.example.com, not %q", s.PublicURL)
	}
	return strings.TrimRight(s.PublicURL, "/"), nil
}

// requirePublicURL returns an error if a gateway in a cluster listens on a wildcard address without --public-url. Other
// nodes need that URL to redirect clients.
func (s *Flags) requirePublicURL(c *node.Config) error {
	host, _, _ := net.SplitHostPort(c.Server.Public.Addr().String()) // a listener's address is always valid
	if c.Cluster == nil || c.Cluster.Roles&topology.Gateway == 0 || s.PublicURL != "" || !net.ParseIP(host).IsUnspecified() {
		return nil
	}
	return errPublicURL(s.Listen)
}

func errPublicURL(listen string) error {
	return fmt.Errorf("--public-url is needed in a cluster with --listen %s: other nodes send clients here", listen)
}
