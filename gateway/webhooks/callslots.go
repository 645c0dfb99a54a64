package webhooks

import (
	"context"
	"sync"
	"time"
)

const (
	mostCalls  = 256 // at once, to receivers that have answered the last one
	mostProbes = 128 // at once, to those that have not
)

// callSlots bound the calls under way. Receivers that do not answer have places of their
// own, one each: they wait for each other and keep nobody else waiting.
type callSlots struct {
	calls, probes chan struct{}

	mu        sync.Mutex
	receivers map[string]*receiver // by host and port
}

// receiver is where calls go, whatever number of subscriptions it has.
type receiver struct {
	refs   int // subscriptions that have it
	calls  chan struct{}
	probe  chan struct{}
	silent bool      // the last call was not answered; guarded by callSlots.mu
	warned time.Time // of the last warning in the log; guarded by callSlots.mu
}

func (p *callSlots) init() {
	p.calls, p.probes = make(chan struct{}, mostCalls), make(chan struct{}, mostProbes)
	p.receivers = map[string]*receiver{}
}

func (p *callSlots) acquire(host string) *receiver {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.receivers[host]
	if r == nil {
		r = &receiver{calls: make(chan struct{}, perReceiver), probe: make(chan struct{}, 1)}
		p.receivers[host] = r
	}
	r.refs++
	return r
}

func (p *callSlots) release(host string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.receivers[host]
	if r.refs--; r.refs == 0 {
		delete(p.receivers, host)
	}
}

// enter waits for a place; leave must follow unless there is an error. silent says that the
// receiver has not answered the last call.
func (p *callSlots) enter(ctx context.Context, r *receiver) (leave func(answered bool), silent bool, err error) {
	for {
		silent = p.silent(r)
		own, all := r.calls, p.calls
		if silent {
			own, all = r.probe, p.probes
		}
		if err := take(ctx, own); err != nil {
			return nil, silent, err
		}
		if err := take(ctx, all); err != nil {
			<-own
			return nil, silent, err
		}
		if p.silent(r) == silent {
			return func(answered bool) {
				p.mu.Lock()
				r.silent = !answered
				p.mu.Unlock()
				<-all
				<-own
			}, silent, nil
		}
		<-all // it has fallen silent meanwhile, or answers again
		<-own
	}
}

func (p *callSlots) silent(r *receiver) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return r.silent
}

// mayWarn reports whether a warning about an acquired receiver is due, and notes that it is given.
func (p *callSlots) mayWarn(host string, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.receivers[host]
	if now.Sub(r.warned).Abs() < warnInterval {
		return false
	}
	r.warned = now
	return true
}

func take(ctx context.Context, places chan struct{}) error {
	select {
	case places <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
