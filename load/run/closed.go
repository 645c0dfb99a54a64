package run

import (
	"context"
	"sync/atomic"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/measure"
	"rollcall/load/population"
)

// closedLoop keeps a number of publishes in flight, one of a user at most. A publish
// ends with its answer or, where the scenario says so, when every device that watches
// has the change as well.
type closedLoop struct {
	run      *Run
	slots    chan struct{}  // taken by publishes in flight
	awaits   []atomic.Int32 // by user: the answer and the deliveries to come
	watchers []int32        // by user: devices that watch; nil: they are not waited for
	paused   time.Duration  // for which the loop waited for people, not for answers
}

func newClosedLoop(r *Run, a population.Activity) *closedLoop {
	l := &closedLoop{run: r}
	if a.Kind != population.KindClosed {
		return l
	}
	from, to := r.cfg.People.Part.Range(a.InFlight)
	l.slots, l.awaits = make(chan struct{}, max(to-from, 1)), make([]atomic.Int32, r.cfg.People.Config.Users)
	if a.Until == population.UntilReceived {
		l.watchers = r.cfg.People.Observers()
	}
	return l
}

// play publishes until ctx ends. Users take turns; one whose turn comes before its
// pause is over is waited for, one whose publish is in flight is passed over.
func (l *closedLoop) play(ctx context.Context, a population.Activity) {
	turns := l.run.cfg.People.Turns(a)
	last, count := make([]time.Time, len(l.awaits)), make([]int, len(l.awaits))
	for n := 0; len(turns) > 0; n++ {
		u := turns[n%len(turns)]
		if l.awaits[u].Load() > 0 {
			if n%len(turns) == 0 && pause.For(ctx, time.Millisecond) != nil { // perhaps all are in flight
				return
			}
			continue
		}
		select {
		case l.slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		if wait := time.Until(last[u].Add(a.Pause)); wait > 0 {
			l.paused += wait
			if pause.For(ctx, wait) != nil {
				return
			}
		}
		last[u] = time.Now()
		l.begin(int32(u), measure.Publish{Due: last[u], State: population.Alternating(count[u]), ClosedLoop: true})
		count[u]++
	}
}

func (l *closedLoop) begin(user int32, p measure.Publish) {
	awaits := int32(1)
	if l.watchers != nil {
		awaits += l.watchers[user]
	}
	l.awaits[user].Store(awaits)
	from, _ := l.run.cfg.People.Of(user)
	if !l.run.clients[from].publish(p) {
		l.failed(user, p)
	}
}

// answered says that a publish is stored.
func (l *closedLoop) answered(user int32, p measure.Publish) {
	if p.ClosedLoop {
		l.arrived(user)
	}
}

// received says that a device has a change of a user.
func (l *closedLoop) received(user int32) {
	if l.watchers != nil {
		l.arrived(user)
	}
}

// arrived lets the next publish go when nothing more is to come of a user's.
func (l *closedLoop) arrived(user int32) {
	for {
		n := l.awaits[user].Load()
		if n == 0 {
			return // a change that no publish of the loop explains
		}
		if l.awaits[user].CompareAndSwap(n, n-1) {
			if n == 1 {
				<-l.slots
			}
			return
		}
	}
}

// failed ends a publish of which nothing is to come.
func (l *closedLoop) failed(user int32, p measure.Publish) {
	if p.ClosedLoop && l.awaits[user].Swap(0) > 0 {
		<-l.slots
	}
}
