// Package order holds the one rule that orders all writes of an element.
//
// A gateway stamps a write once, with the time at which it arrived. The owner stores the write under
// that stamp or refuses it (Check), and never chooses a later stamp itself. A copy of the write
// therefore loses against every later write, however long it has waited in a queue. Only the gateway
// may give a refused write a new stamp, and only if the refusal cannot come from a write that the
// same client sent after giving up on this one (Write.Restamp).
//
// The package does no I/O and reads no clock.
package order

import (
	"time"

	"rollcall/presence"
)

const (
	// Tolerance is how close in time two writes must be to count as concurrent. A client that
	// waits longer than this for an answer cannot be overtaken by its own earlier write.
	Tolerance = 250 * time.Millisecond
	// MaxAge is the age from which an owner refuses a stamp. It is far below the time for which
	// cleared elements are kept, so an old write cannot outlive the record of a newer one.
	MaxAge = 30 * time.Second
)

// fractionBits is the number of bits of a version below the millisecond.
const fractionBits = 16

// VersionAt returns the version of a time, with the fraction of the millisecond in its low bits.
func VersionAt(t time.Time) presence.Version {
	fraction := int64(t.Nanosecond()) % int64(time.Millisecond) << fractionBits / int64(time.Millisecond)
	return presence.Version(max(t.UnixMilli(), 0)<<fractionBits | fraction)
}

// Successor returns the lowest stamp above s. An owner uses it for a change that it derives from a
// stored element, such as a renewal: the result replaces that element and no later write.
func Successor(s presence.Stamp) presence.Stamp {
	s.Version++
	return s
}

// Verdict is an owner's decision about a write.
type Verdict uint8

// The verdicts.
const (
	// Apply means that the write must be stored under its stamp, even if it changes no value.
	Apply Verdict = iota
	// Repeat means that the write has been applied before.
	Repeat
	// Refuse means that the write must change nothing.
	Refuse
)

// Check decides about a write to an element with the stamp stored. The write's version must also
// exceed floor, such as the version of the user's erasure. With Refuse, Check returns a version
// that it would accept.
//
// Two writes can have the same stamp, for instance those of one batch. For equal stamps Check calls
// isStored, which reports whether the element already is as the write would leave it.
func Check(write, stored presence.Stamp, floor presence.Version, isStored func() bool, now time.Time) (Verdict, presence.Version) {
	if write == stored && isStored() {
		return Repeat, 0
	}
	lowest := max(stored.Version, floor) + 1
	age := now.UnixMilli() - write.Version.Millis()
	switch {
	case age > MaxAge.Milliseconds(), -age > presence.MaxAhead.Milliseconds() && write.Version > lowest:
		return Refuse, max(lowest, VersionAt(now))
	case write.Compare(stored) <= 0, write.Version <= floor:
		return Refuse, lowest
	}
	return Apply, 0
}
