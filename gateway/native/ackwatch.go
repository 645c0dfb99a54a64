package native

import (
	"sync/atomic"
	"time"

	"rollcall/messages"
)

var errNoAcks = messages.ErrBadRequest.With(`no batch has been acknowledged, so newer states wait: answer each with {"type":"ack","seq":...}`)

// stuckAfter is the number of unacknowledged batches at which a client that is not lazy gets no more.
const stuckAfter = 4

// ackPatience is how long those batches may wait, since a client on a slow network has not forgotten anything.
const ackPatience = 5 * time.Second

// ackWatch follows the acknowledgements of one connection.
type ackWatch struct {
	acked atomic.Uint64 // the highest sequence number; only the reader writes it

	// Only the endpoint uses these fields.
	sent    uint64 // the highest sequence number
	sentAt  int64  // when that batch was first sent, in Unix ms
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

// isOverdue is called for each batch. It reports whether a client that has never acknowledged is stuck, and has not been told.
func (w *ackWatch) isOverdue(seq uint64, now time.Time) bool {
	if seq > w.sent {
		w.sent = seq
		w.sentAt = now.UnixMilli()
		w.batches = min(w.batches+1, stuckAfter)
		return false
	}
	return !w.told && w.batches >= stuckAfter && w.acked.Load() == 0 && now.Sub(time.UnixMilli(w.sentAt)) >= ackPatience
}
