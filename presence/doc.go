// Package presence defines a user's presence: its parts, how replicas are merged, how the parts are combined into one
// state, and who may see that state.
//
// A [Record] holds one user's sources, such as sessions, calls and a note, each as an [Element]. [Record.Apply]
// validates and applies changes, [Record.Merge] takes elements from other replicas, and [Aggregate] computes the
// resulting [State]. [Decide] and [State.Seen] reduce that state for a viewer.
//
//	mutations --Apply--> Record --Aggregate(now)--> State, next change
//	                       ^  |                       |
//	 copy of another node -+  +-> elements to commit  +-Seen(Decide(viewer))--> viewer
//
// Replicas that have merged the same elements are equal, regardless of order and repetition. Equal records give equal
// states at equal times.
//
// The package does no I/O, reads no clock, starts no goroutine and takes no lock. The time is always an argument. The
// caller must store the elements that Apply returns before it announces a change.
package presence
