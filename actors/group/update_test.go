package group_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "rollcall/actors/actortest"
	"rollcall/actors/group"
	"rollcall/actors/groupcount"
	"rollcall/internal/system"
	"rollcall/presence"
	"rollcall/test/testkit"
)

func TestCountsOfACrowdWaitUnlessARowChanges(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
		users := crowdOf(group.CrowdSize)
		newStaff(t, users, w)
		b := w.Board(Bob).Show(group.Everybody, groupcount.Window{Size: 1})
		Wait(10 * time.Second)
		_, before := b.Frames()
		for _, u := range users[1:61] {
			w.MustPublish(u, w.Busy())
			Wait(100 * time.Millisecond)
		}
		if _, times := b.Frames(); len(times)-len(before) != 2 {
			t.Errorf("%d frames with counts alone in six seconds, want 2", len(times)-len(before))
		}
		w.MustPublish(users[0], w.Away())
		Wait(groupPace)
		b.Shows("60 Busy, 1 Away, 939 Offline", "p000000=Away")
		w.MustPublish(users[61], w.Busy())
		Wait(group.CountsPaceTicks*group.Tick + groupPace)
		b.Shows("61 Busy, 1 Away, 938 Offline", "p000000=Away")
	})
}

// writes is a connection that records how many frames each of its writes had.
type writes struct {
	group.Conn
	buffered int
	sizes    chan int
}

func (c *writes) SendGroup(*group.Frame) { c.buffered++ }

func (c *writes) Flush() {
	c.sizes <- c.buffered
	c.buffered = 0
}

func TestEachOfManyViewersGetsOneWriteForAChangeAndNotAllAtOnce(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
		users := crowdOf(group.ManyViewers + 100)
		id := newStaff(t, users[:5], w).team("sales", users[0])
		sizes := make(chan int, 4*len(users))
		for _, u := range users {
			v := w.NewGroupViewer(u, &writes{Conn: w.Board(u), sizes: sizes})
			for _, name := range []string{id, group.Everybody} {
				if err := v.Watch(group.Request{Name: name, Group: name}); err != nil {
					t.Fatal(err)
				}
			}
		}
		Wait(10 * time.Second)
		for len(sizes) > 0 {
			<-sizes
		}
		w.MustPublish(users[0], w.Busy())
		Wait(3 * group.Tick)
		if early := len(sizes); early == 0 || early > len(users)/2 {
			t.Errorf("%d of %d viewers were served in three ticks", early, len(users))
		}
		Wait(groupPace)
		if len(sizes) != len(users) {
			t.Fatalf("%d writes to %d viewers", len(sizes), len(users))
		}
		for range users {
			if frames := <-sizes; frames != 2 {
				t.Fatalf("a write had %d frames, want one for each watch", frames)
			}
		}
	})
}

// The limits must not be reached before that of sockets, even if each socket is a page.
func TestLimitsHoldAPageForEachSocket(t *testing.T) {
	const rowsOfAPage = 18*8 + 24 // its watches, and the window of one
	for _, memory := range []int64{1 << 30, 4 << 30, 256 << 30} {
		if rows, sockets := group.LimitsFor(memory).Rows, system.Sockets(memory); rows < int64(sockets)*rowsOfAPage {
			t.Errorf("with %d GiB: %d rows for %d sockets", memory>>30, rows, sockets)
		}
	}
}

// learning is a connection that learns that its user does not hide at the moment when it is first asked for room.
type learning struct {
	group.Conn
	known bool
}

func (c *learning) SeesNobody() bool { return !c.known }

func (c *learning) Ready() bool {
	c.known = true
	return true
}

func TestFirstFrameFollowsWhatAReadyConnectionSees(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
		users := crowdOf(1)
		newStaff(t, users, w)
		w.MustPublish(users[0], w.Busy())
		b := w.Board(Bob)
		testkit.Must(t, w.NewGroupViewer(Bob, &learning{Conn: b}).Watch(group.Request{Name: "a", Group: group.Everybody}))
		Wait(groupPace)
		b.Shows("1 Busy", "")
		if _, times := b.Frames(); len(times) != 1 {
			t.Errorf("%d frames, want none before the right one", len(times))
		}
	})
}

func TestHiddenChangeBesideHeldCountsDelaysNoFrame(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
		users := crowdOf(group.CrowdSize)
		shown, counted, hidden := users[0], users[1], users[2]
		team := newStaff(t, users, w).team("sales", hidden)
		w.MustPublish(hidden, blocking(Bob))
		w.MustPublish(counted, w.Away())
		b := w.Board(Bob)
		testkit.Must(t, b.Watch(group.Request{Name: "team", Group: team}))
		Wait(groupPace)
		b.Show(group.Everybody, groupcount.Window{Size: 1})
		Wait(10 * time.Second)
		w.MustPublish(shown, w.Busy())
		Wait(groupPace)
		w.MustPublish(counted, w.Busy()) // these counts are held, and then return to those that were sent
		Wait(groupSoon)
		w.MustPublish(counted, w.Away())
		w.MustPublish(hidden, w.Busy())
		Wait(groupPace)
		w.MustPublish(shown, w.Away())
		Wait(groupSoon)
		if got := b.Rows()[0]; got != "p000000=Away" {
			t.Errorf("the board still shows %s", got)
		}
	})
}

// attentive is the connection of a client that can be quiet. It counts its frames.
type attentive struct {
	group.Conn
	quiet, due atomic.Bool
	frames     atomic.Int32
}

func (c *attentive) SendGroup(*group.Frame)       { c.frames.Add(1) }
func (c *attentive) Attention() (quiet, due bool) { return c.quiet.Load(), c.due.Swap(false) }

func TestLookingAgainWaitsForNeitherThePaceNorATick(t *testing.T) {
	Virtually(t, func(t *testing.T, w *World, _ *MemoryStore) {
		newStaff(t, []presence.UserID{Alice, Carol}, w)
		c := &attentive{Conn: w.Board(Bob)}
		v := w.NewGroupViewer(Bob, c)
		testkit.Must(t, v.Watch(group.Request{Name: "a", Group: group.Everybody}))
		Wait(10 * time.Second)
		w.MustPublish(Alice, w.Busy()) // the pace begins with this frame
		Wait(groupSoon)
		c.frames.Store(0)
		c.quiet.Store(true)
		w.MustPublish(Carol, w.Busy())
		Wait(groupSoon)

		c.quiet.Store(false)
		c.due.Store(true)
		v.Refresh()
		synctest.Wait()
		if n := c.frames.Load(); n != 1 {
			t.Errorf("got %d frames, want 1", n)
		}
	})
}
