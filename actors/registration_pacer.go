package actors

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/pause"
	"rollcall/messages"
	"rollcall/presence"
)

// After the loss of a node, every endpoint has registrations to repeat, but only those with users
// who change are urgent. So a new owner tells all gateways of a user's first change, the gateways
// repeat that user's registrations at once, and the others follow in the background.

const (
	// alertTime is how long after a change of owners the first change of a user is told to all
	// gateways. At the minimum rate, it covers 30,000 endpoints of one gateway.
	alertTime = 5 * time.Minute
	// undeliveredTime is how long before a change of owners the old one may have stored a change
	// without delivering it.
	undeliveredTime = 5 * time.Second
	// urgentTime is how long a gateway remembers such an alert. It may learn of the loss after the change.
	urgentTime = 10 * time.Second
)

// registrationTurn lets an endpoint repeat its lost registrations.
type registrationTurn struct{}

// registrationPacer lets the endpoints of a gateway register again only as fast as the owners handle
// it. After the loss of a node all endpoints want to, and publishes would wait behind them.
type registrationPacer struct {
	wake    chan struct{}
	stop    context.CancelFunc
	running sync.WaitGroup
	owed    atomic.Int64 // turns that were asked for and not given yet

	mu        sync.Mutex
	waiting   []*endpoint          // each at most once
	lost      lostWatches          // of the endpoints that wait
	lostEarly lostWatches          // of the endpoints that are being given their turns
	changedAt map[uint32]time.Time // by the number of the watched user
}

func (p *registrationPacer) start(s *System) {
	ctx, stop := context.WithCancel(context.Background())
	p.wake, p.stop = make(chan struct{}, 1), stop
	p.changedAt = map[uint32]time.Time{}
	p.running.Go(func() {
		defer s.panics.All("the pace of registrations")
		p.run(ctx, s)
	})
}

func (p *registrationPacer) close() {
	p.stop()
	p.running.Wait()
}

// add notes that an endpoint has lost its registrations with the users of some numbers, and queues it
// for a turn if enqueue is set. It returns the users who have just changed: those must not wait.
func (p *registrationPacer) add(e *endpoint, enqueue bool, lost []uint32, now time.Time) (urgent []uint32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, u := range lost {
		if at, changed := p.changedAt[u]; changed && now.Sub(at) < urgentTime {
			urgent = append(urgent, u)
		} else {
			p.lost.add(u, e.number)
		}
	}
	if enqueue {
		p.waiting = append(p.waiting, e)
		p.owed.Add(1)
		e.sys.metrics.registrationsWaiting.Inc()
		select {
		case p.wake <- struct{}{}:
		default: // it is awake
		}
	}
	return urgent
}

// changed notes that a user has changed, and returns the endpoints that may have missed it.
func (p *registrationPacer) changed(u *watchedUser, now time.Time) []uint32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changedAt[u.number] = now
	return p.lost.take(p.lostEarly.take(nil, u.number), u.number)
}

// busy reports whether endpoints wait for their turn.
func (p *registrationPacer) busy() bool { return p.owed.Load() > 0 }

// take begins a pass over the endpoints that wait. Those of the last pass have had their turns.
func (p *registrationPacer) take() (waiting []*endpoint) {
	p.mu.Lock()
	defer p.mu.Unlock()
	waiting, p.waiting = p.waiting, nil
	p.lostEarly, p.lost = p.lost, lostWatches{}
	return waiting
}

// prune drops the notes that are no longer needed.
func (p *registrationPacer) prune(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.busy() {
		p.lostEarly, p.lost = lostWatches{}, lostWatches{}
	}
	maps.DeleteFunc(p.changedAt, func(_ uint32, at time.Time) bool { return now.Sub(at) >= urgentTime })
}

func (p *registrationPacer) run(ctx context.Context, s *System) {
	gate := s.BackgroundGate(minRegistrationRate)
	prune := time.NewTicker(urgentTime)
	defer prune.Stop()
	for {
		select {
		case <-p.wake:
		case <-prune.C:
			p.prune(s.now())
			continue
		case <-ctx.Done():
			return
		}
		if pause.For(ctx, registerAgainWithin/2) != nil { // the other members learn of the loss meanwhile
			return
		}
		for _, e := range p.take() {
			if gate.Wait(ctx) != nil {
				return
			}
			e.mailbox.PostOwn(registrationTurn{})
			p.owed.Add(-1)
			s.metrics.registrationsWaiting.Dec()
		}
	}
}

// onRegistrationTurn repeats the registrations that are still lost.
func (ws *endpointWatches) onRegistrationTurn() {
	ws.awaitsTurn = false
	for i := range ws.list {
		if w := &ws.list[i]; w.lost() {
			ws.wave.pending = append(ws.wave.pending, ws.endpoint.sys.watchedUsers.at(w.number))
		}
	}
}

// alertGateways tells every gateway of the user's first change since the shard changed hands.
func (w *watchers) alertGateways() {
	u := w.user
	moved := u.sys.ownerGrace.movedAt[u.id.Shard()].Load()
	after := time.Duration(u.record.version.Millis()-moved) * time.Millisecond
	if moved == w.alertedFor || after < -undeliveredTime || after > alertTime {
		return
	}
	w.alertedFor = moved
	members := u.sys.node.Table().Members
	for i := range members {
		switch m := &members[i]; {
		case m.ID == u.sys.node.ID:
			u.sys.endpoints.onAlert(u.id)
		case m.Roles&topology.Gateway != 0:
			u.sys.node.Notify(m.Name(), &messages.Notify{Publisher: messages.FromUser(u.id), Released: true})
		}
	}
}

// onAlert makes the endpoints that have lost their registration with a user repeat it now.
func (t *endpoints) onAlert(publisher presence.UserID) {
	if u := t.sys.watchedUsers.find(publisher); u != nil {
		t.post(registrationLost{publisher}, publisher, t.sys.registrationPacer.changed(u, t.sys.now()))
	}
}
