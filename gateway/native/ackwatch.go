package native

import (
	"sync/atomic"

	"rollcall/messages"
)

var errNoAcks = messages.ErrBadRequest.With(`no batch has been acknowledged, so newer states wait: answer each with {"type":"ack","seq":...}`)

// stuckAfter is the number of unacknowledged batches at which a client that is not lazy gets no more.
const stuckAfter = 4

// ackWatch follows the acknowledgements of one connection.
type ackWatch struct {
	acked atomic.Uint64 // the highest sequence number; only the reader writes it

	// Only the endpoint uses these fields.
	sent    uint64 // the highest sequence number
	batches uint8  // how many different ones were sent, up to stuckAfter
	told    bool
}

// note records an acknowledgement, and reports whether it covers more than the earlier ones.
func (w *ackWatch) note(seq uint64) bool {
	if seq <= w.acked.Load() {
		return false
	}
	w.acked.Store(seq)
	return true
}

// isForgotten is called for each batch. It reports true once, when a client that has never acknowledged is stuck.
func (w *ackWatch) isForgotten(seq uint64) bool {
	if seq > w.sent {
		w.sent = seq
		w.batches = min(w.batches+1, stuckAfter)
		return false
	}
	if w.told || w.batches < stuckAfter || w.acked.Load() != 0 {
		return false
	}
	w.told = true
	return true
}
