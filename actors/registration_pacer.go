package actors

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/internal/backlog"
)

// minRegistrationRate is the minimum number of endpoints per second that register again. Until they
// have, they miss the changes of some users.
const minRegistrationRate = 250

// registrationTurn lets an endpoint send the registrations that it has held back.
type registrationTurn struct{}

// registrationPacer lets the endpoints of a gateway register again only as fast as the owners handle
// it. After the loss of a node all endpoints want to, and publishes would wait behind them.
type registrationPacer struct {
	wake    chan struct{}
	stop    context.CancelFunc
	running sync.WaitGroup
	owed    atomic.Int64 // turns that were asked for and not given yet

	mu      sync.Mutex
	waiting []*endpoint // each at most once for each of its waves
}

func (p *registrationPacer) start(s *System) {
	ctx, stop := context.WithCancel(context.Background())
	p.wake, p.stop = make(chan struct{}, 1), stop
	gate := backlog.NewGate(minRegistrationRate, s.Backlog)
	p.running.Go(func() {
		defer s.panics.All("the pace of registrations")
		p.run(ctx, gate)
	})
}

func (p *registrationPacer) close() {
	p.stop()
	p.running.Wait()
}

// add gives the endpoint a turn after those that wait.
func (p *registrationPacer) add(e *endpoint) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = append(p.waiting, e)
	p.owed.Add(1)
	select {
	case p.wake <- struct{}{}:
	default: // it is awake
	}
}

// busy reports whether endpoints wait for their turn.
func (p *registrationPacer) busy() bool { return p.owed.Load() > 0 }

func (p *registrationPacer) take() (waiting []*endpoint) {
	p.mu.Lock()
	defer p.mu.Unlock()
	waiting, p.waiting = p.waiting, nil
	return waiting
}

func (p *registrationPacer) run(ctx context.Context, gate *backlog.Gate) {
	for {
		select {
		case <-p.wake:
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(registerAgainWithin / 2): // the other members learn of the loss meanwhile
		case <-ctx.Done():
			return
		}
		for _, e := range p.take() {
			if gate.Wait(ctx) != nil {
				return
			}
			e.mailbox.PostOwn(registrationTurn{})
			p.owed.Add(-1)
		}
	}
}

// onRegistrationTurn sends the next wave without waiting for answers that may be lost.
func (ws *endpointWatches) onRegistrationTurn() {
	if a := &ws.wave; a.held {
		a.held, a.deadline, a.retries = false, time.Time{}, 0
	}
}
