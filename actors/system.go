package actors

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"rollcall/actors/admission"
	"rollcall/actors/endpoint"
	"rollcall/actors/env"
	"rollcall/actors/group"
	"rollcall/actors/handoff"
	"rollcall/actors/interest"
	"rollcall/actors/room"
	"rollcall/actors/trouter"
	"rollcall/actors/user"
	"rollcall/actors/write"
	"rollcall/cluster"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/topology"
	"rollcall/internal/condition"
	"rollcall/internal/logging"
	"rollcall/internal/system"
	"rollcall/internal/tracing"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/persistence/clusterdata"
	"rollcall/persistence/replication"
	"rollcall/persistence/users"
	"rollcall/presence"
	"rollcall/presence/shard"
)

// The minimum rates of background work at one node, per second.
const (
	minHandoffRate = 20 // handoffs of shards that have active users
	minPullRate    = 20 // pages fetched to repair replicas
)

// Store is the storage that the actors use. *replication.Replicator implements it. A method that takes
// a done function calls it exactly once, from any goroutine, and done must not block.
type Store interface {
	// Commit stores a user's changes on the required number of nodes, and passes done the number of
	// copies made so far. If announced is true, the state is a visible change and enters the change feed.
	Commit(c users.Commit, announced bool, done func(copies int, err error))
	// Load reads a user. It asks other nodes first if they may have newer data.
	Load(u presence.UserID, done func(users.Loaded, error))
	LoadWatch(u presence.UserID, endpoint string, done func(presence.Element, bool, error))
	// Subscriptions reads the webhook subscriptions of u, including those that have ended.
	Subscriptions(u presence.UserID, done func([]presence.Element, error))
	CommitPolicy(p presence.Policy, done func(error))
	Policies() ([]presence.Policy, error)
}

// Config configures a System. Joining, Replicator, Revocations, Latest, ClockCovers, Tracer and Fatal are optional.
type Config struct {
	Self        topology.Member // this node's ID, incarnation and roles
	Joining     bool            // if true, the node serves nothing until it gets its first member list
	Seed        uint64          // this node's number in write stamps, which breaks ties; unique in the cluster
	Store       Store
	Replicator  *replication.Replicator // the same as Store if other nodes keep copies; otherwise nil
	Revocations *persistence.Store      // stores the replicated table, except policies; if nil, it is kept only in memory
	Log         *slog.Logger
	Wheel       *wheel.Wheel
	Now         func() time.Time
	Latest      func(now time.Time) time.Time // returns the time of the member whose clock is furthest ahead; if nil, now is used
	Registerer  prometheus.Registerer
	Tracer      *tracing.Tracer
	Limits      trouter.Limits
	Fatal       func(error) // shuts the process down after an unrecoverable error; if nil, the process panics

	// ClockCovers reports whether Latest is not behind another node's time, by a reading that is at most maxAge old. It is
	// nil for a node without a cluster.
	ClockCovers func(node string, maxAge time.Duration) bool
	// MemberAway reports whether a node that stores users is missing. It may be nil, and must not block.
	MemberAway func() bool
}

// System is the facade for the actors of one node and the client for all actors of the cluster. Its
// methods are safe for concurrent use.
type System struct {
	// Data is what the node holds beside its users.
	Data *clusterdata.Data

	env           *env.Env
	node          *cluster.Node
	writes        *write.Stamper
	admission     *admission.Control
	owner         *user.Owner
	gateway       *endpoint.Gateway
	groups        *group.Service
	rooms         *room.History
	interest      *interest.Sync
	sessions      *interest.Sync
	users         user.Client
	tenants       tenantClient
	subscriptions subscriptions
	gained        chan struct{}
	closing       sync.Once
}

// New loads the policies and revocations and starts the node's actor runtime.
func New(c Config) (*System, error) {
	if err := c.Limits.Validate(); err != nil {
		return nil, err
	}
	e := &env.Env{
		Seed: c.Seed, Log: c.Log, Wheel: c.Wheel, Now: c.Now, Latest: c.Latest, Tracer: c.Tracer, Metrics: env.NewMetrics(c.Registerer),
	}
	if e.Latest == nil {
		e.Latest = func(now time.Time) time.Time { return now }
	}
	e.Panics = logging.NewPanics(c.Log, e.Metrics.Panics.Inc, c.Fatal)
	s := &System{env: e, writes: &write.Stamper{Env: e}, gained: make(chan struct{}, 1)}
	s.admission = admission.New(e, func() { s.owner.NoteLoginsQueued() })
	s.rooms = room.NewHistory(e, hasUsers(c.Revocations))
	s.node = s.newNode(c)
	e.Node = s.node
	if err := s.openData(c); err != nil {
		s.node.Close()
		return nil, err
	}
	s.startActors(c)
	if c.Replicator != nil {
		c.Replicator.PacePulls(s.BackgroundGate(minPullRate).Wait)
		c.Replicator.Register(s.node)
		c.Replicator.Start(s.node.TellNode, s.owner.Merged)
	}
	if !c.Joining {
		s.node.SetMembers([]topology.Member{c.Self})
	}
	s.interest.Start()
	s.sessions.Start()
	s.env.Tables.Start()
	return s, nil
}

// newNode creates the cluster node. The node calls none of its hooks before it has members, so the hooks may use fields
// that startActors sets later.
func (s *System) newNode(c Config) *cluster.Node {
	var replicas cluster.Replication
	if c.Replicator != nil {
		replicas = c.Replicator
	}
	return cluster.NewNode(cluster.Config{
		Replicas: replicas,
		Self:     c.Self, Joining: true, Log: c.Log, Wheel: c.Wheel, Now: c.Now, Registerer: c.Registerer, Fatal: c.Fatal,
		Spawn: map[mailbox.Kind]mailbox.Spawn{
			mailbox.UserKind:   func(a mailbox.Address, m *mailbox.Mailbox) actor.Actor { return s.owner.Spawn(a, m) },
			mailbox.TenantKind: spawnTenant(s.env, s.writes),
			mailbox.RoomKind:   func(a mailbox.Address, m *mailbox.Mailbox) actor.Actor { return s.groups.Rooms().Spawn(a, m) },
		},
		Hooks: cluster.Hooks{
			Notify:  func(n *messages.Notify) { s.gateway.Deliverer.OnNotify(n) },
			Control: s.onUnhandled, Changed: s.onMembersChanged, Reregister: s.onLoss,
			Silent:  func(id string) { s.owner.NoteSilent(id) },
			Handoff: handoff.Mover{Env: s.env}.Run, PaceHandoff: s.BackgroundGate(minHandoffRate).Wait,
		},
	})
}

// startActors connects the node's two roles, gateway and owner, to each other and to the cluster.
func (s *System) startActors(c Config) {
	e := s.env
	s.users = user.Client{Env: e, Writes: s.writes, Histories: s.Data.History}
	s.tenants = tenantClient{Env: e, Writes: s.writes}
	s.subscriptions = subscriptions{Env: e, Writes: s.writes}
	s.gateway = endpoint.NewGateway(endpoint.Config{
		Env: e, Writes: s.writes, Admission: s.admission, Limits: c.Limits, LazyLimits: c.Limits.Lazy(), Standalone: !c.Joining && c.ClockCovers == nil,
		CompareSessions: func() { s.sessions.CompareSoon() }, ClockCovers: c.ClockCovers, MemberAway: c.MemberAway,
		LostGateways: func() map[string]int64 { return s.owner.LostGateways() },
	})
	s.groups = group.Start(group.Config{
		Env: e, Observer: &s.gateway.Observer, History: s.rooms, Limits: func() group.Limits { return group.LimitsFor(system.Memory()) },
	})
	s.owner = user.NewOwner(user.Config{
		Env: e, Writes: s.writes, Store: c.Store, Local: &s.gateway.Deliverer, HostSubscription: s.subscriptions.Host,
		KeepsHistory: s.Data.History.Enabled(), Strict: func() bool { return c.Replicator != nil && c.Replicator.Min() > 1 },
	})
	s.interest = interest.NewSync(e, interest.Gateway{
		Sums: s.gateway.Sums(), Busy: s.gateway.Reregistering, Reregister: s.reregister,
	})
	s.sessions = interest.NewSync(e, interest.Gateway{Sums: s.gateway.SessionSums(), Sessions: true, Reregister: s.gateway.Restate})
	cluster.Handle(s.node, s.onServing)
	cluster.Handle(s.node, s.admission.OnBarrier)
	cluster.Handle(s.node, s.subscriptions.OnRelease)
	// While this process was paused, other nodes may have changed any user or table.
	e.Stalls.Start(e.Wheel, e.Now(), func() {
		if c.Replicator != nil {
			c.Replicator.MarkAllOutOfSync()
		}
		s.env.Tables.Restart()
		s.sessions.CompareSoon()
		s.interest.CompareSoon()
		s.gateway.NoteFault()
		e.Metrics.Stalls.Inc()
	})
}

// Close closes every connection with CloseGoingAway and stops the actors. Acknowledged changes are
// already stored; clients send the others again.
func (s *System) Close() {
	s.closing.Do(func() {
		s.interest.Close()
		s.sessions.Close()
		s.env.Tables.Close()
		s.env.Stalls.Close()
		s.groups.Close()
		s.gateway.Close()
		s.node.Close()
		s.gateway.ReleaseWaiters()
		s.Data.History.Close()
	})
}

func (s *System) onMembersChanged(c cluster.Change) {
	s.env.Tables.MembersChanged() // first, so that users who are read again wait for the policies of new members
	s.owner.MembersChanged(c)
	if len(c.Gone) > 0 || len(c.New) > 0 {
		// Registrations can be lost while the members' shard tables differ.
		s.interest.CompareAfter(env.RegisterAgainWithin)
	}
	if len(c.New) > 0 { // it may be back from a partition
		s.gateway.NoteFault()
		s.gateway.NoteNewMembers()
	}
	s.reregister(c.Lost)
	s.groups.Rooms().MembersChanged()
	s.signalGained()
}

func (s *System) signalGained() {
	select {
	case s.gained <- struct{}{}:
	default: // a signal is already pending
	}
}

// onServing handles a member's announcement that it has begun to serve shards without a handoff.
func (s *System) onServing(_ string, m *messages.Serving, _ func(proto.Message)) {
	set, err := shard.ParseSet(m.Shards)
	if err != nil {
		s.CountDropped()
		return
	}
	s.owner.StartGrace(set)
	s.onLoss(set)
}

// onLoss handles a sign that registrations in the shards were lost. The new ones may be lost too, so a comparison follows.
func (s *System) onLoss(shards shard.Set) {
	s.reregister(shards)
	s.interest.CompareSoon()
}

// reregister makes this gateway's endpoints register again with the users of the shards, whose owner may have lost its
// registrations.
func (s *System) reregister(shards shard.Set) {
	s.owner.NoteMoved(shards)
	s.sessions.CompareSoon()
	s.gateway.Reregister(shards)
	s.groups.Rooms().Resync(shards)
}

// onUnhandled receives the messages that have no handler, because their service has not started or
// does not run on this node. It refuses a request, so that the sender does not wait for a timeout.
func (s *System) onUnhandled(_ string, _ proto.Message, reply func(proto.Message)) {
	if reply == nil {
		s.CountDropped()
		return
	}
	reply(messages.StatusOf(messages.ErrClosing))
}

// SetCutOff tells whether this node does not serve for lack of another that stores users. It does not block.
func (s *System) SetCutOff(cutOff bool) { s.owner.SetCutOff(cutOff) }

// Node returns this node's ID, as it appears in endpoint URLs.
func (s *System) Node() string { return s.node.ID }

// Cluster returns this node's connection to the other members.
func (s *System) Cluster() *cluster.Node { return s.node }

// Table returns the current shard table.
func (s *System) Table() *topology.Table { return s.node.Table() }

// Owned returns the shards that this node owns.
func (s *System) Owned() shard.Set { return s.node.Owned(s.node.ID) }

// Hosts reports whether messages for the user's actor are currently handled on this node.
func (s *System) Hosts(u presence.UserID) bool { return s.node.Towards(u.Shard()) == s.node.ID }

// Gained returns a channel that receives a value when this node may have gained shards, or a policy has changed. The
// receiver should then call Wake for each stored user whose presence may be due to change.
func (s *System) Gained() <-chan struct{} { return s.gained }

// Beat returns the width of the grid on which work for clients is done if it can wait.
func (s *System) Beat() time.Duration { return s.gateway.Beat() }

// PausedWithin reports whether this process was stopped, or starved of CPU, within the last d.
func (s *System) PausedWithin(d time.Duration) bool {
	return s.env.Stalls.EndedAfter(time.Now().Add(-d))
}

// Backlog waits until the work that is now queued here and at one other owner is done. It returns how
// long that took, excluding the network's round trip.
func (s *System) Backlog(ctx context.Context) time.Duration { return s.admission.Backlog(ctx) }

// BackgroundGate returns a gate for work that no client waits for. The gate yields to publishes and
// logins, but admits minRate callers per second under any backlog.
func (s *System) BackgroundGate(minRate int) *admission.Gate {
	return s.admission.BackgroundGate(minRate)
}

// Conditions returns the results of the budgets for groups and rooms.
func (s *System) Conditions() []condition.Result { return s.groups.Conditions() }
