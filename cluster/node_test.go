package cluster

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"

	"rollcall/cluster/mailbox"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/test/testkit"
)

// echo answers a Read with the name of its node.
type echo struct {
	node  string
	calls int
}

func (e *echo) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *messages.Read:
		e.calls++
		ctx.Respond(&messages.Presence{User: m.Viewer, Version: uint64(e.calls), Error: &messages.Status{Code: e.node}})
	case string:
		panic(m)
	case *messages.ListBlocks: // never answered
	case *messages.Recheck:
		ctx.Respond(messages.StatusOf(messages.ErrStorageLow))
	}
}

func echoes(node string) map[mailbox.Kind]mailbox.Spawn {
	return map[mailbox.Kind]mailbox.Spawn{mailbox.UserKind: func(mailbox.Address, *mailbox.Mailbox) actor.Actor { return &echo{node: node} }}
}

func ask(t *testing.T, n *Node, u presence.UserID) *messages.Presence {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	a, err := n.Request(ctx, mailbox.User(u), &messages.Read{Viewer: messages.FromUser(u)})
	if err != nil {
		t.Fatal(err)
	}
	return a.(*messages.Presence)
}

func TestRequestReturnsTheReplyOrAnError(t *testing.T) {
	n := startNode(t, "a", echoes("a"))
	u := userN(1)
	if a := ask(t, n, u); a.Error.Code != "a" || a.User.Mri != u.MRI {
		t.Errorf("answered %v", a)
	}
	_, err := n.Request(t.Context(), mailbox.User(u), &messages.Recheck{})
	if !errors.Is(err, messages.ErrStorageLow) {
		t.Errorf("a refusal came as %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := n.Request(ctx, mailbox.User(u), &messages.ListBlocks{}); err == nil {
		t.Error("a request that nobody answers came back without an error")
	}
	testkit.Eventually(t, "the call is forgotten", func() bool { return n.Waiting() == 0 })
}

func TestPanicEndsTheActivationAndNothingElse(t *testing.T) {
	n := startNode(t, "a", echoes("a"))
	u := userN(1)
	if a := ask(t, n, u); a.Version != 1 {
		t.Fatalf("first call is number %d", a.Version)
	}
	if err := n.Tell(mailbox.User(u), "the actor panics on this"); err != nil {
		t.Fatal(err)
	}
	if a := ask(t, n, u); a.Version != 1 {
		t.Errorf("after a panic the actor went on with call %d, want a new activation", a.Version)
	}
}

func TestClosedNodeRefuses(t *testing.T) {
	n := startNode(t, "a", echoes("a"))
	var got atomic.Value
	n.Ask(mailbox.User(userN(1)), &messages.ListBlocks{}, time.Hour, func(_ any, err error) { got.Store(err) })
	n.Close()
	if err, _ := got.Load().(error); !errors.Is(err, messages.ErrClosing) {
		t.Errorf("a call under way ended with %v", err)
	}
	if err := n.Tell(mailbox.User(userN(1)), "x"); !errors.Is(err, messages.ErrClosing) {
		t.Errorf("Tell answered %v", err)
	}
	if _, err := n.Request(t.Context(), mailbox.User(userN(1)), "x"); !errors.Is(err, messages.ErrClosing) {
		t.Errorf("Request answered %v", err)
	}
	if _, err := n.SpawnPlain(nil); !errors.Is(err, messages.ErrClosing) {
		t.Errorf("SpawnPlain answered %v", err)
	}
}

// Invalid messages and unknown types from a peer are counted and skipped.
func TestUnknownMessagesAreSkipped(t *testing.T) {
	n := startNode(t, "a", echoes("a"))
	n.Receive("b", &messages.Envelope{Routed: []*messages.Routed{
		{Actor: mailbox.User(userN(1)).String(), Type: "rollcall.v9.FromTheFuture"},
		{Actor: mailbox.User(userN(1)).String(), Type: "rollcall.v1.Read", Body: []byte{0xff}},
		{Actor: "nonsense", Type: "rollcall.v1.Read"},
		{Actor: "node", Type: "rollcall.v9.FromTheFuture"},
	}})
	if got := counter(n.metrics.unknown); got != 4 {
		t.Errorf("%v messages counted as unknown, want 4", got)
	}
	if a := ask(t, n, userN(1)); a.Version != 1 {
		t.Error("something of it reached the actor")
	}
}

func TestVirtualPIDs(t *testing.T) {
	n := startNode(t, "a", echoes("a"))
	u := userN(4)
	pid := actor.NewPID(virtualSpace, mailbox.User(u).String())
	got, err := n.System.Root.RequestFuture(pid, &messages.Read{Viewer: messages.FromUser(u)}, 30*time.Second).Result()
	if err != nil {
		t.Fatal(err)
	}
	if p, ok := got.(*messages.Presence); !ok || p.User.Mri != u.MRI {
		t.Errorf("answered %v", got)
	}
	n.System.Root.Send(actor.NewPID(virtualSpace, "nobody/x"), "x")
	if counter(n.metrics.dropped) != 1 {
		t.Error("a message to no address was not counted")
	}
}

func BenchmarkTell(b *testing.B) {
	var done atomic.Int64
	n := startNode(b, "a", map[mailbox.Kind]mailbox.Spawn{mailbox.UserKind: func(mailbox.Address, *mailbox.Mailbox) actor.Actor {
		return actor.ReceiveFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*messages.Read); ok {
				done.Add(1)
			}
		})
	}})
	const users = 10_000
	addrs := make([]mailbox.Address, users)
	for i := range addrs {
		addrs[i] = mailbox.User(userN(i))
	}
	msg := &messages.Read{}
	b.ReportAllocs()
	sent := int64(0)
	for b.Loop() {
		if to := addrs[int(sent)%users]; n.Tell(to, msg) != nil {
			testkit.Await(b, func() error { return n.Tell(to, msg) })
		}
		sent++
	}
	testkit.Eventually(b, "every message is handled", func() bool { return done.Load() >= sent })
}

func BenchmarkRequest(b *testing.B) {
	n := startNode(b, "a", echoes("a"))
	msg := &messages.Read{}
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		i := 0
		for pb.Next() {
			i++
			if _, err := n.Request(context.Background(), mailbox.User(userN(i%1000)), msg); err != nil {
				b.Error(err)
			}
		}
	})
}

// This covers calls made before, during and after Close.
func TestEveryAskIsAnsweredOnceWhileTheNodeCloses(t *testing.T) {
	testkit.Slow(t)
	for range 5 {
		w := wheel.New(time.Millisecond, 256)
		w.Start(t.Context())
		n := NewNode(Config{
			Self: member("a"), Log: slog.New(slog.DiscardHandler), Wheel: w, Now: time.Now,
			Registerer: prometheus.NewRegistry(), Spawn: echoes("a"),
		})
		var asked, answered atomic.Int64
		var wg sync.WaitGroup
		stop := make(chan struct{})
		for s := range 4 {
			wg.Go(func() {
				for i := 0; ; i++ {
					select {
					case <-stop:
						return
					default:
					}
					asked.Add(1)
					var once atomic.Bool
					n.Ask(mailbox.User(userN(i%50+s)), &messages.Read{}, 50*time.Millisecond, func(any, error) {
						if once.Swap(true) {
							t.Error("answered twice")
						}
						answered.Add(1)
					})
				}
			})
		}
		testkit.Eventually(t, "it works", func() bool { return answered.Load() > 100 })
		n.Close()
		close(stop)
		wg.Wait()
		testkit.Eventually(t, "every call is answered", func() bool { return asked.Load() == answered.Load() })
		if n.Waiting() != 0 {
			t.Error("calls are left over")
		}
		w.Close()
	}
}

// parcel is a Local message that counts how often it has come back.
type parcel struct{ undelivered atomic.Int32 }

func (p *parcel) Undelivered() { p.undelivered.Add(1) }

func TestALocalMessageComesBackFromAnActorThatLeaves(t *testing.T) {
	queued := make(chan struct{})
	n := startNode(t, "a", map[mailbox.Kind]mailbox.Spawn{mailbox.UserKind: func(_ mailbox.Address, m *mailbox.Mailbox) actor.Actor {
		return actor.ReceiveFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*messages.Recheck); ok {
				<-queued
				m.Leave(nil)
			}
		})
	}})
	to, p := mailbox.User(userN(1)), new(parcel)
	testkit.Must(t, n.Tell(to, &messages.Recheck{}))
	n.TellHere(to, to.Shard(), p)
	close(queued)
	testkit.Eventually(t, "the message is back", func() bool { return p.undelivered.Load() == 1 })
}
