//go:debug randseednop=0
package gossip

import (
	"slices"
	"testing"
	"time"

	"rollcall/cluster/topology"
	"rollcall/test/testkit"
)

const many = 16

// News reaches every member by gossip alone, without a full exchange. With memberlist's default number of repeats, one
// in twenty of these starts leaves a member out.
func TestSimulatedStart(t *testing.T) {
	testkit.Slow(t)
	var seeds []uint64
	for i := range uint64(testkit.Size(40, 4)) {
		seeds = append(seeds, i+1)
	}
	simulate(t, seedsOf(seeds...), 9, func(w *world) {
		w.until(time.Second, ids(0, 9)...)
	})
}

// Members are probed in random order, which a seed does not fix on a busy machine. So the test limits the time after
// the first failed probe in every run, and the whole time in the median run.
func TestSimulatedDeath(t *testing.T) {
	testkit.Slow(t)
	for _, members := range []int{3, many} {
		var times []time.Duration
		simulate(t, seedsOf(1, 2, 3), members, func(w *world) {
			w.until(5*time.Second, ids(0, members)...)
			time.Sleep(time.Duration(w.wires.seed) * 331 * time.Millisecond) // start at a different phase of the probe rounds
			w.kill(w.node(members - 1))
			unnoticed := w.untilSuspicion(10 * time.Second)
			_, last := w.until(2200*time.Millisecond, ids(0, members-1)...) // an unconfirmed suspicion, and its spreading
			w.Logf("%d members: suspected after %v, known as dead by all after %v", members, unnoticed, unnoticed+last)
			times = append(times, unnoticed+last)
		})
		if slices.Sort(times); len(times) > 0 && times[len(times)/2] > 3*time.Second {
			t.Errorf("%d members: known as dead everywhere after %v, want a median of 3 s at most", members, times)
		}
	}
}

// untilSuspicion waits until a probe of any live node has failed, and returns how long that took.
func (w *world) untilSuspicion(within time.Duration) time.Duration {
	w.Helper()
	began := time.Now()
	for !slices.ContainsFunc(w.live(), func(n *node) bool { return counted(w, n.metrics.suspicions) > 0 }) {
		if time.Since(began) > within {
			w.Errorf("no probe failed within %v", within)
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	return time.Since(began)
}

func TestSimulatedLoss(t *testing.T) {
	testkit.Slow(t)
	simulate(t, seedsOf(1), many, func(w *world) {
		w.until(5*time.Second, ids(0, many)...)
		w.mark()
		w.wires.lossy(0.05)
		time.Sleep(45 * time.Second)
		for _, n := range w.live() {
			if len(n.lists) > 1 {
				w.Errorf("%s lost sight of a member at 5%% loss: %v", n.member.ID, n.lists)
			}
		}
	})
}

func TestSimulatedSplit(t *testing.T) {
	testkit.Slow(t)
	type split struct {
		apart         time.Duration
		members, left int
	}
	for _, c := range testkit.Cases(split{5 * time.Minute, 6, 3}, split{45 * time.Second, many, 9}, split{9 * time.Second, 3, 1}, split{20 * time.Second, 5, 2}) {
		simulate(t, seedsOf(1), c.members, func(w *world) {
			w.until(5*time.Second, ids(0, c.members)...)
			left, right := w.wiresOf(0, c.left), w.wiresOf(c.left, c.members)
			w.wires.split(left, right, false, false)
			time.Sleep(c.apart)
			w.untilAt(w.live()[:c.left], time.Second, ids(0, c.left)...)
			w.untilAt(w.live()[c.left:], time.Second, ids(c.left, c.members)...)
			w.wires.split(left, right, false, true)
			first, last := w.until(20*time.Second, ids(0, c.members)...)
			w.Logf("apart for %v: the first node sees all again after %v, all do after %v", c.apart, first, last)
			if last > 2*time.Second {
				w.Errorf("whole again after %v, want 2 s at most", last)
			}
		})
	}
}

// One short outage, or several long ones, must not delay the report of a later death by holdTime.
func TestSimulatedDeathAfterSplits(t *testing.T) {
	for _, c := range []struct {
		splits int
		apart  time.Duration
		held   bool
	}{{1, holdTime / 2, false}, {2, 2 * holdTime, false}, {2, holdTime / 2, true}} {
		simulate(t, seedsOf(1), 3, func(w *world) {
			w.until(5*time.Second, ids(0, 3)...)
			for i := range 2 * c.splits {
				w.wires.split(w.wiresOf(0, 2), w.wiresOf(2, 3), false, i%2 == 1)
				time.Sleep(c.apart)
			}
			w.kill(w.node(2))
			if _, last := w.until(2*holdTime, ids(0, 2)...); last > 6*time.Second != c.held {
				w.Errorf("%+v: dropped after %v", c, last)
			}
		})
	}
}

func TestSimulatedRestartDuringASplit(t *testing.T) {
	simulate(t, seedsOf(1, 2, 3), 3, func(w *world) {
		w.until(5*time.Second, ids(0, 3)...)
		left, right := w.wiresOf(0, 2), w.wiresOf(2, 3)
		w.wires.split(left, right, false, false)
		w.kill(w.node(2))
		w.start(2, 2)
		time.Sleep(time.Duration(30+2*w.wires.seed) * time.Second)
		w.wires.split(left, right, false, true)
		w.until(2*time.Second, ids(0, 3)...)
	})
}

// Indirect probes keep both ends of a bridge listed, also one that starts during it.
func TestSimulatedBridge(t *testing.T) {
	testkit.Slow(t)
	for _, oneWay := range []bool{false, true} {
		simulate(t, seedsOf(1), 3, func(w *world) {
			w.until(5*time.Second, ids(0, 3)...)
			w.mark()
			w.wires.split(w.wiresOf(0, 1), w.wiresOf(1, 2), oneWay, false)
			time.Sleep(2 * time.Minute)
			w.kill(w.node(1))
			w.start(1, 2)
			time.Sleep(2 * time.Minute)
			for _, n := range w.live() {
				if n.losses() > 0 || len(n.ids()) != 3 || n.count(Alive) != 3 {
					w.Errorf("%s has listed %v, and now has %+v", n.member.ID, n.lists, n.Status().Members)
				}
			}
		})
	}
}

func TestSimulatedLeave(t *testing.T) {
	simulate(t, seedsOf(1), many, func(w *world) {
		w.until(5*time.Second, ids(0, many)...)
		leaver := w.node(5)
		leaver.Update(func(m *topology.Member) { m.Leaving = true })
		deadline := time.Now().Add(5 * time.Second)
		for _, n := range w.live() {
			for !n.last()[5].Leaving {
				if time.Now().After(deadline) {
					w.Fatalf("%s does not know that n05 leaves", n.member.ID)
				}
				time.Sleep(10 * time.Millisecond)
			}
		}
		began := time.Now()
		if err := leaver.Leave(3 * time.Second); err != nil {
			w.Error(err)
		}
		w.kill(leaver)
		w.until(time.Second, slices.Delete(ids(0, many), 5, 6)...)
		w.Logf("gone everywhere %v after Leave", time.Since(began))
		for _, n := range w.live() {
			if i := slices.IndexFunc(n.Status().Members, func(p Peer) bool { return p.ID == "n05" && p.State == Left }); i < 0 {
				w.Errorf("%s does not say that n05 has left: %+v", n.member.ID, n.Status().Members)
			}
			if len(n.roster.missing()) > 0 {
				w.Errorf("%s misses who has left", n.member.ID)
			}
		}
	})
}

func TestSimulatedRestart(t *testing.T) {
	testkit.Slow(t)
	simulate(t, seedsOf(1), many, func(w *world) {
		w.until(5*time.Second, ids(0, many)...)
		w.mark()
		w.kill(w.node(7))
		again := w.start(7, 2) // before any member has noticed the death
		began := time.Now()
		for _, n := range w.live() {
			for n != again && n.last()[7].Incarnation != 2 {
				if len(n.last()) != many || time.Since(began) > 3*time.Second {
					w.Fatalf("%s names %v", n.member.ID, n.last())
				}
				time.Sleep(10 * time.Millisecond)
			}
		}
		w.Logf("known everywhere under the new incarnation after %v", time.Since(began))
		time.Sleep(20 * time.Second)
		w.until(time.Second, ids(0, many)...)
		for _, n := range w.live() {
			if n != again && len(n.lists) != 2 {
				w.Errorf("%s was told %d lists, want the first and the one with the new incarnation", n.member.ID, len(n.lists))
			}
		}
	})
}

func TestSimulatedFalseDeath(t *testing.T) {
	simulate(t, seedsOf(1), many, func(w *world) {
		w.until(5*time.Second, ids(0, many)...)
		mute, others := w.wiresOf(15, many), w.wiresOf(0, 15)
		w.wires.split(mute, others, true, false) // it receives, but cannot send
		w.untilAt(w.live()[:15], 10*time.Second, ids(0, 15)...)
		w.wires.split(mute, others, true, true)
		_, last := w.untilAt(w.live()[:15], 20*time.Second, ids(0, many)...)
		w.Logf("seen by all again after %v", last)
		if w.live()[0].last()[15].Incarnation != 1 {
			w.Error("it came back as another process")
		}
	})
}

// A flapping member is declared dead again and again, but the shards must not move each time. Without holdTime it drops
// out of each list 8 times on average. With it, less than once, because that takes a search that coincides with a
// break.
func TestSimulatedFlapping(t *testing.T) {
	testkit.Slow(t)
	seeds := seedsOf([]uint64{1, 2, 3, 4, 5, 6, 7, 8}[:testkit.Size(8, 3)]...)
	left := 0
	simulate(t, seeds, 4, func(w *world) {
		w.until(5*time.Second, ids(0, 4)...)
		w.mark()
		flapping, others := w.wiresOf(3, 4), w.wiresOf(0, 3)
		for range testkit.Size(50, 10) {
			w.wires.split(flapping, others, false, false)
			time.Sleep(1100 * time.Millisecond)
			w.wires.split(flapping, others, false, true)
			time.Sleep(time.Second)
		}
		for _, n := range w.live() {
			left += n.losses()
		}
		w.until(20*time.Second, ids(0, 4)...)
		w.kill(w.node(3))
		if _, last := w.until(30*time.Second, ids(0, 3)...); last > 3*time.Second+holdTime {
			w.Errorf("its death was known after %v", last)
		}
	})
	if lists := 4 * len(seeds); left > 3*lists {
		t.Errorf("members left %d lists %d times, want at most 3 times each on average", lists, left)
	}
}

// losses counts how often a member disappeared from one list to the next.
func (n *node) losses() (count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, list := range n.lists[1:] {
		for _, id := range idsOf(n.lists[i]) {
			if !slices.Contains(idsOf(list), id) {
				count++
			}
		}
	}
	return count
}

// If UDP is blocked and TCP is open, all members are still found, and the log names each of them once.
func TestBlockedUDPIsLogged(t *testing.T) {
	testkit.Slow(t)
	const told = "by TCP only"
	simulate(t, seedsOf(1), 3, func(w *world) {
		time.Sleep(10 * time.Second)
		for name, n := range w.nodes {
			if n.log.count(told) != 0 || counted(w, n.metrics.streamed) != 0 {
				w.Errorf("%s complains of a sound network", name)
			}
		}
		w.wires.lossy(1)
		time.Sleep(time.Minute)
		for name, n := range w.nodes {
			if got := n.log.count(told); got != 2 {
				w.Errorf("%s says it %d times of two others", name, got)
			}
			if got := counted(w, n.metrics.streamed); got < 2*streamedTimes {
				w.Errorf("%s counts %v probes", name, got)
			}
			if len(n.ids()) != 3 {
				w.Errorf("%s sees %v", name, n.ids())
			}
		}
	})
}

// memberlist's own rounds alone would take up to twice as long.
func TestSimulatedNewsIsHurried(t *testing.T) {
	simulate(t, seedsOf(1, 2, 3), 9, func(w *world) {
		w.until(5*time.Second, ids(0, 9)...)
		time.Sleep(2*time.Second + time.Duration(w.wires.seed)*70*time.Millisecond)
		w.node(1).Update(func(m *topology.Member) { m.Leaving = true })
		time.Sleep(tuned.debounce + 2*tuned.spread)
		var unaware []string
		for _, n := range w.live() {
			if !n.last()[1].Leaving {
				unaware = append(unaware, n.member.ID)
			}
		}
		if len(unaware) > 1 { // the rounds go to random members, and miss one in about 1 of 200 runs
			w.Errorf("%v do not know that n01 leaves", unaware)
		}
	})
}

// A member that is cut off for a moment suspects another, and its news of that is lost too.
func TestSimulatedShortBreakKillsNobody(t *testing.T) {
	testkit.Slow(t)
	const members, breaks = 9, 20
	simulate(t, seedsOf(1), members, func(w *world) {
		w.until(5*time.Second, ids(0, members)...)
		reported := func() (deaths int) {
			for _, n := range w.live() {
				deaths += n.log.count("a member is gone")
			}
			return deaths
		}
		fatal := 0
		for range breaks {
			before := reported()
			w.wires.split(w.wiresOf(0, 1), w.wiresOf(1, members), false, false)
			time.Sleep(400 * time.Millisecond)
			w.wires.split(w.wiresOf(0, 1), w.wiresOf(1, members), false, true)
			time.Sleep(5037 * time.Millisecond)
			if reported() > before {
				fatal++
			}
		}
		if fatal > 2 {
			w.Errorf("%d of %d breaks had a member declared dead", fatal, breaks)
		}
	})
}
