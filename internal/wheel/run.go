package wheel

import (
	"context"
	"time"
)

// alarm wakes the wheel's goroutine at the first tick at which a timer is due, and at every beat. The wheel's mu guards it.
type alarm struct {
	timer *time.Timer
	tick  time.Duration
	// The wheel's time and the machine's when the wheel last advanced.
	now, realNow time.Time
	at           time.Time // for which the timer is set
}

// bringForward sets the alarm to the first tick from due on that has not passed, if that is earlier.
func (a *alarm) bringForward(due time.Time) {
	if a.at.Sub(due) < a.tick {
		// The usual case, which needs no clock.
		return
	}
	now := a.now.Add(time.Since(a.realNow))
	at := Next(now, a.tick)
	if due.After(at) {
		at = RoundUp(due, a.tick)
	}
	if at.Before(a.at) {
		a.at = at
		a.timer.Reset(at.Sub(now))
	}
}

// Start starts the goroutine that fires timers. It runs until ctx is done or Close is called. Call Start only once.
func (w *Wheel) Start(ctx context.Context) { w.StartBy(ctx, time.Now) }

// StartBy is like [Wheel.Start], but gets the time by calling now(). Its results must have a monotonic reading.
func (w *Wheel) StartBy(ctx context.Context, now func() time.Time) {
	ctx, w.stop = context.WithCancel(ctx)
	w.done.Go(func() { w.run(ctx, now) })
}

// Close stops the goroutine and waits for it. Armed timers stay armed, but do not fire. Close must not be called from
// Fire.
func (w *Wheel) Close() {
	if w.stop != nil {
		w.stop()
	}
	w.done.Wait()
}

func (w *Wheel) run(ctx context.Context, now func() time.Time) {
	a := &alarm{tick: time.Duration(w.tick), timer: time.NewTimer(time.Duration(w.tick))}
	defer a.timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.timer.C:
		}
		if ctx.Err() == nil {
			at, realAt := now(), time.Now()
			w.Advance(at)
			w.sleep(a, at, realAt)
		}
	}
}

// sleep sets the alarm after the wheel has advanced to now.
func (w *Wheel) sleep(a *alarm, now, realNow time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.alarm = a
	a.now = now
	a.realNow = realNow
	a.at = Next(now, Beat)
	a.timer.Reset(a.at.Sub(now) - time.Since(realNow))
	due := w.firstDue(w.elapsed + int64(a.at.Sub(now)))
	a.bringForward(now.Add(time.Duration(due - w.elapsed)))
}

// firstDue returns when the first timer is due, or limit if that is earlier. The caller holds mu.
func (w *Wheel) firstDue(limit int64) int64 {
	for hand := w.elapsed / w.tick; hand*w.tick < limit; hand++ {
		for t := *w.slot(hand); t != nil; t = t.next {
			limit = min(limit, t.at)
			if limit-w.elapsed <= w.tick/2 {
				// The next tick is needed, so a crowded slot need not be read to its end.
				return limit
			}
		}
	}
	return limit
}
