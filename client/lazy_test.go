package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

func TestAcknowledgesLazilyWhereTheNodeAgrees(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		c := n.start(n.config())
		p := n.next()
		agreed := &messages.Welcome{Session: "s1", User: bob, LazyAcks: p.read().GetHello().GetLazyAcks()}
		p.send(&messages.ServerFrame{Frame: &messages.ServerFrame_Welcome{Welcome: agreed}})
		watch := async(func() error { return c.Watch(t.Context(), alice) })
		p.watching(alice)
		if err := watch(); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		p.batch(1, item(alice, 5, presence.Busy))
		p.batch(2, item(alice, 6, presence.Away))
		p.acked(2)
		if d := time.Since(began); d != 5*time.Second {
			t.Errorf("acknowledged after %s, want 5s", d)
		}
	})
}

func TestAcknowledgesInPingsAtTheIntervalThatTheNodeAnnounces(t *testing.T) {
	for device, interval := range map[presence.Device]time.Duration{presence.Desktop: 7 * time.Second, presence.Mobile: 15 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t)
			config := n.config()
			config.Device = device
			c := n.start(config)
			p := n.next()
			p.read()
			p.manual.Store(true)
			p.send(&messages.ServerFrame{Frame: &messages.ServerFrame_Welcome{Welcome: &messages.Welcome{
				Session: "s1", User: bob, LazyAcks: true, PingAfterMs: 7000, IdlePingAfterMs: 15_000,
			}}})
			watch := async(func() error { return c.Watch(t.Context(), alice) })
			p.watching(alice)
			if err := watch(); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			p.batch(1, item(alice, 5, presence.Busy))
			if f := p.read(); f.GetPing().GetSeq() != 1 || time.Since(began) != interval {
				t.Errorf("%s: got %v after %s, want a ping that acknowledges after %s", device, f, time.Since(began), interval)
			}
		})
	}
}
