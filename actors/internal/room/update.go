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
func (r *room) unsettle() { r.worker.unsettled[r] = struct{}{} }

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
	grace := r.worker.grace(r.address.ID.Tenant)
	before := r.worker.env.Latest(now).Add(-grace).UnixMicro()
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

// update queues the frames of a room that are due, and reports whether all its viewers are up to date.
func (r *room) update(now time.Time) (settled bool) {
	settled = r.answerReaders()
	defer clear(r.worker.frames)
	for x := range r.visits {
		if !x.visitor.disconnected() && !x.update(now) {
			settled = false
		}
	}
	return settled
}

// update reports whether the viewer is up to date.
func (x *visit) update(now time.Time) bool {
	r, v, w := x.room, x.visitor, x.room.worker
	phase := w.tick + int64(r.shard) // large rooms take turns
	if x.sent == nil && now.Before(x.firstAt) || x.sent != nil && phase%paceTicks(x.sent.total) != 0 {
		return false
	}
	v.calling.Lock()
	defer v.calling.Unlock()
	if !v.conn.Ready() {
		return false
	}
	key := step{x.sent, r.viewFor(v.Visitor), x.request.Size}
	if key.from == key.to {
		return true
	}
	f, made := w.frames[key]
	if !made {
		if f = difference(key.from, key.to, key.size); f != nil {
			f.Room = r.name
		}
		if key.from == nil {
			f.Grace = r.graceOfMissing(key.to, now)
		}
		w.frames[key] = f
	}
	if x.sent = key.to; f != nil {
		if v.conn.SendRoom(f); !v.unflushed {
			v.unflushed, w.unflushed = true, append(w.unflushed, v)
		}
	}
	return true
}

// updateAll sends the frames that are due, in one write for each connection.
func (w *worker) updateAll(now time.Time) {
	for r := range w.unsettled {
		if r.update(now) {
			delete(w.unsettled, r)
		}
	}
	for _, v := range w.unflushed {
		v.unflushed = false
		v.calling.Lock()
		v.conn.Flush()
		v.calling.Unlock()
	}
	w.unflushed = emptied(w.unflushed)
}
