package target

import (
	"fmt"
	"math"
	"strings"

	"rollcall/cluster/topology"
	"rollcall/gateway"
)

// Need is what a load test takes of a machine.
type Need struct {
	Sockets   int  // at the same time
	Endpoints int  // virtual ones
	Pairs     int  // of device and watched user
	Hosted    int  // of these, those whose device is a virtual endpoint
	Users     int  // of the population
	Stored    int  // with those who do not come; 0: Users
	OwnNode   bool // the nodes run here as well
	Nodes     int  // then: how many; 0 is one
	Loopback  bool // the targets are on loopback: several source addresses can be used
	Elsewhere int  // pairs that other parts of the test play
	Targets   int
	Sources   int // source addresses
}

// Machine is what there is. Zero means not known, and is not checked.
type Machine struct {
	Files     uint64 // descriptors that a process may have, by its hard limit
	Available uint64 // memory, in bytes
	Ports     int    // ephemeral, for each source address and target
	Loopback  int    // addresses that can be used as sources of loopback traffic
}

// Resident memory in bytes, measured and rounded up. It is about twice the heap (GOGC), and three
// times in a load tester with virtual endpoints.
const (
	perSocketHere    = 24 << 10
	perPairHere      = 16
	perPairElsewhere = 12  // every part makes up all lists
	perStoredHere    = 320 // the names of somebody who does not come
	perUserHere      = 1 << 10
	perHostedHere    = 8 << 10 // a virtual endpoint: the load gateway's actor, and the device
	perHostedPair    = 160     // there
	base             = 96 << 20
	perSocketNode    = 28 << 10
	perPairNode      = 320 // the registration, the lasting list, and what the endpoint has
	perHostedNode    = 100 // the same of a virtual endpoint, which is elsewhere
	perUserNode      = 4 << 10
	baseNode         = 256 << 20
	perStoredNode    = 3 << 10 // just stored; within minutes it leaves the memory
	spareFiles       = 100
)

// Memory is what the test will use, in bytes, here and in a node of its own.
func (n Need) Memory() uint64 {
	m := base + n.Sockets*perSocketHere + n.Pairs*perPairHere + n.Users*perUserHere +
		n.Endpoints*perHostedHere + n.Hosted*perHostedPair + n.Elsewhere*perPairElsewhere + max(n.Stored-n.Users, 0)*perStoredHere
	if n.OwnNode {
		there := n.Sockets*perSocketNode + (n.Pairs-n.Hosted)*perPairNode + n.Hosted*perHostedNode + n.Users*perUserNode
		copies := min(max(n.Nodes, 1), topology.Replicas) - 1
		m += max(n.Nodes, 1)*baseNode + copies*n.Users*perUserNode + max(there, max(n.Stored-n.Users, 0)*perStoredNode) // the one after the other
	}
	return uint64(m)
}

// files is the limit of open files that the test needs, and how many sockets fit under another. A single
// node of its own inherits the limit, and keeps more of it back than the load tester.
func (n Need) files(limit int) (want, fit int) {
	want, fit = n.Sockets+spareFiles, limit-spareFiles
	if n.OwnNode && n.Nodes <= 1 {
		return gateway.FilesFor(n.Sockets, 0), min(fit, gateway.SocketsFor(limit))
	}
	return want, fit
}

// Check lists what the machine has too little of, and what to change, a line
// each; none means that the test fits.
func (n Need) Check(m Machine) []string {
	var out []string
	fewer := func(most int) string { return fmt.Sprintf("or take fewer people: --users %d", max(most, 2)) }
	share := func(sockets int) int { // users that have so many sockets
		return int(float64(n.Users) * float64(max(sockets, 0)) / float64(max(n.Sockets, 1)))
	}
	if want, fit := n.files(int(min(m.Files, math.MaxInt32))); m.Files > 0 && n.Sockets > fit {
		out = append(out, fmt.Sprintf("file descriptors: %d connections need %d, the limit is %d: raise it with `ulimit -Hn %d` "+
			"(as root, or LimitNOFILE= in a systemd unit), make more of the users virtual (population.virtual), %s", n.Sockets, want, m.Files, want, fewer(share(fit))))
	}
	if want := n.Memory(); m.Available > 0 && want > m.Available/10*9 {
		out = append(out, fmt.Sprintf("memory: about %s are needed, %s are available: free some, use a bigger machine, %s",
			size(want), size(m.Available), fewer(int(float64(n.Users)*float64(m.Available)*0.9/float64(want)))))
	}
	if per := m.Ports * n.Targets * n.Sources; m.Ports > 0 && n.Sockets > per {
		advice := "widen net.ipv4.ip_local_port_range, name more of the cluster's nodes with --target"
		if n.Loopback && n.Sources < m.Loopback {
			advice += fmt.Sprintf(", use more source addresses: --sources %d", (n.Sockets+m.Ports-1)/m.Ports)
		}
		out = append(out, fmt.Sprintf("ports: %d connections from %d addresses to %d targets, each pair has %d ephemeral ports: %s, %s",
			n.Sockets, n.Sources, n.Targets, m.Ports, advice, fewer(share(per))))
	}
	return out
}

func size(b uint64) string {
	switch {
	case b >= 10<<30:
		return fmt.Sprintf("%d GiB", b>>30)
	case b >= 1<<30:
		return fmt.Sprintf("%.1f GiB", float64(b)/(1<<30))
	}
	return fmt.Sprintf("%d MiB", b>>20)
}

// meminfo reads MemAvailable, in bytes, 0 where it is not said.
func meminfo(text string) uint64 {
	for line := range strings.Lines(text) {
		var kib uint64
		if _, err := fmt.Sscanf(line, "MemAvailable: %d kB", &kib); err == nil {
			return kib << 10
		}
	}
	return 0
}
