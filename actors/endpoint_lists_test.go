package actors

import (
	"fmt"
	"testing"
	"time"

	"rollcall/actors/internal/admission"
	"rollcall/actors/internal/endpoint"
	"rollcall/internal/testkit"
	"rollcall/persistence"
	"rollcall/presence"
)

// Changes of one endpoint's list are applied in order, and the queue of waiting changes is bounded.
func TestListChangesOfAnEndpointKeepTheirOrder(t *testing.T) {
	w := start(t)
	d := w.connect(alice, "phone")
	before := w.store.count()
	w.store.hold()
	const sent = endpoint.MaxListChanges + 11 // one is under way, ten do not fit
	for i := range uint64(sent) {
		c := WatchChange{Replace: i == 0, Add: []presence.UserID{{Tenant: home, MRI: fmt.Sprintf("8:orgid:%08d-0000-4000-8000-000000000000", i)}}}
		if err := d.link.Watch(100+i, c); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "what does not fit is refused", func() bool { _, refused := d.tally(100); return refused == 10 })
	testkit.Eventually(t, "the first is being stored", func() bool { return w.store.count() == before+1 })
	w.store.release()
	testkit.Eventually(t, "the others are stored", func() bool { ok, _ := d.tally(100); return ok == endpoint.MaxListChanges+1 })
	d.mu.Lock()
	last := d.answers[100+endpoint.MaxListChanges].Watching
	d.mu.Unlock()
	if last != endpoint.MaxListChanges+1 {
		t.Errorf("in the end %d are watched", last)
	}
}

// An owner with a failed disk cannot read a new client's list. The client is disconnected only if the failure lasts.
func TestFailedListReadIsRetried(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, m *memoryStore) {
		old := w.connect(bob, "phone")
		old.add(alice)
		w.publish(alice, w.busy())
		old.link.Closed()
		m.fail(persistence.ErrFailed)
		d := w.connect(bob, "phone")
		wait(2 * time.Second)
		m.fail(nil)
		wait(2 * time.Second)
		if d.reason() != 0 {
			t.Errorf("closed for %v", d.reason())
		}
		d.wants(alice, presence.Busy, presence.ActInACall)

		d.link.Closed()
		m.fail(persistence.ErrFailed)
		late := w.connect(bob, "phone")
		wait(RequestTimeout)
		if late.reason() != CloseGoingAway {
			t.Errorf("not sent elsewhere: %v", late.reason())
		}
	})
}

// In a login storm a gateway requests a limited number of lists at once, and queues the rest.
func TestConcurrentListRequestsAreLimited(t *testing.T) {
	w := start(t)
	const sent = admission.MaxListRequests + 50
	clients := make([]*device, sent)
	for i := range clients {
		clients[i] = w.connect(presence.UserID{Tenant: home, MRI: fmt.Sprintf("8:orgid:%08d-0000-4000-8000-000000000000", i)}, "desk")
	}
	testkit.Eventually(t, "the lists are read", func() bool { return underWay(w) == 0 })
	before := w.store.count()
	w.store.hold()
	for _, d := range clients {
		if err := d.link.Watch(100, WatchChange{Add: []presence.UserID{alice}}); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "the first are being stored", func() bool { return w.store.count() == before+admission.MaxListRequests })
	testkit.Eventually(t, "the others wait for their turn", func() bool { return w.Interest().Waiting == sent-admission.MaxListRequests })
	w.store.release()
	for _, d := range clients {
		testkit.Eventually(t, "a list is stored", func() bool { ok, _ := d.tally(100); return ok == 1 })
	}
	if got := w.store.count() - before; got != sent || underWay(w) != 0 || w.Interest().Waiting != 0 {
		t.Errorf("%d were stored, %d are still asked for, %d wait", got, underWay(w), w.Interest().Waiting)
	}
}

func underWay(w *world) int { return w.admission.Lists.Unanswered() - w.admission.Lists.Waiting() }
