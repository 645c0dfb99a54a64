package native

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"rollcall/actors"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/internal/order"
	"rollcall/internal/parse"
	"rollcall/internal/unseen"
	"rollcall/messages"
	"rollcall/presence"
)

// watching acts for the client of an event stream whose request lists the users to watch. It sets the watch list, and
// acknowledges each batch once the kernel has accepted it. The client may never read such a batch, so a new connection
// starts with snapshots instead of resuming.
type watching struct {
	users   []presence.UserID
	refused []string      // users who did not fit in the watch list
	unknown []string      // names of users that were never seen
	sent    atomic.Uint64 // sequence number of the newest batch
	wrote   chan struct{} // capacity 1; signals that there is a batch to acknowledge
}

// newWatching parses the watch parameters of a request. It returns nil if there are none.
func (a *API) newWatching(id *auth.Identity, named []string) (*watching, error) {
	if len(named) == 0 {
		return nil, nil
	}
	if named = parse.List(named...); len(named) == 0 {
		return nil, messages.ErrBadID.With("watch: name at least one user")
	}
	users, err := a.front.Targets(id, named, front.MaxRead, front.ErrTooManyIDs)
	if err != nil {
		return nil, err
	}
	return &watching{users: users, unknown: unseen.List(a.ctx, a.front.Actors, id, named...), wrote: make(chan struct{}, 1)}, nil
}

// retry returns the line that sets EventSource's reconnect delay. The delay is random, so that clients do not all
// reconnect at once.
func (w *watching) retry() []byte {
	after := leastSpread + rand.N(mostSpread-leastSpread)
	return fmt.Appendf(nil, "retry: %d\n", after.Milliseconds())
}

// list replaces the endpoint's watch list with w.users, in chunks. The request id of each chunk is the number of chunks
// that follow it.
func (w *watching) list(link *actors.Link, write order.Write) error {
	parts := slices.Collect(slices.Chunk(w.users, front.MaxWatchCall))
	for i, some := range parts {
		if err := link.Stamped(write).Watch(uint64(len(parts)-1-i), actors.WatchChange{Add: some, Replace: i == 0}); err != nil {
			return err
		}
		write = write.Next()
	}
	return nil
}

// answered handles the answer to one chunk of the watch list. After the last chunk it sends the client a done event.
func (w *watching) answered(e *events, left uint64, a actors.Answer) {
	if a.Err != nil {
		e.fail(a.Err)
		return
	}
	if w.refused = append(w.refused, a.Refused...); left > 0 {
		return
	}
	e.event("done", "", plain(struct {
		Watching int      `json:"watching"`
		Refused  []string `json:"refused,omitempty"`
		remarks
	}{a.Watching, w.refused, remarks{Unknown: w.unknown}}))
}

// note records the sequence number of a queued batch, to be acknowledged after the next flush.
func (w *watching) note(seq uint64) {
	if w != nil && seq > w.sent.Load() {
		w.sent.Store(seq)
	}
}

// flushed wakes acknowledge after the stream has been flushed.
func (w *watching) flushed() {
	if w == nil {
		return
	}
	select {
	case w.wrote <- struct{}{}:
	default: // a signal is already pending
	}
}

// acknowledge acknowledges batches as they are written to the socket, until the connection ends.
func (w *watching) acknowledge(e *events, link *actors.Link) {
	for acked := uint64(0); ; {
		select {
		case <-e.out.Done():
			return
		case <-w.wrote:
		}
		seq := w.sent.Load()
		e.out.Wait()
		if seq > acked && link.Ack(seq) == nil { // if Ack fails, the endpoint resends the batch, which leads here again
			acked = seq
		}
	}
}
