package wheel

import (
	"context"
	"sync/atomic"
	"time"
)

// Beat is the grid on which a process does periodic work, so that one wake-up serves all of it.
const Beat = 250 * time.Millisecond

// origin is a time on the grid. It has a monotonic reading, so the grid stays when the clock is set.
var origin atomic.Pointer[time.Time]

func init() {
	now := time.Now()
	MoveGrid(now.Add(-time.Duration(now.Nanosecond())))
}

// MoveGrid makes t a beat. It is for a library whose tickers have begun at t and cannot be moved themselves.
func MoveGrid(t time.Time) { origin.Store(&t) }

// RoundUp returns the first time from t on that lies on a grid of the given width, which should divide a second.
func RoundUp(t time.Time, width time.Duration) time.Time {
	return t.Add((width - t.Sub(*origin.Load())%width) % width)
}

// RoundDown returns the last time up to t that lies on such a grid.
func RoundDown(t time.Time, width time.Duration) time.Time {
	return RoundUp(t.Add(time.Nanosecond-width), width)
}

// Next returns when periodic work that has just been done is due again. A period of a Beat or more ends on a beat, and so may
// be shorter by less than a Beat. A shorter period has a grid of its own.
func Next(now time.Time, period time.Duration) time.Time {
	width := min(period, Beat)
	return RoundUp(now.Add(period-width+time.Nanosecond), width)
}

// Tick returns a channel that receives at the time that Next gives.
func Tick(period time.Duration) <-chan time.Time {
	return time.After(time.Until(Next(time.Now(), period)))
}

// Await waits until the time that Next gives, and reports whether that came before the end of ctx.
func Await(ctx context.Context, period time.Duration) bool {
	select {
	case <-Tick(period):
		return true
	case <-ctx.Done():
		return false
	}
}
