package actors

import (
	"testing"
	"time"

	"rollcall/internal/testkit"
	"rollcall/presence"
)

// session publishes a device's state without an activity time.
func (d *device) session(kind presence.Device, a presence.Availability, act presence.Activity) {
	d.t.Helper()
	now := d.w.clock.now()
	p := put(presence.SessionKey(d.key.ID), presence.Session{
		Availability: a, Activity: act, Device: kind, Leased: true,
	}, now.Add(LeaseTime+PingEvery))
	p.Device, p.Received = d.key.ID, now
	if err := d.link.Publish(0, p); err != nil {
		d.t.Fatal(err)
	}
}

// A user who alternates between two available devices stays available. Nothing is announced or stored, and pacing is
// not used up.
func TestAlternatingBetweenTwoDevicesAnnouncesNothing(t *testing.T) {
	testkit.Slow(t)
	virtually(t, func(t *testing.T, w *world, m *memoryStore) {
		d := w.connect(alice, "desk")
		d.add(bob)
		phone, laptop := w.connect(bob, "phone"), w.connect(bob, "laptop")
		phone.session(presence.Mobile, presence.Available, presence.ActAvailable)
		laptop.session(presence.Desktop, presence.Available, presence.ActAvailable)
		wait(time.Minute)
		_, before, _ := d.count()
		changes := m.announced()
		for i := range 40 {
			if err := []*device{phone, laptop}[i%2].link.Active(0); err != nil {
				t.Fatal(err)
			}
			wait(15 * time.Second)
		}
		d.wants(bob, presence.Available, presence.ActAvailable)
		if _, after, _ := d.count(); after != before || m.announced() != changes {
			t.Errorf("%d changes were shown and %d stored in ten minutes", after-before, m.announced()-changes)
		}
	})
}

// A user who has long been away loses the connection for longer than the grace period. The device's return does not
// count as user activity.
func TestReconnectIsNotUserActivity(t *testing.T) {
	testkit.Slow(t)
	for name, tt := range map[string]struct {
		lost  time.Duration
		again func(d *device)
	}{
		"resumed":              {20 * time.Second, (*device).again},
		"resumed and repeated": {20 * time.Second, func(d *device) { d.again(); d.session(presence.Mobile, presence.Available, presence.ActAvailable) }},
		"repeated much later":  {10 * time.Minute, func(d *device) { d.again(); d.session(presence.Mobile, presence.Available, presence.ActAvailable) }},
		"within the grace":     {10 * time.Second, func(d *device) { d.again(); d.session(presence.Mobile, presence.Available, presence.ActAvailable) }},
		"repeated, tried twice": {20 * time.Second, func(d *device) {
			d.again()
			for range 2 {
				d.session(presence.Mobile, presence.Available, presence.ActAvailable)
				wait(time.Second)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
				d := w.connect(alice, "desk")
				d.add(bob)
				phone := w.connect(bob, "phone")
				phone.session(presence.Mobile, presence.Available, presence.ActAvailable)
				wait(20 * time.Minute)
				d.wants(bob, presence.Away, presence.ActAway)
				used := w.read(bob, bob).State.LastActive
				d.forget()
				phone.link.Closed()
				wait(tt.lost)
				tt.again(phone)
				wait(5 * time.Second)
				d.wants(bob, presence.Away, presence.ActAway)
				d.neverSaw(presence.Available)
				if is := w.read(bob, bob).State.LastActive; is != used {
					t.Errorf("last active %v later than before", time.Duration(is-used)*time.Millisecond)
				}
				if err := phone.link.Active(0); err != nil {
					t.Fatal(err)
				}
				d.wants(bob, presence.Available, presence.ActAvailable)
			})
		})
	}
}

// Repeating a state counts as user activity, except just after a reconnect, when clients repeat it automatically.
func TestRepeatingAStateCountsAsActivity(t *testing.T) {
	testkit.Slow(t)
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		d := w.connect(alice, "desk")
		d.add(bob)
		phone := w.connect(bob, "phone")
		phone.session(presence.Mobile, presence.Available, presence.ActAvailable)
		phone.link.Closed()
		phone.again()
		wait(20 * time.Minute)
		d.wants(bob, presence.Away, presence.ActAway)
		phone.session(presence.Mobile, presence.Available, presence.ActAvailable)
		d.wants(bob, presence.Available, presence.ActAvailable)

		wait(20 * time.Minute)
		phone.link.Closed()
		phone.again()
		phone.session(presence.Mobile, presence.Busy, presence.ActBusy) // something else
		wait(time.Second)
		phone.session(presence.Mobile, presence.Available, presence.ActAvailable)
		d.wants(bob, presence.Available, presence.ActAvailable)
	})
}

// After a restart, away users stay away and active users stay active, although activity times are not stored. This also
// holds before the devices have reconnected.
func TestRestartKeepsUsersAwayOrAvailable(t *testing.T) {
	testkit.Slow(t)
	for name, tt := range map[string]struct {
		used bool // during the last twenty minutes
		want presence.Availability
	}{"at lunch": {false, presence.Away}, "at work": {true, presence.Available}} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T, w *world, m *memoryStore) {
				d := w.connect(alice, "desk")
				d.add(bob)
				phone := w.connect(bob, "phone")
				phone.session(presence.Mobile, presence.Available, presence.ActAvailable)
				for range 20 {
					wait(time.Minute)
					if tt.used {
						if err := phone.link.Active(0); err != nil {
							t.Fatal(err)
						}
					}
				}
				d.wants(bob, tt.want, map[bool]presence.Activity{false: presence.ActAway, true: presence.ActAvailable}[tt.used])
				changes := m.announced()
				w.System.Close()
				w.boot(m)
				d.again()
				if err := w.Wake(bob); err != nil {
					t.Fatal(err)
				}
				wait(5 * time.Second)
				phone.again()
				phone.session(presence.Mobile, presence.Available, presence.ActAvailable)
				wait(30 * time.Second)
				if n := m.announced() - changes; n != 0 {
					t.Errorf("%d changes by the restart, the last to %v", n, m.users[bob].State.Availability)
				}
				if got := w.read(alice, bob).State.Availability; got != tt.want {
					t.Errorf("after the restart %v is shown", got)
				}
			})
		})
	}
}
