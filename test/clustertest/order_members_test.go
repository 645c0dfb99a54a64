package clustertest

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"time"
)

// memberFaults change several members at once. Their length is the time between two nodes' turns.
var memberFaults = []orderFaultKind{joinsFault, drainsFault, replaceFault}

// newMachines are the nodes that these faults add.
var newMachines = []string{"n5", "n6", "n7"}

// joinTogether starts new nodes, and does not wait until they are ready.
func (c *cluster) joinTogether(names []string, apart time.Duration) error {
	for _, name := range names {
		n, err := c.add(name)
		if err == nil {
			err = n.start(c.program)
		}
		if err != nil {
			return err
		}
		time.Sleep(apart) // elapsed time is the subject
	}
	return nil
}

// terminate begins the drains of nodes.
func terminate(nodes []*node, apart time.Duration) (err error) {
	for i, n := range nodes {
		if i > 0 {
			time.Sleep(apart) // elapsed time is the subject
		}
		err = errors.Join(err, n.signal(syscall.SIGTERM))
	}
	return err
}

// awaitDrains waits until the nodes have exited with 0.
func awaitDrains(nodes []*node, most time.Duration) (err error) {
	for _, n := range nodes {
		if failed := n.wait(most); failed != nil {
			err = errors.Join(err, failed, errors.New(strings.TrimSpace(n.tail(700))))
		}
	}
	return err
}

func (o *orderRound) changeMembers() error {
	c := o.cluster
	switch o.fault.kind {
	case joinsFault:
		return o.around(func() error { return c.joinTogether(newMachines[:2], o.fault.length) })
	case drainsFault:
		return o.retire([]*node{o.victim, o.others[0]}, o.others[1])
	}
	// The new nodes are ready, but may not have their copies yet.
	if err := errors.Join(c.joinTogether(newMachines, 0), c.listing(maxWait, false)); err != nil {
		return err
	}
	return o.retire(o.nodes, c.nodes[len(c.nodes)-1])
}

// retire drains nodes together and destroys their data. Empty nodes then take their addresses, which the writers know.
func (o *orderRound) retire(nodes []*node, stayer *node) error {
	err := o.around(func() error { return terminate(nodes, o.fault.length) })
	if err = errors.Join(err, awaitDrains(nodes, drainTime+maxWait)); err != nil {
		return err
	}
	for _, n := range nodes {
		n.args = append(n.args[:slices.Index(n.args, "--join")], "--join", stayer.address(gossipPort))
		err = errors.Join(err, n.wipe(), n.start(o.cluster.program))
	}
	return err
}
