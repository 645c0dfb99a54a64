package node

import (
	"time"

	"rollcall/wheel"
)

const (
	// spareFiles is the number of file descriptors reserved for uses other than clients: new store files, connections
	// to other nodes, and fetches of issuers' keys.
	spareFiles = 192
	// fewestConnections is the number of client connections that a node accepts under any file limit.
	fewestConnections = 16
)

// connectionsFor returns the number of client connections that fit under a limit of open files, given the number of
// table files that the store has open. Under a low limit, clients get half of the remaining descriptors.
func connectionsFor(limit, tables int) int {
	left := limit - tables
	return max(left-min(spareFiles, left/2), fewestConnections)
}

// SocketsFor returns how many sockets a new node accepts under the given limit of open files.
func SocketsFor(limit int) int { return connectionsFor(limit, 0) / 16 * 15 }

// FilesFor returns the limit of open files that the given numbers of sockets and store tables need, rounded up to a
// multiple of 1,024.
func FilesFor(sockets, tables int) int {
	const step = 1024
	return (sockets*16/15 + spareFiles + tables + step) / step * step
}

// keepFiles limits client connections so that file descriptors remain for the store and for peers. It is called
// periodically, because the number of the store's tables changes.
func (n *Node) keepFiles() {
	n.Front.Conns.SetMax(connectionsFor(n.files, n.store.Tables()))
}

// warnOfFileLimit logs a warning if the limit of open files is too low for the configured number of sockets.
func (n *Node) warnOfFileLimit() {
	wanted, tables := n.Front.Conns.Limits().Sockets, n.store.Tables()
	if need := FilesFor(wanted, tables); n.files < need-1 { // the Go runtime sets the limit to one less than the hard limit
		n.log.Warn("the limit of open files allows fewer sockets than --max-sockets: raise it (LimitNOFILE= of a service, ulimit -n of a shell)",
			"limit", n.files, "to", need, "connections", connectionsFor(n.files, tables), "max-sockets", wanted, "tables", tables)
	}
}

const (
	memoryEvery = time.Second
	// shedBytes is the size of the queue that an endpoint may keep when memory is scarce.
	shedBytes = 16 << 10
)

// memoryGuard drops the largest endpoint queues before the process runs out of memory. Nothing is lost, because the
// queues hold only states, which can be read again.
type memoryGuard struct {
	node  *Node
	timer wheel.Timer
}

func (g *memoryGuard) start(n *Node) {
	g.node, g.timer.Target = n, g
	n.wheel.Schedule(&g.timer, n.now().Add(memoryEvery))
}

// Fire implements the timer's callback. It runs the checks and schedules the next call.
func (g *memoryGuard) Fire(_ *wheel.Timer, now time.Time) {
	if !g.node.closing.Load() {
		g.node.wheel.Schedule(&g.timer, now.Add(memoryEvery))
	}
	g.node.keepFiles()
	if g.node.Front.Conns.Scarce() {
		g.node.log.Warn("memory is scarce: large queues are dropped, their clients are given snapshots later")
		g.node.actors.Shed(shedBytes)
	}
}
