package client

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// CountOnly is the RoomOptions.Size that lists no members.
const CountOnly = -1

// The node's default and limits for a room.
const (
	defaultRoomSize = 50
	maxRoomSize     = 200
	maxRoomData     = presence.MaxData
)

// RoomOptions configures [Client.EnterRoom]. The zero value makes the user a member without data.
type RoomOptions struct {
	// Data is shown to the others with this member. Its JSON encoding may have 256 bytes.
	Data any
	// Size is the number of members to list, at most 200, or [CountOnly]. The default is 50.
	Size int
	// Listen watches the room without being a member. An application can only listen.
	Listen bool
	// Grant, if not nil, returns another token of the same user, whose claim sees.rooms allows the room. It is called
	// like Config.Token: on entering, before its token expires, and after the node has refused that; see [TokenRefused].
	Grant func(ctx context.Context) (string, error)
}

// RoomView is a room as the token's user may see it. Its slices are never modified.
type RoomView struct {
	Members []RoomMember // the first ones by User
	Total   int          // the number of members, listed or not
	Typing  []RoomMember // at most ten, who need not be listed; the user is among them while typing
	Stale   bool         // updates cannot arrive, so this is the last known state
	Partial bool         // members may be missing, because their node was just lost
	Err     error        // why the node has refused or ended the entry; the client keeps trying to enter
}

// RoomMember is a person in a room.
type RoomMember struct {
	User         string // the MRI
	UserName     string // the identity provider's name, if it uses names
	Availability presence.Availability
	Activity     presence.Activity
	Data         json.RawMessage // nil if the member has none
	NoteData     string          // the [Note.Data] of the person's note
}

// Room is a handle of a room that the client has entered. It continues after a reconnect, and is safe for concurrent
// use.
type Room struct {
	entry  *roomEntry
	size   int
	listen bool
	views  chan RoomView
	left   context.CancelFunc // ends renewGrant
	denied chan error         // tells renewGrant that the node may want another grant

	// These fields are guarded by the client's mutex.
	data   string
	dataAt time.Time // when data was set; zero if there never was any
	typing bool
	grant  string
}

// EnterRoom enters the room with the given name, which has 1 to 128 bytes, and returns when the node has accepted that.
// The user is listed only while others see them online, so publish a [Device] too. A client can be in 128 rooms.
//
// Parts of a program may enter one room independently. Each gets its own handle and views. The user is a member until
// the last handle without Listen has left, with the data that was set last, and is typing while any of them says so.
func (c *Client) EnterRoom(ctx context.Context, name string, o RoomOptions) (*Room, error) {
	r, err := c.enterRoom(ctx, name, o)
	if err != nil {
		return nil, fmt.Errorf("enter room %.128q: %w", name, err)
	}
	return r, nil
}

func (c *Client) enterRoom(ctx context.Context, name string, o RoomOptions) (_ *Room, err error) {
	if o.Size < CountOnly || o.Size > maxRoomSize {
		return nil, messages.ErrBadRequest.With(fmt.Sprintf("Size must be at most %d, or CountOnly", maxRoomSize))
	}
	r := &Room{size: max(cmp.Or(o.Size, defaultRoomSize), 0), listen: o.Listen, views: make(chan RoomView, 1), denied: make(chan error, 1)}
	if r.data, err = roomData(o.Data); err != nil {
		return nil, err
	} else if r.data != "" {
		r.dataAt = time.Now()
	}
	var grants *tokenSource
	if o.Grant != nil {
		grants = &tokenSource{name: "RoomOptions.Grant", get: o.Grant, log: c.cfg.panicLog}
		if r.grant, err = grants.fetch(ctx); err != nil {
			return nil, err
		}
	}
	k, err := c.addHandle(name, r, grants)
	if err != nil {
		return nil, err
	}
	a, err := c.await(ctx, k)
	if err = cmp.Or(err, a.err); err != nil {
		c.abandon(k)
		r.Leave()
		return nil, err
	}
	return r, nil
}

// addHandle adds r to the client's entry in a room, and returns the call that tells the node. grants may be nil.
func (c *Client) addHandle(name string, r *Room, grants *tokenSource) (*call, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.rooms[name]
	if e == nil {
		e = &roomEntry{c: c, name: name}
	}
	k := e.newCall()
	if err := c.add(k); err != nil {
		return nil, err
	}
	c.rooms[name], e.handles, r.entry = e, append(e.handles, r), e
	if e.members != nil {
		r.deliver(e.view())
	}
	var ctx context.Context
	ctx, r.left = context.WithCancel(c.ctx)
	if first := r.grant; grants != nil {
		c.wg.Go(func() { r.renewGrant(ctx, grants, first) }) // the client has not ended, so Close still waits
	}
	return k, nil
}

func roomData(data any) (string, error) {
	text, err := json.Marshal(data)
	switch {
	case err != nil:
		return "", fmt.Errorf("encode the data: %w", err)
	case len(text) > maxRoomData:
		return "", messages.ErrBadRequest.With(fmt.Sprintf("the data has %d bytes as JSON, and may have %d", len(text), maxRoomData))
	case string(text) == "null":
		return "", nil
	}
	return string(text), nil
}

// Views returns a channel that delivers the room's views. An unread view is replaced by a newer one. The channel is
// closed by Leave and when the client ends. If the client has given up, the last view has the reason in Err.
func (r *Room) Views() <-chan RoomView { return r.views }

// SetData replaces the member's data; nil removes it. It does not wait for the node, and coalesces frequent calls.
func (r *Room) SetData(data any) error {
	text, err := roomData(data)
	if err != nil {
		return err
	}
	return r.change(func(e *roomEntry, at int) {
		if text != r.data {
			r.data, r.dataAt = text, time.Now()
		}
		e.handles = append(slices.Delete(e.handles, at, at+1), r)
	})
}

// SetTyping says whether the user is typing. The client keeps telling the node until SetTyping(false), so call that
// when the user pauses. It does not block, and may be called for every keystroke.
func (r *Room) SetTyping(typing bool) {
	_ = r.change(func(*roomEntry, int) { r.typing = typing }) // a handle that has left is not typing
}

// Leave gives up the handle. It does not wait for the node. During a reconnect, the others may go on seeing the user
// for the tenant's grace period.
func (r *Room) Leave() {
	_ = r.change(func(e *roomEntry, at int) { // leaving twice does nothing
		e.handles = slices.Delete(e.handles, at, at+1)
		r.end()
	})
}

// change calls edit with the position of r among its entry's handles, and tells the node if that changes the entry.
func (r *Room) change(edit func(e *roomEntry, at int)) error {
	e := r.entry
	e.c.mu.Lock()
	defer e.c.mu.Unlock()
	at := slices.Index(e.handles, r)
	if at < 0 {
		return ErrClosed
	}
	before := e.request()
	switch edit(e, at); {
	case len(e.handles) == 0:
		e.leave()
	case !sameEntry(before, e.request()):
		e.send(time.Time{})
	}
	return nil
}

func (r *Room) end() {
	r.left()
	close(r.views)
}

// deliver replaces the unread view, if any.
func (r *Room) deliver(v RoomView) {
	select {
	case <-r.views:
	default: // there is no unread view to discard
	}
	v.Members = slices.Clip(v.Members[:min(len(v.Members), r.size)])
	r.views <- v
}

// renewGrant replaces the handle's grant before it expires and after a refusal, until ctx is done.
func (r *Room) renewGrant(ctx context.Context, grants *tokenSource, grant string) {
	t := time.NewTimer(renewIn(grant, time.Now()))
	defer t.Stop()
	var notBefore time.Time
	for {
		select {
		case <-t.C:
		case err := <-r.denied:
			if grants.noteResult(err); !r.awaitsGrant() {
				t.Reset(time.Until(notBefore))
				continue
			}
		case <-ctx.Done():
			return
		}
		if back := r.entry.c.untilForeground(); back != nil {
			select {
			case <-back:
			case <-ctx.Done():
				return
			}
		}
		fresh, err := grants.fetch(ctx)
		notBefore = time.Now().Add(renewAgain)
		if err != nil {
			r.entry.c.cfg.Log.Warn("the grant of a room could not be renewed", "room", r.entry.name, "error", err)
			t.Reset(renewAgain)
			_ = r.change(func(e *roomEntry, _ int) { e.giveUpGrant() }) // ctx is done if the handle has left
			continue
		}
		t.Reset(max(renewIn(fresh, time.Now()), renewAgain))
		_ = r.change(func(e *roomEntry, _ int) { // ctx is done if the handle has left
			if r.grant = fresh; e.err != nil || e.refusal != nil {
				e.send(time.Time{}) // also with the same grant, so that a further refusal asks for another
			}
		})
	}
}

// awaitsGrant reports whether the entry's grant was refused for the first time.
func (r *Room) awaitsGrant() bool {
	r.entry.c.mu.Lock()
	defer r.entry.c.mu.Unlock()
	return r.entry.refusal != nil
}

// Room returns who is in a room, with all members and typists. It needs an application's token.
func (a *API) Room(ctx context.Context, name string) (RoomView, error) {
	got, err := fetch[jsonRoom](ctx, a, "/v1/room?name="+url.QueryEscape(name))
	if err != nil {
		return RoomView{}, fmt.Errorf("read room %.128q: %w", name, err)
	}
	m := got.view()
	return RoomView{Members: roomMembers(m.Members), Total: int(m.Total), Typing: roomMembers(m.Typing), Partial: m.Partial}, nil
}
