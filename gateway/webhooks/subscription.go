package webhooks

import (
	"context"
	"net/netip"
	"time"

	"rollcall/actors"
	"rollcall/gateway/auth"
	"rollcall/gateway/usage"
	"rollcall/internal/pause"
	"rollcall/presence"
	"rollcall/trouter"
)

const (
	// checkEvery is how often it is looked whether the subscription is still this node's.
	checkEvery = 10 * time.Second
	// warnBefore the end of a subscription its maker is asked to renew it; before that of a
	// short one when half of it is over.
	warnBefore = 15 * time.Minute
)

// subscription tells the receiver of one. All but key, changed and what Notifier.mu
// guards belongs to the goroutine of run.
type subscription struct {
	*Notifier
	key     actors.EndpointKey
	changed chan struct{} // latest has
	meter   usage.Meter

	latest   actors.HostedSubscription // guarded by Notifier.mu
	taken    bool                      // since the last check; guarded by Notifier.mu
	released []func([]presence.Known)  // called at the end; guarded by Notifier.mu
	failure  failure                   // written by run with Notifier.mu held, so run may read it without

	ending   context.Context // over when another node takes the subscription, and when the Notifier closes
	end      context.CancelFunc
	fresh    bool   // no other node can have told of it
	url      string // of the receiver
	host     string // of url
	bodySize int    // the most bytes of a call to url
	reported bool   // the log has a warning about failure
	targets  []presence.UserID
	names    map[presence.UserID]string // nil before the first notification
	known    map[presence.UserID]knownState
	waiting  int       // notifications that the receiver has not taken
	expires  int64     // unix ms, as it was seen last
	warnAt   time.Time // before that
	warned   int64     // the end that its maker was warned of
}

// knownState is what the receiver has of a user.
type knownState struct {
	presence.Known
	certain bool // and of nothing else since
}

func newSubscription(h *Notifier, s actors.HostedSubscription) *subscription {
	k := &subscription{Notifier: h, key: s.Key, latest: s, changed: make(chan struct{}, 1), known: map[presence.UserID]knownState{}}
	k.ending, k.end = context.WithCancel(h.running)
	w := s.Value.(presence.Watch)
	k.fresh, k.targets = s.Fresh, w.Targets
	for i, x := range w.Subscription.Known {
		k.known[w.Targets[i]] = knownState{x, s.Fresh}
	}
	k.url, k.host, k.bodySize = w.Subscription.URL, hostOf(w.Subscription.URL), maxBody
	maker := &auth.Identity{Tenant: s.Key.User.Tenant, App: w.Subscription.Application}
	if !s.Key.User.Application() {
		maker.User = s.Key.User
	}
	k.meter.Init(h.usage, netip.Addr{})
	k.meter.Identify(maker)
	return k
}

// run connects to the endpoint, as often as it must, until the subscription is over or
// another node's.
func (k *subscription) run() {
	k.metrics.subscription.Inc()
	defer k.metrics.subscription.Dec()
	k.slots.acquire(k.host) // keeps in mind whether it answers
	defer func() { k.slots.release(k.host) }()
	defer k.clearFailure()
	if k.usage != nil {
		k.meter.Open()
		defer k.meter.Close()
	}
	k.takeOver()
	for try := 1; k.ending.Err() == nil; try++ {
		began := k.now()
		over := k.connect()
		k.count(0)
		if over && k.leave(k) {
			return
		}
		if k.now().Sub(began) > time.Minute {
			try = 0
		}
		_ = pause.For(k.ending, trouter.Backoff(try))
	}
}

// takeOver waits until no other node calls the receiver, and goes on from what it was told.
func (k *subscription) takeOver() {
	if k.fresh {
		return
	}
	all := k.actors.TakeOverSubscription(k.ending, k.key)
	if len(all) != len(k.targets) {
		return // no other node has told of it
	}
	for i, x := range all {
		k.known[k.targets[i]] = knownState{x, x.Availability != presence.PresenceUnknown}
	}
}

// allKnown is what the receiver knows by target, for the node that goes on. A state that is not
// certain is unknown.
func (k *subscription) allKnown() []presence.Known {
	all := make([]presence.Known, len(k.targets))
	for i, u := range k.targets {
		x := k.known[u]
		if all[i] = x.Known; !x.certain {
			all[i] = presence.Known{Version: x.Version}
		}
	}
	return all
}

// connect tells the receiver as long as one connection to the endpoint lasts. It is true when
// there is nothing more to do here.
func (k *subscription) connect() (over bool) {
	ctx, cancel := context.WithTimeout(k.ending, actors.RequestTimeout)
	defer cancel()
	if !k.actors.Hosts(k.key.User) {
		_, err := k.actors.Subscriptions(ctx, k.key.User) // whose node sees to it that they are told
		return err == nil
	}
	l := newEndpointConn(k.now)
	have := make(map[presence.UserID]presence.Version, len(k.known))
	for u, x := range k.known {
		have[u] = x.Version
	}
	link, err := k.actors.Attach(ctx, actors.Attach{Key: k.key, Device: presence.App, Have: have, Conn: l})
	if err != nil {
		k.log.Debug("a subscription could not be attended to", "subscription", k.key.ID, "reason", err)
		return false
	}
	return k.serve(l, link)
}

// serve is the life of one connection.
func (k *subscription) serve(l *endpointConn, link *actors.Link) (over bool) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case b := <-l.next:
			if k.deliverBatch(b) {
				l.clear() // another try of the same
				if link.Ack(b.seq) != nil {
					link.Closed()
					return false
				}
			} else {
				l.clear()
			}
		case r := <-l.closed:
			return r == actors.CloseSuperseded || r == actors.CloseEnded
		case <-k.changed:
			timer.Reset(0)
		case <-timer.C:
			d, over := k.check()
			if over {
				return k.endEndpoint(link)
			}
			if !k.actors.Hosts(k.key.User) {
				link.Closed()
				return false
			}
			timer.Reset(d)
		case <-k.ending.Done():
			link.Closed()
			return true
		}
	}
}

// endEndpoint ends the endpoint for good.
func (k *subscription) endEndpoint(link *actors.Link) bool {
	if link.Bye(0) != nil {
		link.Closed()
	}
	return true
}

// check does what time asks for and says when to check again.
func (k *subscription) check() (again time.Duration, over bool) {
	s, now := k.current(k), k.now()
	if s.Value == nil {
		return 0, true
	}
	if k.revoked(s) {
		return checkEvery, k.remove(s)
	}
	k.follow(s)
	if s.Expires != k.expires { // it is new, or was renewed
		k.expires = s.Expires
		end := time.UnixMilli(s.Expires)
		k.warnAt = end.Add(-min(warnBefore, end.Sub(now)/2))
	}
	if now.UnixMilli() >= s.Expires {
		k.announce(s, removed)
		return 0, true
	}
	if !now.Before(k.warnAt) && k.warned != s.Expires {
		k.warned = s.Expires
		k.announce(s, reauthorize)
	}
	again = min(checkEvery, time.UnixMilli(s.Expires).Sub(now))
	if k.warned != s.Expires {
		again = min(again, k.warnAt.Sub(now))
	}
	return max(again, time.Millisecond), false
}
