// Package node assembles a running node from its parts, serves its two listeners, and shuts the parts down in order.
//
//	public listener ─▶ limits ─▶ /v1 /trouter (native)  /v1.0 /beta (Graph)  / (page)
//	                                    └────────────┬───────────┘
//	admin listener ─▶ admin                       front ─▶ actors ─▶ replication ─▶ persistence
//
// It owns the listeners, the node's membership in a cluster, the drain and the background tasks. It never interprets a
// request or a presence.
//
// A node reports ready only when all of its parts serve. Close loses no data, because it works from the outside in: it
// stops accepting connections, tells clients to go elsewhere, lets the actors finish, and closes the store.
package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"rollcall/actors"
	"rollcall/changefeed"
	"rollcall/cluster/clock"
	"rollcall/cluster/gossip"
	"rollcall/cluster/peers"
	"rollcall/cluster/topology"
	"rollcall/gateway/auth"
	"rollcall/gateway/auth/devissuer"
	"rollcall/gateway/front"
	"rollcall/gateway/graph"
	"rollcall/gateway/native"
	"rollcall/gateway/usage"
	"rollcall/gateway/webhooks"
	"rollcall/internal/admin"
	"rollcall/internal/node/guard"
	"rollcall/panics"
	"rollcall/persistence"
	"rollcall/replication"
	"rollcall/tracing"
	"rollcall/wheel"
)

// Config of a Node. Server.Public, Store.Dir, Base and one of Verifier and
// Issuer are required.
type Config struct {
	Server   ServerConfig
	Store    persistence.Config // Log and Registerer are the node's
	Base     string             // public URL, as http://127.0.0.1:8080
	Verifier *auth.Verifier     // nil: the development issuer's tokens alone
	Issuer   *devissuer.Issuer  // development mode: hands out tokens under /dev
	Graph    func(*front.Front) http.Handler
	Page     http.Handler // at /, nil: none
	Limits   front.Limits
	Origins  []string       // of pages, other than the node's own, that may use the public listener
	Cluster  *ClusterConfig // nil: the node is alone
	Drain    time.Duration  // bound of a drain; 0: 30 s
	Ack      int            // nodes that must have stored a change before it is answered; 0: all that hold the user
	Notify   []string       // hosts that may be told of changes though their addresses are not public
	Min      int            // nodes below which changes are refused; 0: none
	Log      *slog.Logger
	Now      func() time.Time // nil: time.Now
	Fatal    func(error)      // ends the process in order, also for the store; must not wait; nil: it ends on the spot

	DrainDelay time.Duration // before a drain, in which the node is not ready and serves all the same

	Name        string // of the node, for operators
	Build       Build
	Traces      tracing.Config
	LogRequests func() bool // whether each request gets a line in the log; nil: no
}

// Build names the program that a node runs.
type Build struct {
	Version  string
	Revision string // the commit; empty: not known
}

// String is the line that --version prints.
func (b Build) String() string {
	commit := ""
	if b.Revision != "" {
		commit = fmt.Sprintf("commit %.12s, ", b.Revision)
	}
	return fmt.Sprintf("rollcall %s (%s%s, %s/%s)", b.Version, commit, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

func (b Build) metric() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "rollcall", Name: "build_info", Help: "Always 1; the labels say which program the node runs.",
		ConstLabels: prometheus.Labels{"version": b.Version, "revision": b.Revision, "goversion": runtime.Version()},
	}, func() float64 { return 1 })
}

// Audience is what development tokens are for.
const Audience = "api://rollcall"

// Node is a running node.
type Node struct {
	Front *front.Front

	panics     *panics.Log
	wheel      *wheel.Wheel
	store      *persistence.Store
	replicator *replication.Replicator
	actors     *actors.System
	native     *native.API
	webhooks   *webhooks.Notifier
	feed       *changefeed.Server
	admin      *admin.API
	server     *server
	registry   *prometheus.Registry
	tracer     *tracing.Tracer
	self       topology.Member               // as others see it
	cluster    *membership                   // nil: the node is alone
	gossip     atomic.Pointer[gossip.Gossip] // set when the node has joined; for goroutines that start earlier
	log        *slog.Logger

	clock *clock.Clock
	now   func() time.Time // the clock's
	stop  context.CancelFunc
	wg    sync.WaitGroup // the wake-up sweep, the disk's guard, the refresh of issuers' keys, the top lists, revocations
	once  sync.Once
	err   error // of Close

	closing    atomic.Bool
	files      int // that the process may have open
	memory     memoryGuard
	clockGuard *guard.Clock
	drain      *drain
}

// Start opens the store and serves. The listeners are the node's from here on.
// When it fails nothing is left running or listening.
func Start(ctx context.Context, c Config) (*Node, error) {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	n := &Node{registry: prometheus.NewRegistry(), wheel: wheel.New(wheel.DefaultTick, wheel.DefaultSlots)}
	n.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	n.registry.MustRegister(c.Build.metric())
	background, stop := context.WithCancel(context.Background())
	n.stop = stop
	c.Log = slog.New(namingHandler{c.Log.Handler(), &n.gossip})
	n.log = c.Log
	n.catchPanics(&c)
	n.wheel.StartBy(context.Background(), n.keepTime(&c))
	if err := n.start(ctx, &c); err != nil {
		closeListeners(&c.Server)
		return nil, errors.Join(err, n.Close())
	}
	n.startTasks(background)
	return n, nil
}

// catchPanics says what becomes of panics.
func (n *Node) catchPanics(c *Config) {
	lost := prometheus.NewCounter(prometheus.CounterOpts{
		Namespace: "rollcall", Name: "panics_total", Help: "Connections, timers and other single things lost by a panic: bugs.",
	})
	n.registry.MustRegister(lost)
	n.panics = panics.New(c.Log, lost.Inc, c.Fatal)
	n.wheel.Guard = n.panics.One
}

// keepTime makes the node's clock and returns the one that timers go by: a test's
// need not go on by itself.
func (n *Node) keepTime(c *Config) (ticks func() time.Time) {
	ticks = time.Now
	if c.Now == nil {
		n.clock = clock.New(time.Now, c.Log)
		ticks = n.clock.Now
	} else {
		n.clock = clock.New(c.Now, c.Log)
	}
	c.Now, n.now = n.clock.Now, n.clock.Now
	n.clockGuard = guard.NewClock(n.clock, n.wheel, c.Log, n.registry)
	return ticks
}

func closeListeners(c *ServerConfig) {
	for _, l := range []net.Listener{c.Public, c.Admin} {
		if l != nil {
			_ = l.Close() // closed twice at worst
		}
	}
}

func (n *Node) start(ctx context.Context, c *Config) (err error) {
	if err := n.open(c); err != nil {
		return err
	}
	if c.Verifier == nil {
		if c.Verifier, err = devVerifier(ctx, c); err != nil {
			return err
		}
	}
	ledger := usage.NewLedger(c.Now, n.actors.EachWatched)
	c.Verifier.UseRevocations(n.actors.Revocations().OfToken)
	n.webhooks = webhooks.New(webhooks.Config{
		Usage:  ledger,
		Actors: n.actors, Panics: n.panics, Hosts: c.Notify, Near: c.Issuer != nil, Log: c.Log, Now: c.Now, Registerer: n.registry,
		UserNames: graph.UserNames,
	})
	n.Front = front.New(front.Config{
		Webhooks: n.webhooks, Usage: ledger,
		Actors: n.actors, Verifier: c.Verifier, Base: c.Base, Now: c.Now, Wheel: n.wheel,
		Log: c.Log, Registerer: n.registry, Limits: c.Limits, Origins: c.Origins, Proxies: c.Server.Proxies, LogRequests: c.LogRequests,
		Unreachable: n.unreachableGateways,
	})
	n.feed = changefeed.New(n.store, followersPerTenant)
	n.feed.Join(changefeed.Peers{
		Node: n.actors.Cluster(), Panics: n.actors.RequestPanics(), Dropped: n.actors.CountDropped,
	})
	n.feed.Register(n.actors.Cluster())
	n.native = native.New(n.Front, n.feed)
	n.drain = n.newDrain(c)
	n.admin = n.newAdmin(c)
	n.observe()
	n.files = openFiles()
	n.keepFiles()
	n.warnOfFileLimit()
	n.memory.start(n)
	if err := n.join(c); err != nil {
		return err
	}
	n.watchClock()
	n.server = newServer(c, n)
	return n.server.start()
}

func (n *Node) newAdmin(c *Config) *admin.API {
	a := admin.Config{
		Front: n.Front, Clients: n.native, Store: n.store, Drain: n.drain, Registry: n.registry, Panics: n.panics,
		ID: n.self.ID, Profile: gossip.Profile{Name: c.Name, Version: c.Build.Version}, Program: c.Build.String(), Demo: c.Issuer != nil,
		Gossip: n.gossip.Load, Copies: n.replicator.Status, Joined: n.joined, Ready: n.readyForClients,
		Tokens: c.Server.AdminTokens, Settings: c.Server.Settings, Reload: c.Server.Reload, RecentLog: c.Server.RecentLog,
	}
	if c.Cluster != nil {
		a.Cluster, a.Peers = c.Cluster.Name, func() []peers.Status { return n.cluster.peers.Status() }
	}
	return admin.New(a)
}

// followersPerTenant bounds who reads a tenant's change feed at once.
const followersPerTenant = 20

func (n *Node) open(c *Config) (err error) {
	store := c.Store
	store.Log, store.Registerer, store.Now = c.Log, n.registry, c.Now
	store.ProbeSyncs = c.Cluster != nil && c.roles()&topology.Presence != 0
	if store.Fatal == nil {
		store.Fatal = c.Fatal
	}
	if n.store, err = persistence.Open(store); err != nil {
		return err
	}
	return n.openActors(c)
}

func devVerifier(ctx context.Context, c *Config) (*auth.Verifier, error) {
	if c.Issuer == nil {
		return nil, errors.New("gateway: neither a verifier of tokens nor a development issuer is configured")
	}
	v, err := auth.New(ctx, auth.Config{Keys: c.Issuer.Keys(), Audience: Audience, Now: c.Now})
	if err != nil {
		return nil, fmt.Errorf("gateway: development issuer: %w", err)
	}
	return v, nil
}

// observe exports readiness, and what the surfaces count by themselves.
func (n *Node) observe() {
	n.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "rollcall", Name: "ready", Help: "1 while /readyz says that the node should get traffic.",
	}, func() float64 {
		if n.readyForClients() != nil {
			return 0
		}
		return 1
	}))
	n.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "rollcall", Name: "sockets", Help: "Open sockets, event streams and followed feeds.",
	}, func() float64 { return float64(n.Front.Conns.Sockets()) }))
	n.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Namespace: "rollcall", Name: "socket_panics_total", Help: "Socket callbacks that ended in a panic: bugs.",
	}, func() float64 { return float64(n.native.Panics()) }))
}

// ready says why the node should get no traffic, nil when it should. A full disk is no
// reason: the disks of a cluster fill together, and reads and watches go on.
func (n *Node) ready() error {
	if n.closing.Load() {
		return errors.New("the node goes away")
	}
	if n.drain.draining() {
		return errors.New("draining")
	}
	if err := n.clockGuard.Err(); err != nil {
		return err
	}
	return n.joined()
}

// readyForClients is ready, and for a gateway that it can check tokens.
func (n *Node) readyForClients() error {
	if err := n.ready(); err != nil || n.self.Roles&topology.Gateway == 0 {
		return err
	}
	return n.Front.Verifier.Ready()
}

// joined says what the node still has to hear from the others.
func (n *Node) joined() error {
	if err := n.cluster.ready(); err != nil {
		return err
	}
	return n.actors.Ready()
}

// Report returns the cluster as this node sees it.
func (n *Node) Report() *admin.ClusterReport { return n.admin.Report() }

// Reconfigure replaces the limits of connections and the origins, and reads the certificates between
// nodes again.
func (n *Node) Reconfigure(limits front.Limits, origins []string) {
	n.Front.Conns.SetLimits(limits)
	n.Front.SetOrigins(origins)
	n.warnOfFileLimit()
	if n.cluster != nil && n.cluster.credentials != nil {
		n.cluster.credentials.Reload()
	}
}

// HasUsers reports whether the node's store holds any user. It is false if the store cannot be read.
func (n *Node) HasUsers() bool {
	shards, err := n.store.Shards()
	return err == nil && len(shards) > 0
}

// Registerer takes metrics of the program around the node.
func (n *Node) Registerer() prometheus.Registerer { return n.registry }

// Close ends the node gracefully: it takes no new connections, tells clients to
// go elsewhere, leaves its cluster, lets the actors finish and closes the store.
// It takes seconds at most, whatever clients do.
func (n *Node) Close() error {
	n.once.Do(func() {
		n.closing.Store(true)
		if n.drain != nil {
			n.drain.stop()
		}
		n.wheel.Stop(&n.memory.timer)
		n.clockGuard.Stop()
		n.stop()
		n.wg.Wait()
		if n.server != nil {
			n.server.stopAccepting()
		}
		if n.native != nil {
			n.native.Close()
		}
		if n.server != nil {
			n.err = n.server.close()
		}
		if n.admin != nil {
			n.admin.Close()
		}
		if n.feed != nil {
			n.feed.Close()
		}
		if n.webhooks != nil {
			n.webhooks.Close()
		}
		n.leave()
		if n.actors != nil {
			n.actors.Close()
		}
		n.err = errors.Join(n.err, n.cluster.close())
		if n.replicator != nil {
			n.replicator.Close()
		}
		n.wheel.Close()
		if n.store != nil {
			n.err = errors.Join(n.err, n.store.Close())
		}
		n.tracer.Close()
	})
	return n.err
}
