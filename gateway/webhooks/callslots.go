package webhooks

import (
	"context"
	"sync"
	"time"
)

const (
	perReceiver = 8   // maximum concurrent calls to one receiver
	mostCalls   = 256 // maximum concurrent calls to receivers that responded to their last call
	mostProbes  = 128 // maximum concurrent calls to receivers that did not respond to their last call
)

// callSlots limits the number of concurrent calls. Unresponsive receivers use a separate pool of slots, one each at
// most, so they delay only each other.
type callSlots struct {
	calls, probes chan struct{}

	mu        sync.Mutex
	receivers map[string]*receiver // by host and port
}

// receiver holds the state of one host and port, shared by all subscriptions that call it.
type receiver struct {
	refs   int // number of acquire calls not yet released
	calls  chan struct{}
	probe  chan struct{}
	silent bool      // the last call was not answered; guarded by callSlots.mu
	warned time.Time // when the last warning was logged; guarded by callSlots.mu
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

// enter waits for a free slot. Unless it fails, the caller must call leave after the call. silent reports that the
// receiver did not respond to its previous call.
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
		<-all // r.silent changed while we waited, so retry with the other pool
		<-own
	}
}

func (p *callSlots) silent(r *receiver) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return r.silent
}

// mayWarn reports whether a warning about the receiver may be logged now, and if so records the time. The host must
// have been acquired.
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
