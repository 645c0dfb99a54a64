package actors

import (
	"context"
	"errors"
	"sync"
	"time"

	"rollcall/cluster"
	"rollcall/limit"
	"rollcall/messages"
	"rollcall/presence"
)

const (
	handoffsAtOnce = 16              // users of one shard on their way
	handoffTimeout = 5 * time.Second // for one answer of the new owner
)

// handoffs move activations to new owners. The old activation ends its commit, gives its final
// state and stops. The new owner merges that, takes over the watchers, stores the news and answers.
// Watchers that it has not taken over register there. Stored records move by replication, so a crash at any point loses nothing.
type handoffs struct{ sys *System }

// handoff asks an activation to stop and to send its final state.
type handoff struct{ to chan<- finalState }

// finalState is what an activation knows when it stops.
type finalState struct {
	known    *messages.Adopt   // nil where that is no more than what is stored
	watching []gatewayWatchers // who must register anew
}

// run moves the activations of a shard. It returns when the new owner has stored their final
// states.
func (h *handoffs) run(ctx context.Context, _ uint16, active []*cluster.Mailbox) (int, error) {
	known, err := h.drain(ctx, active)
	registered := make(map[presence.UserID]bool, len(known))
	defer h.release(known, registered)
	if err != nil {
		return 0, err
	}
	work := make(chan presence.UserID)
	var (
		wg     sync.WaitGroup
		mu     sync.Mutex
		moved  int
		failed error
	)
	for range min(handoffsAtOnce, len(known)) {
		wg.Go(func() {
			defer h.sys.panics.All("the handover of users")
			for u := range work {
				answer, err := h.move(ctx, u, known[u].known)
				mu.Lock()
				if err == nil {
					registered[u] = answer.GetRegistered()
					moved++
				} else {
					failed = err
				}
				mu.Unlock()
			}
		})
	}
	for u, f := range known {
		mu.Lock()
		over := failed != nil
		mu.Unlock()
		if over || ctx.Err() != nil {
			break
		}
		if f.known != nil {
			work <- u
		}
	}
	close(work)
	wg.Wait()
	return moved, errors.Join(failed, ctx.Err())
}

// drain stops the activations and collects their final states.
func (h *handoffs) drain(ctx context.Context, active []*cluster.Mailbox) (map[presence.UserID]finalState, error) {
	known := make(map[presence.UserID]finalState, len(active))
	states := make([]chan finalState, len(active))
	for i, m := range active {
		states[i] = make(chan finalState, 1)
		m.PostOwn(handoff{states[i]})
	}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for i, m := range active {
		for waiting := true; waiting; {
			select {
			case a := <-states[i]:
				known[m.Address().ID] = a
				waiting = false
			case <-tick.C:
				waiting = !m.Closed() // it may have ended by itself
			case <-ctx.Done():
				return known, ctx.Err()
			}
		}
	}
	return known, nil
}

// release makes the watchers register with the new owner, except where it has taken them over.
func (h *handoffs) release(known map[presence.UserID]finalState, registered map[presence.UserID]bool) {
	for u, f := range known {
		if registered[u] {
			continue
		}
		for i := range f.watching {
			h.sys.endpoints.release(f.watching[i].gateway.name, u, f.watching[i].numbers())
		}
	}
}

// errHandoffPanicked ends the handoff of one user. The stored record moves all the same.
var errHandoffPanicked = errors.New("actors: handing a user over has panicked")

// move gives the new owner the final state of a user, and returns the answer to its last part.
func (h *handoffs) move(ctx context.Context, u presence.UserID, known *messages.Adopt) (answer *messages.Adopted, err error) {
	err = errHandoffPanicked
	defer h.sys.panics.One("a user who is handed over")
	return h.send(ctx, u, known)
}

func (h *handoffs) send(ctx context.Context, u presence.UserID, known *messages.Adopt) (answer *messages.Adopted, err error) {
	for _, p := range split(known) {
		if answer, err = h.sendPart(ctx, u, p); err != nil {
			return nil, err
		}
	}
	return answer, nil
}

// split keeps a message within the size that nodes take: the first part carries
// all but the elements that do not fit, and the last one the registrations, which must follow all blocks.
func split(a *messages.Adopt) []*messages.Adopt {
	parts := []*messages.Adopt{a}
	for i, elements := range limit.Pages(cluster.PageBytes, a.Elements, (*messages.Element).SizeVT) {
		if i == 0 {
			a.Elements = elements
			continue
		}
		parts = append(parts, &messages.Adopt{Elements: elements})
	}
	registrations := a.Registrations
	a.Registrations = nil
	parts[len(parts)-1].Registrations = registrations
	return parts
}

// sendPart gives the new owner one part and waits until it is stored there.
func (h *handoffs) sendPart(ctx context.Context, u presence.UserID, part *messages.Adopt) (*messages.Adopted, error) {
	var adopted *messages.Adopted
	done := make(chan error, 1)
	h.sys.node.HandOver(cluster.User(u), part, handoffTimeout, func(a any, err error) {
		adopted, _ = a.(*messages.Adopted)
		if err == nil {
			err = adopted.GetError().Err()
		}
		done <- err
	})
	select {
	case err := <-done:
		return adopted, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
