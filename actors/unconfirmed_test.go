package actors

import (
	"context"
	"testing"
	"time"

	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/persistence/storetest"
	"rollcall/presence"
)

// A write that no second node has confirmed is not acknowledged. If it was stored anyway, watchers get it.
func TestUnconfirmedIsNotAcknowledged(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(2)
		u := n.userOn("n1", "pub")
		d := nodes[0].connect(n.userOn("n1", "viewer"), "desk")
		d.add(u)
		wait(time.Second)
		n.losing(func(string, string, *messages.Envelope) bool { return true })
		_, err := nodes[0].Publish(t.Context(), u, nodes[0].busy())
		wantCode(t, err, "outcome_unknown")
		wait(3 * time.Second)
		if s := nodes[0].read(bob, u); s.State.Availability != presence.Busy {
			t.Fatalf("not stored: %+v", s)
		}
		d.wants(u, presence.Busy, presence.ActInACall)
	})
}

// lateDisk delays every commit.
type lateDisk struct {
	*storetest.Store
	by time.Duration
}

func (d *lateDisk) Commit(c persistence.Commit, done func(error)) {
	time.AfterFunc(d.by, func() { d.Store.Commit(c, done) })
}

// A write that the disk stores after its timeout is still announced, since every later read returns it.
func TestUnconfirmedIsShownWhenItIsStoredLate(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		disk := &lateDisk{storetest.New(1, time.Now), time.Millisecond}
		owner := n.addOn("n1", 1, disk, 1)
		n.add("n2", 1, nil)
		n.members("n1", "n2")
		n.settle()
		u := n.userOn("n1", "pub")
		d := owner.connect(n.userOn("n1", "viewer"), "desk")
		d.add(u)
		wait(time.Second)
		n.losing(func(string, string, *messages.Envelope) bool { return true })
		disk.by = 12 * time.Second
		_, err := owner.Publish(t.Context(), u, owner.busy())
		wantCode(t, err, "outcome_unknown")
		wait(time.Second)
		d.wants(u, presence.Offline, presence.ActOffline)
		wait(12 * time.Second)
		d.wants(u, presence.Busy, presence.ActInACall)
		if s := owner.read(bob, u); s.State.Availability != presence.Busy {
			t.Errorf("read: %+v", s.State)
		}
	})
}

// Repeating an unconfirmed write is not acknowledged until the write is stored.
func TestRepeatOfAnUnconfirmedWriteIsNotAcknowledgedEarly(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(2)
		u := n.userOn("n1", "pub")
		d := nodes[0].connect(u, "desk")
		wait(time.Second)
		n.losing(func(string, string, *messages.Envelope) bool { return true })
		for range 3 {
			_, err := nodes[0].Publish(t.Context(), u, note("said"))
			wantCode(t, err, "outcome_unknown")
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			a, err := d.link.WatchWait(ctx, WatchChange{Add: []presence.UserID{bob}})
			cancel()
			if err == nil {
				t.Errorf("a list that only one node has was acknowledged: %+v", a)
			}
		}
		n.losing(nil)
		wait(5 * time.Second)
		if s := nodes[0].publish(u, note("said")); s.Copies != 2 {
			t.Errorf("acknowledged with %d copies", s.Copies)
		}
		d.add(bob)
	})
}
