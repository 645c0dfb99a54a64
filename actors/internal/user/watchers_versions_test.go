package user_test

import (
	"testing"
	"time"

	"rollcall/actors"
	. "rollcall/actors/internal/actortest"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

// publishAnHourAhead makes Alice Busy while the clock is an hour ahead, and then sets the clock back.
func publishAnHourAhead(w *World) presence.Version {
	move := func(d time.Duration) {
		Wait(0)
		w.Clock.Mu.Lock()
		defer w.Clock.Mu.Unlock()
		w.Clock.Moved = d
	}
	move(time.Hour)
	defer move(0)
	return w.MustPublish(Alice, w.Busy()).Version
}

// The registration changes the watcher's view, so the news of the policy finds nothing left to send.
func TestRegistrationThatOvertakesAPolicyGetsANewerVersion(t *testing.T) {
	for name, knowsVersion := range map[string]bool{"new session": false, "same session": true} {
		t.Run(name, func(t *testing.T) {
			Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
				publishAnHourAhead(w)
				d := w.Connect(Dave, "desk")
				d.Add(Alice)
				Wait(15 * time.Second)
				policies := EnvOf(w.System).Policies
				other := *policies.Of(Home)
				hideHome(t, w)
				d.Wants(Alice, presence.PresenceUnknown, presence.ActPresenceUnknown)
				for _, want := range []presence.Availability{presence.Busy, presence.PresenceUnknown} {
					p := policies.Of(Home)
					other.Tenant, other.Version = Home, p.Version+1
					*p, other = other, *p // in force, and the actor has not been told
					node := NodeOf(w.System)
					m := &messages.Register{Viewer: messages.FromUser(Dave), Gateway: node.Name, Endpoint: d.Number()}
					if _, have := d.Get(Alice); knowsVersion {
						m.Have = uint64(have)
					}
					testkit.Must(t, node.Tell(UserAddress(Alice), m))
					testkit.Must(t, node.Tell(UserAddress(Alice), &messages.Recheck{Tenant: Home[:]}))
					Wait(time.Second)
					if got, _ := d.Get(Alice); got.Availability != want {
						t.Errorf("after registering with version %d the watcher sees %v, want %v", m.Have, got.Availability, want)
					}
				}
			})
		})
	}
}

// slowCommits answers each commit after a second.
type slowCommits struct{ actors.Store }

func (s slowCommits) Commit(c persistence.Commit, announced bool, done func(int, error)) {
	time.AfterFunc(time.Second, func() { s.Store.Commit(c, announced, done) })
}

// beginSlowPublish makes Alice Busy, and returns while that commit is in progress.
func beginSlowPublish(w *World, m *MemoryStore) {
	w.Backing.Store = slowCommits{m}
	go w.MustPublish(Alice, w.Busy())
	Wait(100 * time.Millisecond)
	w.Backing.Store = m
}

// During a commit, a watcher is sent the previous state under a policy's version, which is higher than the commit's.
func TestPolicyDuringACommitDoesNotHideTheChange(t *testing.T) {
	for _, story := range []string{"watches already", "begins to watch", "misses the change"} {
		t.Run(story, func(t *testing.T) {
			Virtually(t, func(t *testing.T, w *World, m *MemoryStore) {
				w.MustPublish(Alice, w.Away())
				hideHome(t, w)
				d := w.Connect(Dave, "desk")
				if story != "begins to watch" {
					d.Add(Alice)
				}
				Wait(15 * time.Second)
				beginSlowPublish(w, m)
				_, err := w.SetPolicy(t.Context(), presence.DefaultPolicy(Home))
				testkit.Must(t, err)
				d.Add(Alice)
				Wait(100 * time.Millisecond)
				d.Wants(Alice, presence.Away, presence.ActAway)
				if story == "misses the change" {
					d.Watch(actors.WatchChange{Remove: []presence.UserID{Alice}})
					Wait(2 * time.Second)
					d.Add(Alice)
				}
				Wait(2 * time.Second)
				d.Wants(Alice, presence.Busy, presence.ActInACall)
			})
		})
	}
}

func TestPolicyDuringAnotherOwnersCommitDoesNotHideTheChange(t *testing.T) {
	withLateCommit(t, false, func(s *lateCommit) {
		Wait(100 * time.Millisecond)
		hideHome(s.t, s.World)
		d := s.Connect(Bob, "desk")
		d.Add(Alice)
		d.Wants(Alice, presence.Away, presence.ActAway)
		OwnerOf(s.System).Merged(s.commit)
		Wait(time.Second)
		d.Wants(Alice, presence.Busy, presence.ActInACall)
	})
}

func TestVersionIsRaisedOnceAndOnlyForAWatcherWhoSeesTheChange(t *testing.T) {
	for viewer, want := range map[presence.UserID]int{Bob: 2, Dave: 1} {
		Virtually(t, func(t *testing.T, w *World, m *MemoryStore) {
			w.MustPublish(Alice, w.Away())
			Wait(15 * time.Second)
			before := m.Announced()
			beginSlowPublish(w, m)
			hideHome(t, w)
			w.Connect(viewer, "desk").Add(Alice)
			Wait(10 * time.Second)
			if got := m.Announced() - before; got != want {
				t.Errorf("with %s watching, %d changes entered the feed, want %d", viewer.MRI, got, want)
			}
		})
	}
}
