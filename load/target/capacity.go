package target

import (
	"fmt"
	"math"
	"strings"

	"rollcall/cluster/topology"
	"rollcall/node"
)

// Need describes the size of a load test, from which its resource needs are estimated.
type Need struct {
	Sockets   int  // concurrent connections
	Endpoints int  // virtual endpoints
	Pairs     int  // watches: pairs of a device and a user that it watches
	Hosted    int  // the watches in Pairs that belong to virtual endpoints
	Users     int  // users who log in
	Stored    int  // users in the store, including those who never log in; 0 means Users
	OwnNode   bool // the nodes also run on this machine
	Nodes     int  // number of nodes, with OwnNode; 0 means 1
	Gateways  int  // those of the nodes that alone serve clients; 0 if all do
	Loopback  bool // the targets are loopback addresses, so several source addresses can be used
	Elsewhere int  // watches simulated by other parts of the test
	Targets   int
	Sources   int // number of local addresses to connect from
}

// Machine describes a machine's resources. A zero field is unknown and is not checked.
type Machine struct {
	Files     uint64 // hard limit of file descriptors per process
	Available uint64 // memory, in bytes
	Ports     int    // ephemeral ports per pair of source address and target
	Loopback  int    // addresses that can be used as sources of loopback traffic
}

// Resident memory in bytes, measured and rounded up. Names that end in Here apply to the load tester, and those in Node
// to a node. Resident memory is about twice the heap.
const (
	perSocketHere    = 24 << 10
	perPairHere      = 16
	perPairElsewhere = 12  // a watch of another machine's user: every part of a test generates all watch lists
	perStoredHere    = 320 // the IDs of a user who never logs in
	perUserHere      = 1 << 10
	perHostedHere    = 6 << 10 // a virtual endpoint: its actor and its simulated device
	perHostedPair    = 48      // one watch of a virtual endpoint
	base             = 96 << 20
	perSocketNode    = 28 << 10
	perPairNode      = 320 // the subscription, the stored watch list and the endpoint's copy
	perHostedNode    = 64  // a virtual endpoint's watch; the endpoint's copy is in the load tester
	perUserNode      = 4 << 10
	baseNode         = 256 << 20
	perStoredNode    = 3 << 10 // a user who was just stored; evicted from memory within minutes
	spareFiles       = 100
)

// Memory estimates the bytes that the test needs on this machine, including any nodes that it starts.
func (n Need) Memory() uint64 {
	m := base + n.Sockets*perSocketHere + n.Pairs*perPairHere + n.Users*perUserHere +
		n.Endpoints*perHostedHere + n.Hosted*perHostedPair + n.Elsewhere*perPairElsewhere + max(n.Stored-n.Users, 0)*perStoredHere
	if n.OwnNode {
		there := n.Sockets*perSocketNode + (n.Pairs-n.Hosted)*perPairNode + n.Hosted*perHostedNode + n.Users*perUserNode
		copies := min(max(n.Nodes, 1), topology.Replicas) - 1
		m += max(n.Nodes, 1)*baseNode + copies*n.Users*perUserNode + max(there, max(n.Stored-n.Users, 0)*perStoredNode) // storing users and the load do not overlap, so take the larger
	}
	return uint64(m)
}

// files returns the file descriptor limit that the test needs, and the number of sockets that fit within limit. A
// child node with all the clients inherits the limit and reserves more of it than the load tester does.
func (n Need) files(limit int) (want, fit int) {
	want, fit = n.Sockets+spareFiles, limit-spareFiles
	if n.OwnNode && (n.Nodes <= 1 || n.Gateways == 1) {
		return node.FilesFor(n.Sockets, 0), min(fit, node.SocketsFor(limit))
	}
	return want, fit
}

// Check returns one message with advice for each resource that the machine lacks. It returns none if the test fits.
func (n Need) Check(m Machine) []string {
	var out []string
	fewer := func(most int) string { return fmt.Sprintf("or take fewer people: --users %d", max(most, 2)) }
	share := func(sockets int) int { // converts a number of sockets to a number of users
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
		} else if !n.Loopback {
			advice += ", connect from more addresses of this machine"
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

// meminfo returns MemAvailable from the text of /proc/meminfo in bytes, or 0 if it is missing.
func meminfo(text string) uint64 {
	for line := range strings.Lines(text) {
		var kib uint64
		if _, err := fmt.Sscanf(line, "MemAvailable: %d kB", &kib); err == nil {
			return kib << 10
		}
	}
	return 0
}
