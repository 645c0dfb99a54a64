package sizing

import (
	"errors"
	"slices"

	"rollcall/load/report"
)

// resource is something that nodes use.
type resource int

const (
	cpu         resource = iota // CPUs in use
	memory                      // resident bytes
	written                     // bytes a second to disks
	fromNodes                   // bytes a second that are received from other nodes
	toClients                   // bytes a second
	fromClients                 // bytes a second
	connections
	resources
)

// Use has an amount of each resource.
type Use [resources]float64

func (u Use) plus(other Use) Use {
	for r := range u {
		u[r] += other[r]
	}
	return u
}

func (u Use) times(factor float64) Use {
	for r := range u {
		u[r] *= factor
	}
	return u
}

// above returns by how much u exceeds other. A difference within the noise of two tests may be negative, and counts as none.
func (u Use) above(other Use) Use {
	for r := range u {
		u[r] = max(u[r]-other[r], 0)
	}
	return u
}

// Cost is the use of all storing nodes together, and that of all gateways.
type Cost struct{ Stores, Gateways Use }

func (c Cost) total() Use { return c.Stores.plus(c.Gateways) }

// CostOf returns the median cost in the reports of a test.
func CostOf(t Test, reports []*report.Outcome) (Cost, error) {
	var stores, gateways []Use
	for _, o := range reports {
		c, err := costIn(t, o)
		if err != nil {
			return Cost{}, err
		}
		stores = append(stores, c.Stores)
		gateways = append(gateways, c.Gateways)
	}
	return Cost{median(stores), median(gateways)}, nil
}

func costIn(t Test, o *report.Outcome) (c Cost, err error) {
	if o.Values["lost"]+o.Values["unanswered"]+o.Values["denied"] > 0 {
		return c, errors.New("changes were lost, unanswered or denied, so the nodes have not done all their work: " +
			"measure on an idle machine, or with fewer --users")
	}
	if len(o.Members) != t.Stores+t.Gateways || slices.ContainsFunc(o.Members, func(m report.Member) bool { return !m.Measured }) {
		return c, errors.New("not all nodes were measured")
	}
	if o.Values["answered.rate"] > 0 && o.Values["server.written"] == 0 {
		return c, errors.New("the nodes have written nothing to a disk: measure on Linux, with TMPDIR on a disk and not in memory")
	}
	for i, m := range o.Members {
		use := Use{cpu: m.CPU, memory: m.Memory, fromNodes: m.PeerBytes, connections: m.Sockets}
		if i < t.Gateways {
			c.Gateways = c.Gateways.plus(use)
		} else {
			c.Stores = c.Stores.plus(use)
		}
	}
	c.Stores[written] = o.Values["server.written"]
	serving := &c.Stores
	if t.Gateways > 0 {
		serving = &c.Gateways
	}
	serving[toClients] = o.Values["tester.read"]
	serving[fromClients] = o.Values["tester.written"]
	return c, nil
}

func median(uses []Use) (middle Use) {
	for r := range middle {
		var values []float64
		for _, u := range uses {
			values = append(values, u[r])
		}
		slices.Sort(values)
		middle[r] = (values[(len(values)-1)/2] + values[len(values)/2]) / 2
	}
	return middle
}
