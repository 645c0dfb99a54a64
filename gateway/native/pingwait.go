package native

import (
	"sync"
	"sync/atomic"
	"time"

	"rollcall/internal/clientrules"
	"rollcall/internal/wheel"
)

// Most input on an ordinary day is pings, and waking up for one costs more than answering it. A client pings at a time that
// the node can tell, so its socket is muted around that time, and the pings of many clients are read together. A longer frame,
// or a ping at any other time, is read at once.

// pingWindow is for how long a socket is muted for a ping. It covers the round trip of most clients.
const pingWindow = wheel.Beat

// pingedConn is a connection whose pings can wait.
type pingedConn interface {
	// mutePings makes frames that are no longer than a ping wait until Unmute is called.
	mutePings()
	Unmute()
	// beat returns the width of the grid on which such work is done.
	beat() time.Duration
}

// pingPhase says what a pingWait does when its timer fires.
type pingPhase uint8

const (
	noPingExpected pingPhase = iota // the timer is not set
	beforeWindow                    // it mutes the socket, unless a write has postponed the ping
	inWindow                        // it has the ping read
	pingsEnded                      // the connection is closed
)

// pingWait mutes a connection while its next ping is expected.
type pingWait struct {
	timer wheel.Timer
	wheel *wheel.Wheel
	conn  pingedConn
	since time.Time    // the other times count from it
	after atomic.Int64 // the silence after which the client pings
	wrote atomic.Int64 // when the node last wrote to the client

	mu     sync.Mutex
	phase  pingPhase
	pinged time.Duration // when the last ping was read
}

func (w *pingWait) begin(c pingedConn, timers *wheel.Wheel, now time.Time) {
	w.conn = c
	w.wheel = timers
	w.since = now
	w.timer.Target = w
}

// announce records the interval of pings that the client is told.
func (w *pingWait) announce(after time.Duration) { w.after.Store(int64(after)) }

func (w *pingWait) noteWrite(now time.Time) { w.wrote.Store(int64(now.Sub(w.since))) }

// notePing is called when a ping has been answered.
func (w *pingWait) notePing(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pinged = now.Sub(w.since)
	if w.phase == noPingExpected || w.phase == beforeWindow {
		w.plan(now)
	}
}

func (w *pingWait) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.phase = pingsEnded
	w.wheel.Stop(&w.timer)
}

// Fire implements wheel.Target.
func (w *pingWait) Fire(_ *wheel.Timer, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch w.phase {
	case beforeWindow:
		w.plan(now)
	case inWindow:
		w.conn.Unmute()
		w.plan(now)
	}
}

// plan sets the timer for the next window, or opens the window if its time has come. The caller holds mu.
func (w *pingWait) plan(now time.Time) {
	opens, expected := w.nextWindow(now)
	switch {
	case !expected:
		// The client does not ping as the SDKs do.
		w.phase = noPingExpected
	case opens.After(now):
		w.phase = beforeWindow
		w.wheel.Schedule(&w.timer, opens)
	default:
		w.phase = inWindow
		w.conn.mutePings()
		w.wheel.Schedule(&w.timer, opens.Add(pingWindow))
	}
}

// nextWindow returns the start of the first window that has not ended. A client pings after a silence, and in any case some time
// after its last ping. A hidden page that is not quiet skips the first of these.
func (w *pingWait) nextWindow(now time.Time) (opens time.Time, expected bool) {
	after := time.Duration(w.after.Load())
	atLatest := w.pinged + max(after, clientrules.PingAfterReply)
	afterSilence := min(time.Duration(w.wrote.Load())+after, atLatest)
	beat := w.conn.beat()
	for _, due := range []time.Duration{afterSilence, atLatest} {
		opens = wheel.RoundDown(w.since.Add(due), beat)
		if now.Before(opens.Add(pingWindow)) {
			return opens, true
		}
	}
	return time.Time{}, false
}
