package room

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"rollcall/messages"
	"rollcall/presence"
)

// The limits of rooms.
const (
	MaxName = 128              // the length of a room's name, in bytes
	MaxData = presence.MaxData // the size of a member's data, in bytes
	// MaxRooms is the number of rooms that one connection can be in.
	MaxRooms   = 128   // the rooms of one connection
	MaxMembers = 2_000 // the people in one room, including those who hide
	MaxWindow  = 200   // the members that one client is shown
	MaxTyping  = 10    // the typing members that one client is shown

	// maxEntries bounds one gateway's list, so that it fits into a message between nodes.
	maxEntries = 2 * MaxMembers
)

// TypingTime is how long typing lasts after the last request that had it, at most.
const TypingTime = 6 * time.Second

// Request enters a room, or replaces the connection's earlier request for it.
type Request struct {
	Room string
	Size int    // the number of members to list
	Data string // opaque to this package
	// DataAge is the time since the client has set the data, or removed it. If it is nil, other data counts as new.
	DataAge *time.Duration
	Typing  bool
	Listen  bool // the visitor only watches

	// Allowed returns an error once the visitor may no longer be in the room. It is called every second, and must not block.
	// Any error but messages.ErrForbidden means that a token has ended.
	Allowed func() error

	at     time.Time
	roster bool // the frames have all members, and tell only of entering and leaving
}

// Conn is a client's connection. The Service makes one call at a time, which must not block.
type Conn interface {
	// Ready reports whether the connection has room for a frame.
	Ready() bool
	// SeesNobody reports whether the presence of all other users is hidden from the visitor.
	SeesNobody() bool
	// AbsentUntil returns when the session of a sleeping or silent device ends, or the zero time for a device that is there.
	AbsentUntil() time.Time
	// SendRoom queues a frame.
	SendRoom(f *Frame)
	// Flush writes the queued frames.
	Flush()
}

// Visitor holds the rooms of one connection. Its methods are safe for concurrent use.
type Visitor struct {
	service *Service
	id      presence.UserID
	hash    uint64 // of id
	name    string

	calling sync.Mutex // held during each call of conn
	conn    Conn

	mu          sync.Mutex
	visits      map[string]*visit // by room
	shares      []*share
	closed      bool
	closeWithin time.Duration
}

// share is the part of a Visitor that one worker serves.
type share struct {
	*Visitor
	worker *worker

	// These fields are guarded by the Visitor's mutex.
	changed   []*visit // those with a request that the worker has not taken
	scheduled bool     // the share is in the worker's inbox

	// These fields are used only by the worker.
	leavesAt  time.Time // when the entries end; zero while the connection is open
	unflushed bool
}

// NewVisitor returns a Visitor without rooms. name is that in the user's token. Call Close when the connection has ended.
func (s *Service) NewVisitor(id presence.UserID, name string, c Conn) *Visitor {
	return &Visitor{service: s, id: id, hash: id.Hash(), name: name, conn: c, visits: map[string]*visit{}}
}

var (
	errRoomFull = messages.ErrWatchLimit.With(fmt.Sprintf("the room is full: it can have %d members", MaxMembers)).After(10 * time.Second)

	errTooManyRooms    = messages.ErrWatchLimit.With(fmt.Sprintf("a connection can be in %d rooms, leave one first", MaxRooms))
	errListenerYielded = messages.ErrWatchLimit.With(fmt.Sprintf("a connection can be in %d rooms, and has left this one to be a member of another", MaxRooms))
)

// checkName returns an error unless name is that of a room.
func checkName(name string) error {
	if name == "" || len(name) > MaxName || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return messages.ErrBadRequest.With(fmt.Sprintf("room: want a name of 1 to %d bytes without control characters", MaxName))
	}
	return nil
}

// Enter checks a request and schedules it. An error leaves an earlier request for the room as it is. If the room turns out
// to be full, the connection gets a frame with the error.
func (v *Visitor) Enter(r Request) error {
	if err := checkName(r.Room); err != nil {
		return err
	}
	if err := r.Allowed(); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	x := v.visits[r.Room]
	switch {
	case r.Size < 0 || r.Size > MaxWindow:
		return messages.ErrBadRequest.With(fmt.Sprintf("size: a window has 0 to %d members", MaxWindow))
	case len(r.Data) > MaxData:
		return messages.ErrBadRequest.With(fmt.Sprintf("data: has %d bytes as JSON, want at most %d", len(r.Data), MaxData))
	case x != nil:
	case len(v.visits) >= MaxRooms && !r.roster && (r.Listen || !v.yieldListener()):
		return errTooManyRooms
	default:
		x = &visit{visitor: v.shareOf(v.service.workerOf(Address(v.id.Tenant, r.Room)))}
		v.visits[r.Room] = x
	}
	r.at = v.service.env.Now()
	x.want(&r)
	return nil
}

// yieldListener leaves the room with the oldest request among those in which the visitor only listens. It reports false if
// there is none.
func (v *Visitor) yieldListener() bool {
	var oldest *visit
	for _, x := range v.visits {
		if x.wanted.Listen && (oldest == nil || x.wanted.at.Before(oldest.wanted.at)) {
			oldest = x
		}
	}
	if oldest != nil {
		oldest.yielded = oldest.wanted.Room
		v.leave(oldest.yielded)
	}
	return oldest != nil
}

func (v *Visitor) shareOf(w *worker) *share {
	for _, sh := range v.shares {
		if sh.worker == w {
			return sh
		}
	}
	sh := &share{Visitor: v, worker: w}
	v.shares = append(v.shares, sh)
	return sh
}

// want passes a request to the visit's worker; nil ends the visit. The Visitor's mutex must be held.
func (x *visit) want(r *Request) {
	sh := x.visitor
	if x.wanted = r; !x.queued {
		x.queued, sh.changed = true, append(sh.changed, x)
	}
	if !sh.scheduled {
		sh.scheduled = true
		sh.worker.post(func(in *inbox) { in.shares = append(in.shares, sh) })
	}
}

// Leave leaves a room at once. An unknown name is ignored.
func (v *Visitor) Leave(room string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.leave(room)
}

// LeaveAll leaves all rooms at once.
func (v *Visitor) LeaveAll() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for room := range v.visits {
		v.leave(room)
	}
}

// InAny reports whether the visitor is in a room, or about to be.
func (v *Visitor) InAny() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.visits) > 0
}

func (v *Visitor) leave(room string) {
	x := v.visits[room]
	if x == nil {
		return
	}
	x.want(nil)
	if delete(v.visits, room); v.closed && len(v.visits) == 0 {
		v.service.waiting.remove(v)
	}
}

// Close reports that the connection has ended. Its entries stay for the tenant's grace period, in which the client may
// enter again on another connection.
func (v *Visitor) Close() { v.CloseWithin(math.MaxInt64) }

// CloseWithin is like Close, but the entries stay for at most d.
func (v *Visitor) CloseWithin(d time.Duration) {
	var oldest *Visitor
	v.mu.Lock()
	if !v.closed && len(v.visits) > 0 {
		oldest = v.service.waiting.add(v)
	}
	v.closed, v.closeWithin = true, d
	for _, x := range v.visits {
		x.want(x.wanted)
	}
	v.mu.Unlock()
	if oldest != nil {
		oldest.LeaveAll()
	}
}

// forget drops a request whose visit has ended, and reports whether it was the newest for its room. A newer one stays, and
// is judged in its turn.
func (v *Visitor) forget(x *visit, r *Request) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	newest := x.wanted == r
	if newest {
		v.leave(r.Room)
	}
	return newest
}

// refuse forgets a request, and tells the client why.
func (v *Visitor) refuse(x *visit, r *Request, err error) {
	if v.forget(x, r) {
		v.tell(r.Room, err)
	}
}

func (v *Visitor) tell(room string, err error) {
	v.calling.Lock()
	defer v.calling.Unlock()
	v.conn.SendRoom(&Frame{Room: room, Err: err})
	v.conn.Flush()
}

func (sh *share) disconnected() bool { return !sh.leavesAt.IsZero() }

// absentUntil returns when the entries end unless the device returns, or the zero time if it is there.
func (sh *share) absentUntil() time.Time {
	if sh.disconnected() {
		return sh.leavesAt
	}
	sh.calling.Lock()
	defer sh.calling.Unlock()
	return sh.conn.AbsentUntil()
}

func (v *Visitor) seesNobody() bool {
	v.calling.Lock()
	defer v.calling.Unlock()
	return v.conn.SeesNobody()
}
