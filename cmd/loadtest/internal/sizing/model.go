package sizing

import (
	"math"

	"rollcall/cluster/topology"
)

// The load used in the sizing tests.
const (
	People   = 3000
	Watchers = 50  // watchers per user
	Rate     = 100 // publishes a second under ordinary load
	InFlight = 256 // publishes in flight under saturation
)

// Test holds the measured costs of a cluster of one size.
type Test struct {
	Nodes     int
	Ordinary  float64 // CPU seconds per publish under ordinary load, summed over the nodes
	Saturated float64 // the same under saturation; 0 if not measured
	Memory    float64 // resident bytes of all nodes under ordinary load
}

// Model predicts the CPU time and memory of a cluster under ordinary load.
type Model struct {
	Publish float64 // CPU seconds for a publish and its deliveries on a single node
	Copy    float64 // extra CPU seconds for each further replica
	Gateway float64 // extra CPU seconds for each other node that has a watcher
	Device  float64 // CPUs used by one idle connection

	NodeMemory, PersonMemory float64 // resident bytes per node, and per person
}

// Fit fits the model to three tests: one node, as many nodes as there are replicas, and more nodes. CPU time is fitted
// exactly and memory by least squares. device is the CPUs used by one idle connection.
func Fit(one, few, more Test, device float64) Model {
	m := Model{Publish: one.Ordinary, Device: device}
	m.Gateway = (more.Ordinary - few.Ordinary) / (gateways(more.Nodes) - gateways(few.Nodes))
	m.Copy = (few.Ordinary - m.Publish - m.Gateway*gateways(few.Nodes)) / copies(few.Nodes)
	var n, memory, squares, products float64
	for _, t := range []Test{one, few, more} {
		nodes := float64(t.Nodes)
		n, memory, squares, products = n+nodes, memory+t.Memory, squares+nodes*nodes, products+nodes*t.Memory
	}
	m.NodeMemory = (3*products - n*memory) / (3*squares - n*n)
	m.PersonMemory = (memory - m.NodeMemory*n) / 3 / People
	return m
}

// copies returns the number of replicas other than the owner.
func copies(nodes int) float64 { return float64(min(nodes, topology.Replicas) - 1) }

// gateways returns the expected number of nodes, other than the owner, that have a watcher of a given user.
func gateways(nodes int) float64 {
	n := float64(nodes)
	return (n - 1) * (1 - math.Pow(1-1/n, Watchers))
}

// PerPublish returns the CPU seconds of all nodes for one publish.
func (m Model) PerPublish(nodes int) float64 {
	return m.Publish + m.Copy*copies(nodes) + m.Gateway*gateways(nodes)
}

// Memory returns the resident bytes of all nodes.
func (m Model) Memory(nodes, people int) float64 {
	return m.NodeMemory*float64(nodes) + m.PersonMemory*float64(people)
}
