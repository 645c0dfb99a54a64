//go:build linux

// Command compare measures a node beside other servers that fan out: make compare.
//
//	for each round and system:  server on one CPU <--- loopback ---> one client thread on another
//	                            connect and watch, memory, the loads, a gauge around each
//
// With -cluster a system is three servers on that one CPU, and connections go to them in turn.
//
// All systems get the same users, payload, loop and accounting. A protocol only turns intentions into
// bytes and back, so no client library decides a figure. The client spins, and a server never pays for waking it.
//
// A run fails unless every watcher ends with the last publish of everybody it watches, and
// none goes back. Only a node or a key-value watcher may skip one that a newer one has overtaken.
package main
