package actors

import (
	"context"
	"slices"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// inspection runs in a turn of an endpoint, and changes nothing of it.
type inspection struct {
	look func(*endpoint)
	done chan struct{}
}

func (m *inspection) run(e *endpoint) {
	defer close(m.done)
	m.look(e)
}

// inspectAtOnce bounds the turns that an operator's question puts ahead of a delivery.
const inspectAtOnce = 256

// inspect collects what look finds in the endpoints that have not ended; nil is left out.
func inspect[T any](ctx context.Context, list []*endpoint, look func(*endpoint) *T) (all []T, err error) {
	for part := range slices.Chunk(list, inspectAtOnce) {
		found, asked := make([]*T, len(part)), make([]inspection, len(part))
		for i, e := range part {
			asked[i] = inspection{func(e *endpoint) { found[i] = look(e) }, make(chan struct{})}
			e.mailbox.PostOwn(&asked[i])
		}
		for i, e := range part {
			select {
			case <-asked[i].done:
				if found[i] != nil {
					all = append(all, *found[i])
				}
			case <-e.done():
			case <-ctx.Done():
				return nil, messages.ErrTimeout
			}
		}
	}
	return all, nil
}

// matching lists the endpoints whose keys are wanted.
func (t *endpoints) matching(wanted func(EndpointKey) bool) []*endpoint {
	return slices.DeleteFunc(t.all(), func(e *endpoint) bool { return !wanted(e.key) })
}

// EndpointStatus is how far an endpoint's client has got.
type EndpointStatus struct {
	Key      EndpointKey
	Device   presence.Device
	Lost     time.Time // when its connection ended; zero: it has one
	Watching int
	Queue    int           // states that are not acknowledged, sent or not
	Lag      time.Duration // the age of the oldest of them
	Watches  []WatchStatus // from DeviceStatuses only
}

// WatchStatus is what a device has of one user.
type WatchStatus struct {
	User presence.UserID
	Progress
	Version presence.Version // the newest that the endpoint has got; 0: none
	State   *presence.State  // of that version; nil once it is acknowledged
}

func (e *endpoint) status() *EndpointStatus {
	s := &EndpointStatus{Key: e.key, Device: e.client.device, Lost: e.client.lostAt, Watching: len(e.watches.list)}
	for held := range e.queue.All() {
		if s.Queue++; s.Queue == 1 {
			s.Lag = max(e.sys.now().Sub(held.Since), 0)
		}
	}
	return s
}

// EndpointStatuses describes the wanted endpoints of this gateway.
func (s *System) EndpointStatuses(ctx context.Context, wanted func(EndpointKey) bool) ([]EndpointStatus, error) {
	return inspect(ctx, s.endpoints.matching(wanted), (*endpoint).status)
}

// DeviceStatuses is EndpointStatuses with every watch.
func (s *System) DeviceStatuses(ctx context.Context, wanted func(EndpointKey) bool) ([]EndpointStatus, error) {
	return inspect(ctx, s.endpoints.matching(wanted), func(e *endpoint) *EndpointStatus {
		status := e.status()
		status.Watches = e.watchStatuses()
		return status
	})
}

func (e *endpoint) watchStatuses() []WatchStatus {
	list := make([]WatchStatus, len(e.watches.list))
	for i, w := range e.watches.list {
		list[i] = WatchStatus{User: e.sys.watchedUsers.at(w.number).id, Version: w.version(), Progress: Progress{Status: Acknowledged}}
		if e.queue.NeedsResync() {
			list[i].Progress = overflowed
		} else if w.version() == 0 {
			list[i].Progress = e.lagging("its gateway waits for the state from the user's node")
		}
	}
	for held := range e.queue.All() {
		if i, ok := e.watches.find(held.Value.of); ok && held.Value.Version >= list[i].Version {
			w := &list[i]
			w.Version, w.State, w.Progress = held.Value.Version, &held.Value.State, e.unacknowledged(held.Sent)
			w.Lag = max(e.sys.now().Sub(held.Since), 0)
		}
	}
	return list
}
