package scenario

import (
	"fmt"
	"time"

	"go.yaml.in/yaml/v4"
)

// Target describes the nodes that the load tester starts when --target is not given.
type Target struct {
	Nodes         int  // cluster size; 1 is a standalone node
	Gateways      int  // the first so many of them only serve clients, and the others only store users; 0 if all do both
	DefaultLimits bool // they keep their limits of sockets and handshakes
}

// Kinds of faults.
const (
	FaultKill    = "kill"    // SIGKILL; the node is started again after Fault.For
	FaultPause   = "pause"   // SIGSTOP, and SIGCONT after For
	FaultWipe    = "wipe"    // SIGKILL and delete the node's data; it is started again after Fault.For
	FaultRestart = "restart" // SIGTERM, which drains the node; it is started again Fault.For after it has exited
)

// Fault is a failure to inject into a node that the load tester has started.
type Fault struct {
	At   time.Duration // offset from the start of the load
	Kind string
	Node int // 1-based
	For  time.Duration
}

// String returns a short description of the fault.
func (f Fault) String() string {
	switch {
	case f.Kind == FaultRestart && f.For == 0:
		return fmt.Sprintf("restart node %d", f.Node)
	case f.Kind == FaultRestart:
		return fmt.Sprintf("restart node %d, %s away", f.Node, f.For)
	}
	return fmt.Sprintf("%s node %d for %s", f.Kind, f.Node, f.For)
}

// Limits of clusters and faults. faultRoom is the time needed after a node's return to measure the recovery.
const (
	mostNodes  = 32
	mostFaults = 200
	longFault  = time.Hour
	faultRoom  = 5 * time.Second
)

func (p *parser) fault(f *Fault) fields {
	return fields{
		"at":   p.duration(&f.At, 0, longest),
		"kind": p.choice(&f.Kind, FaultKill, FaultPause, FaultWipe, FaultRestart),
		"node": p.integer(&f.Node, 1, mostNodes),
		"for":  p.duration(&f.For, 0, longFault),
	}
}

func (p *parser) faults(s *Scenario, path string, n *yaml.Node) {
	p.list(path, n, mostFaults, func(path string, n *yaml.Node) {
		var f Fault
		p.mapping(path, n, p.fault(&f))
		s.Faults = append(s.Faults, f)
	})
}

// checkFaults rejects faults that are incomplete, overlap, or do not fit into the load.
func (s *Scenario) checkFaults(say func(field, reason string, args ...any)) {
	for i, f := range s.Faults {
		at := fmt.Sprintf("faults[%d]", i)
		switch {
		case f.Kind == "":
			say(at+".kind", "missing: kill, pause, wipe or restart")
		case f.Node == 0:
			say(at+".node", "missing: which node, from 1 to %d", s.Target.Nodes)
		case f.Node > s.Target.Nodes:
			say(at+".node", "there is no node %d: target.nodes is %d", f.Node, s.Target.Nodes)
		case f.For == 0 && f.Kind != FaultRestart:
			say(at+".for", "missing: how long the node is gone")
		case f.At+f.For+faultRoom > s.Duration:
			say(at+".at", "it is over after %s, and %s later the load of %s must still go on", f.At+f.For, faultRoom, s.Duration)
		}
		for j, g := range s.Faults[:i] {
			if f.Node == g.Node && f.At < g.At+g.For+faultRoom && g.At < f.At+f.For+faultRoom {
				say(at+".at", "node %d is still being dealt with by faults[%d]: leave %s between them", f.Node, j, faultRoom)
				break
			}
		}
	}
}
