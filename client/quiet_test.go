package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"rollcall/client"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/test/testkit"
)

var restingPong = &messages.ServerFrame{Frame: &messages.ServerFrame_Pong{Pong: &messages.Pong{PingAfterMs: 27_000}}}

// pinged expects a ping after the given time.
func (p *peer) pinged(after time.Duration, quiet bool) {
	p.t.Helper()
	began := time.Now()
	if f := p.read(); f.GetPing() == nil || f.GetPing().Quiet != quiet || time.Since(began) != after {
		p.t.Fatalf("got %v after %s, want a ping (quiet: %t) after %s", f, time.Since(began), quiet, after)
	}
}

func TestClientIsQuietOnlyWhileItAsks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		c, p := watchingAlice(t, n, n.config())
		p.manual.Store(true)
		p.pinged(5*time.Second, false)
		p.send(pong)

		c.SetQuiet(true)
		p.pinged(0, true)
		for range 4 {
			p.send(restingPong)
			time.Sleep(25 * time.Second)
		}
		p.batch(1, item(alice, 5, presence.Busy))
		p.acked(1)

		c.SetQuiet(false)
		p.pinged(0, false)
		p.send(pong)
		p.pinged(5*time.Second, false)
	})
}

func TestQuietClientLeavesAHungNodeAndIsQuietBeforeItPublishes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		c, p := watchingAlice(t, n, n.config())
		published := async(func() error {
			_, err := c.Publish(t.Context(), client.Device{Availability: presence.Busy})
			return err
		})
		p.done(p.read().Id, &messages.Done{Version: 1})
		testkit.Must(t, published())
		p.manual.Store(true)
		c.SetQuiet(true)
		p.pinged(0, true)
		p.send(restingPong)
		hung := time.Now()
		p.pinged(27*time.Second, true)

		p = n.next()
		if d := time.Since(hung); d != 31*time.Second {
			t.Errorf("back %s after the last sign of life, want 31 s", d)
		}
		p.manual.Store(true)
		p.read()
		p.welcome("s2", false)
		p.pinged(0, true)
		p.watching(alice)
		if f := p.read(); f.GetPublish() == nil {
			t.Errorf("got %v, want the device's state", f)
		}
	})
}

func TestJSONPongFreesFromPings(t *testing.T) {
	f, err := client.Decode["json"]([]byte(`{"type":"pong","pingAfterMs":27000}`))
	if err != nil || f.GetPong().GetPingAfterMs() != 27_000 {
		t.Errorf("got %v, %v", f, err)
	}
}
