package sim

import (
	"slices"
	"time"
)

// fault is a kind of fault. When play returns, all members run and reach each other.
type fault struct {
	name string
	play func(*world)
}

var faults = []fault{
	{"none", noFault},
	{"clocks", noFault}, // they are 4 s apart, as in a quarter of the seeds below
	{"kill", killOne},
	{"power", losePower},
	{"unplug", unplugOne},
	{"blackout", killAll},
	{"rolling", restartInTurn},
	{"join", joinAndDrain},
	{"partition", partition},
	{"replace", replaceCutOff},
	{"bridge", bridge},
	{"flap", flap},
	{"restore", goBackInTime},
	{"recover", recoverBackup},
	{"overlap", killInPartition},
}

func faultOf(seed uint64) fault { return faults[(seed-1)%uint64(len(faults))] }

func noFault(w *world) { w.dice.sleep(30, 60) }

func killOne(w *world) {
	m := pick(w.dice, w.members()...)
	w.kill(m)
	w.dice.sleep(0.1, pick(w.dice, 3.0, 40))
	w.start(m)
}

// losePower kills a node without closing its connections.
func losePower(w *world) {
	m := pick(w.dice, w.members()...)
	w.unplug(m, true)
	w.kill(m)
	w.dice.sleep(5, 45)
	w.unplug(m, false)
	w.start(m)
}

// unplugOne cuts a node off from its clients too. To the others, it hangs.
func unplugOne(w *world) {
	m := pick(w.dice, w.members()...)
	w.unplug(m, true)
	w.dice.sleep(2, 50)
	w.unplug(m, false)
}

func killAll(w *world) {
	w.beginOutage(w.now())
	w.dice.sleep(0.1, pick(w.dice, 3.0, 20))
	for _, m := range shuffled(w.dice, w.members()) {
		w.dice.sleep(0, 2)
		w.start(m)
	}
}

func restartInTurn(w *world) {
	for _, m := range shuffled(w.dice, w.members()) {
		w.dice.sleep(5, 15)
		w.drain(m)
		w.dice.sleep(1, 5)
		w.start(m)
	}
}

func joinAndDrain(w *world) {
	old := pick(w.dice, w.members()...)
	w.start(w.spare())
	w.dice.sleep(5, 30)
	w.retire(old)
}

func partition(w *world) {
	minority := w.chooseMinority()
	w.separate(minority, true)
	w.dice.sleep(3, 60)
	w.separate(minority, false)
}

// replaceCutOff stops a node that is cut off, so that its clients take what it has told them to the others.
func replaceCutOff(w *world) {
	m := pick(w.dice, w.members()...)
	w.separate([]*member{m}, true)
	w.dice.sleep(10, 50)
	w.kill(m)
	w.dice.sleep(1, 25)
	w.separate([]*member{m}, false)
	m.dir = ""
	w.start(m)
}

// bridge cuts one link. That is no partition, since the other nodes reach both of its ends.
func bridge(w *world) {
	ends := shuffled(w.dice, w.members())
	w.cut(ends[:1], ends[1:2], true)
	w.dice.sleep(20, 120)
	w.cut(ends[:1], ends[1:2], false)
}

// flap cuts one or all of a node's links again and again, too briefly to count as a partition.
func flap(w *world) {
	all := shuffled(w.dice, w.members())
	others := pick(w.dice, all[1:2], all[1:], all[1:])
	for range 3 + w.dice.IntN(20) {
		for _, on := range []bool{true, false} {
			w.dice.sleep(0.5, 1.5)
			w.cut(all[:1], others, on)
		}
	}
}

// goBackInTime stops all nodes and restores a backup. That outlasts the grace: no node could keep a device online whose
// session began after the backup.
func goBackInTime(w *world) {
	saved, backup := w.now(), w.backUp()
	w.dice.sleep(5, 40)
	w.beginOutage(saved)
	time.Sleep(w.history.grace)
	w.dice.sleep(0, 5)
	for i, m := range w.members() {
		if m.dir = ""; i == 0 {
			m.dir = w.restoredDisk(backup)
		}
		w.dice.sleep(0, 2)
		w.start(m)
	}
}

// recoverBackup merges a backup into the running cluster.
func recoverBackup(w *world) {
	backup, m := w.backUp(), w.spare()
	w.dice.sleep(5, 40)
	m.dir = w.restoredDisk(backup)
	w.start(m)
	w.dice.sleep(15, 25)
	w.retire(m)
}

func killInPartition(w *world) {
	minority := w.chooseMinority()
	w.separate(minority, true)
	w.dice.sleep(0, 20)
	killOne(w)
	w.dice.sleep(0, 20)
	w.separate(minority, false)
}

func (w *world) beginOutage(saved time.Duration) {
	w.locked(func() { w.history.outages = append(w.history.outages, outage{w.now(), saved}) })
	w.kill(w.members()...)
}

func (w *world) retire(m *member) {
	w.drain(m)
	m.spare, m.dir = true, ""
}

func (w *world) chooseMinority() []*member {
	all := shuffled(w.dice, w.members())
	return all[:1+w.dice.IntN((len(all)-1)/2)]
}

// separate begins or ends a partition. Clients reach both sides.
func (w *world) separate(minority []*member, on bool) {
	w.cut(minority, slices.DeleteFunc(w.members(), func(m *member) bool { return slices.Contains(minority, m) }), on)
	w.locked(func() {
		for i, p := range w.people {
			w.stranded[i] = on && !slices.ContainsFunc(minority, func(m *member) bool { return m.hasCopy(p.id) })
		}
		for _, m := range minority {
			if m.side = 0; on {
				m.side = 1
			}
		}
	})
}

func (w *world) cut(these, those []*member, on bool) {
	w.disturb("%v cut from %v: %t", these, those, on)
	for _, a := range these {
		for _, b := range those {
			w.net.Cut(a.ip, b.ip, on)
		}
	}
}

func (w *world) unplug(m *member, on bool) {
	w.disturb("%v unplugged: %t", m, on)
	w.net.Unplug(m.ip, on)
}
