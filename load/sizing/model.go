package sizing

import "errors"

// terms give the use of all nodes of one role.
type terms struct {
	node    Use // for each node that has work
	holding Use // for each person who does nothing
	acting  Use // more for each person who acts at the scenario's pace
	gateway Use // more for each such person and each gateway but the first, since that gets the changes too
}

// people returns the use for people, without that of the nodes themselves.
func (t terms) people(people float64, gateways int) Use {
	further := t.gateway.times(float64(max(gateways-1, 0)))
	return t.holding.plus(t.acting).plus(further).times(people)
}

// Model predicts what a scenario costs.
type Model struct {
	busy             Test
	costs            map[Test]Cost
	stores, gateways terms
	directory        bool     // the people are in a directory, which every node holds
	runs             []*Model // each is fitted from a single run of the tests
}

// Fit returns the model for the costs of Tests(busy). It is a line that touches the curve of costs at the busy test.
func Fit(busy Test, costs map[Test]Cost, directory bool) (*Model, error) {
	m := fit(busy, costs, directory)
	person := m.stores.people(1, 1).plus(m.gateways.people(1, 1))
	if person[cpu] == 0 || person[memory] == 0 {
		return nil, errors.New("people seem to cost nothing, so other work has disturbed the tests: measure again on an idle machine")
	}
	return m, nil
}

// AddRun adds the costs in a single run. The differences between runs show how far the model can be trusted.
func (m *Model) AddRun(costs map[Test]Cost) { m.runs = append(m.runs, fit(m.busy, costs, m.directory)) }

func fit(busy Test, costs map[Test]Cost, directory bool) *Model {
	m := &Model{busy: busy, costs: costs, directory: directory}
	m.stores = fitRole(busy, func(t Test) (Use, int) { return costs[t].Stores, t.Stores })
	if busy.Gateways > 0 {
		m.gateways = fitRole(busy, func(t Test) (Use, int) { return costs[t].Gateways, t.Gateways })
	}
	return m
}

// overlap is the share of the CPU for holding or for acting, whichever is less, that a busy node saves by doing both: they share
// wake-ups, and a delivery replaces a ping. Small tests cannot tell it from their noise. It lies between the sixth that the
// scenario office saves at full size and the half that product does.
const overlap = 1.0 / 3

// fitRole takes each term from the difference between two tests. measured returns a role's use and its number of nodes.
func fitRole(busy Test, measured func(Test) (Use, int)) (t terms) {
	few, nodes := measured(busy.few())
	resting, _ := measured(busy.resting())
	plain, _ := measured(busy.plain())
	working, _ := measured(busy)
	people := float64(busy.People)

	t.holding = resting.above(few).times(1 / float64(busy.People-busy.few().People))
	first := plain.above(resting).times(1 / people) // what a person's actions add to resting nodes
	further := first                                // and to busy ones
	if busy.Pace > 1 {
		further = working.above(plain).times(1 / (busy.activity() - people))
	}
	t.acting = Use{
		cpu: further[cpu], written: further[written], fromNodes: further[fromNodes],
		toClients: first[toClients], fromClients: first[fromClients], // at a higher pace, clients would be spared some changes
	}
	t.holding[cpu] -= overlap * min(t.holding[cpu], t.acting[cpu])
	if working[memory] > resting[memory] {
		// A busy node gives its garbage collector more headroom, which is a share of all that it holds.
		t.holding[memory] *= working[memory] / resting[memory]
	}

	// What people do not explain of the busy test is the nodes' own: their timers, and the buffers of the store and the links.
	unexplained := working.above(t.holding.times(people).plus(t.acting.times(busy.activity()))).times(1 / float64(nodes))
	for _, r := range []resource{cpu, memory, written, fromNodes} {
		t.node[r] = unexplained[r]
	}

	if busy.Gateways > 0 {
		wider, moreNodes := measured(busy.wider())
		added := wider.above(working.plus(t.node.times(float64(moreNodes - nodes)))).times(1 / float64(moreGateways-busy.Gateways))
		t.gateway = Use{
			cpu:       added[cpu] / busy.activity(),
			fromNodes: added[fromNodes] / busy.activity(),
			memory:    added[memory] / people,
		}
	}
	return t
}

// directoryBytes is the memory of a person's entry in the directory: 960 bytes of heap, and a quarter more as headroom.
const directoryBytes = 1200

// cost predicts the use of a cluster. A model that was fitted without gateways knows only the shape of its tests.
func (m *Model) cost(shape Shape, people float64) Cost {
	if shape.Gateways == 0 && m.busy.Gateways > 0 {
		// Each node has both roles in one process.
		split := m.cost(Shape{shape.Stores, shape.Stores}, people)
		return Cost{Stores: split.total().above(m.gateways.node.times(float64(shape.Stores)))}
	}
	c := Cost{
		Stores:   m.stores.node.times(float64(shape.Stores)).plus(m.stores.people(people, shape.Gateways)),
		Gateways: m.gateways.node.times(float64(shape.Gateways)).plus(m.gateways.people(people, shape.Gateways)),
	}
	if m.directory {
		c.Stores[memory] += directoryBytes * people * float64(max(shape.Stores-m.busy.Stores, 0))
	}
	return c
}
