package persistence

import "time"

// SpareDelay is how long a spare copy waits for another write to share its transaction and sync. A commit whose
// other replica fails waits this much longer at most.
const SpareDelay = 25 * time.Millisecond

// schedule wakes the writer for writes that were just queued, or starts the delay of a spare one. The caller holds mu.
func (w *writer) schedule(queued []*write) {
	switch {
	case len(queued) > 1 || !queued[0].spare:
		w.due = true
		w.arrived.Signal()
	case len(w.queue) == 1:
		w.spareTimer = time.AfterFunc(SpareDelay, w.endDelay)
	}
}

func (w *writer) endDelay() {
	defer w.store.panics.All("the delay of a spare copy")
	w.mu.Lock()
	defer w.mu.Unlock()
	w.due = len(w.queue) > 0
	w.arrived.Signal()
}

// taken follows the removal of a batch from the queue. The caller holds mu.
func (w *writer) taken() {
	w.due = len(w.queue) > 0
	if w.spareTimer != nil {
		w.spareTimer.Stop()
		w.spareTimer = nil
	}
}
