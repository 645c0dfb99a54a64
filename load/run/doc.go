// Package run plays a scenario. It connects the population's devices, performs their events on time, and records which
// changes arrive and when.
//
//	population --events--> driver --publish, drop--> client (one per device)
//	                                                   |  ^
//	                        connectors <---- reconnect-'  | reader: a goroutine
//	                                                      | per connection
//	             measure <--answers, items, lateness------'
//
//	connecting --> load --> quiet --> leaving
//
// A connected client has a transport: a WebSocket or event stream, each read by its own goroutine, or a virtual
// endpoint, which calls the client from its actor. The rest of the client is the same for all three.
//
// The package owns every connection and goroutine of a test, and Run.Do returns only when all have ended. Package
// population decides the events, measure computes the figures, and report presents them.
//
// In an open loop, each event starts at its due time, and its latency counts from then, even if it has to wait for the
// user's previous publish. In a closed loop, each publish waits for an earlier one to complete. That finds the maximum
// throughput, but its latencies are those of a saturated node.
//
// A phone may go to the background and return (phone.go), and a backend may read, publish and follow the change feed
// (application.go, feed.go).
//
// A ramp repeats the load and quiet phases at rising rates. A test can be split into parts, each of which simulates
// some of the users; Merge combines their outcomes. A run is invalid if the load tester was the bottleneck or there was
// no load.
//
// After the load, publishing stops. Every connected device must then reach the latest state of each user that it
// watches within the scenario's settle time. A watch that does not counts as lost; losses.go has the rule.
package run
