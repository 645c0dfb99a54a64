package node

import (
	"time"

	"rollcall/wheel"
)

const (
	// spareFiles are for new tables and logs of the store, other nodes, the
	// issuer's keys and whatever else a node opens beside its clients.
	spareFiles = 192
	// fewestConnections are taken whatever the limit is.
	fewestConnections = 16
)

// connectionsFor is how many connections of clients there are files for, beside
// a store with so many tables. Where that is little they get half.
func connectionsFor(limit, tables int) int {
	left := limit - tables
	return max(left-min(spareFiles, left/2), fewestConnections)
}

// SocketsFor is how many sockets a new node takes under a limit of open files.
func SocketsFor(limit int) int { return connectionsFor(limit, 0) / 16 * 15 }

// FilesFor is the limit that so many sockets need, rounded up.
func FilesFor(sockets, tables int) int {
	const step = 1024
	return (sockets*16/15 + spareFiles + tables + step) / step * step
}

// keepFiles bounds the connections of clients, so that the process has files for
// the rest. The store's tables change.
func (n *Node) keepFiles() {
	n.Front.Conns.SetMax(connectionsFor(n.files, n.store.Tables()))
}

// warnOfFileLimit tells once what to raise.
func (n *Node) warnOfFileLimit() {
	wanted, tables := n.Front.Conns.Limits().Sockets, n.store.Tables()
	if need := FilesFor(wanted, tables); n.files < need-1 { // Go leaves one
		n.log.Warn("the limit of open files allows fewer sockets than --max-sockets: raise it (LimitNOFILE= of a service, ulimit -n of a shell)",
			"limit", n.files, "to", need, "connections", connectionsFor(n.files, tables), "max-sockets", wanted, "tables", tables)
	}
}

const (
	memoryEvery = time.Second
	// shedBytes is what an endpoint may go on holding when memory is scarce.
	shedBytes = 16 << 10
)

// memoryGuard gives up the largest queues before the process is killed for its
// memory: what is in them are states, and states can be asked for again.
type memoryGuard struct {
	node  *Node
	timer wheel.Timer
}

func (g *memoryGuard) start(n *Node) {
	g.node, g.timer.Target = n, g
	n.wheel.Schedule(&g.timer, n.now().Add(memoryEvery))
}

// Fire is called by the wheel.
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
