package socket

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"sync/atomic"

	"rollcall/messages"
	"rollcall/presence"
)

// This file converts between the JSON subprotocol and the protobuf frames with which the load tester works. It
// covers only the frames and fields that the load tester uses.

// request has its fields in the order in which the TypeScript SDK writes them, since a node has fast paths for that.
type request struct {
	Type           string          `json:"type"`
	Seq            uint64          `json:"seq,omitempty"`
	Quiet          bool            `json:"quiet,omitempty"`
	Token          string          `json:"token,omitempty"`
	Endpoint       string          `json:"endpoint,omitempty"`
	Device         string          `json:"device,omitempty"`
	LazyAcks       bool            `json:"lazyAcks,omitempty"`
	UnstoredList   bool            `json:"unstoredList,omitempty"`
	Movable        bool            `json:"movable,omitempty"`
	Session        string          `json:"session,omitempty"`
	Ack            uint64          `json:"ack,omitempty"`
	Source         string          `json:"source,omitempty"`
	Availability   string          `json:"availability,omitempty"`
	Activity       string          `json:"activity,omitempty"`
	IdleMS         *int64          `json:"idleMs,omitempty"`
	Active         bool            `json:"active,omitempty"`
	Asleep         bool            `json:"asleep,omitempty"`
	BackgroundMS   int64           `json:"backgroundMs,omitempty"`
	WatchList      *[]string       `json:"watchList,omitempty"`
	Add            *[]string       `json:"add,omitempty"`
	Replace        bool            `json:"replace,omitempty"`
	Watch          string          `json:"watch,omitempty"`
	Group          string          `json:"group,omitempty"`
	Size           uint32          `json:"size,omitempty"`
	Availabilities []string        `json:"availabilities,omitempty"`
	Room           string          `json:"room,omitempty"`
	Data           json.RawMessage `json:"data,omitempty"`
	Typing         bool            `json:"typing,omitempty"`
	ID             uint64          `json:"id,omitempty"`
	SentAt         uint64          `json:"sentAt,omitempty"`
}

// EncodeJSON returns a client's frame as JSON.
func EncodeJSON(f *messages.ClientFrame) ([]byte, error) {
	var r request
	switch x := f.Frame.(type) {
	case *messages.ClientFrame_Hello:
		h := x.Hello
		r = request{Type: "hello", Token: h.Token, Endpoint: h.Endpoint, Device: h.Device, Session: h.Session, Ack: h.Ack}
		r.LazyAcks, r.UnstoredList, r.Movable = h.LazyAcks, h.UnstoredList, h.Movable
		r.Availability, r.Activity, r.IdleMS = h.Availability, h.Activity, h.IdleMs
		if h.WatchList != nil {
			r.WatchList = new(append([]string{}, h.WatchList.Users...))
		}
	case *messages.ClientFrame_Publish:
		r = request{Type: "publish", Source: x.Publish.Source, Availability: x.Publish.Availability, Activity: x.Publish.Activity}
		r.IdleMS = x.Publish.IdleMs
	case *messages.ClientFrame_Watch:
		r = request{Type: "watch", Add: new(append([]string{}, x.Watch.Add...)), Replace: x.Watch.Replace}
	case *messages.ClientFrame_WatchGroup:
		g := x.WatchGroup
		r = request{Type: "watchGroup", Watch: g.Watch, Group: g.Group, Size: g.Size, Availabilities: g.Availabilities}
	case *messages.ClientFrame_EnterRoom:
		r = request{Type: "enterRoom", Room: x.EnterRoom.Room, Data: json.RawMessage(x.EnterRoom.Data), Typing: x.EnterRoom.Typing}
	case *messages.ClientFrame_LeaveRoom:
		r = request{Type: "leaveRoom", Room: x.LeaveRoom.Room}
	case *messages.ClientFrame_Ack:
		r = request{Type: "ack", Seq: x.Ack.Seq}
	case *messages.ClientFrame_Activity:
		r = request{Type: "activity", Active: x.Activity.Active, Asleep: x.Activity.Asleep, BackgroundMS: x.Activity.BackgroundMs}
	case *messages.ClientFrame_Token:
		r = request{Type: "token", Token: x.Token.Token}
	case *messages.ClientFrame_Ping:
		r = request{Type: "ping", Seq: x.Ping.Seq, Quiet: x.Ping.Quiet}
	case *messages.ClientFrame_Bye:
		r.Type = "bye"
	default:
		return nil, fmt.Errorf("jsonframe: cannot encode a %T", x)
	}
	r.ID, r.SentAt = f.Id, f.SentAt
	return json.Marshal(&r)
}

type item struct{ User, Version, Availability, Activity, Device string }

// member is a member of a group, which has only Presence, or of a room.
type member struct {
	Presence item
	item
	Data json.RawMessage
}

type failure struct {
	Code         string
	RetryAfterMS int64
}

// frame has the fields of all of a node's frames.
type frame struct {
	Type          string
	ID, Seq, Time uint64
	failure

	Session, URL, Version        string
	Resumed, LazyAcks, Present   bool
	Watching                     uint32
	DelayMS                      int64
	PingAfterMS, IdlePingAfterMS int64
	Refused                      []string
	Items                        []item

	Watch                            string
	Error                            *failure
	Complete                         bool
	Total, Matching, Offset, Pending uint32
	Counts, Locations                map[string]uint32
	Order                            []string
	Members                          []member

	Room    string
	GraceMS int64
	Left    []string
	Typing  []member
}

// groups holds recent frames of groups by a hash of their text, since thousands of pages get the same one.
var (
	groups    [512]atomic.Pointer[decoded]
	groupSeed = maphash.MakeSeed()
)

type decoded struct {
	text  string
	frame *messages.ServerFrame
}

// DecodeJSON parses a node's frame. One of an unknown type has no Frame. The result may be shared, and must not be modified.
func DecodeJSON(message []byte) (*messages.ServerFrame, error) {
	if !bytes.HasPrefix(message, []byte(`{"type":"group"`)) {
		return decode(message)
	}
	slot := &groups[maphash.Bytes(groupSeed, message)%uint64(len(groups))]
	if known := slot.Load(); known != nil && known.text == string(message) {
		return known.frame, nil
	}
	f, err := decode(message)
	if err == nil {
		slot.Store(&decoded{string(message), f})
	}
	return f, err
}

func decode(message []byte) (*messages.ServerFrame, error) {
	var in frame
	err := json.Unmarshal(message, &in)
	if err != nil {
		return nil, err
	}
	f := &messages.ServerFrame{Id: in.ID, Time: in.Time}
	switch in.Type {
	case "welcome":
		f.Frame = &messages.ServerFrame_Welcome{Welcome: &messages.Welcome{
			Session: in.Session, Resumed: in.Resumed, Watching: in.Watching, LazyAcks: in.LazyAcks, Present: in.Present,
			PingAfterMs: in.PingAfterMS, IdlePingAfterMs: in.IdlePingAfterMS,
		}}
	case "done":
		done := &messages.Done{Refused: in.Refused}
		if f.Frame = (&messages.ServerFrame_Done{Done: done}); in.Version != "" {
			done.Version, err = parseVersion(in.Version)
		}
	case "error":
		f.Frame = &messages.ServerFrame_Error{Error: in.proto()}
	case "pong":
		f.Frame = &messages.ServerFrame_Pong{Pong: &messages.Pong{PingAfterMs: in.PingAfterMS}}
	case "notice":
		f.Frame = &messages.ServerFrame_Notice{Notice: &messages.Notice{Code: in.Code, Url: in.URL, DelayMs: in.DelayMS}}
	case "group":
		f.Frame = &messages.ServerFrame_Group{Group: in.group()}
	case "room":
		f.Frame = &messages.ServerFrame_Room{Room: &messages.RoomView{
			Room: in.Room, Error: in.Error.proto(), Complete: in.Complete, GraceMs: in.GraceMS, Total: in.Total,
			Members: roomMembers(in.Members), Left: in.Left, Typing: roomMembers(in.Typing),
		}}
	case "batch":
		batch := &messages.Batch{Seq: in.Seq, Items: make([]*messages.PresenceItem, len(in.Items))}
		for i := 0; i < len(in.Items) && err == nil; i++ {
			batch.Items[i] = in.Items[i].proto()
			batch.Items[i].Version, err = parseVersion(in.Items[i].Version)
		}
		f.Frame = &messages.ServerFrame_Batch{Batch: batch}
	}
	return f, err
}

func parseVersion(text string) (uint64, error) {
	v, err := presence.ParseVersion(text)
	return uint64(v), err
}

func (it *item) proto() *messages.PresenceItem {
	return &messages.PresenceItem{User: it.User, Availability: it.Availability, Activity: it.Activity, Device: it.Device}
}

func (e *failure) proto() *messages.Failure {
	if e == nil {
		return nil
	}
	return &messages.Failure{Code: e.Code, RetryAfterMs: e.RetryAfterMS}
}

func roomMembers(list []member) (all []*messages.RoomMember) {
	for _, m := range list {
		all = append(all, &messages.RoomMember{User: m.User, Availability: m.Availability, Activity: m.Activity, Data: string(m.Data)})
	}
	return all
}

func (in *frame) group() *messages.GroupView {
	g := &messages.GroupView{
		Watch: in.Watch, Error: in.Error.proto(), Complete: in.Complete, Total: in.Total, Matching: in.Matching, Offset: in.Offset,
		Pending: in.Pending, Counts: in.Counts, Locations: in.Locations,
	}
	if in.Order != nil {
		g.Order = &messages.GroupOrder{Users: in.Order}
	}
	for _, m := range in.Members {
		g.Members = append(g.Members, &messages.GroupMember{Presence: m.Presence.proto()})
	}
	return g
}
