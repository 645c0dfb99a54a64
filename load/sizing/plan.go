package sizing

import (
	"cmp"
	"math"
	"slices"

	"rollcall/cluster/topology"
)

// The assumptions of a plan, which docs/sizing.md explains.
const (
	mostUse         = 0.5     // the share of a node's CPUs and memory that is in use after one node is lost
	mostConnections = 200_000 // of a node, after one is lost
	mostNodes       = 9       // of one role in a cluster
	leastMemory     = 2 * gib
)

// nodeCPUs has the sizes of nodes. The store's writer and Badger take up to 8 % of a node's CPU time and wait for each other,
// so a larger node would be no faster.
var nodeCPUs = []int{2, 4, 8, 12}

// machines are the equal nodes of one role in a cluster.
type machines struct {
	count  int
	cpus   int
	memory float64
	use    Use // of each, while all are there
}

// machinesFor returns the smallest machines that share a use, and whether there are any. afterLoss is the use of all but one.
func machinesFor(count int, use, afterLoss Use) (machines, bool) {
	each := afterLoss.times(1 / float64(count-1))
	size := slices.IndexFunc(nodeCPUs, func(cpus int) bool { return each[cpu] <= mostUse*float64(cpus) })
	if size < 0 || each[connections] > mostConnections {
		return machines{}, false
	}
	powerOfTwo := math.Exp2(math.Ceil(math.Log2(each[memory] / mostUse)))
	return machines{count, nodeCPUs[size], max(powerOfTwo, leastMemory), use.times(1 / float64(count))}, true
}

// plan is the machines for a number of people.
type plan struct {
	clusters         int
	stores, gateways machines // in each cluster; without gateways the storing nodes have both roles
}

// machinePrice is what a further machine is taken to cost, in CPUs. Many small nodes would also be less busy than the measured ones.
const machinePrice = 2

// compare puts the cheaper plan first.
func (p plan) compare(other plan) int { return cmp.Compare(p.price(), other.price()) }

func (p plan) price() int {
	return p.stores.count*(p.stores.cpus+machinePrice) + p.gateways.count*(p.gateways.cpus+machinePrice)
}

// planFor returns the machines of equal clusters, and whether clusters of that shape can carry the people.
func (m *Model) planFor(shape Shape, clusters, people int) (p plan, ok bool) {
	each := float64(people) / float64(clusters)
	use := m.cost(shape, each)
	p.clusters = clusters
	p.stores, ok = machinesFor(shape.Stores, use.Stores, m.cost(Shape{shape.Stores - 1, shape.Gateways}, each).Stores)
	if ok && shape.Gateways > 0 {
		p.gateways, ok = machinesFor(shape.Gateways, use.Gateways, m.cost(Shape{shape.Stores, shape.Gateways - 1}, each).Gateways)
	}
	return p, ok
}

// cheapest returns the best plan with a number of clusters and a range of gateways, and whether there is one.
func (m *Model) cheapest(people, clusters, leastGateways, mostGateways int) (plan, bool) {
	var plans []plan
	for stores := topology.Replicas; stores <= mostNodes; stores++ {
		for gateways := leastGateways; gateways <= mostGateways; gateways++ {
			if p, ok := m.planFor(Shape{stores, gateways}, clusters, people); ok {
				plans = append(plans, p)
			}
		}
	}
	if len(plans) == 0 {
		return plan{}, false
	}
	return slices.MinFunc(plans, plan.compare), true
}

// split returns the plan with storing nodes and gateways that has the fewest clusters.
func (m *Model) split(people int) (plan, bool) {
	for clusters := 1; clusters <= max(people/LeastPeople, 1); clusters++ {
		if p, ok := m.cheapest(people, clusters, 2, mostNodes); ok {
			return p, true
		}
	}
	return plan{}, false
}

// combined returns the plan for one cluster whose nodes have both roles.
func (m *Model) combined(people int) (plan, bool) { return m.cheapest(people, 1, 0, 0) }

// chosen returns the plan with gateways. A model without gateways returns the nodes of its tests, and gives them no size.
func (m *Model) chosen(people int) (plan, bool) {
	if m.busy.Gateways > 0 {
		return m.split(people)
	}
	each := m.cost(m.busy.Shape, float64(people)).Stores.times(1 / float64(m.busy.Stores))
	return plan{clusters: 1, stores: machines{count: m.busy.Stores, use: each}}, true
}

// cpusInUse predicts what all machines of a plan use together. The plan may be that of another model.
func (m *Model) cpusInUse(p plan, people int) float64 {
	clusters := float64(p.clusters)
	return clusters * m.cost(Shape{p.stores.count, p.gateways.count}, float64(people)/clusters).total()[cpu]
}
