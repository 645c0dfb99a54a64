package actors

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/trouter"
)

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

func (w *watchers) list(gateway string) *messages.Watchers {
	a := &messages.Watchers{
		Version: uint64(w.user.record.version), Paced: w.pace != nil && w.pace.waiting, Unsure: w.blocksUnknown || w.deferred != 0,
	}
	for i := range w.gateways {
		if g := &w.gateways[i]; g.gateway.name == gateway {
			a.Endpoints = g.numbers()
			for _, one := range g.watchers {
				a.Views = append(a.Views, byte(one.view))
			}
		}
	}
	return a
}

// Deliveries says how far a change of u has got to each endpoint of this gateway that watches u.
// With a viewer it is about all endpoints of that viewer instead.
func (s *System) Deliveries(ctx context.Context, u presence.UserID, version presence.Version, viewer presence.UserID) ([]Delivery, error) {
	everybody := viewer == presence.UserID{}
	c := &trackedChange{user: u, version: version, watched: s.watchedUsers.find(u)}
	if c.watched == nil && everybody {
		return nil, nil
	}
	if m, ok := s.Table().Member(s.node.Towards(u.Shard())); ok && m.ID != s.node.ID && m.Protocol < cluster.SurveyProtocol {
		return nil, messages.ErrOldMember.With("the user's node, " + m.ID + ", is of an older release")
	}
	var err error
	if c.owner, err = ask[*messages.Watchers](ctx, s, cluster.User(u), &messages.ListWatchers{Gateway: s.node.Name}); err != nil {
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
			p.Lag = max(s.now().Sub(c.made()), 0)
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
	case presence.View(c.owner.Views[i]) == presence.Unknown && e.sys.policies.Of(c.user.Tenant).Privacy:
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
