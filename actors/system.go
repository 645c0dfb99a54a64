package actors

import (
	"log/slog"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"

	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/internal/histories"
	"rollcall/internal/policy"
	"rollcall/internal/replicated"
	"rollcall/internal/revocation"
	"rollcall/messages"
	"rollcall/panics"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/replication"
	"rollcall/tracing"
	"rollcall/trouter"
	"rollcall/wheel"
)

// Config of a System. All fields but Joining, Replicator, Revocations, Latest, Tracer and Fatal are required.
type Config struct {
	Self        topology.Member // this node: id, incarnation and roles
	Joining     bool            // serves nothing before the first list of members
	Seed        uint64          // this node's number in stamps, unique among nodes
	Store       Store
	Replicator  *replication.Replicator // the Store where it has copies on other nodes; nil: it has none
	Revocations *persistence.Store      // keeps those of tokens; nil: they end with the process
	Log         *slog.Logger
	Wheel       *wheel.Wheel
	Now         func() time.Time
	Latest      func(now time.Time) time.Time // the time of the member whose clock is ahead; nil: now
	Registerer  prometheus.Registerer
	Tracer      *tracing.Tracer
	Limits      trouter.Limits
	Fatal       func(error) // ends the process in order; nil: a panic does it
}

// System is the actors of one node and the client for all actors of the
// cluster. Its methods are safe for concurrent use.
type System struct {
	node         *cluster.Node
	seed         uint64
	store        Store
	replicator   *replication.Replicator
	stalls       stalls
	pings        pings
	log          *slog.Logger
	wheel        *wheel.Wheel
	now          func() time.Time
	latest       func(now time.Time) time.Time
	versions     versionSequence
	limits       trouter.Limits
	lazyLimits   trouter.Limits
	metrics      *metrics
	tracer       *tracing.Tracer
	panics       *panics.Log
	tables       *replicated.Sync
	policies     *policy.Policies
	revocations  *revocation.Revocations
	endpoints    endpoints
	reregister   reregistration
	listLimiter  watchListLimiter
	barriers     barriers
	logins       logins
	watchedUsers watchedUsers
	gateways     gateways
	interest     interestSync
	notifier     notifier
	gained       chan struct{}
	handoffs     handoffs
	ownerGrace   ownerGrace
	histories    *histories.Service
	closing      sync.Once

	policyCondition sync.Mutex // held by SetPolicyIf while an owner may be of an earlier release

	registrationPacer registrationPacer
}

// New loads the tenants' policies and starts the actors' engine.
func New(c Config) (*System, error) {
	if err := c.Limits.Validate(); err != nil {
		return nil, err
	}
	s := &System{
		seed: c.Seed, store: c.Store, replicator: c.Replicator, log: c.Log, wheel: c.Wheel, now: c.Now, tracer: c.Tracer,
		limits: c.Limits, lazyLimits: c.Limits.Lazy(), metrics: newMetrics(c.Registerer), gained: make(chan struct{}, 1),
	}
	if s.latest = c.Latest; s.latest == nil {
		s.latest = func(now time.Time) time.Time { return now }
	}
	s.panics = panics.New(c.Log, s.metrics.panics.Inc, c.Fatal)
	s.endpoints.init(s)
	s.handoffs.sys, s.ownerGrace.sys, s.reregister.sys = s, s, s
	s.watchedUsers.init()
	s.logins.init(s)
	s.interest.init(s)
	var replicas cluster.Replication
	if c.Replicator != nil {
		replicas = c.Replicator
	}
	s.node = cluster.NewNode(cluster.Config{
		Replicas: replicas,
		Self:     c.Self, Joining: true, Log: c.Log, Wheel: c.Wheel, Now: c.Now, Registerer: c.Registerer, Fatal: c.Fatal,
		Spawn: map[cluster.Kind]cluster.Spawn{
			cluster.UserKind: func(a cluster.Address, m *cluster.Mailbox) actor.Actor {
				return newUser(s, a.ID, m)
			},
			cluster.TenantKind: func(a cluster.Address, m *cluster.Mailbox) actor.Actor {
				return &tenant{sys: s, id: a.ID.Tenant, mailbox: m}
			},
		},
		Hooks: cluster.Hooks{
			Notify: s.endpoints.onNotify, Control: s.onUnhandled, Changed: s.changed, Reregister: s.reregister.add, Handoff: s.handoffs.run,
			PaceHandoff: s.BackgroundGate(minHandoffRate).Wait,
		},
	})
	if err := s.loadTables(c.Revocations); err != nil {
		s.node.Close()
		return nil, err
	}
	s.handleMessages()
	s.startHistories()
	s.stalls.start(s)
	s.pings.start(s)
	s.registrationPacer.start(s)
	if s.replicator != nil {
		s.replicator.PacePulls(s.BackgroundGate(minPullRate).Wait)
		s.replicator.Register(s.node)
		s.replicator.Start(s.node.TellNode, s.merged)
	}
	if !c.Joining {
		s.node.SetMembers([]topology.Member{c.Self})
	}
	s.interest.start()
	s.tables.Start()
	return s, nil
}

// Node is the name of this node, as in endpoint URLs.
func (s *System) Node() string { return s.node.ID }

// Wake activates a user of this node whose presence changes by itself, so that
// the change is announced. One that another node owns is left to it.
func (s *System) Wake(u presence.UserID) error {
	if owner, ok := s.node.Table().Owner(u.Shard()); !ok || owner.ID != s.node.ID {
		return nil
	}
	return s.node.Tell(cluster.User(u), &messages.Recheck{})
}

// Awake says whether a user is in memory here, and has it look at the clock if
// so.
func (s *System) Awake(u presence.UserID) bool { return s.node.PostActive(cluster.User(u), tick{}) }

// Gained has something in it when this node has come to own shards: stored
// users of theirs need to be woken.
func (s *System) Gained() <-chan struct{} { return s.gained }

// Close ends every connection with "going away", then the engine. Acknowledged changes
// are stored; clients send the others again.
func (s *System) Close() {
	s.closing.Do(func() {
		s.interest.close()
		s.tables.Close()
		s.stalls.close()
		s.pings.close()
		s.registrationPacer.close()
		s.endpoints.closeAll()
		s.node.Close()
		s.endpoints.endAll()
		s.histories.Close()
	})
}
