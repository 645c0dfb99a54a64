//go:build linux

// Command compare benchmarks Rollcall against other fan-out servers. Run it with make compare.
//
//	for each round and system:  server on one CPU <--- loopback ---> one client thread on another
//	                            connect and watch, memory, the loads, a gauge around each
//
// With -day the clients use TLS, and the servers have all CPUs. With -cluster a system is three servers on that one CPU, and connections go to them in turn. With -rooms each
// scenario has a fresh server, and a run fails unless every client ends with the right view of its room.
//
// All systems get the same users, payload, event loop and accounting. Each protocol is implemented here, so no client
// library affects a figure. The client never waits for input, so a server never pays for waking it.
//
// A run fails unless every watcher receives publishes in order and ends with the last one of each user that it
// watches. Only Rollcall and a key-value watcher may skip a publish that a newer one has replaced.
package main
