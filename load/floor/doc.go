// Package floor is a minimal fan-out server. It gives a lower bound for the cost of forwarding states in Go on this
// kernel, to compare a node with.
//
//	Serve --> one thread, epoll --> publish: its answer, and a frame to each watcher
//	     '--> /metrics: CPU, memory, sockets, deliveries, under a node's names
//
// It implements only the part of the native protocol that the load tester needs, with raw system calls and pre-encoded
// frames. It checks no tokens or permissions, stores nothing, never resends, and ignores acknowledgements.
package floor
