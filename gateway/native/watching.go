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

// watching is what an event stream does by itself when its request names whom to
// watch: it sets the list, and acknowledges what the kernel has taken. That is
// not what the client has read, so a new connection begins with snapshots.
type watching struct {
	users   []presence.UserID
	refused []string      // for whom there was no room
	unknown []string      // names of users that were never seen
	sent    atomic.Uint64 // number of the newest batch
	wrote   chan struct{} // has a place for one: there is something to acknowledge
}

// newWatching is nil where nobody is named.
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

// retry tells EventSource when to come back after the connection was lost: not
// when all others do.
func (w *watching) retry() []byte {
	after := leastSpread + rand.N(mostSpread-leastSpread)
	return fmt.Appendf(nil, "retry: %d\n", after.Milliseconds())
}

// list makes the endpoint watch whom the request named. Each part of the list is
// numbered by how many are to come.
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

// answered tells the client what became of its list, once all of it is set.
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

// note remembers a batch until the next flush.
func (w *watching) note(seq uint64) {
	if w != nil && seq > w.sent.Load() {
		w.sent.Store(seq)
	}
}

// flushed asks for an acknowledgement.
func (w *watching) flushed() {
	if w == nil {
		return
	}
	select {
	case w.wrote <- struct{}{}:
	default: // one is asked for already
	}
}

// acknowledge goes on until the connection has ended.
func (w *watching) acknowledge(e *events, link *actors.Link) {
	for acked := uint64(0); ; {
		select {
		case <-e.out.Done():
			return
		case <-w.wrote:
		}
		seq := w.sent.Load()
		e.out.Wait()
		if seq > acked && link.Ack(seq) == nil { // else the batch comes again, and this with it
			acked = seq
		}
	}
}
