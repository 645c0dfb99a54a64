package sizing

import "rollcall/cluster/topology"

// What the tests share with the scenario office, of which they are variants.
const (
	changesPerHour   = 12
	pageShare        = 0.5
	devicesPerPerson = 1.2
)

// Cost is an amount of CPU and memory.
type Cost struct {
	CPU    float64 // CPUs in use
	Memory float64 // resident bytes
}

func (c Cost) plus(o Cost) Cost     { return Cost{c.CPU + o.CPU, c.Memory + o.Memory} }
func (c Cost) minus(o Cost) Cost    { return c.plus(o.times(-1)) }
func (c Cost) times(f float64) Cost { return Cost{c.CPU * f, c.Memory * f} }

// Test describes a variant of the scenario office.
type Test struct {
	Name          string
	Nodes, People int
	Pages         float64 // the share of people who have the page open
}

// Rate returns the changes a second of all people together.
func (t Test) Rate() float64 { return float64(t.People) * changesPerHour / 3600 }

const people = 10_000

var (
	empty = Test{"empty", topology.Replicas, 50, pageShare}
	apps  = Test{"apps", 1, people, 0}
	pages = Test{"pages", 1, people, 1}
	few   = Test{"office-3", topology.Replicas, people, pageShare}
	many  = Test{"office-9", maxNodes, people, pageShare}

	// fitted lists the tests that Fit uses.
	fitted = []Test{empty, apps, pages, few, many}
	// Tests also lists those against which the model is checked.
	Tests = []Test{empty, apps, pages, {"office-1", 1, people, pageShare}, few, {"office-6", 6, people, pageShare}, many}
)

// Model predicts the cost of a cluster under an ordinary load. All terms but Node are for one connected person.
type Model struct {
	Node      Cost // a node with hardly any people
	App, Page Cost // on a single node
	Copies    Cost // more in any cluster, for the replicas
	Other     Cost // more for each other node, which follows everybody for its pages
}

// Fit fits the model exactly to the costs of some of the Tests, summed over the nodes.
func Fit(measured map[Test]Cost) (m Model) {
	m.Node = measured[empty].times(1 / float64(empty.Nodes))
	person := func(t Test) Cost {
		return measured[t].minus(m.Node.times(float64(t.Nodes))).times(1 / float64(t.People))
	}
	m.App, m.Page = person(apps), person(pages)
	m.Other = person(many).minus(person(few)).times(1 / float64(many.Nodes-few.Nodes))
	m.Copies = person(few).minus(m.person(few.Nodes, few.Pages))
	return m
}

// person returns what one person costs all nodes together.
func (m Model) person(nodes int, pages float64) Cost {
	c := m.App.times(1 - pages).plus(m.Page.times(pages)).plus(m.Other.times(float64(nodes - 1)))
	if nodes > 1 {
		c = c.plus(m.Copies)
	}
	return c
}

// total returns the cost of all nodes together.
func (m Model) total(t Test) Cost {
	return m.Node.times(float64(t.Nodes)).plus(m.person(t.Nodes, t.Pages).times(float64(t.People)))
}
