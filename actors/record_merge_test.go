package actors

import (
	"testing"
	"testing/synctest"
	"time"

	"rollcall/persistence"
	"rollcall/presence"
)

// Two owners of one user each receive the other's commit during their own. If both answered with a newer commit, they
// would never stop.
func TestTwoOwnersDoNotOutbidEachOtherForever(t *testing.T) {
	for name, agree := range map[string]bool{"of the same state is taken over": true, "of another state is outbid": false} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T, w *world, m *memoryStore) {
				s := refusing(w, m)
				d := w.connect(bob, "desk")
				d.add(alice)
				phone := w.connect(alice, "phone")
				phone.publishSession(1, presence.Busy, presence.ActInACall)
				wait(time.Second)
				theirs := persistence.Commit{User: alice, State: m.state(alice)}
				phone.publishSession(2, presence.Away, presence.ActAway)
				wait(10 * time.Second)
				if !agree {
					theirs.State = m.state(alice)
				}
				before := m.announced()
				s.hold("commit")
				go phone.publishSession(3, presence.Busy, presence.ActInACall)
				wait(time.Second)
				theirs.Version = new(presence.Clock).Next(time.Now())
				w.owner.Merged(theirs)
				synctest.Wait()
				s.release()
				wait(10 * time.Second)
				d.wants(alice, presence.Busy, presence.ActInACall)
				_, seen := d.get(alice)
				commits := m.announced() - before
				if agree && (commits != 1 || seen != theirs.Version) || !agree && (commits != 2 || seen <= theirs.Version) {
					t.Errorf("%d commits; the watcher has version %d, the other owner %d", commits, seen, theirs.Version)
				}
			})
		})
	}
}
