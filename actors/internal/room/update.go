package room

import (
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
// blocker. A visitor who sees nobody is hiding, and so is not visible either.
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

// update queues the frames that are due, and reports whether all viewers are up to date. frames is scratch space.
func (r *room) update(now time.Time, frames map[step]*Frame) (settled bool) {
	s := r.service
	phase := s.tick + int64(r.address.Shard()) // large rooms take turns
	settled = r.answerReaders()
	clear(frames)
	for x := range r.visits {
		v := x.visitor
		if v.disconnected() {
			continue
		}
		if x.sent == nil && now.Before(x.firstAt) || x.sent != nil && phase%paceTicks(x.sent.total) != 0 || !v.conn.Ready() {
			settled = false
			continue
		}
		key := step{x.sent, r.viewFor(v), x.request.Size}
		if key.from == key.to {
			continue
		}
		f, made := frames[key]
		if !made {
			if f = difference(key.from, key.to, key.size); f != nil {
				f.Room = r.name
			}
			if key.from == nil {
				f.Grace = r.graceOfMissing(key.to, now)
			}
			frames[key] = f
		}
		if x.sent = key.to; f != nil {
			v.conn.SendRoom(f)
			s.flushLater(v)
		}
	}
	return settled
}

// updateAll sends the frames that are due, in one write for each connection.
func (s *Service) updateAll(now time.Time) {
	frames := map[step]*Frame{}
	for r := range s.unsettled {
		if r.update(now, frames) {
			delete(s.unsettled, r)
		}
	}
	for _, v := range s.unflushed {
		v.unflushed = false
		v.conn.Flush()
	}
	s.unflushed = slices.Delete(s.unflushed, 0, len(s.unflushed))
}

func (s *Service) flushLater(v *Visitor) {
	if !v.unflushed {
		v.unflushed, s.unflushed = true, append(s.unflushed, v)
	}
}
