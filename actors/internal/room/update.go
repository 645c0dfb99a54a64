package room

import (
	"maps"
	"slices"
	"time"
)

// paceTicks returns the interval between two frames for a viewer who sees so many members.
func paceTicks(members int) int64 {
	switch {
	case members > MaxWindow:
		return 10
	case members > 25:
		return 5
	}
	return 1
}

// sights caches the views of a room until its members change.
type sights struct {
	public  *view            // nil if it must be made again
	blocked map[uint64]*view // by the hash of each viewer whom a member has blocked; a view is made when it is needed
}

// invalidate notes that some viewer may see the room differently.
func (r *room) invalidate() {
	r.sights = sights{}
	r.unsettle()
}

// unsettle has the next tick look at the room's viewers.
func (r *room) unsettle() { r.service.unsettled[r] = struct{}{} }

var emptyView = &view{}

// viewFor returns the room as a visitor may see it. As in presence.Decide, blocks do not apply to applications or to the
// blocker. A visitor who sees nobody is hiding, and so is not visible either. v.calling must be held.
func (r *room) viewFor(v *Visitor) *view {
	if v.conn.SeesNobody() {
		return emptyView
	}
	if r.public == nil {
		r.public = viewOf(r.members, func(p *person) bool {
			for _, viewer := range p.blocked {
				if r.blocked == nil {
					r.blocked = map[uint64]*view{}
				}
				r.blocked[viewer] = nil
			}
			return true
		})
	}
	if r.blocked == nil || v.id.Application() {
		return r.public
	}
	hash := v.id.Hash()
	own, isBlocked := r.blocked[hash]
	if !isBlocked {
		return r.public
	}
	if own == nil {
		own = viewOf(r.members, func(p *person) bool { return p.id == v.id || !slices.Contains(p.blocked, hash) })
		r.blocked[hash] = own
	}
	return own
}

// graceOfMissing returns how long a client that has reconnected should keep the members that its first view lacks.
//
// A gateway that has had the room open for a grace period still lists all who may return, so the missing ones have left.
// Only the entry of a member in the view may prove that, since the room's own age would reveal visitors who hide.
func (r *room) graceOfMissing(v *view, now time.Time) time.Duration {
	grace := r.service.grace(r.address.ID.Tenant)
	before := r.service.env.Latest(now).Add(-grace).UnixMicro()
	for _, m := range v.members {
		at, _ := r.find(m.User)
		if slices.ContainsFunc(r.members[at].entries, func(e placed) bool { return e.visit != nil && e.Entered < before }) {
			return time.Millisecond // JSON would omit zero
		}
	}
	return grace
}

// step identifies a frame that viewers can share.
type step struct {
	from, to *view
	size     int
}

// updater brings the viewers of rooms up to date. Several can work on different rooms at once.
type updater struct {
	now       time.Time
	frames    map[step]*Frame // those of the present room
	settled   []*room         // the rooms whose viewers are all up to date
	unflushed []*Visitor
}

// update queues the frames of a room that are due.
func (u *updater) update(r *room) {
	settled := r.answerReaders()
	clear(u.frames)
	for x := range r.visits {
		if !x.visitor.disconnected() && !u.updateVisit(x) {
			settled = false
		}
	}
	if settled {
		u.settled = append(u.settled, r)
	}
}

// updateVisit reports whether the viewer is up to date.
func (u *updater) updateVisit(x *visit) bool {
	r, v := x.room, x.visitor
	phase := r.service.tick + int64(r.shard) // large rooms take turns
	if x.sent == nil && u.now.Before(x.firstAt) || x.sent != nil && phase%paceTicks(x.sent.total) != 0 {
		return false
	}
	v.calling.Lock()
	defer v.calling.Unlock()
	if !v.conn.Ready() {
		return false
	}
	key := step{x.sent, r.viewFor(v), x.request.Size}
	if key.from == key.to {
		return true
	}
	f, made := u.frames[key]
	if !made {
		if f = difference(key.from, key.to, key.size); f != nil {
			f.Room = r.name
		}
		if key.from == nil {
			f.Grace = r.graceOfMissing(key.to, u.now)
		}
		u.frames[key] = f
	}
	if x.sent = key.to; f != nil {
		if v.conn.SendRoom(f); !v.unflushed {
			v.unflushed, u.unflushed = true, append(u.unflushed, v)
		}
	}
	return true
}

// flushSlice is the number of connections that are written in one turn of a run queue.
const flushSlice = 64

// updateAll sends the frames that are due, in one write for each connection. It works on all CPUs if there are many rooms,
// and leaves the writes to the run queues.
func (s *Service) updateAll(now time.Time) {
	updaters := inShares(s, slices.Collect(maps.Keys(s.unsettled)), func(rooms []*room) updater {
		u := updater{now: now, frames: map[step]*Frame{}}
		for _, r := range rooms {
			u.update(r)
		}
		return u
	})
	for _, u := range updaters {
		for _, r := range u.settled {
			delete(s.unsettled, r)
		}
		for some := range slices.Chunk(u.unflushed, flushSlice) {
			s.env.Node.Go(func() {
				for _, v := range some {
					v.flush()
				}
			})
		}
	}
}

func (v *Visitor) flush() {
	v.calling.Lock()
	defer v.calling.Unlock()
	v.unflushed = false
	v.conn.Flush()
}
