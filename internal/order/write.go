package order

import (
	"time"

	"rollcall/presence"
)

// maxRestamps bounds the attempts of a write that other writes keep overtaking.
const maxRestamps = 8

// microsecond is the number of versions that one time of a client covers.
const microsecond = 1 << fractionBits / 1000

// Write is a gateway's record of one write.
type Write struct {
	Stamp presence.Stamp
	// Client is the connection on which the write arrived, or nil. A client that has hung up may
	// have sent its next write at once, so its write is never restamped.
	Client interface{ HungUp() bool }

	first    presence.Version // the version before any Restamp
	made     time.Time        // the time of first on the gateway's monotonic clock; zero if unknown
	byClient bool
	restamps uint8
}

// NewWrite returns a write with its first stamp. made is the time of that stamp on the monotonic
// clock, or zero for a write that another gateway has stamped. byClient reports whether the client
// has sent that time.
func NewWrite(s presence.Stamp, made time.Time, byClient bool) Write {
	return Write{Stamp: s, first: s.Version, made: made, byClient: byClient}
}

// Next returns the write that directly follows w, for a request that consists of several.
func (w Write) Next() Write {
	w.Stamp = Successor(w.Stamp)
	return w
}

// Restamp returns the write with a version that the owner has offered in its refusal. fresh is the
// version of a write that arrives now. If ok is false, the stored element may be the client's own
// later write, and the refusal must go back to the client.
//
// A prompt refusal proves that the stored element is not much newer than the write, whatever the
// clocks say. A close version proves the same however late the refusal is. A client that dates its
// writes needs no tolerance. Its write is restamped only above another one with the same time, or to
// make up for a wrong clock.
func (w Write) Restamp(offered, fresh presence.Version, now time.Time) (next Write, ok bool) {
	prompt := !w.made.IsZero() && now.Sub(w.made) <= Tolerance
	ahead := offered.Millis() - w.first.Millis()
	near := ahead >= 0 && ahead <= Tolerance.Milliseconds()
	switch sameTime := offered > w.first && offered-w.first <= microsecond; {
	case w.restamps == maxRestamps, w.Client != nil && w.Client.HungUp():
		return w, false
	case sameTime && w.byClient:
	case !prompt && !near, w.byClient && near:
		return w, false
	case prompt && offered > w.Stamp.Version:
		offered = max(offered, fresh) // otherwise a stream of newer writes would overtake it again
	}
	w.Stamp.Version = offered
	w.restamps++
	return w, true
}
