package actors

import (
	"fmt"
	"testing"
	"time"

	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

// keeping returns a commit with n sessions of one application, each with its own ID.
func keeping(u presence.UserID, n int, application string, now time.Time) persistence.Commit {
	c := persistence.Commit{User: u, Version: presence.Version(1)}
	for i := range n {
		var clock presence.Clock
		c.Elements = append(c.Elements, presence.Element{
			Key:     presence.AppSessionKey(fmt.Sprintf("%s-%d", application, i)),
			Stamp:   presence.Stamp{Version: clock.Next(now.Add(time.Duration(i-n) * time.Millisecond)), Node: 3},
			Expires: now.Add(4 * time.Hour).UnixMilli(),
			Value: presence.Session{
				Availability: presence.Busy, Activity: presence.ActInACall, Device: presence.App, App: true,
				Application: presence.Application(application), LastActive: now.UnixMilli(),
			},
		})
	}
	return c
}

func (w *world) absorb(c persistence.Commit) {
	w.t.Helper()
	done := make(chan error, 1)
	w.store.Merge([]persistence.Commit{c}, nil, func(_ []bool, err error) { done <- err })
	if err := <-done; err != nil {
		w.t.Fatal(err)
	}
}

// stored returns the numbers of live elements and of all elements on disk for a user.
func (w *world) stored(u presence.UserID) (live, all int) {
	w.t.Helper()
	done := make(chan persistence.Loaded, 1)
	w.store.Load(u, func(l persistence.Loaded, err error) {
		if err != nil {
			w.t.Error(err)
		}
		done <- l
	})
	l := <-done
	for _, e := range l.Record.Elements() {
		if all++; e.Live(w.clock.now()) {
			live++
		}
	}
	return live, all
}

// A record with more sessions than today's limit loads, and shrinks with its next change.
func TestRecordWithTooManySessionsShrinks(t *testing.T) {
	w := start(t)
	w.absorb(keeping(alice, 4000, "pbx", w.clock.now()))
	if live, _ := w.stored(alice); live != 4000 {
		t.Fatalf("%d sessions were stored", live)
	}
	if s := w.publish(alice, w.available()); s.State.Availability != presence.Busy {
		t.Errorf("shown as %v", s.State)
	}
	testkit.Eventually(t, "a small record", func() bool {
		live, all := w.stored(alice)
		return live == presence.MaxKept && all <= presence.MaxKept+presence.MaxEnded
	})
}

// Two owners that were separated each accepted the maximum number of application sessions. The merged record is within
// the limit.
func TestMergedSessionsStayWithinTheLimit(t *testing.T) {
	w := start(t)
	w.absorb(keeping(alice, presence.MaxKept, "pbx", w.clock.now()))
	w.read(alice, alice)
	other := keeping(alice, presence.MaxKept, "door", w.clock.now())
	w.absorb(other)
	w.owner.Merged(other)
	testkit.Eventually(t, "as many sessions as there may be", func() bool {
		live, _ := w.stored(alice)
		return live == presence.MaxKept
	})
}

// All replicas of an oversized record shrink to the same sessions, including a replica that was down meanwhile.
func TestReplicasDropTheSameSurplusSessions(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		n.min = 2
		nodes := n.start(3)
		u := n.userOn("n2", "pub")
		crowd := keeping(u, 1000, "pbx", time.Now())
		for _, p := range nodes {
			p.store.Merge([]persistence.Commit{crowd}, nil, func([]bool, error) {})
		}
		n.losing(func(from, to string, _ *messages.Envelope) bool { return from == "n3" || to == "n3" })
		nodes[0].publish(u, nodes[0].available())
		wait(10 * time.Second)
		n.losing(nil)
		wait(5 * time.Minute)
		root, _ := nodes[0].store.Root(u.Shard())
		for _, p := range nodes {
			live, all := 0, 0
			p.store.Load(u, func(l persistence.Loaded, _ error) {
				for _, e := range l.Record.Elements() {
					if all++; e.Live(time.Now()) {
						live++
					}
				}
			})
			if own, _ := p.store.Root(u.Shard()); own != root || live != presence.MaxKept || all > presence.MaxKept+presence.MaxEnded {
				t.Errorf("%s has %d live sessions of %d elements, digest %x, want %x", p.id, live, all, own, root)
			}
		}
	})
}
