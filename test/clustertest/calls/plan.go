package calls

import (
	"maps"
	"math/rand/v2"
	"slices"
)

// Nodes is the number of nodes that a plan uses.
const Nodes = 3

// bodyRoom is the number of bytes available for a list in a request body, which is limited to 64 KiB.
const bodyRoom = 48 << 10

// usersOfPlan is the number of users that ordinary calls use. The loads use other users.
const usersOfPlan = 120

// The kinds of fault.
const (
	Restart = "restart" // the node is stopped gracefully and started again
	Kill    = "kill"    // the node is killed and started again
	Drain   = "drain"   // the node is drained, then started again
	Wipe    = "wipe"    // the node is killed and started with an empty disk
	Broken  = "broken"  // the node exits because its disk fails, and is started again
	Full    = "full"    // the node's disk is nearly full until the next fault
	Few     = "few"     // the node restarts with a low open-file limit, which connections then use up
)

// Hidden is the value in Call.Keeps for a policy that hides a tenant's users from all other tenants.
const Hidden = "hidden"

// frameTypes is the list from which frame types are drawn. It favours publishes.
var frameTypes = append(slices.Sorted(maps.Keys(frames)), "publish", "publish", "publish", "publish")

// Make returns the plan of a seed: calls of every kind, mixed in random order with the possible faults and with loads.
// A seed that is divisible by five gets the light loads. The other seeds get one load each, in rotation.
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

// callsBetween is the approximate number of calls between two faults or loads.
const callsBetween = 80

func (m *maker) fault(what string) Call {
	return Call{Transport: Fault, Node: m.IntN(Nodes), Path: what}
}

func newMaker(seed uint64) *maker {
	return &maker{Rand: rand.New(rand.NewPCG(seed, 13)), users: usersOfPlan, room: bodyRoom}
}

// calls returns about count calls of all kinds.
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

// administration returns a random request to the admin listener.
func (m *maker) administration() Call {
	path := pick(m, []string{
		"/metrics", "/livez", "/readyz", "/admin/v1/cluster", "/admin/v1/digests", "/admin/v1/check", "/admin/v1/backup?part=1&of=1",
		"/debug/pprof/", "/debug/pprof/cmdline", "/debug/pprof/symbol", "/debug/pprof/heap",
		"/debug/pprof/profile?seconds=1", "/debug/pprof/trace?seconds=1",
	})
	return Call{Transport: Admin, Method: "GET", Path: path}
}
