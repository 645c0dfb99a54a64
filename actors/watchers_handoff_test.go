package actors

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rollcall/actors/internal/interest"
	"rollcall/actors/internal/user"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// countSent counts the messages of a type that cross the network from now on, and the notifications.
func (n *network) countSent(name string) (routed, notifies *atomic.Int64) {
	routed, notifies = new(atomic.Int64), new(atomic.Int64)
	n.losing(func(_, _ string, e *messages.Envelope) bool {
		notifies.Add(int64(len(e.Notifies)))
		for _, r := range e.Routed {
			if strings.HasSuffix(r.Type, "."+name) {
				routed.Add(1)
			}
		}
		return false
	})
	return routed, notifies
}

// Watchers move with their user: they neither register again nor are sent anything, and each keeps
// the view that it is allowed.
func TestWatchersMoveWithTheirUser(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		old := n.start(2)
		n.add("n3", 1, nil)
		u := n.ownedBy([]string{"n2", "n1"}, []string{"n1", "n2", "n3"})
		old[0].publish(u, old[0].away())
		old[0].publish(u, put(presence.BlockKey(carol), presence.Block{}, time.Time{}))
		near, far, blocked := old[0].connect(bob, "near"), old[1].connect(bob, "far"), old[1].connect(carol, "desk")
		for _, d := range []*device{near, far, blocked} {
			d.add(u)
		}
		wait(5 * time.Second)
		hidden, _ := blocked.get(u)
		registers, notifies := n.countSent("Registers")
		n.members("n1", "n2", "n3")
		n.settle()
		wait(10 * time.Second)
		if r, s := registers.Load(), notifies.Load(); r != 0 || s != 0 {
			t.Errorf("the handover caused %d registrations and %d notifications", r, s)
		}
		old[0].publish(u, old[0].busy())
		wait(time.Second)
		near.wants(u, presence.Busy, presence.ActInACall)
		far.wants(u, presence.Busy, presence.ActInACall)
		blocked.wants(u, hidden.Availability, hidden.Activity)
		wait(2 * interest.DigestEvery)
		if d := old[0].Interest().Differences + old[1].Interest().Differences; d != 0 {
			t.Errorf("the sums of %d shards differed", d)
		}
	})
}

// A change that pacing still holds back when its user moves reaches the watchers.
func TestPacedChangeSurvivesAHandover(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		old := n.start(2)
		n.add("n3", 1, nil)
		u := n.ownedBy([]string{"n2", "n1"}, []string{"n1", "n2", "n3"})
		d := old[1].connect(bob, "desk")
		d.add(u)
		wait(5 * time.Second)
		for i := range user.PaceBurst + 1 {
			old[0].publish(u, put(presence.NoteKey, presence.Note{Content: fmt.Sprint(i)}, time.Time{}))
		}
		n.members("n1", "n2", "n3")
		n.settle()
		wait(time.Second)
		if got, _ := d.get(u); got.Note.Content != fmt.Sprint(user.PaceBurst) {
			t.Errorf("the watcher has the note %q", got.Note.Content)
		}
	})
}

// During a cut the owner shows a user as offline whose device is on the other side. The watchers that
// it takes over from that side afterwards must not be sent this state.
func TestWatchersFromAcrossACutAreNotSentOffline(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(3)
		u := n.ownedBy([]string{"n1", "n2", "n3"}, []string{"n2", "n1"})
		nodes[0].connect(u, "phone").publishSession(1, presence.Busy, presence.ActInACall)
		d := nodes[1].connect(bob, "desk")
		d.add(u)
		wait(time.Second)
		d.forget()
		n.cut(nodes)
		wait(30 * time.Second)
		if s := nodes[2].read(bob, u).State; s.Availability != presence.Offline {
			t.Fatalf("the owner shows the user as %v", s.Availability)
		}
		n.losing(func(_, _ string, e *messages.Envelope) bool { // the handover is quicker than the repair
			return slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool { return strings.HasSuffix(r.Type, "Roots") })
		})
		n.members("n1", "n2", "n3")
		n.settle()
		n.mend(nodes)
		d.neverSaw(presence.Offline)
		d.wants(u, presence.Busy, presence.ActInACall)
	})
}
