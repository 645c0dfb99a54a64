// Package protocol decides how every user's record is kept on several nodes:
// commit, read repair, comparison and repair of shards, removal of extra replicas.
// It is a pure state machine. Messages, ends of writes and the time go in; messages,
// writes and answers come out. It reads no clock, does no I/O and starts no
// goroutine, so that a simulator can play any fault against it (sim_test.go), and
// scripts show what it does (testdata).
//
// The Machine owns what is under way and what is proven. The runtime, package
// replication, owns store, network and timers. The order of outputs means nothing.
// The store must merge, so that a change may come late or twice, and must answer
// Write and Merge when the data is on the disk.
//
// # A shard and another member
//
//	         new view, every minute, MaybeStale
//	                        |
//	                        v          Differs lists it
//	caught up <------- to compare ------------------> pulling
//	    ^   Differs does not list it                     |
//	    +------------------------------------------------+
//	                      last page stored
//
// A member is caught up with another one, for a shard, when its disk has all that
// the other had at some time of its present stay in the present view. An answer
// proves this if it repeats the number of a question asked in this view and names the
// same table. Every new view begins with nothing proven.
//
// A shard is in sync at its owner when the owner is caught up with every other
// member. Its own copy of a user is enough then. Otherwise a read asks the members
// that it is not caught up with. So an acknowledged commit is found by every later
// owner, unless all nodes that had it are gone.
//
// Rules that follow from faults:
//
//   - Views come back (A, B, A). Roots and Differs carry the number of the sender's
//     stay in the view, so that a member which was in B meanwhile is compared anew.
//   - A member that does not own a shard asks the whole set: commits of the owner
//     in the present view may have missed it.
//   - The disk here may refuse a commit that others store. Each acknowledgement of
//     such a commit ends being caught up with its sender. When the member has caught
//     up again, it sends MaybeStale to the set, which may have missed the commit too.
//   - Two members may commit at once, while views differ or a backup serves. A
//     member that takes a delta from another one than the owner sends MaybeStale to
//     the rest of the set, until they compare. The owner does the same for members
//     that have not acknowledged a commit.
//   - A delta may overtake the page that brings the earlier entries of the change feed.
//     The runtime then calls Compare until the log has the delta's entry too.
//   - After a handover, or a stop of this process, the runtime calls MarkOutOfSync.
//
// # Extra replicas
//
// A member outside a shard's set drops the shard when the whole set says, in one
// round of a second, that it is caught up to the digest which the shard has now. The
// store compares that digest once more. Answers are not kept: the sender may drop the
// shard in another view. Nothing is dropped within five seconds of a new view, nor
// within ten of a Pull, and a shard that is being dropped counts for no answer.
//
// # Bounds
//
// Commits, read repairs and writes under way are limited. A commit ends within two
// seconds, or four while members store other commits; a read repair within half a
// second. There is one round at a time per other member and there are four pulls per
// node; failures are repeated at intervals that double up to five seconds (thirty for
// a drop). At rest each member sends one Roots and one Differs to each other member a
// minute, and the state is bitmaps: 4 KB per member, and 32 KB more for one that has
// had extra replicas.
package protocol
