package room

import (
	"cmp"
	"time"

	"rollcall/messages"
)

// firstFrameAfter is the least time between a request and its first frame. Usually the other gateways' lists and the
// members' states have arrived by then. Waiting for them would reveal people who hide.
const firstFrameAfter = 25 * time.Millisecond

// visit is one connection's stay in a room.
type visit struct {
	visitor *share

	// These fields are guarded by the Visitor's mutex.
	wanted *Request // the newest request; nil once the room is left
	queued bool     // the visit is among its share's changed ones

	// The other fields are used only by the worker.
	room    *room // nil before the visit has begun, and after it has ended
	request *Request
	entry   *messages.RoomEntry // nil while the visitor only listens, or has been absent for too long

	sent       *view     // what the client has; nil if it is due a complete frame
	firstAt    time.Time // the complete frame is not sent before this time
	seesNobody bool      // the result of Conn.SeesNobody at the last look
}

// takeRequests makes the visits match their newest requests.
func (sh *share) takeRequests(now time.Time) {
	sh.mu.Lock()
	changed, closed := sh.changed, sh.closed
	requests := make([]*Request, len(changed))
	for i, x := range changed {
		requests[i], x.queued = x.wanted, false
	}
	sh.changed, sh.scheduled = nil, false
	sh.mu.Unlock()
	if closed && !sh.disconnected() { // the entries wait for the user's return
		if sh.leavesAt = sh.absentUntil(); sh.leavesAt.IsZero() {
			sh.leavesAt = now.Add(sh.worker.grace(sh.id.Tenant))
		}
	}
	for i, x := range changed {
		x.take(requests[i], now)
	}
}

func (x *visit) take(r *Request, now time.Time) {
	switch v := x.visitor; {
	case r == nil:
		x.end()
		return
	case x.room != nil:
		if r.Size != x.request.Size {
			x.restart(now)
		}
	case v.disconnected():
		v.forget(x, r)
		return
	default:
		room, err := v.worker.open(v.id.Tenant, r.Room, now)
		if err != nil {
			v.refuse(x, r, err)
			return
		}
		x.room, room.visits[x] = room, struct{}{}
		x.restart(now)
	}
	x.request = r
	x.follow(now)
}

// restart schedules a complete frame.
func (x *visit) restart(now time.Time) {
	x.sent, x.firstAt = nil, now.Add(firstFrameAfter)
	x.room.unsettle()
}

// check brings a visit up to date with its connection and the time.
func (x *visit) check(now time.Time) {
	if v := x.visitor; !v.disconnected() {
		if err := cmp.Or(x.room.worker.ruledOut, x.request.Allowed()); err != nil {
			x.fail(err)
			return
		}
		if seesNobody := v.seesNobody(); seesNobody != x.seesNobody {
			x.seesNobody = seesNobody
			x.room.unsettle()
		}
	}
	x.follow(now)
}

// follow makes the entry match the request and the state of the device.
func (x *visit) follow(now time.Time) {
	r, until := x.room, x.visitor.absentUntil()
	absent := !until.IsZero()
	if x.request.Listen || absent && (x.entry == nil || r.graceOver(until, now) || r.superseded(x.entry)) {
		if x.withdraw(); x.visitor.disconnected() {
			x.end()
			x.visitor.forget(x, x.request)
		}
		return
	}
	typing := !absent && x.request.Typing && !due(x.request.at.Add(TypingTime), now)
	before := x.entry
	if before != nil && before.Typing == typing && before.Absent == absent && before.Data == x.request.Data {
		return
	}
	if before == nil && r.full(x.visitor.id.MRI) {
		x.fail(errRoomFull)
		return
	}
	e := &messages.RoomEntry{Mri: x.visitor.id.MRI, UserName: x.visitor.name, Data: x.request.Data, Typing: typing, Absent: absent}
	switch stamp := r.worker.stamp(now); {
	case before == nil:
		e.Id, e.Entered, e.Changed = r.worker.nextNumber(), stamp, stamp
	case before.Data == e.Data:
		e.Id, e.Entered, e.Changed = before.Id, before.Entered, before.Changed
	default:
		e.Id, e.Entered, e.Changed = before.Id, before.Entered, stamp
	}
	x.entry = e
	r.putOwn(x, before, e)
}

// due reports whether the next periodic look would come after the deadline.
func due(deadline, now time.Time) bool { return deadline.Sub(now) < checkEvery }

// withdraw removes the visit's entry, if it has one.
func (x *visit) withdraw() {
	if before := x.entry; before != nil {
		x.entry = nil
		x.room.putOwn(x, before, nil)
	}
}

// end takes the visit out of its room, if it is in one.
func (x *visit) end() {
	if x.room != nil {
		x.withdraw()
		delete(x.room.visits, x)
		x.room, x.sent = nil, nil
	}
}

func (x *visit) fail(err error) {
	x.end()
	x.visitor.refuse(x, x.request, err)
}
