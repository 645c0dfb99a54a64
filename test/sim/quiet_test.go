package sim

import (
	"maps"
	"slices"
	"time"

	"rollcall/internal/clientrules"
	"rollcall/internal/wheel"
)

// restingWatcher does not listen to the room, so it sends no pings while it is quiet.
const restingWatcher = 2

// glancingWatchers are quiet for much of the time.
var glancingWatchers = []int{restingWatcher, firstFollower - 1}

const (
	roundTrip  = 4 * time.Millisecond // the longest that the simulated network has
	pingMargin = 2 * time.Second      // how late a client's ping may be before its gateway pings
	answerTime = 8 * time.Second      // how long the gateway then waits
)

// attention is what a client has told its SDK. world.mu guards it.
type attention struct {
	quiet    bool
	wasQuiet bool // on the present or last connection
}

func (t *terminal) setQuiet(quiet bool) {
	t.noteQuiet(quiet)
	t.SetQuiet(quiet)
}

func (t *terminal) noteQuiet(quiet bool) {
	t.note("is quiet: %t", quiet)
	t.world.locked(func() {
		t.quiet = quiet
		t.wasQuiet = t.wasQuiet || quiet
	})
}

// changeAttention keeps a device quiet for most of the time, until it is switched off.
func (t *terminal) changeAttention(d dice) {
	for d.sleep(1, 60); !t.process.Killed(); d.sleep(1, 60) {
		t.setQuiet(!d.oneIn(4))
	}
}

func (x *watcher) changeAttention(d dice) {
	for {
		d.sleep(0.1, 20)
		x.terminal.setQuiet(true)
		d.sleep(0.1, 70)
		x.glance(func() { x.terminal.SetQuiet(false) })
	}
}

// gatewayOfMostResting returns the gateway with the most devices that are quiet and in no room, and so send no pings.
func (w *world) gatewayOfMostResting() *member {
	w.mu.Lock()
	defer w.mu.Unlock()
	resting := map[*member]int{}
	for _, p := range w.people[numProbed:] {
		if c := p.connection(); c.up && c.quiet && p.roomData == "" {
			resting[p.terminal.gateway]++
		}
	}
	return slices.MaxFunc(w.members(), func(a, b *member) int { return resting[a] - resting[b] })
}

// glance is what was wrong on a screen just after somebody had looked again.
type glance struct {
	audit
	watcher int
}

// glance calls tellSDK to end a quiet time. If the screen has to be right then, it is compared with what reads have had
// for long enough to reach it.
func (x *watcher) glance(tellSDK func()) {
	w := x.world
	gateway, settled := x.settled()
	judged := settled <= w.now()
	var read reader
	var before look
	if judged {
		read = x.reader(gateway)
		before = x.look(read)
		x.follow(before)
		time.Sleep(delivery - auditEvery)
	}
	x.terminal.noteQuiet(false)
	tellSDK()
	if !judged {
		return
	}
	time.Sleep(lookingAgain + roundTrip)
	wrong := differences(before, x.look(read))
	if _, still := x.settled(); still == settled {
		w.locked(func() { w.history.glances = append(w.history.glances, glance{audit{w.now(), wrong}, x.index}) })
	}
}

// glances is the judge of looking again.
//
// Guarantees: when somebody looks again, the screen is current within 0.3 s and a round trip.
func (j *judgement) glances(h *history) {
	for _, g := range h.glances {
		for it, detail := range g.wrong {
			if !h.mayHaveChangedBack(it.person, g.time) {
				j.report(finding{it, notCurrent, g.time, g.watcher, detail})
			}
		}
	}
}

// held returns for how long the changes of a view may have been held for a watcher at t.
//
// Guarantees: a quiet client gets the newest states with each heartbeat, which falls on a node's beat. Rooms are never held.
func (h *history) held(watcher int, v view, t time.Duration) (held time.Duration) {
	if v == inRoom {
		return 0
	}
	quiet := func(m *moment) bool { return m.watchers[watcher].quiet }
	for held < heartbeat+wheel.Beat && h.ever(t-held-lookingAgain, t-held, quiet) {
		held += tick
	}
	return held
}

// overdue returns those of the differences that an audit has found at t which cannot have been held for so long. It keeps
// in since when the audits before have first found each.
func (h *history) overdue(watcher int, wrong map[item]string, since map[item]time.Duration, t time.Duration) map[item]string {
	maps.DeleteFunc(since, func(it item, _ time.Duration) bool { return wrong[it] == "" })
	overdue := map[item]string{}
	for it, detail := range wrong {
		if _, known := since[it]; !known {
			since[it] = t
		}
		if it == wholeScreen || t-since[it] >= h.held(watcher, it.view, t) {
			overdue[it] = detail
		}
	}
	return overdue
}

// lostToQuiet returns how much of the time between from and to a device has been without a connection only because it is
// quiet: it has not noticed the loss, although it would have if it had sent pings.
//
// Guarantees: a quiet client is never shown as offline for being quiet.
func (h *history) lostToQuiet(person int, from, to time.Duration) time.Duration {
	const pongWait = 3 * time.Second
	if !h.at(from).devices[person].quiet {
		return 0
	}
	var unaware time.Duration
	for t := from; t < to; t += tick {
		if h.at(t).devices[person].unaware {
			unaware += tick
		}
	}
	_, idle := clientrules.PingIntervals(clientrules.PingAfter, h.grace)
	return min(max(unaware-idle-pongWait, 0), heartbeat)
}
