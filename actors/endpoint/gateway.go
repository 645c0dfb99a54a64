package endpoint

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/actors/admission"
	"rollcall/actors/env"
	"rollcall/actors/interest"
	"rollcall/actors/trouter"
	"rollcall/actors/write"
	"rollcall/cluster"
	"rollcall/cluster/mailbox"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/presence/grant"
	"rollcall/presence/shard"
)

// Config lists the dependencies of a Gateway.
type Config struct {
	*env.Env
	Writes     *write.Stamper
	Admission  *admission.Control
	Limits     trouter.Limits
	LazyLimits trouter.Limits // the queue limits for clients that may delay their acknowledgements
	Standalone bool           // the node has no cluster

	CompareSessions func()                                       // asks for a comparison of SessionSums with the owners; it must not block
	ClockCovers     func(node string, maxAge time.Duration) bool // see actors.Config; may be nil
	MemberAway      func() bool                                  // likewise
	LostGateways    func() map[string]int64                      // as in messages.SessionReport
}

// Gateway is this node in its role as the host of endpoints. Its methods are safe for concurrent use. The methods of
// actors.System that forward to them document the details.
type Gateway struct {
	Config
	Deliverer Deliverer
	Observer  Observer

	endpoints  endpoints
	watched    watchedUsers
	pings      pings
	muted      mutedConns
	grantees   grantees
	reregister reregistration
	pacer      registrationPacer

	sessionSums interest.Sums
	startedAt   time.Time
	faultAt     atomic.Int64 // see NoteFault; the cluster's time in unix ms
	returnedAt  atomic.Int64 // when a returning client has last connected, in unix ms
}

// NewGateway starts a Gateway and registers its handlers with the node.
func NewGateway(c Config) *Gateway {
	g := &Gateway{Config: c, startedAt: c.Now()}
	g.NoteFault() // nothing is known about earlier times
	g.endpoints = endpoints{
		byKey: map[EndpointKey]*endpoint{}, byURL: map[secret]*endpoint{}, perUser: map[presence.UserID][]*endpoint{},
		byNumber: numbered{all: map[uint32]*endpoint{}},
	}
	g.Deliverer = Deliverer{
		env: c.Env, endpoints: &g.endpoints.byNumber, watched: &g.watched, pacer: &g.pacer, observer: &g.Observer,
		relays: relays{running: map[*watchedUser]*relay{}},
	}
	g.reregister = reregistration{env: c.Env, endpoints: &g.endpoints, watched: &g.watched}
	g.Observer = Observer{
		gw: g, wake: make(chan struct{}, 1),
		registrar: registrar{gw: g, viewer: messages.FromUser(interest.ObserverID), number: interest.Observer},
	}
	g.watched.init()
	g.pings.start(c.Env)
	g.muted.start(g)
	g.grantees.start(c.Env)
	g.pacer.start(c.Env, c.Admission.BackgroundGate(MinRegistrationRate))
	cluster.Handle(c.Node, g.onSuperseded)
	cluster.Handle(c.Node, g.onInquiry)
	cluster.HandleAll(c.Node, g.onForwarded, &messages.FindEndpoint{}, &messages.EndpointAck{}, &messages.EndpointWatch{}, &messages.EndpointPublish{})
	return g
}

// tell broadcasts a message to the endpoints of the wanted users. It does not block.
func (g *Gateway) tell(wanted func(presence.UserID) bool, msg any) {
	g.Node.Go(func() {
		var to []*mailbox.Mailbox
		for _, e := range g.endpoints.all() {
			if wanted(e.key.User) {
				to = append(to, e.mailbox)
			}
		}
		g.Node.Broadcast(to, msg)
	})
}

// Close refuses new endpoints and tells the existing ones to close their connections. It needs a running node.
func (g *Gateway) Close() {
	g.pings.close()
	g.grantees.close()
	g.pacer.close()
	for _, e := range g.endpoints.refuse() {
		e.mailbox.PostOwn(connectionMove{})
	}
}

// ReleaseWaiters wakes all callers that wait for an endpoint. Call it once, after the node has stopped its actors.
func (g *Gateway) ReleaseWaiters() {
	for _, e := range g.endpoints.all() {
		e.done() // creates doneChan if it does not exist yet
		close(*e.doneChan.Load())
	}
}

// Reregister makes the endpoints register again with the users of the shards.
func (g *Gateway) Reregister(shards shard.Set) {
	if shards.Len() > 0 {
		g.NoteFault()
	}
	g.Observer.lose(&shards)
	g.reregister.add(shards)
}

// Reregistering reports whether endpoints are waiting for their turn to register again.
func (g *Gateway) Reregistering() bool { return g.pacer.busy() || g.Observer.behind.Load() }

// Sums returns the checksums of this gateway's registrations.
func (g *Gateway) Sums() *interest.Sums { return &g.watched.sums }

// Count returns the numbers of endpoints, of watched users and of watches.
func (g *Gateway) Count() (endpoints, users, watches int) {
	users, watches = g.watched.count()
	return g.endpoints.count(), users, watches
}

// Attach is a client's hello, already authenticated.
type Attach struct {
	Key     EndpointKey
	Device  presence.Device
	Session string                               // the token of the session to resume, or empty
	Ack     uint64                               // the last sequence number received in that session
	Have    map[presence.UserID]presence.Version // the versions that the client already has, which are not sent again
	Conn    Conn
	Grant   *grant.Grant // whom the token may see; nil restricts nothing

	LazyAcks  bool // the client may delay its acknowledgements; see trouter.LazyWindow
	CountList bool // read the stored watch list first, so that Attached.Watching is correct even for a new endpoint
	// UnstoredList makes a new session begin with an empty watch list, which is not stored. A resumed session keeps its
	// kind of list.
	UnstoredList bool

	// Opened is the System.ClusterTime at which the client opened the connection; zero means now. Of two connections of
	// one endpoint, the one opened later wins, regardless of the order of their hellos.
	Opened time.Time
}

// Attached is the answer to a hello.
type Attached struct {
	Address  trouter.Address
	Session  string
	Resumed  bool // the old session continues: watches are unchanged, and unacknowledged batches follow
	Watching int  // the length of the watch list; see Attach.CountList
	LazyAcks bool

	UnstoredList bool
	Names        map[presence.UserID]string // by which the resumed session has watched users; must not be changed
}

// Attach connects a client to its endpoint, creating the endpoint if necessary.
func (g *Gateway) Attach(ctx context.Context, a Attach) (*Link, error) {
	if a.Opened.IsZero() {
		a.Opened = g.Writes.ClusterTime()
	}
	var inherited *storedList
	if a.CountList && !a.UnstoredList {
		inherited = g.inherit(ctx, a.Key)
	}
	for {
		e, err := g.open(a.Key)
		if err != nil {
			return nil, err
		}
		done := make(chan attachResult, 1)
		err = e.mailbox.Post(&attach{Attach: a, inherited: inherited, done: done})
		if errors.Is(err, messages.ErrClosing) && ctx.Err() == nil {
			g.endpoints.forget(e) // the endpoint has just ended, so try again with a new one
			continue
		}
		if err != nil {
			return nil, err
		}
		select {
		case r := <-done:
			return r.link, r.err
		case <-e.done():
			continue
		case <-ctx.Done():
			return nil, messages.ErrTimeout
		}
	}
}

// Endpoint returns a link to the endpoint of u on this gateway that has the given address.
func (g *Gateway) Endpoint(u presence.UserID, a trouter.Address) (*Link, error) {
	if e := g.endpoints.secret(a.Endpoint); e != nil && e.key.User == u && e.address() == a {
		return &Link{endpoint: e}, nil
	}
	return nil, errNoEndpoint
}

var errNoEndpoint = messages.ErrBadID.With("no endpoint of this user has that URL, it may have ended")

// EndpointOf returns a link to the endpoint on this gateway that has the given key.
func (g *Gateway) EndpointOf(k EndpointKey) (*Link, error) {
	e := g.endpoints.keyed(k)
	if e == nil {
		return nil, errNotConnected
	}
	return &Link{endpoint: e}, nil
}

var errNotConnected = messages.ErrBadID.With("no endpoint of this user has that id, connect it first")

// Evict ends a disconnected endpoint of u if u is at its quota, and reports whether there is room for another. The
// newest endpoint is ended first, so a program that keeps restarting evicts its own previous endpoint and not the
// user's other devices.
func (g *Gateway) Evict(ctx context.Context, u presence.UserID) bool {
	all := g.endpoints.ofUser(u)
	if len(all) < g.Policies.Of(u.Tenant).Quotas.Endpoints {
		return true
	}
	for _, e := range slices.Backward(all) {
		ended := make(chan bool, 1)
		e.mailbox.PostOwn(evict{ended})
		select {
		case ok := <-ended:
			if ok {
				return true
			}
		case <-e.done():
			return true
		case <-ctx.Done():
			return false
		}
	}
	return false
}

// EndErased ends the disconnected endpoints of an erased user, and marks the others to end with their connections.
func (g *Gateway) EndErased(ctx context.Context, u presence.UserID) error {
	return endErased(ctx, g.endpoints.ofUser(u))
}

// EndErasedTenant is like EndErased for all users and applications of a tenant.
func (g *Gateway) EndErasedTenant(ctx context.Context, t presence.TenantID) error {
	return endErased(ctx, g.endpoints.matching(func(k EndpointKey) bool { return k.User.Tenant == t }))
}

func endErased(ctx context.Context, all []*endpoint) error {
	for _, e := range all {
		done := make(chan struct{})
		e.mailbox.PostOwn(userErased{done})
		select {
		case <-done:
		case <-e.done():
		case <-ctx.Done():
			return messages.ErrTimeout
		}
	}
	return nil
}

// Shed makes every endpoint whose queue holds at least the given number of bytes drop that queue.
func (g *Gateway) Shed(bytes int) {
	for _, e := range g.endpoints.all() {
		e.mailbox.PostOwn(dropQueue{bytes})
	}
}

// EndpointKey identifies an endpoint. The client chooses the ID and keeps it across reconnects.
type EndpointKey struct {
	User presence.UserID
	ID   string
}

// isSubscription reports whether the endpoint serves a webhook subscription.
func (k *EndpointKey) isSubscription() bool {
	_, ok := presence.WatchKey(k.ID).SubscriptionID()
	return ok
}

// endpoints indexes the endpoint actors of a gateway.
type endpoints struct {
	mu       sync.Mutex
	last     uint32 // the number of the newest endpoint
	byKey    map[EndpointKey]*endpoint
	byURL    map[secret]*endpoint
	perUser  map[presence.UserID][]*endpoint // oldest first, without subscriptions
	byNumber numbered
	closed   bool
}

// open returns the endpoint with the given key, creating it if necessary.
func (g *Gateway) open(k EndpointKey) (*endpoint, error) {
	t := &g.endpoints
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil, messages.ErrClosing
	}
	if e := t.byKey[k]; e != nil {
		return e, nil
	}
	if !k.isSubscription() && len(t.perUser[k.User]) >= g.Policies.Of(k.User.Tenant).Quotas.Endpoints {
		return nil, messages.ErrEndpoints
	}
	t.last = t.last%(interest.Observer-1) + 1
	e := newEndpoint(g, k, t.last)
	_, err := g.Node.SpawnPlain(func(m *mailbox.Mailbox) actor.Actor {
		e.start(m)
		return e
	})
	if err != nil {
		return nil, err
	}
	t.byKey[k], t.byURL[e.secret] = e, e
	if !k.isSubscription() {
		t.perUser[k.User] = append(t.perUser[k.User], e)
	}
	t.byNumber.mu.Lock()
	t.byNumber.all[e.number] = e
	t.byNumber.mu.Unlock()
	g.Metrics.Endpoints.Inc()
	return e, nil
}

func (t *endpoints) forget(e *endpoint) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byKey[e.key] != e {
		return
	}
	delete(t.byKey, e.key)
	delete(t.byURL, e.secret)
	t.perUser[e.key.User] = slices.DeleteFunc(t.perUser[e.key.User], func(x *endpoint) bool { return x == e })
	if len(t.perUser[e.key.User]) == 0 {
		delete(t.perUser, e.key.User)
	}
	t.byNumber.mu.Lock()
	delete(t.byNumber.all, e.number)
	t.byNumber.mu.Unlock()
	e.gw.Metrics.Endpoints.Dec()
}

// refuse makes open fail from now on, and returns the existing endpoints.
func (t *endpoints) refuse() []*endpoint {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	return t.all()
}

// ofUser returns a user's endpoints, oldest first.
func (t *endpoints) ofUser(u presence.UserID) []*endpoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.perUser[u])
}

func (t *endpoints) all() []*endpoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := make([]*endpoint, 0, len(t.byKey))
	for _, e := range t.byKey {
		list = append(list, e)
	}
	return list
}

// secret returns the endpoint whose URL has the given secret, or nil.
func (t *endpoints) secret(text string) *endpoint {
	var k secret
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != len(k) {
		return nil
	}
	copy(k[:], b)
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byURL[k]
}

func (t *endpoints) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.byKey)
}

func (t *endpoints) keyed(k EndpointKey) *endpoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byKey[k]
}

// secret is 128 random bits, written as 32 hex digits.
type secret [16]byte

func newSecret() (s secret) {
	_, _ = rand.Read(s[:]) // crypto/rand.Read never returns an error
	return s
}

func (s secret) String() string { return hex.EncodeToString(s[:]) }
