package calls

import (
	"maps"
	"math/rand/v2"
	"slices"
)

// Nodes is how many there are.
const Nodes = 3

// bodyRoom is for a list in the body of a request, which has 64 KiB.
const bodyRoom = 48 << 10

// usersOfPlan are those of most calls. Those of the loads have other numbers.
const usersOfPlan = 120

// The kinds of fault.
const (
	Restart = "restart" // it is told to end, and started
	Kill    = "kill"    // it is killed, and started
	Drain   = "drain"   // it is asked to hand over and end, and started
	Wipe    = "wipe"    // it is killed, its disk is lost, and it is started with an empty one
	Broken  = "broken"  // its disk fails, so that it ends, and it is started
	Full    = "full"    // its disk is nearly full until the next fault
	Few     = "few"     // it is started with few open files, and connections that take them
)

// Hidden is kept by a policy that lets nobody of another tenant see its users.
const Hidden = "hidden"

// frameTypes are drawn from: most frames are publishes.
var frameTypes = append(slices.Sorted(maps.Keys(frames)), "publish", "publish", "publish", "publish")

// Make makes the plan of a seed: calls of every kind, and between them, in any
// order, the faults that are possible, and loads: the light ones with a seed that
// five divides, with the others one each, in turn.
func Make(seed uint64, possible []string) []Call {
	m := newMaker(seed)
	var parts [][]Call
	for _, what := range possible {
		parts = append(parts, []Call{m.fault(what)})
	}
	mine := loads[heavy:]
	if turn := int(seed % uint64(len(loads)+1)); turn > 0 {
		mine = loads[turn-1 : turn]
	}
	for _, load := range mine {
		parts = append(parts, load(m))
	}
	m.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	plan := m.calls(callsBetween)
	for _, part := range parts {
		plan = append(append(plan, part...), m.calls(callsBetween)...)
	}
	return plan
}

// callsBetween two faults or loads are about so many.
const callsBetween = 80

func (m *maker) fault(what string) Call {
	return Call{Transport: Fault, Node: m.IntN(Nodes), Path: what}
}

func newMaker(seed uint64) *maker {
	return &maker{Rand: rand.New(rand.NewPCG(seed, 13)), users: usersOfPlan, room: bodyRoom}
}

// calls are about so many of all kinds.
func (m *maker) calls(count int) []Call {
	var list []Call
	for len(list) < count {
		var c Call
		switch m.IntN(8) {
		case 0:
			list = append(list, m.conversation()...)
			continue
		case 1:
			c = m.batch()
		case 2, 3, 4:
			c = pick(m, graph)(m)
		case 5:
			c = m.administration()
		default:
			c = pick(m, native)(m)
		}
		c.Node = m.IntN(Nodes)
		list = append(list, c)
	}
	return list
}

// administration is a request to an address that only operators reach.
func (m *maker) administration() Call {
	path := pick(m, []string{
		"/metrics", "/livez", "/readyz", "/admin/v1/cluster", "/admin/v1/digests", "/admin/v1/check", "/admin/v1/backup?part=1&of=1",
		"/debug/pprof/", "/debug/pprof/cmdline", "/debug/pprof/symbol", "/debug/pprof/heap",
		"/debug/pprof/profile?seconds=1", "/debug/pprof/trace?seconds=1",
	})
	return Call{Transport: Admin, Method: "GET", Path: path}
}
