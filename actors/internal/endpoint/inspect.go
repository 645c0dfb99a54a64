package endpoint

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"rollcall/actors/internal/env"
	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/trouter"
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
			s.Lag = max(e.gw.Now().Sub(held.Since), 0)
		}
	}
	return s
}

// EndpointStatuses describes the wanted endpoints of this gateway.
func (s *Gateway) EndpointStatuses(ctx context.Context, wanted func(EndpointKey) bool) ([]EndpointStatus, error) {
	return inspect(ctx, s.endpoints.matching(wanted), (*endpoint).status)
}

// DeviceStatuses is EndpointStatuses with every watch.
func (s *Gateway) DeviceStatuses(ctx context.Context, wanted func(EndpointKey) bool) ([]EndpointStatus, error) {
	return inspect(ctx, s.endpoints.matching(wanted), func(e *endpoint) *EndpointStatus {
		status := e.status()
		status.Watches = e.watchStatuses()
		return status
	})
}

func (e *endpoint) watchStatuses() []WatchStatus {
	list := make([]WatchStatus, len(e.watches.list))
	for i, w := range e.watches.list {
		list[i] = WatchStatus{User: e.gw.watched.at(w.number).id, Version: w.version(), Progress: Progress{Status: Acknowledged}}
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
			w.Lag = max(e.gw.Now().Sub(held.Since), 0)
		}
	}
	return list
}

// DeliveryStatus says whether a device has a change.
type DeliveryStatus string

// The statuses, as the administration words them.
const (
	Acknowledged DeliveryStatus = "acknowledged" // that change or a later one
	Lagging      DeliveryStatus = "lagging"
	Untold       DeliveryStatus = "untold"  // and it will not be told
	Uncertain    DeliveryStatus = "unknown" // what would tell is not kept
)

// Progress is how far a change has got on its way to one device.
type Progress struct {
	Status DeliveryStatus
	Why    string
	Lag    time.Duration // while it is Lagging
}

// Delivery is the Progress towards an endpoint.
type Delivery struct {
	Key    EndpointKey
	Device presence.Device
	Progress
}

var overflowed = Progress{Status: Lagging, Why: "its queue overflowed: it gets the present states when it catches up"}

// Deliveries says how far a change of u has got to each endpoint of this gateway that watches u.
// With a viewer it is about all endpoints of that viewer instead.
func (s *Gateway) Deliveries(ctx context.Context, u presence.UserID, version presence.Version, viewer presence.UserID) ([]Delivery, error) {
	everybody := viewer == presence.UserID{}
	c := &trackedChange{user: u, version: version, watched: s.watched.find(u)}
	if c.watched == nil && everybody {
		return nil, nil
	}
	if m, ok := s.Node.Table().Member(s.Node.Towards(u.Shard())); ok && m.ID != s.Node.ID && m.Protocol < cluster.SurveyProtocol {
		return nil, messages.ErrOldMember.With("the user's node, " + m.ID + ", is of an older release")
	}
	var err error
	if c.owner, err = env.Ask[*messages.Watchers](ctx, s.Env, cluster.User(u), &messages.ListWatchers{Gateway: s.Node.Name}); err != nil {
		return nil, err
	}
	if len(c.owner.Views) != len(c.owner.Endpoints) {
		return nil, messages.ErrInternal
	}
	list := s.endpoints.matching(func(k EndpointKey) bool { return everybody || k.User == viewer })
	return inspect(ctx, list, func(e *endpoint) *Delivery {
		p := Progress{Status: Untold, Why: "it does not watch the user"}
		if i, ok := e.watches.find(c.watched); ok {
			p = c.progress(e, e.watches.list[i].version())
		} else if everybody {
			return nil
		}
		if p.Status == Lagging && version != 0 {
			p.Lag = max(s.Now().Sub(c.made()), 0)
		}
		return &Delivery{e.key, e.client.device, p}
	})
}

// trackedChange is a change whose delivery was asked about.
type trackedChange struct {
	user    presence.UserID
	version presence.Version // 0: the user has never published
	watched *watchedUser
	owner   *messages.Watchers
}

func (c *trackedChange) made() time.Time { return time.UnixMilli(c.version.Millis()) }

// progress is for an endpoint that watches the user and has got a version, which may still be in its queue.
func (c *trackedChange) progress(e *endpoint, got presence.Version) Progress {
	const waits = "the user's node waits for other nodes"
	i, registered := slices.BinarySearch(c.owner.Endpoints, e.number)
	switch {
	case !registered:
		return c.unregistered(e, got)
	case presence.View(c.owner.Views[i]) == presence.Hidden:
		return Progress{Status: Untold, Why: "the user has blocked this viewer"}
	case presence.View(c.owner.Views[i]) == presence.Unknown && c.owner.Unsure:
		return e.lagging(waits)
	case presence.View(c.owner.Views[i]) == presence.Unknown && e.gw.Policies.Of(c.user.Tenant).Privacy:
		return Progress{Status: Untold, Why: "the user's tenant is in privacy mode"}
	case presence.View(c.owner.Views[i]) == presence.Unknown:
		return Progress{Status: Untold, Why: "the two tenants' policies do not allow federation"}
	case e.queue.NeedsResync():
		return overflowed
	case got >= cmp.Or(c.version, 1):
		return c.inQueue(e)
	case c.owner.Unsure:
		return e.lagging(waits)
	case c.owner.Paced:
		return e.lagging("held back, since the user changes often (changeInterval)")
	}
	return e.lagging("it has not reached the device's gateway")
}

// unregistered does not know what the viewer may see. A disconnected endpoint stays so after the
// user has moved. Its version may be that of a block or a policy, unless it is that of a change.
func (c *trackedChange) unregistered(e *endpoint, got presence.Version) Progress {
	const why = "it is not registered with the user's node"
	switch {
	case got == 1 && c.owner.Version != 0 && e.client.conn != nil: // see onRegister
		return Progress{Status: Untold, Why: "the user had as many watchers as the policy allows"}
	case got < cmp.Or(c.version, 1) || e.queue.NeedsResync():
		return e.lagging(why)
	case got == c.version || uint64(got) == c.owner.Version:
		return c.inQueue(e)
	}
	return Progress{Status: Uncertain, Why: why}
}

// queueClockStep is above the error of the times in a queue.
const queueClockStep = 100 * time.Millisecond

// inQueue looks at the oldest state of the user that is not acknowledged. A newer state takes
// the place and the age of one that is pending.
func (c *trackedChange) inQueue(e *endpoint) Progress {
	behind := false // an older state is not acknowledged, so no later one is
	for held := range e.queue.All() {
		switch {
		case held.Value.of != c.watched:
		case held.Value.Version < c.version:
			behind = true
		case behind, held.Value.Version == c.version, uint64(c.version) == c.owner.Version, held.Since.Sub(c.made()) < queueClockStep:
			return e.unacknowledged(held.Sent)
		default:
			return Progress{Status: Uncertain, Why: "a later change waits for it; acknowledgements before that are not kept"}
		}
	}
	return Progress{Status: Acknowledged}
}

func (e *endpoint) unacknowledged(sent int) Progress {
	if e.key.isSubscription() {
		sent = min(sent, 1) // a repeated batch is no further call: only package webhooks can count those
	}
	switch sent {
	case 0:
		return e.lagging("queued, not sent yet")
	case 1:
		if e.caughtUp() { // although a batch is in flight: its client is lazy
			return e.lagging("sent, not acknowledged: its client may take " + trouter.LazyAckDelay.String())
		}
		return e.lagging("sent, not acknowledged")
	}
	return e.lagging(fmt.Sprintf("sent %d times, not acknowledged", sent))
}

// lagging adds what is known to be wrong with the connection.
func (e *endpoint) lagging(why string) Progress {
	switch {
	case e.client.conn == nil:
		why += "; the device is disconnected"
	case e.client.silent():
		why += "; the device does not answer pings"
	case e.client.absent():
		why += "; the device sleeps"
	}
	return Progress{Status: Lagging, Why: why}
}
