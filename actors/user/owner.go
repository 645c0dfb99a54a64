package user

import (
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/actors/env"
	"rollcall/actors/interest"
	"rollcall/actors/write"
	"rollcall/cluster"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/persistence/users"
	"rollcall/presence"
	"rollcall/presence/shard"
)

// Store reads and writes users. Each method calls done exactly once, from any goroutine.
type Store interface {
	Commit(c users.Commit, announced bool, done func(copies int, err error))
	Load(u presence.UserID, done func(users.Loaded, error))
	LoadWatch(u presence.UserID, endpoint string, done func(presence.Element, bool, error))
	Subscriptions(u presence.UserID, done func([]presence.Element, error))
}

// LocalGateway delivers to the endpoints of this node, which are identified by number. No method may block.
type LocalGateway interface {
	// FanOut delivers a change. The gateway may keep the slice.
	FanOut(c interest.Change, to []uint32)
	// Snapshot delivers the current state to one endpoint. It returns the handle to pass next time.
	Snapshot(to uint32, publisher presence.UserID, h interest.Handle, v presence.Version, s presence.State) interest.Handle
	// Release makes the endpoints register with the publisher again.
	Release(publisher presence.UserID, to []uint32)
	// Alert reports the publisher's first change after its shard has moved.
	Alert(publisher presence.UserID)
}

// Config lists the dependencies of an Owner.
type Config struct {
	*env.Env
	Writes       *write.Stamper
	Store        Store
	Local        LocalGateway
	KeepsHistory bool
	Strict       func() bool // reports whether a change is acknowledged only once several nodes have stored it
	// HostSubscription passes a stored subscription to the host that calls its receiver.
	HostSubscription func(u presence.UserID, subscription presence.Element, fresh bool)
}

// Owner is this node in its role as the owner of users. It creates their actors and holds the state they share.
type Owner struct {
	Config
	gateways  gateways
	holders   holders
	inquiries inquiries
	followers followers
	grace     grace
	joins     atomic.Uint32 // how often members have joined

	hidesNoteData atomic.Bool // a member would drop the data of notes
}

// NewOwner returns an Owner and registers its handlers with the node.
func NewOwner(c Config) *Owner {
	o := &Owner{Config: c, gateways: gateways{env: c.Env, local: c.Local}}
	o.holders.env, o.holders.byName = c.Env, map[string]*holder{}
	o.followers.byTenant = map[presence.TenantID]map[*mailbox.Mailbox]struct{}{}
	o.inquiries.env, o.inquiries.holders = c.Env, &o.holders
	cluster.Handle(c.Node, o.onRegisters)
	c.Node.Spread(new(messages.Registers), "endpoint", o.onEncodedRegisters)
	cluster.Handle(c.Node, o.onReads)
	cluster.Handle(c.Node, o.onInterestDigest)
	cluster.Handle(c.Node, o.onInterestReset)
	return o
}

// load reads a user from the store. It delays done until the policies are known, so that the user is not hidden from
// other tenants while the node waits for the other members' answers.
func (o *Owner) load(u presence.UserID, done func(users.Loaded, error)) {
	o.Store.Load(u, func(l users.Loaded, err error) {
		o.Policies.WhenSynced(func() { done(l, err) })
	})
}

// Wake activates a user, if this node owns it, so that its time-driven changes are announced.
func (o *Owner) Wake(u presence.UserID) error {
	if owner, ok := o.Node.Table().Owner(u.Shard()); !ok || owner.ID != o.Node.ID {
		return nil
	}
	return o.Node.Tell(mailbox.User(u), &messages.Recheck{})
}

// Awake reports whether a user is active on this node. If so, its actor checks for changes that are due.
func (o *Owner) Awake(u presence.UserID) bool { return o.Node.PostActive(mailbox.User(u), tick{}) }

// Merged passes another node's commit to the user's actor, if it is active. It does not block.
func (o *Owner) Merged(c users.Commit) {
	o.Node.PostActive(mailbox.User(c.User), replicatedCommit{c})
}

// onRegisters passes one endpoint's batch of registrations, or of cancellations, on to the actors of the watched users.
// The endpoint repeats registrations that get no answer.
func (o *Owner) onRegisters(_ string, m *messages.Registers, _ func(proto.Message)) {
	o.register(m, len(m.Wanted), slices.Values(m.Wanted))
}

// onEncodedRegisters is like onRegisters for a batch from another node.
func (o *Owner) onEncodedRegisters(body []byte) error {
	m, count, wanted, err := messages.ReadRegisters(body)
	if err == nil {
		o.register(m, count, wanted)
	}
	return err
}

func (o *Owner) register(m *messages.Registers, count int, wanted iter.Seq[*messages.Wanted]) {
	var msg any = &messages.Unregister{Gateway: m.Gateway, Endpoint: m.Endpoint}
	var each []messages.Register
	if !m.Over {
		each = make([]messages.Register, count)
	}
	for w := range wanted {
		u, err := messages.ToUser(w.GetUser())
		if err == nil && !m.Over {
			r := &each[0]
			r.Viewer, r.Gateway, r.Endpoint, r.Have, r.Newest = m.Viewer, m.Gateway, m.Endpoint, w.Have, w.Newest
			r.Content, r.Returning = w.Content, w.Returning
			msg, each = r, each[1:]
		}
		if err != nil || o.Node.Tell(mailbox.User(u), msg) != nil {
			o.Metrics.Dropped.Inc()
		}
	}
}

func (o *Owner) onInterestDigest(_ string, m *messages.InterestDigest, reply func(proto.Message)) {
	o.holders.hear(m.Gateway, undated)
	o.tellLost(nil, o.holders.review())
	var sums *interest.Sums
	if m.Sessions {
		sums = &o.holders.of(m.Gateway).sums
	} else if g := o.gateways.known(m.Gateway); g != nil {
		sums = &g.sums
	}
	reply(interest.Compare(o.Env, m, sums))
}

func (o *Owner) onInterestReset(_ string, m *messages.InterestReset, _ func(proto.Message)) {
	set, err := shard.ParseSet(m.Shards)
	if err != nil {
		o.Metrics.Dropped.Inc()
		return
	}
	if !m.Sessions {
		o.NoteMoved(set) // the gateway repeats its registrations as slowly as after a move
	}
	o.tellDifference(m.Gateway, &set, m.Sessions)
}

// MembersChanged drops the registrations of dead gateways, and starts the grace period of the shards
// that another node may have served.
func (o *Owner) MembersChanged(c cluster.Change) {
	for _, name := range c.Gone {
		o.holders.drop(name)
	}
	o.gateways.forget(c.Gone)
	o.tellLost(c.Gone, o.holders.review())
	owned := o.Node.Owned(o.Node.ID)
	o.NoteMoved(owned) // gateways may still have registrations to repeat from an earlier failure
	o.StartGrace(c.Lost)
	if slices.ContainsFunc(c.New, func(id string) bool { return id != o.Node.ID }) {
		o.StartGrace(owned) // the new members may have newer data, especially after a partition
		o.joins.Add(1)
	}
	hides := !c.Table.AllSpeak(topology.NoteDataProtocol)
	if o.hidesNoteData.Swap(hides) != hides {
		// A rollback has begun or an upgrade has ended. A user who publishes nothing would keep the state from before.
		o.tell(mailbox.Audience{}, tick{})
	}
}

// shardTimes holds one time per shard, in unix ms.
type shardTimes [shard.Count]atomic.Int64

func (t *shardTimes) set(shards shard.Set, at time.Time) {
	for s := range shards.All() {
		t[s].Store(at.UnixMilli())
	}
}

// grace records the reasons for which an owner waits for a user's devices before it announces Offline.
type grace struct {
	until        shardTimes   // the end of each shard's grace period
	handedOverAt atomic.Int64 // when a user was last handed over by or to this node, in unix ms
}

// OwnerGraceTime is how long an owner waits for devices after the previous owner has died or a partition has healed.
// Gateways learn of a death within about a second of each other.
const (
	OwnerGraceTime = 2 * time.Second
	// handoverTimeout is how long an owner waits for a handover that makes no progress.
	handoverTimeout = 10 * time.Second
	ownerGraceCheck = 250 * time.Millisecond
)

// StartGrace starts the grace period of the shards. It gives devices and other nodes time to report before this owner
// announces that a user is Offline.
func (o *Owner) StartGrace(shards shard.Set) { o.grace.until.set(shards, o.Now().Add(OwnerGraceTime)) }

// GraceEnd returns the end of a shard's grace period. It lasts while another member may know of devices that this node
// has not heard of.
func (o *Owner) GraceEnd(shard uint16) time.Time {
	until, now := time.UnixMilli(o.grace.until[shard].Load()), o.Now()
	if now.Before(until) {
		return until
	}
	awaitsHandover := o.grace.handingOver(shard, now) && o.Node.HeldElsewhere(shard)
	if awaitsHandover || o.Node.Isolated() {
		return now.Add(ownerGraceCheck)
	}
	return until
}

// handingOver reports whether the shard's grace period began, or any user was handed over, within handoverTimeout.
func (g *grace) handingOver(shard uint16, now time.Time) bool {
	progress := max(g.until[shard].Load()-OwnerGraceTime.Milliseconds(), g.handedOverAt.Load())
	return now.Sub(time.UnixMilli(progress)) < handoverTimeout
}

// NoteMoved records that gateways may just have lost their registrations with the users of the shards.
func (o *Owner) NoteMoved(shards shard.Set) { o.gateways.movedAt.set(shards, o.Now()) }

// gateways holds the gateway processes that have registrations on this node, by name, and sends to them. An entry is
// created on first use and removed when its process leaves the cluster.
type gateways struct {
	env     *env.Env
	local   LocalGateway
	movedAt shardTimes // when gateways may last have lost their registrations in each shard

	mu     sync.RWMutex
	byName map[string]*gateway
}

func (g *gateways) of(name string) *gateway {
	g.mu.RLock()
	x := g.byName[name]
	g.mu.RUnlock()
	if x != nil {
		return x
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if x = g.byName[name]; x != nil {
		return x
	}
	if g.byName == nil {
		g.byName = map[string]*gateway{}
	}
	x = &gateway{name: name}
	g.byName[name] = x
	return x
}

func (g *gateways) known(name string) *gateway {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.byName[name]
}

func (g *gateways) forget(names []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, n := range names {
		delete(g.byName, n)
	}
}

// release makes endpoints of one gateway register with the publisher again.
func (g *gateways) release(gateway string, publisher presence.UserID, to []uint32) {
	if gateway == g.env.Node.Name {
		g.local.Release(publisher, to)
		return
	}
	g.env.Node.Notify(gateway, &messages.Notify{Publisher: messages.FromUser(publisher), Endpoints: to, Released: true})
}

// gateway is the state that all users on this node share for one gateway process.
type gateway struct {
	name    string
	sums    interest.Sums
	viewers viewers
}

const viewerShards = 64

// viewers maps a gateway's endpoint numbers to the users who own those endpoints. This keeps pointers out of the
// millions of registrations, so the garbage collector need not scan them.
type viewers [viewerShards]struct {
	mu sync.Mutex
	of map[uint32]viewer // keyed by endpoint number
}

type viewer struct {
	id            presence.UserID
	registrations int
}

// add counts one more registration of an endpoint.
func (v *viewers) add(endpoint uint32, id presence.UserID) {
	s := &v[endpoint%viewerShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of == nil {
		s.of = map[uint32]viewer{}
	}
	s.of[endpoint] = viewer{id, s.of[endpoint].registrations + 1}
}

func (v *viewers) remove(endpoint uint32) {
	s := &v[endpoint%viewerShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.of[endpoint]
	if x.registrations--; x.registrations <= 0 {
		delete(s.of, endpoint)
		return
	}
	s.of[endpoint] = x
}

// at returns the user who owns a registered endpoint.
func (v *viewers) at(endpoint uint32) presence.UserID {
	s := &v[endpoint%viewerShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.of[endpoint].id
}
