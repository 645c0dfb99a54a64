package client_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"rollcall/client"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/test/testkit"
)

// phone is a client whose device is Busy, at a scripted node.
type phone struct {
	*client.Client
	t          *testing.T
	node       *node
	peer       *peer
	down       atomic.Bool
	handshakes atomic.Int32
}

func withPhone(t *testing.T, test func(t *testing.T, p *phone)) {
	synctest.Test(t, func(t *testing.T) {
		p := &phone{t: t, node: newNode(t)}
		p.node.refuse = func(w http.ResponseWriter) bool {
			p.handshakes.Add(1)
			if p.down.Load() {
				w.WriteHeader(http.StatusBadGateway)
			}
			return p.down.Load()
		}
		p.Client = p.node.start(p.node.config())
		p.peer = p.node.next()
		p.peer.read()
		p.greet(false)
		published := p.publish(client.Device{Availability: presence.Busy})
		p.peer.done(p.peer.read().Id, &messages.Done{})
		testkit.Must(t, published())
		test(t, p)
	})
}

func (p *phone) greet(present bool) {
	p.peer.send(&messages.ServerFrame{Time: uint64(time.Now().UnixMicro()), Frame: &messages.ServerFrame_Welcome{
		Welcome: &messages.Welcome{Session: "s1", Resumed: true, User: bob, Present: present},
	}})
}

// accept takes the next connection, and returns its hello. An old node ignores the state in it.
func (p *phone) accept(old bool) *messages.Hello {
	p.t.Helper()
	p.peer = p.node.next()
	h := p.peer.read().GetHello()
	p.greet(!old && h.Availability != "")
	return h
}

func (p *phone) publish(s client.Source) func() error {
	defer synctest.Wait()
	return async(func() error { _, err := p.Publish(p.t.Context(), s); return err })
}

func (p *phone) leave() func() error {
	defer synctest.Wait()
	return async(func() error { return p.Background(p.t.Context(), time.Hour) })
}

func (p *phone) farewell() uint64 {
	p.t.Helper()
	f := p.peer.read()
	if a := f.GetActivity(); !a.GetAsleep() || a.GetBackgroundMs() != time.Hour.Milliseconds() || f.SentAt == 0 {
		p.t.Fatalf("got %v, want an hour in the background, dated", f)
	}
	return f.Id
}

func (p *phone) pocket() {
	p.t.Helper()
	left := p.leave()
	p.peer.done(p.farewell(), &messages.Done{})
	testkit.Must(p.t, left())
	p.rests()
}

// rests checks that the client has closed its connection, and opens no other.
func (p *phone) rests() {
	p.t.Helper()
	p.peer.readClose()
	before := p.handshakes.Load()
	time.Sleep(time.Hour)
	if s, n := p.State().Status, p.handshakes.Load()-before; s != client.InBackground || n > 0 {
		p.t.Fatalf("the client is %v, and has made %d attempts", s, n)
	}
}

func (p *phone) saysNothing() {
	p.t.Helper()
	synctest.Wait()
	if len(p.peer.frames) > 0 {
		p.t.Fatalf("got %v, want nothing", <-p.peer.frames)
	}
}

func (p *phone) publishes(availability string) {
	p.t.Helper()
	f := p.peer.read()
	if f.GetPublish().GetAvailability() != availability {
		p.t.Fatalf("got %v, want a publish of %s", f, availability)
	}
	p.peer.done(f.Id, &messages.Done{})
}

func TestWakingBeforeTheAnswer(t *testing.T) {
	withPhone(t, func(t *testing.T, p *phone) {
		left := p.leave()
		p.farewell()
		p.Wake()
		p.peer.readClose()
		if h := p.accept(false); h.Availability != "Busy" || h.Session != "s1" {
			t.Errorf("got %v, want the state and the session", h)
		}
		testkit.Must(t, left())
		p.saysNothing()
		if s := p.State().Status; s != client.Connected {
			t.Errorf("the client is %v", s)
		}
	})
}

func TestAStateThatTheHelloHasNotPublished(t *testing.T) {
	for name, old := range map[string]bool{"ignored by an old node": true, "refused": false} {
		t.Run(name, func(t *testing.T) {
			withPhone(t, func(_ *testing.T, p *phone) {
				p.pocket()
				p.Active()
				p.accept(old)
				if !old {
					p.peer.fail(0, messages.ErrMoved)
				}
				p.publishes("Busy")
			})
		})
	}
}

func TestANewStateEndsTheBackgroundWithoutTheOldOne(t *testing.T) {
	withPhone(t, func(t *testing.T, p *phone) {
		p.pocket()
		published := p.publish(client.Device{Availability: presence.DoNotDisturb})
		if h := p.accept(false); h.Availability != "" {
			t.Errorf("got %v", h)
		}
		p.publishes("DoNotDisturb")
		testkit.Must(t, published())
		p.saysNothing()
	})
}

func TestTheBackgroundWaitsForEarlierPublishes(t *testing.T) {
	withPhone(t, func(t *testing.T, p *phone) {
		published := p.publish(client.Device{Availability: presence.Available})
		left := p.leave()
		p.peer.fail(p.peer.read().Id, messages.ErrMoved)
		p.publishes("Available")
		p.peer.done(p.farewell(), &messages.Done{})
		_ = p.peer.ws.Close(websocket.StatusNormalClosure, "background")
		testkit.Must(t, errors.Join(published(), left()))
		p.rests()
	})
}

func TestTheBackgroundIsToldOnTheNextConnection(t *testing.T) {
	withPhone(t, func(t *testing.T, p *phone) {
		left := p.leave()
		p.farewell()
		p.peer.drop()
		if h := p.accept(false); h.Availability != "" {
			t.Errorf("got %v", h)
		}
		p.peer.done(p.farewell(), &messages.Done{})
		testkit.Must(t, left())
		p.rests()
	})
}

func TestANodeThatCannotBeToldOfTheBackground(t *testing.T) {
	t.Run("does not answer", func(t *testing.T) {
		withPhone(t, func(t *testing.T, p *phone) {
			left := p.leave()
			p.farewell()
			if err := left(); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v", err)
			}
			p.rests()
		})
	})
	t.Run("is down", func(t *testing.T) {
		withPhone(t, func(t *testing.T, p *phone) {
			p.down.Store(true)
			p.peer.drop()
			time.Sleep(time.Minute + time.Second/2)
			before, began := p.handshakes.Load(), time.Now()
			if err := p.leave()(); err == nil || p.handshakes.Load() != before+1 || time.Since(began) > 0 {
				t.Errorf("got %v after %d attempts and %v", err, p.handshakes.Load()-before, time.Since(began))
			}
			p.rests()
		})
	})
}

func TestRequestsInTheBackground(t *testing.T) {
	withPhone(t, func(t *testing.T, p *phone) {
		p.pocket()
		testkit.Must(t, errors.Join(p.Watch(t.Context(), alice), p.RenewToken(t.Context()), p.Sleep(t.Context())))
		p.rests()

		published := p.publish(client.Preferred{Availability: presence.DoNotDisturb})
		if h := p.accept(false); h.Availability != "" {
			t.Errorf("got %v", h)
		}
		p.publishes("DoNotDisturb")
		testkit.Must(t, published())
		p.rests()

		p.Wake()
		p.accept(false)
		p.peer.watching(alice)
		p.saysNothing()
	})
}

func TestARoomRestsInTheBackgroundAndComesBack(t *testing.T) {
	withPhone(t, func(t *testing.T, p *phone) {
		first := token("g", time.Now().Add(time.Minute))
		var asked atomic.Int32
		grant := func(context.Context) (string, error) {
			if asked.Add(1) == 1 {
				return first, nil
			}
			return "second", nil
		}
		r := p.peer.enter(p.Client, client.RoomOptions{Grant: grant}, "50 "+first)
		p.peer.room(&messages.RoomView{Complete: true, Total: 2}, "ab")
		shows(t, r, "ab/2")
		p.pocket()
		shows(t, r, "ab/2 stale")
		if n := asked.Load(); n != 1 {
			t.Errorf("the app was asked for %d grants, want none in the background", n-1)
		}

		p.Wake()
		synctest.Wait()
		p.accept(false)
		p.peer.entering("50 second", nil)
		p.peer.room(&messages.RoomView{Complete: true, Total: 2}, "bc")
		shows(t, r, "bc/2")
		p.saysNothing()
	})
}

func TestASignOutBeforeTheAnswer(t *testing.T) {
	withPhone(t, func(t *testing.T, p *phone) {
		left := p.leave()
		p.farewell()
		signedOut := async(func() error { return p.SignOut(t.Context()) })
		p.peer.readClose()
		p.accept(false)
		f := p.peer.read()
		if f.GetBye() == nil {
			t.Fatalf("got %v", f)
		}
		p.peer.done(f.Id, &messages.Done{})
		testkit.Must(t, errors.Join(left(), signedOut()))
	})
}

func TestWithoutADeviceAllConnectionsOnlyClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		cfg := n.config()
		cfg.Connections = 2
		c := n.start(cfg)
		first, _ := n.welcomed("s1", false)
		watched := async(func() error { return c.Watch(t.Context(), alice, bob) })
		first.done(first.read().Id, &messages.Done{Watching: 1, Refused: []string{bob}})
		second, _ := n.welcomed("s2", false)
		second.watching(bob)
		testkit.Must(t, errors.Join(watched(), c.Background(t.Context(), time.Hour)))
		first.readClose()
		second.readClose()
		time.Sleep(time.Hour)
		if len(n.peers) > 0 {
			t.Fatal("the client has connected")
		}
		c.Wake()
		n.welcomed("s3", false)
		n.welcomed("s4", false)
	})
}
