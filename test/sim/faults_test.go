package sim

import (
	"slices"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/clientrules"
)

// fault is a kind of fault. When play returns, all members run and reach each other.
type fault struct {
	name string
	play func(*world)
	plan func(dice, *plan) // changes the plan that the seed has chosen; may be nil
}

var faults = []fault{
	{"kill", killOne, nil},
	{"grace", killOne, func(d dice, p *plan) { p.grace = seconds(pick(d, 45, 60, 120)) }},
	{"power", losePower, nil},
	{"unplug", unplugOne, nil},
	{"blackout", killAll, nil},
	{"stores", loseStores, separateRoles},
	{"rolling", restartInTurn, nil},
	{"join", joinAndDrain, func(_ dice, p *plan) { p.joins = true }},
	{"partition", partition, nil},
	{"split", split, func(_ dice, p *plan) { p.roles = []topology.Role{both, both, both, both} }},
	{"replace", replaceCutOff, nil},
	{"bridge", bridge, nil},
	{"oneway", cutOneWay, nil},
	{"flap", flap, nil},
	{"restore", goBackInTime, nil},
	{"recover", recoverBackup, nil},
	{"overlap", killInPartition, nil},
	{"relapse", relapse, nil},
	{"unnoticed", hangUnnoticed, func(d dice, p *plan) { p.grace = seconds(pick(d, 15, 15, 25)) }},
}

func separateRoles(_ dice, p *plan) {
	p.roles = []topology.Role{topology.Presence, topology.Presence, topology.Presence, topology.Gateway, topology.Gateway}
}

func faultOf(seed uint64) fault { return faults[(seed-1)%uint64(len(faults))] }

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

// hangUnnoticed takes a gateway from its clients just after all devices have stopped their pings. It hangs or dies.
func hangUnnoticed(w *world) {
	for _, p := range w.people {
		var t *terminal
		w.locked(func() { t = p.terminal })
		t.setQuiet(true)
	}
	_, idle := clientrules.PingIntervals(clientrules.PingAfter, w.history.grace)
	time.Sleep(idle) // the second pong frees a client from pinging
	w.dice.sleep(0, 3)
	m, dies := w.gatewayOfMostResting(), w.dice.oneIn(2)
	w.unplug(m, true)
	if dies {
		w.kill(m)
	}
	w.dice.sleep(20, 50)
	w.unplug(m, false)
	if dies {
		w.start(m)
	}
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

// loseStores kills all nodes that store users, or cuts them off from the gateways.
func loseStores(w *world) {
	if w.dice.oneIn(2) {
		w.divide(w.stores())
		return
	}
	w.kill(w.stores()...)
	w.dice.sleep(1, 30)
	for _, m := range shuffled(w.dice, w.stores()) {
		w.dice.sleep(0, 2)
		w.start(m)
	}
}

func partition(w *world) { w.divide(w.chooseMinority()) }

// split leaves two nodes that store users on each side, so that both go on serving.
func split(w *world) { w.divide(shuffled(w.dice, w.members())[:2]) }

// divide plays a partition that mostly outlasts the grace.
func (w *world) divide(side []*member) {
	w.separate(side, true)
	w.dice.sleep(3, w.history.grace.Seconds()+35)
	w.separate(side, false)
}

// replaceCutOff stops a node that is cut off, so that its clients take what it has told them to the others.
func replaceCutOff(w *world) {
	m := pick(w.dice, w.members()...)
	began := w.now()
	w.separate([]*member{m}, true)
	w.dice.sleep(10, 50)
	w.kill(m)
	w.dice.sleep(1, 25)
	w.separate([]*member{m}, false)
	w.loseDisk(m, began)
	w.start(m)
}

// bridge cuts one link, in one direction or both. That is no partition, since the other nodes reach both of its ends.
func bridge(w *world) {
	ends, cut := shuffled(w.dice, w.members()), pick(w.dice, w.cut, w.firewall)
	cut(ends[:1], ends[1:2], true)
	w.dice.sleep(20, 120)
	cut(ends[:1], ends[1:2], false)
}

// cutOneWay closes all links of a node in one direction. That is a partition, since no message arrives with its answer.
func cutOneWay(w *world) {
	w.locked(func() { w.history.slowDrops = true })
	all := shuffled(w.dice, w.members())
	from, to := all[:1], all[1:]
	if w.dice.oneIn(2) {
		from, to = to, from
	}
	w.firewall(from, to, true)
	w.setSide(all[:1], true)
	w.dice.sleep(10, 60)
	w.firewall(from, to, false)
	w.setSide(all[:1], false)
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

// relapse cuts a node off after its links have flapped. Gossip then keeps the members on both sides for longer.
func relapse(w *world) {
	w.locked(func() { w.history.slowDrops = true })
	all := shuffled(w.dice, w.members())
	for range 4 {
		for _, on := range []bool{true, false} {
			w.dice.sleep(1, 1.5)
			w.cut(all[:1], all[1:], on)
		}
	}
	w.dice.sleep(1, 10)
	w.divide(all[:1])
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
func (w *world) separate(side []*member, on bool) {
	recovered := w.settled
	w.cut(side, slices.DeleteFunc(w.members(), func(m *member) bool { return slices.Contains(side, m) }), on)
	w.setSide(side, on)
	if !on { // a merge has less time than other recoveries
		w.locked(func() { w.settled = max(recovered, w.now()+merge) })
	}
}

func (w *world) setSide(side []*member, apart bool) {
	if apart {
		w.noteCopies()
	}
	w.locked(func() {
		for _, m := range side {
			m.side = 0
			if apart {
				m.side = 1
			}
		}
	})
}

// noteCopies notes who stores each person, as a partition begins.
func (w *world) noteCopies() {
	var copies [numPeople][maxNodes]bool
	for i, p := range w.people {
		for _, m := range w.stores() {
			copies[i][m.index] = m.hasCopy(p.id)
		}
	}
	w.locked(func() { w.copies = copies })
}

func (w *world) cut(these, those []*member, on bool) {
	w.disturb("%v cut from %v: %t", these, those, on)
	eachPair(these, those, func(a, b *member) { w.net.Cut(a.ip, b.ip, on) })
}

func (w *world) firewall(from, to []*member, on bool) {
	w.disturb("%v cannot reach %v: %t", from, to, on)
	eachPair(from, to, func(a, b *member) { w.net.CutOneWay(a.ip, b.ip, on) })
}

func eachPair(these, those []*member, do func(a, b *member)) {
	for _, a := range these {
		for _, b := range those {
			do(a, b)
		}
	}
}

func (w *world) unplug(m *member, on bool) {
	if on {
		w.noteCopies()
	}
	w.disturb("%v unplugged: %t", m, on)
	w.net.Unplug(m.ip, on)
}
