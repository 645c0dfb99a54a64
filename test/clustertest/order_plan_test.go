package clustertest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// orderFaultKind is a kind of fault.
type orderFaultKind string

const (
	noFault         orderFaultKind = "no fault"
	pauseFault      orderFaultKind = "pause"            // it is stopped for the fault's length
	killFault       orderFaultKind = "kill"             // it is killed, and started after the fault's length
	pausedKillFault orderFaultKind = "pause and kill"   // it is stopped for the fault's length, killed and started
	drainFault      orderFaultKind = "drain"            // it hands its users over, ends and is started
	joinFault       orderFaultKind = "join"             // it is new
	pausedJoinFault orderFaultKind = "pause in join of" // it is new, and is stopped during the handover
	cutFault        orderFaultKind = "cut"              // it and the other nodes lose each other's packets; clients reach all
	fullDiskFault   orderFaultKind = "full disk"        // its disk is full until the writers have ended
	blackoutFault   orderFaultKind = "blackout"         // all five are killed; it and one other run alone for a backup

	joinsFault   orderFaultKind = "two joins beside"        // two new nodes start together
	drainsFault  orderFaultKind = "two drains with"         // it and another node are drained together, and lose their disks
	replaceFault orderFaultKind = "replacement of all with" // three new nodes join, and all others are drained and lose their disks
)

type orderFault struct {
	kind   orderFaultKind
	node   string
	length time.Duration
}

func (f orderFault) joins() bool { return f.kind == joinFault || f.kind == pausedJoinFault }

func (f orderFault) long() bool { return slices.Contains(longPauses, f.length) }

func (f orderFault) String() string {
	if f.length == 0 {
		return fmt.Sprintf("%s %s", f.kind, f.node)
	}
	return fmt.Sprintf("%s %s for %s", f.kind, f.node, short(f.length))
}

// orderPlan holds the faults of one seed.
type orderPlan struct {
	seed    uint64
	size    int    // the number of nodes at the start
	gateway string // the name of the node that stores no users; empty if all do
	faults  []orderFault
	skews   map[string]time.Duration // by how much clocks are ahead, by the node's name
}

const (
	orderNodes    = 3    // that store users at the start
	blackoutNodes = 5    // instead, so that two of them lack some users
	fourthNode    = "n4" // the one that joins, or the pure gateway
	longEvery     = 16   // one of so many seeds begins with a long pause
	skewEvery     = 3    // one of so many seeds has skewed clocks
	maxSkew       = 4 * time.Second
)

var longPauses = []time.Duration{60 * time.Second, 20 * time.Second, 35 * time.Second}

// faultDeck has each kind as often as it is to be drawn.
var faultDeck = slices.Concat(
	slices.Repeat([]orderFaultKind{pauseFault}, 7),
	slices.Repeat([]orderFaultKind{cutFault}, 3),
	[]orderFaultKind{killFault, pausedKillFault, drainFault, drainFault, joinFault, pausedJoinFault, pausedJoinFault},
)

// newOrderPlan has one fault that follows from the seed's number, and draws the others.
func newOrderPlan(seed uint64) *orderPlan {
	random := rand.New(rand.NewPCG(seed, 1))
	p := &orderPlan{seed: seed, size: orderNodes}
	victims := random.Perm(orderNodes)
	p.addRegularFault(fmt.Sprint("n", 1+victims[0]))
	count, place := 2+random.IntN(2), random.IntN(2)
	switch {
	case p.faults[0].long():
		count, place = 2, 0
	case p.has(blackoutFault): // it comes late, when there are users to lose
		count, place = 2, 1
	}
	for len(p.faults) < count {
		f := orderFault{kind: faultDeck[random.IntN(len(faultDeck))], node: fmt.Sprint("n", 1+victims[len(p.faults)])}
		f.length = faultLength(f.kind, random)
		if f.joins() {
			f.node = fourthNode
		}
		if p.allows(f) {
			p.faults = append(p.faults, f)
		}
	}
	p.faults[0], p.faults[place] = p.faults[place], p.faults[0]
	if seed%skewEvery == 0 {
		p.skew(random)
	}
	p.addMemberFault(random)
	return p
}

// addMemberFault ends two of five plans with a change of several members. It leaves out those with a small disk.
func (p *orderPlan) addMemberFault(random *rand.Rand) {
	if p.seed%5 > 1 || p.has(fullDiskFault) {
		return
	}
	f := orderFault{kind: memberFaults[p.seed/5%uint64(len(memberFaults))], node: fmt.Sprint("n", 1+random.IntN(orderNodes))}
	if p.size == blackoutNodes { // five nodes get no sixth
		f.kind = drainsFault
	}
	if random.IntN(2) == 0 {
		f.length = between(random, 50*time.Millisecond, 600*time.Millisecond)
	}
	p.faults = append(p.faults, f)
}

// The regular faults take turns, so that a few consecutive seeds have all of them.
const (
	hangTurn = iota
	partitionTurn
	fullDiskTurn
	blackoutTurn
	turnCount

	// regularLength is long enough for the other nodes to give the victim up, and for a write on each side.
	regularLength = 7 * time.Second
)

func (p *orderPlan) addRegularFault(victim string) {
	f := orderFault{node: victim}
	switch turn := p.seed % turnCount; {
	case p.seed%longEvery == 0:
		f.kind, f.length = pauseFault, longPauses[p.seed/longEvery%uint64(len(longPauses))]
	case turn == hangTurn:
		f.kind, f.length = pauseFault, regularLength
	case turn == partitionTurn:
		f.kind, f.length = cutFault, regularLength
	case turn == fullDiskTurn:
		if f.kind, f.length = fullDiskFault, time.Second; p.seed/turnCount%2 == 1 {
			f.node, p.gateway, p.size = fourthNode, fourthNode, orderNodes+1
		}
	case turn == blackoutTurn:
		f.kind, p.size = blackoutFault, blackoutNodes
	}
	p.faults = append(p.faults, f)
}

// allows gives no node two faults, and allows one cut at most: a link that breaks three times is held down for a minute.
// Five nodes get no sixth, and no cut: a node that lacks a user cannot tell a client whether something exists.
func (p *orderPlan) allows(f orderFault) bool {
	if p.size == blackoutNodes && (f.joins() || f.kind == cutFault) {
		return false
	}
	return !slices.ContainsFunc(p.faults, func(g orderFault) bool { return g.node == f.node || g.kind == cutFault && f.kind == cutFault })
}

func faultLength(kind orderFaultKind, random *rand.Rand) time.Duration {
	switch {
	case kind == drainFault || kind == joinFault:
		return 0
	case kind == cutFault:
		return between(random, 500*time.Millisecond, 5*time.Second)
	case kind == pausedJoinFault: // long enough for a stand-in to answer twice
		return between(random, 800*time.Millisecond, 2*time.Second)
	case kind != pauseFault:
		return between(random, 400*time.Millisecond, 2*time.Second)
	case random.IntN(4) == 0:
		return between(random, 200*time.Millisecond, time.Second)
	}
	return between(random, time.Second, 4500*time.Millisecond)
}

// skew sets clocks apart by maxSkew at most. With a cut, only the node that is cut off has another clock. A
// clock that is ahead raises later stamps on its own side too, so with a third clock the skew between two nodes
// would not say which writes the partition may reorder.
func (p *orderPlan) skew(random *rand.Rand) {
	p.skews = map[string]time.Duration{}
	if i := slices.IndexFunc(p.faults, func(f orderFault) bool { return f.kind == cutFault }); i >= 0 {
		p.skews[p.faults[i].node] = between(random, -maxSkew, maxSkew)
		return
	}
	for i := range max(p.size, orderNodes+1) {
		p.skews[fmt.Sprint("n", 1+i)] = between(random, -maxSkew/2, maxSkew/2)
	}
}

func (p *orderPlan) has(kind orderFaultKind) bool {
	return slices.ContainsFunc(p.faults, func(f orderFault) bool { return f.kind == kind })
}

func (p *orderPlan) String() string {
	var parts []string
	for _, f := range p.faults {
		parts = append(parts, f.String())
	}
	if p.gateway != "" {
		parts = append(parts, p.gateway+" is a pure gateway")
	}
	for _, name := range sorted(p.skews) {
		parts = append(parts, fmt.Sprintf("clock of %s %+.1f s", name, p.skews[name].Seconds()))
	}
	return strings.Join(parts, ", ")
}

// between returns a duration from least up to, but not including, most.
func between(random *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(random.Int64N(int64(most-least)))
}
