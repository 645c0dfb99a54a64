package room

import (
	"math"
	"time"
)

// The time of a viewer's frame depends only on the changes that the viewer may see, on the viewer's earlier frames, and on
// the ticks. A viewer who sees few members gets the first change within a tick at once, and further ones at the next tick.
// One who sees many gets changes only at every fifth or tenth tick. A first frame comes at the viewer's own alarm, or at
// the first tick after it at which the room is known.

const (
	slowPace    = 5
	slowestPace = 10
	// sliceWork is the number of viewers and members after which a tenant's turn ends, and the worker looks at its inbox.
	sliceWork = 2_000
)

// paceTicks returns the interval between two frames for a viewer who sees so many members.
func paceTicks(members int) int64 {
	switch {
	case members > MaxWindow:
		return slowestPace
	case members > 25:
		return slowPace
	}
	return 1
}

// schedule says when a room's viewers are looked at.
type schedule struct {
	queued     bool  // the room is among its tenant's due ones
	turn       int64 // the slowest pace whose tick has come since the last update; 0 if no tick has
	fastest    int64 // the fastest pace among the viewers
	promptTick int64 // the first tick during which some viewer gets a change at once
}

// invalidate notes that the view has changed.
func (r *room) invalidate() {
	r.public = nil
	r.unsettle()
}

// unsettle notes that some viewer may be due a frame.
func (r *room) unsettle() {
	if r.worker.unsettled[r] = struct{}{}; r.promptTick <= r.worker.tick || len(r.readers) > 0 {
		r.enqueue()
	}
}

// onTick is called at each tick while the room is unsettled.
func (r *room) onTick() {
	for _, pace := range [...]int64{1, slowPace, slowestPace} {
		if (r.worker.tick+int64(r.shard))%pace == 0 { // large rooms take turns
			r.turn = max(r.turn, pace)
		}
	}
	if r.turn >= r.fastest || len(r.readers) > 0 {
		r.enqueue()
	}
}

func (r *room) enqueue() {
	if r.queued {
		return
	}
	if len(r.tenant.due) == 0 {
		r.worker.turns = append(r.worker.turns, r.tenant)
	}
	r.queued, r.tenant.due = true, append(r.tenant.due, r)
}

// updateSlice updates some of the rooms that are due, in one write for each connection. The tenants take turns, so one that
// causes more work than there is time for gets fewer frames, and delays the others by one slice.
func (w *worker) updateSlice(now time.Time) {
	for work := 0; work < sliceWork && len(w.turns) > 0; {
		t := pop(&w.turns)
		for work < sliceWork && len(t.due) > 0 {
			r := pop(&t.due)
			if r.queued = false; !r.closed {
				work += 1 + len(r.visits) + len(r.members)/8
				r.update(now)
			}
		}
		if len(t.due) > 0 {
			w.turns = append(w.turns, t)
		}
	}
	for _, v := range w.unflushed {
		v.unflushed = false
		v.calling.Lock()
		v.conn.Flush()
		v.calling.Unlock()
	}
	if w.unflushed = emptied(w.unflushed); len(w.turns) > 0 {
		signal(w.wake)
	}
}

func pop[T any](queue *[]*T) *T {
	first := (*queue)[0]
	(*queue)[0], *queue = nil, (*queue)[1:]
	return first
}

// update queues the frames of a room that are due.
func (r *room) update(now time.Time) {
	known := knowledge{room: r}
	settled := r.answerReaders(&known, now)
	r.fastest, r.promptTick = slowestPace, math.MaxInt64
	for _, x := range r.visits {
		if x.over() {
			continue
		}
		if !x.due(&known, now) || !x.update(now) {
			settled = false
		}
		x.alarmed = false
		if r.fastest = min(r.fastest, x.pace); x.pace == 1 && x.sent.view != nil && !x.seesNobody {
			r.promptTick = min(r.promptTick, x.sentTick+1)
		}
	}
	r.turn = 0
	if r.worker.framer.reset(); settled {
		delete(r.worker.unsettled, r)
	}
}

// due reports whether the viewer may get a frame now.
func (x *visit) due(known *knowledge, now time.Time) bool {
	r := x.room
	switch {
	case x.sent.view == nil:
		return (x.alarmed || r.turn > 0) && now.Sub(x.askedAt) >= r.worker.firstFrameAfter() && known.covers(x.askedAt)
	case x.pace == 1:
		return x.sentTick != r.worker.tick
	}
	return r.turn >= x.pace
}

// update queues the frame that the viewer lacks, if any. It reports false if the connection is not ready.
func (x *visit) update(now time.Time) bool {
	r, v, w := x.room, x.visitor, x.room.worker
	v.calling.Lock()
	defer v.calling.Unlock()
	if !v.conn.Ready() {
		x.sentTick = w.tick
		return false
	}
	var grace time.Duration
	if x.sent.view == nil {
		x.partial = now.Before(r.unsureUntil)
		grace = r.graceOfMissing(x.partial, now)
	}
	to := sight{r.view(), x.blockers, x.partial}
	if x.seesNobody = v.conn.SeesNobody(); x.seesNobody { // such a visitor is hiding, and so is not visible either
		to.view, to.blockers = emptyView, nil
	}
	if to.equal(x.sent) {
		return true
	}
	f := w.framer.frame(x.sent, to, x.request, grace)
	if x.sent = to; f == nil {
		return true
	}
	x.sentTick, x.pace = w.tick, paceTicks(f.Total)
	if v.conn.SendRoom(f); !v.unflushed {
		v.unflushed, w.unflushed = true, append(w.unflushed, v)
	}
	return true
}
