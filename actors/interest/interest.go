// Package interest describes the registrations of a gateway's endpoints with the owners of the users
// they watch, as far as both sides must agree on them. It detects lost registrations by comparing
// checksums. The registrations themselves are kept by packages user and endpoint.
package interest

import (
	"math"
	"sync/atomic"

	"rollcall/actors/numbering"
	"rollcall/presence"
	"rollcall/presence/shard"
)

// Change is a user's state on its way from the owner to a gateway.
type Change struct {
	Publisher presence.UserID
	Version   presence.Version
	State     presence.State
	Received  int64  // when the front end received the publish, in unix ns; 0 if no publish caused the change
	Due       int64  // Received plus the delay added by pacing; 0 if unknown
	Trace     string // W3C traceparent; empty if the change is not traced

	// Blocked is set only for the Observer. It holds the hashes of the colleagues whom the publisher has blocked.
	Blocked []uint64
}

// Observer is the endpoint number of a gateway's own watcher, which counts the members of groups for all viewers of the
// gateway. It is the highest possible number, so it comes last in a sorted list of endpoint numbers.
const Observer = math.MaxUint32

// ObserverID is the viewer named in the Observer's registrations. No token can have this ID.
var ObserverID = presence.UserID{MRI: "observer"}

// CutObserver returns a sorted list of endpoint numbers without the Observer, and reports whether the list had it.
func CutObserver(numbers []uint32) (endpoints []uint32, found bool) {
	if last := len(numbers) - 1; last >= 0 && numbers[last] == Observer {
		return numbers[:last], true
	}
	return numbers, false
}

// Handle is the local gateway's reference to a watched user. An owner passes it back with the next
// snapshot of that user, which saves the gateway a lookup. It may be nil or outdated.
type Handle any

// Sums holds one checksum per shard over a gateway's registrations with that shard's users. The gateway and the owners
// each keep their own. A difference means that a registration or an update was lost.
type Sums [shard.Count]atomic.Uint64

// Change updates a shard's checksum when one user's Share changes.
func (s *Sums) Change(shard uint16, from, to uint64) {
	if from != to {
		s[shard].Add(to - from)
	}
}

// Add adds an amount to the checksum of a user's shard. user is the hash of the user's ID.
func (s *Sums) Add(user, amount uint64) { s.Change(uint16(user%shard.Count), 0, amount) }

// Share returns one registration's contribution to a checksum. c is the content that the endpoint has.
func Share(user uint64, endpoint uint32, c numbering.Content) uint64 {
	return shard.SplitMix(user ^ (uint64(endpoint)<<32 | uint64(c)))
}

// SessionShare returns the contribution of a user's session to a checksum of sessions.
func SessionShare(user uint64, word presence.Statement) uint64 {
	if !word.Here() {
		return 0
	}
	connection := uint64(word.Opened)
	if word.Quiet {
		connection = ^connection
	}
	return shard.SplitMix(user ^ shard.SplitMix(connection))
}
