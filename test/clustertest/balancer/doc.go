// Package balancer tests a cluster behind a load balancer without session affinity: three processes of cmd/node in
// development mode, behind HAProxy with round robin.
//
// Each story, a sequence of related requests, runs three times, starting at a different node each time. Its later
// requests never reach the node that served the first one. The test fails if any route in the gateway's source has not
// been served by all three nodes.
//
// The package stops the processes that it starts and removes their temporary files.
package balancer
