package client_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/client"
	"rollcall/messages"
	"rollcall/presence"
)

// An Unwatch that does not even fit into the queue leaves everything as it was.
func TestUnwatchThatFailsLocallyChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		c, p := watchingAlice(t, n, n.config())
		p.batch(1, item(alice, 1, presence.Busy))
		expect(t, c, alice, 1)
		p.acked(1)
		ctx, cancel := context.WithCancel(t.Context())
		for range 256 { // nobody answers
			go func() { _, _ = c.Publish(ctx, client.Note{Text: "x"}) }()
		}
		synctest.Wait()
		if err := c.Unwatch(t.Context(), alice); !errors.Is(err, messages.ErrOverloaded) {
			t.Errorf("error %v, want overloaded", err)
		}
		cancel()
		synctest.Wait()
		if err := c.Watch(t.Context(), alice); err != nil {
			t.Error(err)
		}
		if now, known := c.Presence(alice); !known || now.Availability != presence.Busy {
			t.Errorf("after a Watch that has succeeded: %+v, known %v", now, known)
		}
		p.batch(2, item(alice, 2, presence.Away))
		expect(t, c, alice, 2)
	})
}

// After a refused Unwatch the user is still on the node's list, so a new Watch would get no state. The client must
// first replace the list without that user.
func TestWatchAfterARefusedUnwatchBringsTheState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		c, p := watchingAlice(t, n, n.config())
		p.batch(1, item(alice, 1, presence.Busy))
		expect(t, c, alice, 1)
		p.acked(1)
		more := async(func() error { return c.Watch(t.Context(), bob) })
		p.watching(bob)
		if err := more(); err != nil {
			t.Fatal(err)
		}
		over := async(func() error { return c.Unwatch(t.Context(), alice) })
		p.fail(p.read().Id, messages.ErrOverloaded)
		if err := over(); !errors.Is(err, messages.ErrOverloaded) {
			t.Errorf("error %v, want overloaded", err)
		}
		again := async(func() error { return c.Watch(t.Context(), alice) })
		f := p.read()
		if w := f.GetWatch(); !w.GetReplace() || len(w.Add) != 1 || w.Add[0] != bob {
			t.Fatalf("got %v, want the list to be replaced by bob alone", f)
		}
		p.done(f.Id, &messages.Done{Watching: 1})
		p.watching(alice)
		if err := again(); err != nil {
			t.Error(err)
		}
		p.batch(2, item(alice, 1, presence.Busy))
		expect(t, c, alice, 1)
		time.Sleep(time.Second)
		p.acked(2)
	})
}
