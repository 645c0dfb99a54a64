package gateway

import (
	"errors"
	"net"

	"rollcall/gateway/front"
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

// accepting is a listener whose errors are told: net/http tries again for ever.
type accepting struct {
	net.Listener
	front *front.Front
}

func (a accepting) Accept() (net.Conn, error) {
	c, err := a.Listener.Accept()
	if err != nil && !errors.Is(err, net.ErrClosed) {
		a.front.RefuseConnection(front.RefusedError, "error", err)
	}
	return c, err
}
