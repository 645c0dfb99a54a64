package actors

import (
	"testing"
	"time"

	"rollcall/actors/internal/user"
	"rollcall/presence"
)

// seconds is the sum of a histogram.
func (w *world) seconds(name string) (sum float64) {
	families, err := w.reg.Gather()
	if err != nil {
		w.t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			sum = f.GetMetric()[0].GetHistogram().GetSampleSum()
		}
	}
	return sum
}

// Work takes no virtual time, so the histogram must hold only the one second by which each publish is backdated.
func TestDeliveryTimeExcludesPacingAndClientDelays(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		d := w.connect(bob, "desk")
		d.add(alice)
		wait(time.Second)
		flap := func(times int, pause time.Duration) {
			for i := range times {
				p := []Publish{w.available(), w.away()}[i%2]
				p.Received = w.clock.now().Add(-time.Second)
				w.publish(alice, p)
				wait(pause)
			}
		}
		const name = "rollcall_publish_delivery_seconds"
		flap(user.PaceBurst+1, time.Millisecond)
		wait(10 * time.Second)
		if sum, acked := w.seconds(name), w.seconds("rollcall_publish_ack_seconds"); sum != user.PaceBurst+1 || acked < sum+2 {
			t.Errorf("with pacing: %v s until written, %v s until acknowledged", sum, acked)
		}

		d.setDeaf(true)
		w.fast(home)
		flap(2*w.gateway.Limits.Window, 10*time.Millisecond)
		d.setDeaf(false)
		wait(10 * time.Second)
		d.wants(alice, presence.Away, presence.ActAway)
		if sum, writes := w.seconds(name), w.metric(name); sum != writes {
			t.Errorf("with a client that does not acknowledge: %v s in %v writes", sum, writes)
		}
	})
}
