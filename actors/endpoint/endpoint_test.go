package endpoint

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"

	"rollcall/actors/admission"
	"rollcall/actors/env"
	"rollcall/actors/trouter"
	"rollcall/actors/write"
	"rollcall/cluster"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/topology"
	"rollcall/internal/logging"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/persistence/table"
	"rollcall/persistence/table/policy"
	"rollcall/presence"
	"rollcall/test/testkit"
)

// The tests of endpoints together with real user actors are in package actors.

var (
	alice = presence.UserID{Tenant: presence.TenantID{1}, MRI: "8:alice"}
	bob   = presence.UserID{Tenant: presence.TenantID{1}, MRI: "8:bob"}
)

// noPolicies is a store in which no tenant has a policy.
type noPolicies struct{}

func (noPolicies) CommitPolicy(_ presence.Policy, done func(error)) { done(nil) }
func (noPolicies) Policies() ([]presence.Policy, error)             { return nil, nil }

// rig is a gateway whose users are scripted. Every stored list names alice, who is always Busy. A
// publish waits until the test answers it.
type rig struct {
	*Gateway
	t         *testing.T
	publishes chan func(*messages.Published)
}

const aliceVersion = 5

func inRig(t *testing.T, f func(t *testing.T, r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, publishes: make(chan func(*messages.Published), MaxPublishes)}
		registry, self := prometheus.NewRegistry(), topology.Member{ID: "n1", Incarnation: 1, Roles: topology.Gateway | topology.Presence}
		e := &env.Env{
			Log: slog.New(slog.DiscardHandler), Wheel: wheel.New(wheel.DefaultTick, wheel.DefaultSlots), Now: time.Now,
			Latest: func(now time.Time) time.Time { return now }, Metrics: env.NewMetrics(registry),
		}
		e.Panics = logging.NewPanics(e.Log, e.Metrics.Panics.Inc, nil)
		e.Node = cluster.NewNode(cluster.Config{
			Self: self, Log: e.Log, Wheel: e.Wheel, Now: e.Now, Registerer: registry,
			Spawn: map[mailbox.Kind]mailbox.Spawn{
				mailbox.UserKind: func(mailbox.Address, *mailbox.Mailbox) actor.Actor { return actor.ReceiveFunc(r.playUser) },
			},
		})
		var err error
		e.Tables, err = table.Open(table.Config{Self: self.ID, Node: e.Node, Now: e.Now, Panics: e.Panics})
		testkit.Must(t, err)
		if e.Policies, err = policy.Load(e.Tables, noPolicies{}, func(presence.TenantID) {}); err != nil {
			t.Fatal(err)
		}
		r.Gateway = NewGateway(Config{
			Env: e, Writes: &write.Stamper{Env: e}, Admission: admission.New(e, func() {}), Limits: trouter.DefaultLimits,
			LostGateways: func() map[string]int64 { return nil },
		})
		f(t, r)
		r.Close()
		e.Node.Close()
		time.Sleep(3 * time.Second) // lets protoactor's throttles end
	})
}

func (r *rig) playUser(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *messages.Subscribe:
		ctx.Respond(&messages.Subscribed{Targets: messages.FromUsers([]presence.UserID{alice})})
	case *messages.Register:
		if m.Have != aliceVersion {
			r.Deliverer.Snapshot(m.Endpoint, alice, nil, aliceVersion, presence.State{Availability: presence.Busy})
		}
	case *write.Message:
		sender := ctx.Sender()
		r.publishes <- func(a *messages.Published) { r.Node.System.Root.Send(sender, a) }
	}
}

// client is a connection that records its updates and the reason for its end.
type client struct {
	Conn
	updates []*Update
	closed  CloseReason
}

func (c *client) LastHeard() time.Time                  { return time.Now() }
func (c *client) SendBatch(_ uint64, updates []*Update) { c.updates = append(c.updates, updates...) }
func (c *client) Close(r CloseReason)                   { c.closed = r }
func (*client) Welcome(Attached)                        {}
func (*client) Answer(uint64, Answer)                   {}
func (*client) Flush()                                  {}

func (r *rig) connect() (*Link, *client) {
	c := &client{}
	l, err := r.Attach(r.t.Context(), Attach{Key: EndpointKey{bob, "phone"}, Conn: c})
	if err != nil {
		r.t.Fatal(err)
	}
	synctest.Wait()
	return l, c
}

func TestMailboxOverflowSendsTheCurrentStatesAgain(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		l, c := r.connect()
		l.endpoint.overflowed.Store(true)
		if err := l.Ack(1); err != nil { // any turn will do
			t.Fatal(err)
		}
		synctest.Wait()
		if len(c.updates) != 2 || c.updates[1].Version != aliceVersion || c.updates[1].State.Availability != presence.Busy {
			t.Errorf("got %d updates, want alice's state twice", len(c.updates))
		}
	})
}

func TestClosingGatewayRefusesAQueuedAttach(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		l, c := r.connect()
		r.Close()
		done := make(chan attachResult, 1)
		if err := l.endpoint.mailbox.Post(&attach{Attach: Attach{Key: l.Key(), Conn: &client{}}, done: done}); err != nil {
			t.Fatal(err)
		}
		if got := <-done; got.link != nil || c.closed != CloseGoingAway {
			t.Errorf("the late attach got %+v, and the old connection was closed with %v", got, c.closed)
		}
	})
}

func TestRefusalOfCollapsedStatesRestoresTheStoredSession(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		l, _ := r.connect()
		send := func(k presence.Key, v presence.Value) {
			if err := l.Publish(1, write.Publish{Mutations: []presence.Mutation{{Op: presence.Put, Key: k, Value: v}}}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		session := presence.SessionKey("phone")
		send(session, presence.Session{Availability: presence.Available, Leased: true})
		(<-r.publishes)(&messages.Published{})
		send(presence.NoteKey, presence.Note{Content: "holds up the queue"})
		for range 5 {
			send(session, presence.Session{Availability: presence.Busy, Leased: true})
		}
		(<-r.publishes)(&messages.Published{})
		(<-r.publishes)(&messages.Published{Error: messages.StatusOf(messages.ErrInternal)})
		synctest.Wait()
		if got := l.endpoint.session.last.Value.(presence.Session).Availability; got != presence.Available {
			t.Errorf("the endpoint would repeat %v, want Available", got)
		}
	})
}

func TestListRequestThatPanicsIsAnsweredAndFreesItsSlot(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		got := make(chan listAnswer, 2)
		m, err := r.Node.SpawnPlain(func(*mailbox.Mailbox) actor.Actor {
			return actor.ReceiveFunc(func(c actor.Context) {
				if s, ok := c.Message().(listAnswer); ok {
					got <- s
				}
			})
		})
		if err != nil {
			t.Fatal(err)
		}
		e := newEndpoint(r.Gateway, EndpointKey{alice, "x"}, 1)
		e.mailbox = m
		e.watches.requestList(listAnswer{}, func(func(any, error)) { panic("on purpose") })
		if s := <-got; !errors.Is(s.err, messages.ErrInternal) || r.Admission.Lists.Unanswered() != 0 {
			t.Errorf("the request was answered with %v, and %d slots are taken", s.err, r.Admission.Lists.Unanswered())
		}
	})
}
