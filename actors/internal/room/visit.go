package room

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"rollcall/messages"
)

// firstFrameAfter is the least time between a request and its first frame. Usually the other gateways' lists and the
// members' states have arrived by then. Waiting for them would reveal people who hide.
const firstFrameAfter = 25 * time.Millisecond

// maxWaiting bounds one user's closed connections whose entries wait at a gateway. Otherwise somebody who keeps reconnecting
// could fill it.
const maxWaiting = 20

// visit is one connection's stay in a room.
type visit struct {
	visitor *Visitor
	room    *room
	request *Request
	entry   *messages.RoomEntry // nil while the visitor only listens, or has been absent for too long

	sent       *view     // what the client has; nil if it is due a complete frame
	firstAt    time.Time // the complete frame is not sent before this time
	seesNobody bool      // the result of Conn.SeesNobody at the last look
}

// takeRequests makes a visitor's visits match its requests.
func (s *Service) takeRequests(v *Visitor, now time.Time) {
	requests := s.requests
	defer clear(requests)
	closed := v.copyRequests(requests)
	if closed && !v.disconnected() {
		s.disconnect(v, now)
	}
	for _, x := range slices.Clone(v.visits) {
		r := requests[x.request.Room]
		delete(requests, x.request.Room)
		if r == nil {
			x.end()
			continue
		}
		if r.visit != x.request.visit || r.Size != x.request.Size {
			x.restart(now)
		}
		x.request = r
		x.follow(now)
	}
	if closed {
		return
	}
	for _, r := range requests {
		room, err := s.open(v.id.Tenant, r.Room, now)
		if err != nil {
			v.refuse(r, err)
			continue
		}
		x := &visit{visitor: v, room: room, request: r}
		room.visits[x], v.visits = struct{}{}, append(v.visits, x)
		x.restart(now)
		x.follow(now)
	}
}

// disconnect lets the entries of a closed connection wait for its user's return.
func (s *Service) disconnect(v *Visitor, now time.Time) {
	v.calling.Lock()
	until := v.conn.AbsentUntil()
	v.calling.Unlock()
	if until.IsZero() {
		until = now.Add(s.grace(v.id.Tenant))
	}
	if v.leavesAt = until; len(v.visits) == 0 {
		return
	}
	s.waiting[v.id] = append(s.waiting[v.id], v)
	if all := s.waiting[v.id]; len(all) > maxWaiting {
		for _, x := range slices.Clone(all[0].visits) {
			x.end()
		}
	}
}

// restart schedules a complete frame.
func (x *visit) restart(now time.Time) {
	x.sent, x.firstAt = nil, now.Add(firstFrameAfter)
	x.room.unsettle()
}

// checkVisits is the periodic look at all visits. Few have changed, and it finds those on all CPUs.
func (s *Service) checkVisits(now time.Time) {
	changed := inShares(s, slices.Collect(maps.Values(s.rooms)), func(rooms []*room) (found []*visit) {
		for _, r := range rooms {
			for x := range r.visits {
				if !x.steady(now) {
					found = append(found, x)
				}
			}
		}
		return found
	})
	for _, x := range slices.Concat(changed...) {
		if _, lasts := x.room.visits[x]; lasts {
			x.check(now)
		}
	}
}

// steady reports whether check would certainly change nothing. It changes nothing itself.
func (x *visit) steady(now time.Time) bool {
	v, e := x.visitor, x.entry
	if !v.absentUntil().IsZero() || x.room.service.ruledOut != nil || x.request.Allowed() != nil || v.seesNobody() != x.seesNobody {
		return false
	}
	return e == nil && x.request.Listen || e != nil && !e.Absent && e.Typing == x.types(now)
}

func (x *visit) types(now time.Time) bool {
	return x.request.Typing && !due(x.request.at.Add(TypingTime), now)
}

// check brings a visit up to date with its connection and the time.
func (x *visit) check(now time.Time) {
	if v := x.visitor; !v.disconnected() {
		if err := cmp.Or(x.room.service.ruledOut, x.request.Allowed()); err != nil {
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
		}
		return
	}
	typing := !absent && x.types(now)
	before := x.entry
	if before != nil && before.Typing == typing && before.Absent == absent && before.Data == x.request.Data {
		return
	}
	if before == nil && r.full(x.visitor.id.MRI) {
		x.fail(errRoomFull)
		return
	}
	e := &messages.RoomEntry{Mri: x.visitor.id.MRI, UserName: x.visitor.name, Data: x.request.Data, Typing: typing, Absent: absent}
	switch stamp := r.service.stamp(now); {
	case before == nil:
		e.Id, e.Entered, e.Changed = r.service.nextNumber(), stamp, stamp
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

func (x *visit) end() {
	x.withdraw()
	delete(x.room.visits, x)
	v, waiting := x.visitor, x.room.service.waiting
	if v.visits = slices.DeleteFunc(v.visits, func(other *visit) bool { return other == x }); len(v.visits) > 0 || !v.disconnected() {
		return
	}
	if waiting[v.id] = slices.DeleteFunc(waiting[v.id], func(other *Visitor) bool { return other == v }); len(waiting[v.id]) == 0 {
		delete(waiting, v.id)
	}
}

func (x *visit) fail(err error) {
	x.end()
	x.visitor.refuse(x.request, err)
}
