package actors

import (
	"testing"
	"time"

	"rollcall/actors/internal/endpoint"
	"rollcall/internal/testkit"
	"rollcall/presence"
)

// queueStates publishes a state under each id without waiting for the answers. The last is Away.
func (d *device) queueStates(first, count uint64) {
	d.t.Helper()
	for i := range count {
		s := presence.Session{Availability: presence.Busy, Activity: presence.ActBusy, Device: presence.Web, Leased: true}
		if i == count-1 {
			s.Availability, s.Activity = presence.Away, presence.ActAway
		}
		p := put(presence.SessionKey(d.key.ID), s, d.w.clock.now().Add(LeaseTime))
		p.Device = d.key.ID
		if err := d.link.Publish(first+i, p); err != nil {
			d.t.Fatal(err)
		}
	}
}

func TestQueuedStatesCollapseToTheNewest(t *testing.T) {
	w := start(t)
	w.fast(home)
	d := w.connect(alice, "phone")
	d.publishSession(1, presence.Available, presence.ActAvailable)
	before := w.store.count()
	w.store.hold()
	d.queueStates(100, 20)
	note := put(presence.NoteKey, presence.Note{Content: "between"}, time.Time{})
	if err := d.link.Publish(120, note); err != nil {
		t.Fatal(err)
	}
	d.queueStates(121, endpoint.MaxPublishes-19) // the last one does not fit
	testkit.Eventually(t, "the queue is full", func() bool { _, refused := d.tally(100); return refused == 1 })
	if ok, _ := d.tally(100); ok != 0 {
		t.Errorf("%d publishes were answered before any was stored", ok)
	}
	w.store.release()
	testkit.Eventually(t, "all are answered", func() bool { ok, _ := d.tally(100); return ok == endpoint.MaxPublishes+1 })
	if commits := w.store.count() - before; commits != 4 {
		t.Errorf("%d commits, want the first state, the newest before the note, the note and the newest state", commits)
	}
	if got := w.read(alice, alice).State; got.Availability != presence.Busy || got.Note.Content != "between" {
		t.Errorf("the state is %+v", got)
	}
}

// States that were replaced in the queue fail with the newest.
func TestCollapsedStatesFailTogether(t *testing.T) {
	w := start(t)
	w.fast(home)
	d := w.connect(alice, "phone")
	d.publishSession(1, presence.Available, presence.ActAvailable)
	before := w.store.count()
	w.store.hold()
	if err := d.link.Publish(99, put(presence.NoteKey, presence.Note{Content: "first"}, time.Time{})); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the note is being stored", func() bool { return w.store.count() == before+1 })
	d.queueStates(100, 5)
	d.watchingNow() // the endpoint has queued them
	w.store.failNext(1)
	w.store.release()
	testkit.Eventually(t, "all are answered", func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		_, last := d.answers[104]
		return last
	})
	if ok, _ := d.tally(100); ok != 0 {
		t.Errorf("%d states were acknowledged, and none was stored", ok)
	}
}
