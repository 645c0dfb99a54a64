// Package balancer tests a cluster behind a load balancer without affinity: three processes of
// cmd/node in development mode, and HAProxy with round robin in front of them.
//
// Every story is played three times, each time beginning at another node, and its later requests
// never reach the node of its first one. The test fails for a route in the gateway's source that
// has not been answered by all three nodes.
//
// The package owns the processes that it starts and their temporary files, and keeps nothing.
package balancer
