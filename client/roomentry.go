package client

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// typingEvery is the interval at which typing is renewed. The node ends it after 5 s.
const typingEvery = 3 * time.Second

// A member whom no node knows may be reconnecting, or have left. Whatever the grace period, they are kept only until the
// later of these two times. Other clients are back by then, and the view equals a read within 15 s of the reconnect.
const (
	keepAfterLoss = 15 * time.Second
	keepAfterView = 12 * time.Second
)

// roomEntry is the connection's one entry in a room, which all handles of that room share. Its calls get their fields
// when they are sent, so a repeated or postponed one never has an older state. The client's mutex guards it.
type roomEntry struct {
	c       *Client
	name    string
	handles []*Room // the one that has entered or set its data last is at the end

	live    bool  // the node has sent a complete view on this connection, and sends its changes
	err     error // why the node has last refused or ended the entry
	refusal error // the first refusal of a grant, which becomes err only if no new grant helps
	partial bool
	size    int // of the window that was last requested
	members map[string]RoomMember
	total   int
	typing  []RoomMember

	kept      map[string]keptMember // by user
	grace     time.Duration
	heldTotal int // that from before the connection was lost
	lostAt    time.Time
	liveAt    time.Time   // when this connection's first view came
	expiry    *time.Timer // fires when the first of kept, or heldTotal, is due; may be nil
}

// keptMember is a member from before a lost connection whom the node has not listed since. They may be reconnecting too.
type keptMember struct {
	RoomMember
	lost time.Time
}

// request returns the frame that unites the wishes of all handles.
func (e *roomEntry) request() *messages.EnterRoom {
	m, size := &messages.EnterRoom{Room: e.name, Listen: true}, 0
	for _, r := range e.handles {
		size, m.Grant = max(size, r.size), cmp.Or(r.grant, m.Grant)
		if !r.listen {
			m.Listen, m.Typing, m.Data = false, m.Typing || r.typing, cmp.Or(r.data, m.Data)
		}
	}
	m.Size = new(uint32(size))
	return m
}

func sameEntry(a, b *messages.EnterRoom) bool {
	return a.GetSize() == b.GetSize() && a.Data == b.Data && a.Typing == b.Typing && a.Listen == b.Listen && a.Grant == b.Grant
}

func (e *roomEntry) newCall() *call { return &call{room: e, frame: &messages.ClientFrame{}} }

// fill gives a call the entry's current fields. dated says that the node takes the age of the data.
func (e *roomEntry) fill(k *call, dated bool, now time.Time) {
	m := e.request()
	var dataAt time.Time
	for _, r := range e.handles {
		if !r.listen && r.data == m.Data && r.dataAt.After(dataAt) {
			dataAt = r.dataAt
		}
	}
	if dated && !dataAt.IsZero() {
		m.DataAgeMs = new(now.Round(0).Sub(dataAt).Milliseconds()) // the monotonic clock stops while the machine sleeps
	}
	k.frame.Frame, e.size = &messages.ClientFrame_EnterRoom{EnterRoom: m}, int(m.GetSize())
}

// send has the entry sent at the given time, or earlier if that is already planned.
func (e *roomEntry) send(at time.Time) {
	c := e.c
	if i := slices.IndexFunc(c.queue.calls, func(k *call) bool { return k.room == e && k.link && !k.sent }); i >= 0 {
		if k := c.queue.calls[i]; at.Before(k.after) {
			k.after = at
			nudge(c.wake)
		}
		return
	}
	k := e.newCall()
	k.link, k.after = true, at
	_ = c.add(k) // cannot fail: a client that has ended has no entries
}

// leave ends an entry that has no more handles.
func (e *roomEntry) leave() {
	c := e.c
	e.forget()
	c.queue.calls = slices.DeleteFunc(c.queue.calls, func(k *call) bool { return k.room == e })
	if c.state.Status == Connected {
		leave := &messages.ClientFrame_LeaveRoom{LeaveRoom: &messages.LeaveRoom{Room: e.name}}
		_ = c.add(&call{link: true, frame: &messages.ClientFrame{Frame: leave}}) // cannot fail while connected
	}
}

func (e *roomEntry) forget() {
	delete(e.c.rooms, e.name)
	if e.handles, e.kept = nil, nil; e.expiry != nil {
		e.expiry.Stop()
	}
}

// end closes all handles, because the client has ended with err, which may be nil.
func (e *roomEntry) end(err error) {
	if err != nil {
		e.err = err
		e.publish()
	}
	for _, r := range e.handles {
		r.end()
	}
	e.forget()
}

// settle handles the answer to a call.
func (e *roomEntry) settle(k *call, err error, now time.Time) {
	switch {
	case err == nil:
		if e.refusal = nil; e.live && e.err != nil {
			e.err = nil
			e.publish()
		}
		if k.frame.GetEnterRoom().GetTyping() {
			e.send(now.Add(typingEvery))
		}
	case !k.link, e.replaceGrant(err): // EnterRoom returns the error, or a new grant may help
	default:
		if !e.live && messages.ErrorOf(err).RetryAfter == 0 {
			e.clear()
		}
		e.interrupt(err, now)
	}
}

// replaceGrant asks for a new grant if err is the first refusal of one, and reports whether it has.
func (e *roomEntry) replaceGrant(err error) bool {
	if !needsToken(err) || e.refusal != nil || needsToken(e.err) || e.request().Grant == "" {
		return false
	}
	e.refusal = err
	e.deny(err)
	return true
}

// giveUpGrant reports the refusal of a grant for which there is no replacement.
func (e *roomEntry) giveUpGrant() {
	if e.refusal == nil {
		return
	}
	if e.err, e.refusal = e.refusal, nil; !e.live {
		e.clear()
	}
	e.publish()
}

func (e *roomEntry) deny(err error) {
	for _, r := range e.handles {
		select {
		case r.denied <- err:
		default: // an earlier one is pending
		}
	}
}

// interrupt reports an error to the handles, and prepares the next attempt. Without a delay or a grant, that follows the
// next token or connection.
func (e *roomEntry) interrupt(err error, now time.Time) {
	e.err, e.refusal = err, nil
	e.publish()
	if wait := messages.ErrorOf(err).RetryAfter; wait > 0 {
		e.send(now.Add(wait))
	} else if needsToken(err) || errors.Is(err, messages.ErrForbidden) {
		e.deny(err)
	}
}

// clear empties the view of an entry that has ended.
func (e *roomEntry) clear() {
	e.live, e.members, e.kept, e.total, e.heldTotal, e.typing, e.partial = false, nil, nil, 0, 0, nil, false
}

// lose marks the view as stale after the connection has ended.
func (e *roomEntry) lose(now time.Time) {
	if !e.live {
		return
	}
	if e.heldTotal, e.lostAt = e.view().Total, now; e.kept == nil {
		e.kept = map[string]keptMember{}
	}
	for user, m := range e.members {
		e.kept[user] = keptMember{m, now}
	}
	e.total -= len(e.members) // they count as kept
	e.live, e.members, e.typing = false, map[string]RoomMember{}, nil
	e.publish()
}

// receive applies a frame of the room.
func (e *roomEntry) receive(m *messages.RoomView, now time.Time) {
	switch {
	case m.Error != nil && e.replaceGrant(failure(m.Error)):
		e.lose(now)
		return
	case m.Error != nil:
		e.clear()
		e.interrupt(failure(m.Error), now)
		return
	case m.Complete:
		if !e.live {
			e.liveAt = now
		}
		e.live, e.err, e.members, e.grace = true, nil, map[string]RoomMember{}, time.Duration(m.GraceMs)*time.Millisecond
	case !e.live:
		return
	}
	for _, user := range m.Left {
		delete(e.members, user)
	}
	for _, x := range roomMembers(m.Members) {
		e.members[x.User] = x
		delete(e.kept, x.User)
	}
	e.total, e.typing, e.partial = int(m.Total), roomMembers(m.Typing), m.Partial
	e.dropKept(now)
	e.publish()
}

// dropKept removes the kept members whose time is over or whom a watch shows as offline, and sets the timer for the next.
// If the window is full or lacks members, it removes all: they may just be outside it.
func (e *roomEntry) dropKept(now time.Time) {
	if e.expiry != nil {
		e.expiry.Stop()
	}
	full, next := !e.partial && (len(e.members) >= e.size || len(e.members) < e.total), e.timeLeft(e.lostAt, now)
	if !e.partial || next <= 0 {
		e.heldTotal = 0
	}
	for user, m := range e.kept {
		if left := e.timeLeft(m.lost, now); full || left <= 0 || e.c.list.latest[user].Availability == presence.Offline {
			delete(e.kept, user)
		} else {
			next = min(next, left)
		}
	}
	if len(e.kept) == 0 && e.heldTotal == 0 {
		return
	}
	e.expiry = time.AfterFunc(next, func() {
		e.c.mu.Lock()
		defer e.c.mu.Unlock()
		e.reviewKept(time.Now())
	})
}

// timeLeft returns how long a view is still kept whose connection was lost at the given time.
func (e *roomEntry) timeLeft(lost, now time.Time) time.Duration {
	return min(e.grace, max(keepAfterLoss, e.liveAt.Sub(lost)+keepAfterView)) - now.Sub(lost)
}

// reviewKept calls dropKept, and tells the handles if that changes the view.
func (e *roomEntry) reviewKept(now time.Time) {
	if before := len(e.kept) + e.heldTotal; e.live && before > 0 {
		if e.dropKept(now); len(e.kept)+e.heldTotal < before {
			e.publish()
		}
	}
}

func (e *roomEntry) view() RoomView {
	members := slices.Collect(maps.Values(e.members))
	for _, m := range e.kept {
		members = append(members, m.RoomMember)
	}
	slices.SortFunc(members, func(a, b RoomMember) int { return strings.Compare(a.User, b.User) })
	total := e.total + len(e.kept)
	if !e.live || len(e.members) >= e.size || len(e.members) < e.total { // the missing members cannot be counted
		total = max(e.total, e.heldTotal)
	}
	return RoomView{Members: members, Total: total, Typing: e.typing, Stale: !e.live, Partial: e.partial, Err: e.err}
}

func (e *roomEntry) publish() {
	v := e.view()
	for _, r := range e.handles {
		r.deliver(v)
	}
}

// roomMembers converts the members of a frame. States that only a newer node knows become PresenceUnknown.
func roomMembers(list []*messages.RoomMember) (members []RoomMember) {
	for _, x := range list {
		m := RoomMember{User: x.User, UserName: x.UserName, NoteData: x.NoteData}
		m.Availability, _ = presence.ParseAvailability(x.Availability)
		m.Activity, _ = presence.ParseActivity(x.Activity)
		if x.Data != "" {
			m.Data = []byte(x.Data)
		}
		members = append(members, m)
	}
	return members
}

// retryRooms sends the entries again that the node has refused, since a new token may allow them.
func (c *Client) retryRooms() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.rooms {
		if e.err != nil {
			e.send(time.Time{})
		}
	}
}
