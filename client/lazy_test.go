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
