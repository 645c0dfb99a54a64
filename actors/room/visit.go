package room

import (
	"errors"
	"time"

	"rollcall/messages"
)

// TokenGrace is how long an entry outlasts a token that has expired or was withdrawn, so that the client can enter with a
// new one unnoticed.
const TokenGrace = 4 * time.Second

// clockSlack is how far the cluster's clock may move before the entries' data is dated anew.
const clockSlack = 100 * time.Millisecond

// visit is one connection's stay in a room.
type visit struct {
	visitor *share

	// These fields are guarded by the Visitor's mutex.
	wanted  *Request // the newest request; nil once the room is left
	queued  bool     // the visit is among its share's changed ones
	yielded string   // the name of the room, if it was left to make space for another

	// The other fields are used only by the worker.
	room     *room // nil before the visit has begun, and after it has ended
	index    int   // among the room's visits
	request  *Request
	entry    *messages.RoomEntry // nil while the visitor only listens, or has been absent for too long
	dataAt   int64               // when the request's data was set, in the cluster's Unix µs; 0 if there never was any
	lead     int64               // the result of worker.lead to which dataAt belongs
	endsAt   time.Time           // zero unless the visit's token has ended
	blockers []string

	supersededAt time.Time // when another node has told that the user entered elsewhere; zero if none has

	sent       sight     // what the client has; without a view if it is due a complete frame
	askedAt    time.Time // when it asked for that
	alarmed    bool      // the time for that has come since the room's last update
	sentTick   int64     // the tick during which it last got a frame
	pace       int64
	partial    bool
	seesNobody bool // the result of Conn.SeesNobody at the last look
}

// takeRequests makes the visits match their newest requests.
func (sh *share) takeRequests(now time.Time) {
	sh.mu.Lock()
	changed, closed, within := sh.changed, sh.closed, sh.closeWithin
	requests := make([]*Request, len(changed))
	for i, x := range changed {
		requests[i], x.queued = x.wanted, false
	}
	sh.changed, sh.scheduled = nil, false
	sh.mu.Unlock()
	if closed && !sh.disconnected() { // the entries wait for the user's return
		sh.leavesAt = earlier(sh.absentUntil(), now.Add(min(sh.worker.grace(sh.id.Tenant), within)))
	}
	for i, x := range changed {
		x.take(requests[i], now)
	}
}

// earlier returns the earlier of two times, of which the zero time stands for never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

func (x *visit) take(r *Request, now time.Time) {
	switch v := x.visitor; {
	case r == nil:
		if x.end(); x.yielded != "" { // the Visitor no longer has the visit, so the field is constant
			v.tell(x.yielded, errListenerYielded)
		}
		return
	case x.room != nil:
		if r != x.request && (r.Size != x.request.Size || !x.endsAt.IsZero()) {
			x.restart(now)
		}
	case v.disconnected():
		v.forget(x, r)
		return
	default:
		if err := x.begin(r, now); err != nil {
			v.refuse(x, r, err)
			return
		}
	}
	x.setRequest(r, now)
	x.follow(now)
}

func (x *visit) begin(request *Request, now time.Time) error {
	w := x.visitor.worker
	r, err := w.open(x.visitor.id.Tenant, request.Room, visitBytes, !request.Listen, now)
	if err != nil {
		return err
	}
	x.room, x.index, r.visits = r, len(r.visits), append(r.visits, x)
	w.charge(r.tenant, visitBytes)
	x.findBlockers()
	x.restart(now)
	return nil
}

// setRequest dates the data by when the client has set it, so that a reconnect does not make old data the newest.
func (x *visit) setRequest(r *Request, now time.Time) {
	if x.request == nil && (r.Data != "" || r.DataAge != nil) || x.request != nil && r.Data != x.request.Data {
		x.followClock(now)
		stamp := x.room.worker.stamp(now)
		if r.DataAge != nil {
			stamp -= r.DataAge.Microseconds()
		}
		x.dataAt, x.lead = max(stamp, x.dataAt+1), x.room.worker.lead(now)
	}
	if x.request = r; r.Listen {
		x.room.tenant.listeners[x] = struct{}{}
	} else {
		delete(x.room.tenant.listeners, x)
	}
}

// followClock moves the data's time with the cluster's clock, which jumps when a member with a fast clock joins. Otherwise
// another device's older data could be dated later when that device reconnects.
func (x *visit) followClock(now time.Time) {
	if x.dataAt == 0 {
		return
	}
	if moved := x.room.worker.lead(now) - x.lead; max(moved, -moved) >= clockSlack.Microseconds() {
		x.dataAt, x.lead = x.dataAt+moved, x.lead+moved
	}
}

// restart schedules a complete frame.
func (x *visit) restart(now time.Time) {
	x.sent, x.askedAt, x.endsAt, x.pace, x.room.fastest = sight{}, now, time.Time{}, 1, 1
	x.alarmed = false
	x.room.worker.unsettled[x.room] = struct{}{}
	x.room.worker.newcomers.add(x, now)
}

// over reports whether the visit only keeps its entry for the user's return.
func (x *visit) over() bool { return x.visitor.disconnected() || !x.endsAt.IsZero() }

// absentUntil returns when the entry ends unless the device returns, or the zero time if it is there.
func (x *visit) absentUntil() time.Time { return earlier(x.visitor.absentUntil(), x.endsAt) }

// check brings a visit up to date with its connection and the time.
func (x *visit) check(now time.Time) {
	if r := x.room; !x.over() {
		switch err := x.request.Allowed(); {
		case errors.Is(err, messages.ErrForbidden):
			x.fail(err)
			return
		case err != nil:
			x.suspend(err, now)
		case x.partial && !now.Before(r.unsureUntil):
			x.partial = false
			r.unsettle()
		case x.visitor.seesNobody() != x.seesNobody:
			r.unsettle()
		}
	}
	x.followClock(now)
	x.follow(now)
}

// suspend tells the client that the visit's token has ended, and keeps the entry for TokenGrace.
func (x *visit) suspend(err error, now time.Time) {
	v := x.visitor
	v.mu.Lock()
	newest := x.wanted == x.request
	v.mu.Unlock()
	if newest {
		x.endsAt = now.Add(TokenGrace)
		v.tell(x.request.Room, err)
	}
}

// follow makes the entry match the request and the state of the device.
func (x *visit) follow(now time.Time) {
	r, request, until := x.room, x.request, x.absentUntil()
	absent := !until.IsZero()
	if request.Listen || absent && (x.entry == nil || r.graceOver(until, now) || x.superseded(now)) {
		if x.withdraw(); x.over() {
			x.end()
			x.visitor.forget(x, request)
		}
		return
	}
	typing := !absent && request.Typing && !due(request.at.Add(TypingTime), now)
	before := x.entry
	if before != nil && before.Typing == typing && before.Absent == absent && before.Data == request.Data && before.Changed == x.dataAt {
		return
	}
	if before == nil && r.full(x.visitor.id.MRI) {
		x.fail(errRoomFull)
		return
	}
	x.entry = &messages.RoomEntry{
		Mri: x.visitor.id.MRI, UserName: x.visitor.name, Data: request.Data, Changed: x.dataAt, Typing: typing, Absent: absent,
	}
	if before == nil {
		x.entry.Id, x.entry.Entered = r.worker.nextNumber(), r.worker.stamp(now)
	} else {
		x.entry.Id, x.entry.Entered = before.Id, before.Entered
	}
	r.putOwn(x, before, x.entry, now)
}

// superseded reports whether the user has entered the room again since. Another node's word holds only until a dead connection
// would have been noticed, since this may be a second device. It waits for all lists, which may have the later entry.
func (x *visit) superseded(now time.Time) bool {
	r := x.room
	return r.superseded(x.entry) || now.Sub(x.supersededAt) < listLease && r.synced && !r.incomplete
}

// due reports whether the next periodic look would come after the deadline.
func due(deadline, now time.Time) bool { return deadline.Sub(now) < checkEvery }

// withdraw removes the visit's entry, if it has one.
func (x *visit) withdraw() {
	if before := x.entry; before != nil {
		x.entry = nil
		x.room.removeOwn(before)
	}
}

// end takes the visit out of its room, if it is in one. The room's last visit takes its place.
func (x *visit) end() {
	r := x.room
	if r == nil {
		return
	}
	x.withdraw()
	last := len(r.visits) - 1
	r.visits[x.index], r.visits[last].index = r.visits[last], x.index
	r.visits[last], r.visits = nil, r.visits[:last]
	delete(r.tenant.listeners, x)
	delete(r.worker.newcomers.visits, x)
	r.worker.charge(r.tenant, -visitBytes)
	x.room, x.request, x.sent, x.dataAt = nil, nil, sight{}, 0
}

func (x *visit) fail(err error) {
	request := x.request
	x.end()
	x.visitor.refuse(x, request, err)
}
