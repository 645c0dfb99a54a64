// Package measure records the results of a load test: latencies, counts, and the versions that each user has published.
//
// It defines how the figures are computed. It never reads a clock or a socket: times are passed in as arguments.
//
//	publish due --> Ledger.Begin --> (socket) --> Ledger.Answered --> acked
//	                      |                                     due --> answer
//	                      '--- version ---> Ledger.Delivered -> received
//	                                                  due --> each watcher
//
// A latency starts when the publish was due, not when it was sent. Time spent waiting for an earlier publish or for a
// late load tester therefore counts, which avoids coordinated omission.
//
// Ledger and Recorder are safe for concurrent use.
package measure
