package endpoint

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/actors/internal/admission"
	"rollcall/actors/internal/env"
	"rollcall/actors/internal/interest"
	"rollcall/actors/internal/write"
	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/shard"
	"rollcall/trouter"
)

// Config lists the dependencies of a Gateway.
type Config struct {
	*env.Env
	Writes     *write.Stamper
	Admission  *admission.Control
	Limits     trouter.Limits
	LazyLimits trouter.Limits // for clients that acknowledge lazily
}

// Gateway is this node in its role as the host of endpoints. Its methods are safe for concurrent use.
type Gateway struct {
	Config
	Deliverer Deliverer

	endpoints  endpoints
	watched    watchedUsers
	pings      pings
	reregister reregistration
	pacer      registrationPacer
}

// NewGateway starts a Gateway and registers its handlers with the node.
func NewGateway(c Config) *Gateway {
	s := &Gateway{Config: c}
	s.endpoints = endpoints{
		byKey: map[EndpointKey]*endpoint{}, byURL: map[secret]*endpoint{}, perUser: map[presence.UserID][]*endpoint{},
		byNumber: numbered{all: map[uint32]*endpoint{}},
	}
	s.Deliverer = Deliverer{
		env: c.Env, endpoints: &s.endpoints.byNumber, watched: &s.watched, pacer: &s.pacer, relays: relays{running: map[*watchedUser]*relay{}},
	}
	s.reregister = reregistration{env: c.Env, endpoints: &s.endpoints, watched: &s.watched}
	s.watched.init()
	s.pings.start(c.Env)
	s.pacer.start(c.Env, c.Admission.BackgroundGate(MinRegistrationRate))
	cluster.Handle(c.Node, s.onSuperseded)
	cluster.HandleAll(c.Node, s.onForwarded, &messages.FindEndpoint{}, &messages.EndpointAck{}, &messages.EndpointWatch{}, &messages.EndpointPublish{})
	return s
}

// Close refuses new endpoints and tells the existing ones to close their connections. It needs a running node.
func (s *Gateway) Close() {
	s.pings.close()
	s.pacer.close()
	for _, e := range s.endpoints.refuse() {
		e.mailbox.PostOwn(connectionMove{})
	}
}

// ReleaseWaiters wakes all callers that wait for an endpoint. Call it once, after the node has stopped its actors.
func (s *Gateway) ReleaseWaiters() {
	for _, e := range s.endpoints.all() {
		e.done() // creates the channel if there is none
		close(*e.doneChan.Load())
	}
}

// Reregister makes the endpoints register again with the users of the shards.
func (s *Gateway) Reregister(shards shard.Set) { s.reregister.add(shards) }

// Reregistering reports whether endpoints are waiting for their turn to register again.
func (s *Gateway) Reregistering() bool { return s.pacer.busy() }

// Sums returns the checksums of this gateway's registrations.
func (s *Gateway) Sums() *interest.Sums { return &s.watched.sums }

// Count returns the numbers of endpoints, of watched users and of watches.
func (s *Gateway) Count() (endpoints, users, watches int) {
	users, watches = s.watched.count()
	return s.endpoints.count(), users, watches
}

// Attach is a client's hello, already authenticated.
type Attach struct {
	Key     EndpointKey
	Device  presence.Device
	Session string                               // to resume, or empty
	Ack     uint64                               // last sequence received in that session
	Have    map[presence.UserID]presence.Version // of watched users, from elsewhere; not kept
	Conn    Conn

	LazyAcks  bool // see trouter.LazyWindow
	CountList bool // Attached.Watching includes a list from another gateway or process, which costs a read

	// Opened is the System.ClusterTime at which the client opened the connection; zero: now. Of two
	// connections of an endpoint the one that was opened later stays, whenever their hellos arrive.
	Opened time.Time
}

// Attached is the answer to a hello.
type Attached struct {
	Address  trouter.Address
	Session  string
	Resumed  bool // what was not acknowledged follows; the watches are as they were
	Watching int  // see Attach.CountList
	LazyAcks bool
}

// Attach connects a client to its endpoint, which is made if need be. The
// endpoint calls Conn.Welcome before anything else. An older connection of the
// same endpoint is closed as superseded.
func (s *Gateway) Attach(ctx context.Context, a Attach) (*Link, error) {
	if a.Opened.IsZero() {
		a.Opened = s.Writes.ClusterTime()
	}
	inherited := 0
	if a.CountList {
		inherited = s.inheritedLength(ctx, a.Key)
	}
	for {
		e, err := s.open(a.Key)
		if err != nil {
			return nil, err
		}
		done := make(chan attachResult, 1)
		err = e.mailbox.Post(&attach{Attach: a, inherited: inherited, done: done})
		if errors.Is(err, cluster.ErrClosed) && ctx.Err() == nil {
			s.endpoints.forget(e) // it ended just now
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

// Endpoint finds a user's endpoint by its address. ErrBadID if there is none on
// this gateway, also if it is somebody else's.
func (s *Gateway) Endpoint(u presence.UserID, a trouter.Address) (*Link, error) {
	if e := s.endpoints.secret(a.Endpoint); e != nil && e.key.User == u && e.address() == a {
		return &Link{endpoint: e}, nil
	}
	return nil, errNoEndpoint
}

var errNoEndpoint = messages.ErrBadID.With("no endpoint of this user has that URL, it may have ended")

// EndpointOf finds a user's endpoint by its id. ErrBadID if there is none on this
// gateway.
func (s *Gateway) EndpointOf(k EndpointKey) (*Link, error) {
	e := s.endpoints.keyed(k)
	if e == nil {
		return nil, errNotConnected
	}
	return &Link{endpoint: e}, nil
}

var errNotConnected = messages.ErrBadID.With("no endpoint of this user has that id, connect it first")

// Evict ends one of a user's endpoints on this gateway that waits for its client to come back,
// and reports whether a place is free. The newest goes first: a program that restarts
// replaces itself, not the user's other devices. The durable list and the device's session stay,
// so a client that does come back only cannot resume.
func (s *Gateway) Evict(ctx context.Context, u presence.UserID) bool {
	all := s.endpoints.ofUser(u)
	if len(all) < s.Policies.Of(u.Tenant).Quotas.Endpoints {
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

// EndErased ends the endpoints on this gateway of a user whom Erase has erased, since each has a
// copy of its watch list. An endpoint that has a connection ends with it, and cannot be resumed.
func (s *Gateway) EndErased(ctx context.Context, u presence.UserID) error {
	all := s.endpoints.ofUser(u)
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

// Shed makes every endpoint that holds at least so many bytes for its client
// drop them. The clients are given the present states instead as soon as they
// keep up again. It is what a node does when it runs out of memory.
func (s *Gateway) Shed(bytes int) {
	for _, e := range s.endpoints.all() {
		e.mailbox.PostOwn(dropQueue{bytes})
	}
}

// EndpointKey names an endpoint of a user: the id is the client's own, stable
// over its reconnects.
type EndpointKey struct {
	User presence.UserID
	ID   string
}

// isSubscription tells whether the endpoint is a subscription's.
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

// open returns the endpoint of a key and makes it if there is none.
func (s *Gateway) open(k EndpointKey) (*endpoint, error) {
	t := &s.endpoints
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil, messages.ErrClosing
	}
	if e := t.byKey[k]; e != nil {
		return e, nil
	}
	if !k.isSubscription() && len(t.perUser[k.User]) >= s.Policies.Of(k.User.Tenant).Quotas.Endpoints {
		return nil, messages.ErrEndpoints
	}
	t.last++
	e := newEndpoint(s, k, t.last)
	_, err := s.Node.SpawnPlain(func(m *cluster.Mailbox) actor.Actor {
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
	s.Metrics.Endpoints.Inc()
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

// all lists the endpoints.
func (t *endpoints) all() []*endpoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := make([]*endpoint, 0, len(t.byKey))
	for _, e := range t.byKey {
		list = append(list, e)
	}
	return list
}

// secret finds an endpoint by the secret in its URL, nil if there is none.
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

// keyed returns the endpoint with a key, or nil.
func (t *endpoints) keyed(k EndpointKey) *endpoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byKey[k]
}

// secret is 128 random bits, written as 32 hex digits.
type secret [16]byte

func newSecret() (s secret) {
	_, _ = rand.Read(s[:]) // never fails
	return s
}

func (s secret) String() string { return hex.EncodeToString(s[:]) }
