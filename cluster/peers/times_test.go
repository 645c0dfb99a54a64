package peers

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Each envelope carries its sender's time, and a delayed envelope does not make that clock look slow.
func TestEnvelopesCarryTheSendersTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, n := newFakeNet(t, "a", "b")
		a, b := n[0], n[1]
		a.clock.offset = -3 * time.Second
		knowAll(a, b)
		sleep(time.Second)
		if len(b.clock.times()) == 0 {
			t.Fatal("the first contact tells no time")
		}
		net.set(hang, a, b, true)
		send(t, a, b, 1, 1)
		sleep(1500 * time.Millisecond)
		net.set(hang, a, b, false)
		sleep(5 * time.Second)
		if !inOrder(b.numbers("a"), 1, 1) {
			t.Fatal("what hung has not come")
		}
		for _, h := range b.clock.times() {
			if h.peer != "a" || h.off < -5 || h.off > 5 || h.offset != -3000 {
				t.Errorf("heard %+v", h)
			}
		}
	})
}

func TestEnvelopesCarryTheSendersLeadAndNeverMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, n := newFakeNet(t, "a", "b")
		a, b := n[0], n[1]
		a.clock.lead = 2 * time.Second
		knowAll(a, b)
		sleep(time.Second)
		net.set(hang, a, b, true)
		send(t, a, b, 1, 1)
		sleep(1500 * time.Millisecond)
		net.set(hang, a, b, false)
		sleep(5 * time.Second)
		b.clock.mu.Lock()
		defer b.clock.mu.Unlock()
		if len(b.clock.leads) == 0 {
			t.Fatal("no lead was told")
		}
		if most := slices.Max(b.clock.leads); most > 2*time.Second || most < 1990*time.Millisecond {
			t.Errorf("the greatest lead is %v, want 2s at most", most)
		}
	})
}
