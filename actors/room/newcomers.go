package room

import (
	"time"

	"rollcall/internal/wheel"
)

// alarmGrid makes a crowd that enters a room share its updates, of which each may rebuild the room's view.
const alarmGrid = 5 * time.Millisecond

// newcomers are the visits of a worker that wait for the earliest time of their first frame. That time follows only from
// the visit's own request, so it tells nothing about others.
type newcomers struct {
	visits map[*visit]time.Time
	alarm  <-chan time.Time // nil while nobody waits
	next   time.Time        // when alarm receives
}

func (x *visit) earliestFrame() time.Time {
	return wheel.RoundUp(x.askedAt.Add(x.room.worker.firstFrameAfter()), alarmGrid)
}

func (n *newcomers) add(x *visit, now time.Time) {
	at := x.earliestFrame()
	n.visits[x] = at
	if n.alarm == nil || at.Before(n.next) {
		n.setAlarm(at, now)
	}
}

func (n *newcomers) setAlarm(at, now time.Time) {
	n.next = at
	n.alarm = time.After(at.Sub(now))
}

// onAlarm has the rooms updated whose newcomers have waited long enough.
func (n *newcomers) onAlarm(now time.Time) {
	reached := later(now, n.next)
	var next time.Time
	for x, at := range n.visits {
		// The request itself may have shown that the other nodes are further away.
		at = later(at, x.earliestFrame())
		if at.After(reached) {
			next = earlier(next, at)
			continue
		}
		delete(n.visits, x)
		x.alarmed = true
		x.room.enqueue()
	}
	n.alarm = nil
	if !next.IsZero() {
		n.setAlarm(next, now)
	}
}
