// Package node assembles a running node from its parts, serves its two listeners, and shuts the parts down in order.
//
//	public listener ─▶ limits ─▶ /v1 /trouter (native)  /v1.0 /beta (Graph)  / (page)
//	                                    └────────────┬───────────┘
//	admin listener ─▶ admin                       front ─▶ actors ─▶ replication ─▶ persistence
//
// It owns the listeners, the node's membership in a cluster, the drain and the background tasks. It never interprets a
// request or a presence.
//
// The package serving decides when a node answers. Close loses no data, because it works from the outside in: it
// stops accepting connections, tells clients to go elsewhere, lets the actors finish, and closes the store.
package node

import (
	"cmp"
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
	"rollcall/cluster/clock"
	"rollcall/cluster/gossip"
	"rollcall/cluster/peers"
	"rollcall/cluster/topology"
	"rollcall/directory/ldapsync"
	"rollcall/gateway/auth"
	"rollcall/gateway/auth/devissuer"
	"rollcall/gateway/claimsync"
	"rollcall/gateway/front"
	"rollcall/gateway/graph"
	"rollcall/gateway/native"
	"rollcall/gateway/signin"
	"rollcall/gateway/usage"
	"rollcall/gateway/webhooks"
	"rollcall/internal/condition"
	"rollcall/internal/logging"
	"rollcall/internal/tracing"
	"rollcall/internal/wheel"
	"rollcall/node/admin"
	"rollcall/node/adminclient"
	"rollcall/node/autotls"
	"rollcall/node/migrate"
	"rollcall/node/roster"
	"rollcall/node/serving"
	"rollcall/persistence"
	"rollcall/persistence/changefeed"
	"rollcall/persistence/replication"
	"rollcall/persistence/table/dirstore"
	"rollcall/persistence/table/policy"
	"rollcall/persistence/table/userids"
)

// Config configures a Node. Server.Public, Store.Dir, Base and one of Verifier and Issuer are required.
type Config struct {
	Server   ServerConfig
	Store    persistence.Config // its Log and Registerer are replaced by the node's
	Base     string             // the node's public URL, such as http://127.0.0.1:8080
	Verifier *auth.Verifier     // if nil, only tokens of Issuer are accepted
	Issuer   *devissuer.Issuer  // enables development mode, which hands out tokens under /dev
	Graph    func(*front.Front) http.Handler
	Page     http.Handler   // serves the web page at /; may be nil
	SignIn   *signin.Config // signs the page's users in; nil in development mode
	Limits   front.Limits
	Agents   AgentPrograms
	Origins  []string       // origins of other web pages that may use the public listener
	Cluster  *ClusterConfig // nil for a standalone node
	Drain    time.Duration  // timeout of a drain; 0 means 30 s
	Ack      int            // number of nodes that must store a change before it is acknowledged; 0 means all replicas
	Notify   []string       // hosts that may receive webhook notifications although their addresses are not public
	Min      int            // changes are refused while fewer nodes than this can store them; 0 for no minimum
	Log      *slog.Logger
	Now      func() time.Time // defaults to time.Now
	Fatal    func(error)      // starts an orderly shutdown after a fatal error and must not block; if nil, the process exits at once

	DirectoryOn bool             // turns on the only tenant's directory, unless it has been turned off
	LDAP        *ldapsync.Config // the server from which the directory is filled; may be nil

	UserIDs       userids.Settings
	DefaultPolicy policy.Defaults
	StoreNames    bool // see front.Config
	PlaceClients  bool // see front.Config

	Handover   time.Duration // how long a drain may last instead of Drain while other members keep taking over its data or clients
	DrainDelay time.Duration // time at the start of a drain during which the node reports not ready but still serves
	PingAfter  time.Duration // see front.Config

	Name        string // the node's name, shown to operators
	Build       Build
	Traces      tracing.Config
	Conditions  *condition.Board // has the results of parts that were created before the node; may be nil
	LogRequests func() bool      // reports whether to log every request; nil means false
}

// Build identifies the version of the program that a node runs.
type Build struct {
	Version  string
	Revision string // the git commit; empty if unknown
}

// String returns the line that --version prints.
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

// Audience is the audience of development tokens.
const Audience = "api://rollcall"

// Node is a running node.
type Node struct {
	PeerCredentials *peers.Credentials // nil if traffic between nodes is not encrypted

	Front *front.Front

	panics     *logging.Panics
	wheel      *wheel.Wheel
	store      *persistence.Store
	replicator *replication.Replicator
	actors     *actors.System
	directory  *dirstore.Service
	migration  *migrate.Migration
	ldap       *ldapsync.Syncer // nil without an LDAP server
	signIns    *claimsync.Recorder
	native     *native.API
	webhooks   *webhooks.Notifier
	feed       *changefeed.Server
	admin      *admin.API
	localToken adminclient.LocalToken
	lastBackup *admin.LastBackup
	page       page
	server     *server
	registry   *prometheus.Registry
	tracer     *tracing.Tracer
	self       topology.Member               // this node as other members see it
	cluster    *membership                   // nil for a standalone node
	gossip     atomic.Pointer[gossip.Gossip] // set when the node has joined; for goroutines that start earlier
	log        *slog.Logger

	host  Host
	clock *clock.Clock
	now   func() time.Time // reads n.clock
	stop  context.CancelFunc
	wg    sync.WaitGroup // counts the goroutines of startTasks
	once  sync.Once
	err   error // the result of Close

	status         status
	movable        atomic.Int64     // see gatewayLoad
	renewer        *autotls.Renewer // nil without automatic HTTPS
	identity       *roster.Keeper
	userIDs        atomic.Pointer[userids.Settings]
	roster         *roster.Roster
	membersChanged chan struct{} // capacity 1; signals that the admitted members have changed

	conditions   *condition.Board
	monitor      *admin.Monitor
	actorMetrics *prometheus.Registry // the part of registry that the actors fill

	deactivations chan struct{} // capacity 1; signals that a person was deactivated
	leavers       leavers

	closing    atomic.Bool
	files      int // the process's limit of open files
	memory     memoryGuard
	clockGuard *clockGuard
	drain      *drain
}

// StartOn is like Start on the given host.
func StartOn(ctx context.Context, h Host, c Config) (*Node, error) {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	n := &Node{host: h, registry: prometheus.NewRegistry(), wheel: wheel.New(wheel.DefaultTick, wheel.DefaultSlots)}
	n.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	n.registry.MustRegister(c.Build.metric())
	background, stop := context.WithCancel(context.Background())
	n.stop = stop
	c.Log = slog.New(namingHandler{c.Log.Handler(), &n.gossip})
	n.log = c.Log
	n.status.current.Store(new(serving.Start()))
	n.renewer = c.Server.Renewer
	n.conditions = cmp.Or(c.Conditions, new(condition.Board))
	n.catchPanics(&c)
	n.wheel.StartBy(context.Background(), n.keepTime(&c))
	if err := n.start(ctx, &c); err != nil {
		closeListeners(&c.Server)
		return nil, errors.Join(err, n.Close())
	}
	n.startTasks(background, &c)
	n.awaitStart(ctx)
	return n, nil
}

// catchPanics creates the handler that logs and counts the panics of the node's goroutines and timers.
func (n *Node) catchPanics(c *Config) {
	lost := prometheus.NewCounter(prometheus.CounterOpts{
		Namespace: "rollcall", Name: "panics_total", Help: "Connections, timers and other single things lost by a panic: bugs.",
	})
	n.registry.MustRegister(lost)
	n.panics = logging.NewPanics(c.Log, lost.Inc, c.Fatal)
	n.wheel.Guard = n.panics.One
}

// keepTime creates the node's clock and returns the time source for the timer wheel. If a test supplies Config.Now, the
// wheel uses real time, because the test's clock may stand still.
func (n *Node) keepTime(c *Config) (ticks func() time.Time) {
	ticks = time.Now
	if c.Now == nil {
		n.clock = clock.New(n.host.Now, c.Log)
		ticks = n.clock.Now
	} else {
		n.clock = clock.New(c.Now, c.Log)
	}
	c.Now, n.now = n.clock.Now, n.clock.Now
	n.clockGuard = newClockGuard(n.clock, n.wheel, c.Log, n.registry)
	return ticks
}

func closeListeners(c *ServerConfig) {
	for _, l := range []net.Listener{c.Public, c.Admin, c.Redirect} {
		if l != nil {
			_ = l.Close() // a second Close is harmless
		}
	}
}

func (n *Node) start(ctx context.Context, c *Config) (err error) {
	if err := n.open(c); err != nil {
		return err
	}
	data := n.actors.Data
	n.migration = migrate.Begin(ctx, migrate.Config{
		Store: n.store, Table: data.Table, Directory: n.directory, Revocations: data.Revocations, Log: c.Log, Now: c.Now,
		Policies: data.Policies, Past: data.Past,
	})
	if c.Verifier == nil {
		if c.Verifier, err = devVerifier(ctx, c); err != nil {
			return err
		}
	}
	ledger := usage.NewLedger(c.Now, n.actors.EachWatched)
	c.Verifier.UseRevocations(n.actors.Data.Revocations)
	c.Verifier.UseAPIKeys(n.actors.Data.Keys)
	c.Verifier.UseRests(n.actors.Data.SignIns.Rests)
	n.connectSignIns(c)
	n.webhooks = webhooks.New(webhooks.Config{
		Usage:  ledger,
		Actors: n.actors, Panics: n.panics, Hosts: c.Notify, Near: c.Issuer != nil, Log: c.Log, Now: c.Now, Registerer: n.registry,
		UserNames: graph.UserNamesBy(c.Verifier), Deactivated: n.deactivated, Successor: n.successor, Serves: n.answers,
	})
	n.Front = front.New(front.Config{
		Webhooks: n.webhooks, Usage: ledger, Directory: n.directory, SignIns: n.signIns,
		Actors: n.actors, Verifier: c.Verifier, Base: c.Base, Now: c.Now, Wheel: n.wheel,
		Log: c.Log, Registerer: n.registry, Limits: c.Limits, Origins: c.Origins, Proxies: c.Server.Proxies, LogRequests: c.LogRequests,
		Unreachable: n.unreachableGateways, PingAfter: c.PingAfter, StoreNames: c.StoreNames, PlaceClients: c.PlaceClients,
	})
	n.feed = changefeed.New(n.store, n.actors.Data.Past, c.Now, followersPerTenant)
	n.feed.Join(changefeed.Peers{
		Node: n.actors.Cluster(), Panics: n.actors.RequestPanics(), Dropped: n.actors.CountDropped,
	})
	n.feed.Register(n.actors.Cluster())
	n.native = native.New(n.Front, n.feed)
	n.page = n.newPage(c)
	n.drain = n.newDrain(c)
	n.admin = n.newAdmin(c)
	n.observe()
	n.watchConditions(c)
	n.files = openFiles()
	n.keepFiles()
	n.warnOfFileLimit(c.Limits.Sockets)
	n.memory.start(n)
	if err := n.join(c); err != nil {
		return err
	}
	n.watchClock()
	n.server = newServer(c, n)
	return n.server.start()
}

func (n *Node) newAdmin(c *Config) *admin.API {
	m := admin.Member{
		ID: n.self.ID, Profile: gossip.Profile{Name: c.Name, Version: c.Build.Version},
		Gossip: n.gossip.Load, Copies: n.replicator.Status, Serves: n.obstacle, Roster: n.roster,
		Identity: n.identity.Identity, Vet: n.identity.Answer, Compared: c.Server.Compared,
	}
	if c.Cluster != nil {
		m.Cluster, m.Peers = c.Cluster.Name, func() []peers.Status { return n.cluster.peers.Status() }
	}
	n.ldap = n.newLDAP(c)
	n.monitor = n.newMonitor(c)
	return admin.New(admin.Config{
		Front: n.Front, Clients: n.native, Store: n.store, Replicas: n.replicator, Backups: n.lastBackup, Drain: n.drain, Registry: n.registry, Panics: n.panics,
		Monitor: n.monitor, Member: m, Program: c.Build.String(), Demo: c.Issuer != nil, Ready: n.ready, LDAP: n.ldap,
		Access: n.adminAccess(c), Settings: c.Server.Settings, Reload: c.Server.Reload, RecentLog: c.Server.RecentLog,
		CheckSettings: c.Server.CheckSettings, PageURL: n.page.url(c), GatewayLoad: n.gatewayLoad,
	})
}

// followersPerTenant is the maximum number of concurrent readers of one tenant's change feed.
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
	if err := n.checkStoredUserIDs(c); err != nil {
		return err
	}
	n.conditions.Watch(n.store.Conditions)
	if err := n.openActors(c); err != nil {
		return err
	}
	n.actors.Data.Table.UseGate(n.answers)
	defaults := c.DefaultPolicy
	defaults.Demo = c.Issuer != nil
	n.actors.Data.Policies.UseDefaults(defaults)
	n.store.LimitFeed(n.actors.Data.Past)
	n.openRoster(c)
	if n.lastBackup, err = admin.LoadLastBackup(n.actors.Data.Table, c.Now, n.registry); err != nil {
		return err
	}
	if err := n.openDirectory(c); err != nil {
		return err
	}
	n.openIdentity(c)
	return nil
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

// observe registers the metrics for readiness, open sockets and socket panics.
func (n *Node) observe() {
	n.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "rollcall", Name: "ready", Help: "1 while /readyz says that the node should get traffic.",
	}, func() float64 {
		if n.ready() != nil {
			return 0
		}
		return 1
	}))
	n.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "rollcall", Name: "sockets", Help: "Open sockets, event streams and followed feeds.",
	}, func() float64 { return float64(n.Front.Conns.Sockets()) }))
	n.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "rollcall", Name: "watched_users", Help: "Users whose changes this gateway gets, for watches, groups and rooms.",
	}, func() float64 { return float64(n.actors.Interest().Publishers) }))
	n.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Namespace: "rollcall", Name: "socket_panics_total", Help: "Socket callbacks that ended in a panic: bugs.",
	}, func() float64 { return float64(n.native.Panics()) }))
}

// Report returns the cluster as this node sees it.
func (n *Node) Report() *admin.ClusterReport { return n.admin.Report() }

// Reconfigure replaces the connection limits and the allowed origins, and reloads the certificates used between nodes.
func (n *Node) Reconfigure(limits front.Limits, origins []string) {
	n.Front.Conns.SetLimits(limits)
	n.Front.SetOrigins(origins)
	n.warnOfFileLimit(limits.Sockets)
	if n.cluster != nil && n.cluster.credentials != nil {
		n.cluster.credentials.Reload()
	}
}

// HasUsers reports whether the node's store holds any user, or a directory any person. An unreadable store counts as empty.
func (n *Node) HasUsers() bool {
	shards, err := n.store.Shards()
	return err == nil && len(shards) > 0 || hasPeople(n.directory)
}

// Registerer returns the node's metrics registry, to which the surrounding program can add metrics.
func (n *Node) Registerer() prometheus.Registerer { return n.registry }

// Close shuts the node down gracefully. It stops accepting connections, tells clients to reconnect elsewhere, leaves
// the cluster, lets the actors finish and closes the store. It takes a few seconds at most, regardless of clients.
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
		n.page.close()
		if n.admin != nil {
			n.admin.Close()
			n.localToken.Remove()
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
