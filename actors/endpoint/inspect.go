package endpoint

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"rollcall/actors/env"
	"rollcall/actors/online"
	"rollcall/cluster/mailbox"
	"rollcall/messages"
	"rollcall/presence"
)

// inspection is a message that makes an endpoint's actor run a read-only function.
type inspection struct {
	look func(*endpoint)
	done chan struct{}
}

func (m *inspection) run(e *endpoint) {
	defer close(m.done)
	m.look(e)
}

// inspectAtOnce bounds the inspections queued at a time, so that an admin request delays deliveries only briefly.
const inspectAtOnce = 256

// inspect has the actor of each live endpoint call look, and returns the non-nil results.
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

func (t *endpoints) matching(wanted func(EndpointKey) bool) []*endpoint {
	return slices.DeleteFunc(t.all(), func(e *endpoint) bool { return !wanted(e.key) })
}

// EndpointStatus describes an endpoint's connection and queue.
type EndpointStatus struct {
	Key      EndpointKey
	Device   presence.Device
	Lost     time.Time // when the connection ended; zero while connected
	Watching int
	Queue    int           // the number of unacknowledged states, whether sent or not
	Lag      time.Duration // the age of the oldest unacknowledged state
	Watches  []WatchStatus // filled in only by DeviceStatuses
}

// WatchStatus describes the delivery of one watched user's state to a device.
type WatchStatus struct {
	User presence.UserID
	Progress
	Version presence.Version // the newest version that the endpoint has received; 0 if none
	State   *presence.State  // the state of that version; nil once it is acknowledged
}

func (e *endpoint) status() *EndpointStatus {
	s := &EndpointStatus{Key: e.key, Device: e.client.device, Lost: e.client.lostAt, Watching: e.watches.count()}
	for held := range e.queue.All() {
		if s.Queue++; s.Queue == 1 {
			s.Lag = max(e.gw.Now().Sub(held.Since), 0)
		}
	}
	return s
}

// EndpointStatuses describes the endpoints for which wanted returns true.
func (g *Gateway) EndpointStatuses(ctx context.Context, wanted func(EndpointKey) bool) ([]EndpointStatus, error) {
	return inspect(ctx, g.endpoints.matching(wanted), (*endpoint).status)
}

// DeviceStatuses is like EndpointStatuses, but also fills in the Watches field.
func (g *Gateway) DeviceStatuses(ctx context.Context, wanted func(EndpointKey) bool) ([]EndpointStatus, error) {
	return inspect(ctx, g.endpoints.matching(wanted), func(e *endpoint) *EndpointStatus {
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
		i, ok := e.watches.find(held.Value.of)
		if !ok {
			continue
		}
		w := &list[i]
		lag := max(w.Lag, e.gw.Now().Sub(held.Since))
		if held.Value.Version >= w.Version {
			w.Version, w.State, w.Progress = held.Value.Version, &held.Value.State, e.unacknowledged(held.Sent)
		}
		w.Lag = lag
	}
	return list
}

// DeliveryStatus tells whether a device has received a change.
type DeliveryStatus string

// The values of DeliveryStatus, spelled as in the admin API.
const (
	Acknowledged DeliveryStatus = "acknowledged" // the device has acknowledged the change or a later one
	Lagging      DeliveryStatus = "lagging"      // the change is still on its way
	Untold       DeliveryStatus = "untold"       // the device will not get the change
	Uncertain    DeliveryStatus = "unknown"      // the gateway no longer has the data to decide
)

// Progress is the delivery status of one change for one device, with the reason.
type Progress struct {
	Status DeliveryStatus
	Why    string
	Lag    time.Duration // how long the device has lacked the user's newest state, if Status is Lagging
}

// Delivery is the Progress of a change towards one endpoint.
type Delivery struct {
	Key    EndpointKey
	Device presence.Device
	Progress
}

var overflowed = Progress{Status: Lagging, Why: "its queue overflowed: it gets the present states when it catches up"}

// Deliveries returns the progress of one change of u towards its watchers here, or towards all endpoints of viewer if
// that is not zero.
func (g *Gateway) Deliveries(ctx context.Context, u presence.UserID, version presence.Version, viewer presence.UserID) ([]Delivery, error) {
	everybody := viewer == presence.UserID{}
	c := &trackedChange{user: u, version: version, watched: g.watched.find(u)}
	if c.watched == nil && everybody {
		return nil, nil
	}
	var err error
	if c.owner, err = env.Ask[*messages.Watchers](ctx, g.Env, mailbox.User(u), &messages.ListWatchers{Gateway: g.Node.Name}); err != nil {
		return nil, err
	}
	if len(c.owner.Views) != len(c.owner.Endpoints) {
		return nil, messages.ErrInternal
	}
	list := g.endpoints.matching(func(k EndpointKey) bool { return everybody || k.User == viewer })
	return inspect(ctx, list, func(e *endpoint) *Delivery {
		p := Progress{Status: Untold, Why: "it does not watch the user"}
		if i, ok := e.watches.find(c.watched); ok {
			p = c.progress(e, e.watches.list[i].version())
		} else if everybody {
			return nil
		}
		if p.Status == Lagging && version != 0 {
			p.Lag = max(g.Now().Sub(c.awaitedSince(e)), 0)
		}
		return &Delivery{e.key, e.client.device, p}
	})
}

// trackedChange is the change that a Deliveries call asks about.
type trackedChange struct {
	user    presence.UserID
	version presence.Version // 0 if the user has never published
	watched *watchedUser
	owner   *messages.Watchers
}

func (c *trackedChange) made() time.Time { return time.UnixMilli(c.version.Millis()) }

// awaitedSince returns when the endpoint began to wait for a state of the user. That is earlier than the change if an
// older state is unacknowledged too, and later if the client connected, or began to watch the user, after it.
func (c *trackedChange) awaitedSince(e *endpoint) time.Time {
	since := time.UnixMilli(max(e.client.attachedAt, c.version.Millis()))
	for held := range e.queue.All() {
		if held.Value.of == c.watched {
			since = held.Since
			break
		}
	}
	if since.Sub(c.made()).Abs() < queueClockStep {
		return c.made()
	}
	return since
}

// progress returns the status of the change for an endpoint that watches the user. got is the newest version that the
// endpoint has received, and may still be in its queue.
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

// unregistered is like progress for an endpoint that is not registered with the user's owner, such as one that was
// disconnected while the user moved. It is then unknown what the viewer may see, and got may be the version of a block
// or policy. So got proves delivery only if it equals the version of the tracked change or the user's current version.
func (c *trackedChange) unregistered(e *endpoint, got presence.Version) Progress {
	const why = "it is not registered with the user's node"
	switch {
	case got == 1 && c.owner.Version != 0 && e.client.conn != nil: // an owner at its watcher quota answers with version 1
		return Progress{Status: Untold, Why: "the user had as many watchers as the policy allows"}
	case got < cmp.Or(c.version, 1) || e.queue.NeedsResync():
		return e.lagging(why)
	case got == c.version || uint64(got) == c.owner.Version:
		return c.inQueue(e)
	}
	return Progress{Status: Uncertain, Why: why}
}

// queueClockStep is an upper bound on the error of the timestamps in a queue.
const queueClockStep = 100 * time.Millisecond

// inQueue returns the status of the tracked change, judging by the user's oldest unacknowledged state in the endpoint's
// queue. In that queue, a newer state replaces one that is still waiting and inherits its age.
func (c *trackedChange) inQueue(e *endpoint) Progress {
	// behind is set once an unacknowledged state older than the tracked change is found. The tracked change cannot have
	// been acknowledged either in that case.
	behind := false
	for held := range e.queue.All() {
		switch {
		case held.Value.of != c.watched:
		case held.Value.ownerVersion() < c.version:
			behind = true
		case behind, held.Value.ownerVersion() == c.version, uint64(c.version) == c.owner.Version, held.Since.Sub(c.made()) < queueClockStep:
			return e.unacknowledged(held.Sent)
		default:
			return Progress{Status: Uncertain, Why: "a later change waits for it; acknowledgements before that are not kept"}
		}
	}
	return Progress{Status: Acknowledged}
}

func (e *endpoint) unacknowledged(sent int) Progress {
	if e.key.isSubscription() {
		sent = min(sent, 1) // resending a batch makes no new webhook call, so the count would mislead
	}
	switch sent {
	case 0:
		if e.holdsUpdates() {
			return e.lagging(fmt.Sprintf("held for up to %s, because nobody looks at its client", online.QuietTime))
		}
		return e.lagging("queued, not sent yet")
	case 1:
		// Only a client that delays its acknowledgements can count as caught up while a batch is unacknowledged.
		if e.caughtUp() {
			return e.lagging("sent, not acknowledged: its client may wait until its next ping")
		}
		return e.lagging("sent, not acknowledged")
	}
	return e.lagging(fmt.Sprintf("sent %d times, not acknowledged", sent))
}

// lagging returns a Lagging status, adding any known problem of the connection to the reason.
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
