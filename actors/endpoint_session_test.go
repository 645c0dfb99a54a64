package actors

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"rollcall/actors/internal/endpoint"
	"rollcall/actors/internal/env"
	"rollcall/actors/internal/write"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// tally counts the successful and the overloaded answers to requests with IDs from the given one.
func (d *device) tally(from uint64) (ok, refused int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, a := range d.answers {
		switch {
		case id < from:
		case errors.Is(a.Err, messages.ErrOverloaded):
			refused++
		case a.Err == nil:
			ok++
		}
	}
	return ok, refused
}

// Publishes of one endpoint are applied in order, and the queue of waiting publishes is bounded.
func TestPublishesOfAnEndpointKeepTheirOrder(t *testing.T) {
	w := start(t)
	w.fast(home)
	d := w.connect(alice, "phone")
	d.publishSession(1, presence.Available, presence.ActAvailable)
	before := w.store.count()
	w.store.hold()
	const sent = endpoint.MaxPublishes + 11 // one is under way, ten do not fit
	for i := range uint64(sent) {
		p := put(presence.NoteKey, presence.Note{Content: fmt.Sprint("note ", i)}, time.Time{})
		if err := d.link.Publish(100+i, p); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "what does not fit is refused", func() bool { _, refused := d.tally(100); return refused == 10 })
	testkit.Eventually(t, "the first is being stored", func() bool { return w.store.count() == before+1 })
	if ok, _ := d.tally(100); ok != 0 {
		t.Errorf("%d were answered before the first was stored", ok)
	}
	w.store.release()
	testkit.Eventually(t, "the others are stored", func() bool { ok, _ := d.tally(100); return ok == endpoint.MaxPublishes+1 })
	if got := w.read(alice, alice).State.Note.Content; got != fmt.Sprint("note ", endpoint.MaxPublishes) {
		t.Errorf("in the end the note is %q", got)
	}
}

// A gateway of an earlier release sends ids instead of stamps. An owner applies its publish once,
// however often it comes, and none that a later one has overtaken.
func TestRepeatedAndOvertakenPublishes(t *testing.T) {
	w := start(t)
	w.fast(home)
	base := uint64(time.Now().UnixMicro())
	send := func(id uint64, note string) *messages.Published {
		p := put(presence.NoteKey, presence.Note{Content: note}, time.Time{})
		p.Device = "phone"
		a, err := env.Ask[*messages.Published](t.Context(), w.env, userAddress(alice), message(p, write.Origin{Gateway: w.node.Name, ID: base + id}))
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	first := send(5, "five")
	if again := send(5, "five"); again.Error != nil || again.Version != first.Version {
		t.Errorf("a publish that came twice: %v", again)
	}
	if late := send(4, "four, which came late"); !errors.Is(late.Error.Err(), messages.ErrMoved) {
		t.Errorf("a publish that came late: %v", late)
	}
	if got := w.read(alice, alice).State.Note.Content; got != "five" {
		t.Errorf("the note is %q", got)
	}
	send(6, "six")
	if got := w.read(alice, alice).State.Note.Content; got != "six" {
		t.Errorf("the note is %q", got)
	}
}

// A state that the owner has refused is not published again by a renewal or a reconnect. The device keeps its earlier
// state.
func TestRefusedStateIsNotRepublished(t *testing.T) {
	for name, had := range map[string]bool{"nothing before": false, "something before": true} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
				d := w.connect(alice, "desk")
				d.add(bob)
				phone := w.connect(bob, "phone")
				want, act := presence.Offline, presence.ActOffline
				if had {
					phone.session(presence.Mobile, presence.Busy, presence.ActBusy)
					want, act = presence.Busy, presence.ActBusy
				}
				for range presence.DefaultQuotas.DevicePublish.Burst { // uses up the rate
					p := put(presence.NoteKey, presence.Note{Content: "x"}, time.Time{})
					p.Device = "phone"
					if err := phone.link.Publish(0, p); err != nil {
						t.Fatal(err)
					}
				}
				phone.session(presence.Mobile, presence.DoNotDisturb, presence.ActDoNotDisturb)
				wait(time.Minute) // renewals
				d.wants(bob, want, act)
				phone.link.Closed()
				wait(20 * time.Second)
				phone.again()
				wait(time.Minute)
				d.wants(bob, want, act)
				d.neverSaw(presence.DoNotDisturb)
			})
		})
	}
}
