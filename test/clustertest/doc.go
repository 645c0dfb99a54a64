// Package clustertest shows that a cluster of real nodes keeps its promises
// while processes are killed, paused, cut off, restarted and added.
//
// A scenario is a text file in testdata, a step to a line. Its nodes are
// processes of cmd/node, each in a network namespace of its own on a bridge;
// where namespaces cannot be made they live on loopback addresses, and the
// scenarios that pull cables are skipped, or fail in CI. Simulated users, each with
// the Go SDK, publish and watch through all gateways meanwhile, and what they
// saw is judged afterwards:
//
//	testdata/kill.txt -> script -> run -> cluster -> node (process, namespace, disk)
//	                                +--> users (client SDK) --> record --> judge --> table
//	                                +--> once-writers (plain HTTP) -> ledger -->  |
//	                                +--> reader of the change feed ------->  |
//	                                +--> watchers of another tenant ------>  |
//
// Users hide a loss: their clients publish and watch again what they had.
// Once-writers write what nobody says again, notes, blocks and watch lists, and every
// acknowledged write must be there when it is read through each gateway. After a
// write without an answer a once-writer goes on with its next one.
//
// The test of the order of writes has no scenarios. A seed chooses its faults and
// what its writers do, and no acknowledged write may be undone: order_test.go.
//
// The soak plays seeded faults on one cluster for a long time, and also judges memory and disk: soak_test.go.
//
// Anybody makes the calls of package calls, which no scenario has thought of, and
// looks at what they leave behind: anybody_test.go.
//
// Where a scenario sets clocks the nodes are built with another time.Now, so that
// the wall clock of one process moves as that of a machine does (clock_test.go);
// the first such build takes some minutes.
//
// A step may say that a node runs the program of an earlier release, which is built
// from the history (tools/buildrelease); release_test.go has what is asked of
// its data and its clients.
//
// The processes run with a flag only: make cluster-test and make
// cluster-test-short set it. Without one, the tests of the harness itself run:
// the parser of scripts, and the judge, which must find seeded faults.
//
// It owns every process, namespace, bridge and address that it makes, removes
// them at the end, and at the start removes what a killed run of it has left.
package clustertest
