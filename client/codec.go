package client

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/coder/websocket"

	"rollcall/messages"
	"rollcall/presence"
)

// Encoding is the wire format of frames. It does not affect behaviour.
type Encoding uint8

// The encodings. Proto is more compact, and JSON is readable in a proxy's log.
const (
	Proto Encoding = iota
	JSON
)

// codec encodes and decodes the frames of one subprotocol. decode returns ErrProtocol for a message that it does not
// understand.
type codec interface {
	subprotocol() string
	kind() websocket.MessageType
	encode(f *messages.ClientFrame) ([]byte, error)
	decode(b []byte) (*messages.ServerFrame, error)
}

type protoCodec struct{}

func (protoCodec) subprotocol() string         { return "rollcall.v1.proto" }
func (protoCodec) kind() websocket.MessageType { return websocket.MessageBinary }

func (protoCodec) encode(f *messages.ClientFrame) ([]byte, error) { return f.MarshalVT() }

func (protoCodec) decode(b []byte) (*messages.ServerFrame, error) {
	f := &messages.ServerFrame{}
	if err := f.UnmarshalVT(b); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	if f.Frame == nil {
		return nil, fmt.Errorf("%w: a frame of a kind that this version does not know", ErrProtocol)
	}
	return f, nil
}

type jsonCodec struct{}

func (jsonCodec) subprotocol() string         { return "rollcall.v1.json" }
func (jsonCodec) kind() websocket.MessageType { return websocket.MessageText }

// jsonOut has the fields of all frames that a client sends.
type jsonOut struct {
	Type     string `json:"type"`
	ID       uint64 `json:"id,omitempty"`
	SentAt   uint64 `json:"sentAt,omitempty"`
	Token    string `json:"token,omitempty"`
	Endpoint string `json:"endpoint,omitempty"`
	Device   string `json:"device,omitempty"`
	Session  string `json:"session,omitempty"`
	Ack      uint64 `json:"ack,omitempty"`
	LazyAcks bool   `json:"lazyAcks,omitempty"`
	Seq      uint64 `json:"seq,omitempty"`
	Quiet    bool   `json:"quiet,omitempty"`
	Active   *bool  `json:"active,omitempty"`
	Asleep   bool   `json:"asleep,omitempty"`

	BackgroundMS int64 `json:"backgroundMs,omitempty"`

	Add     []string `json:"add,omitempty"`
	Remove  []string `json:"remove,omitempty"`
	Replace bool     `json:"replace,omitempty"`

	*jsonSource
	*jsonWatchGroup
}

type jsonSource struct {
	Source       string      `json:"source,omitempty"`
	Key          string      `json:"key,omitempty"`
	User         string      `json:"user,omitempty"`
	Clear        bool        `json:"clear,omitempty"`
	Availability string      `json:"availability,omitempty"`
	Activity     string      `json:"activity,omitempty"`
	Duration     string      `json:"duration,omitempty"`
	Note         *string     `json:"note,omitempty"`
	Pinned       bool        `json:"pinned,omitempty"`
	ShowEnd      bool        `json:"showEnd,omitempty"`
	Entries      []jsonEntry `json:"entries,omitempty"`
	Parties      uint32      `json:"parties,omitempty"`
	Presenting   bool        `json:"presenting,omitempty"`
	LocationType string      `json:"locationType,omitempty"`
	PlaceID      string      `json:"placeId,omitempty"`
	IdleMS       *int64      `json:"idleMs,omitempty"`

	WithoutDevice bool   `json:"withoutDevice,omitempty"`
	EndsWithDay   bool   `json:"endsWithDay,omitempty"`
	Start         string `json:"start,omitempty"`
	End           string `json:"end,omitempty"`
	FirstDay      string `json:"firstDay,omitempty"`
	LastDay       string `json:"lastDay,omitempty"`

	Data messages.RawJSON `json:"data,omitempty"`
}

type jsonEntry struct {
	Kind    string `json:"kind"`
	Start   string `json:"start"`
	End     string `json:"end"`
	Message string `json:"message,omitempty"`
	OpenEnd bool   `json:"openEnd,omitempty"`
}

func (jsonCodec) encode(f *messages.ClientFrame) ([]byte, error) {
	o := jsonOut{ID: f.Id, SentAt: f.SentAt}
	switch x := f.Frame.(type) {
	case *messages.ClientFrame_Hello:
		o.Type, o.Token, o.Endpoint = "hello", x.Hello.Token, x.Hello.Endpoint
		o.Device, o.Session, o.Ack = x.Hello.Device, x.Hello.Session, x.Hello.Ack
		o.LazyAcks = x.Hello.LazyAcks
		o.jsonSource = &jsonSource{Availability: x.Hello.Availability, Activity: x.Hello.Activity, IdleMS: x.Hello.IdleMs}
	case *messages.ClientFrame_Publish:
		o.Type, o.jsonSource = "publish", sourceJSON(x.Publish)
	case *messages.ClientFrame_Watch:
		o.Type, o.Add, o.Remove, o.Replace = "watch", x.Watch.Add, x.Watch.Remove, x.Watch.Replace
	case *messages.ClientFrame_WatchGroup:
		r := x.WatchGroup
		o.Type, o.jsonWatchGroup = "watchGroup", &jsonWatchGroup{r.Watch, r.Group, r.Offset, r.Size, r.Availabilities, r.Locations, r.OrOnLeave, r.OnLeave}
	case *messages.ClientFrame_UnwatchGroup:
		o.Type, o.jsonWatchGroup = "unwatchGroup", &jsonWatchGroup{Watch: x.UnwatchGroup.Watch}
	case *messages.ClientFrame_EnterRoom:
		r := x.EnterRoom
		return json.Marshal(jsonRoomRequest{"enterRoom", f.Id, r.Room, r.Size, []byte(r.Data), r.DataAgeMs, r.Typing, r.Listen, r.Grant})
	case *messages.ClientFrame_LeaveRoom:
		return json.Marshal(jsonRoomRequest{Type: "leaveRoom", ID: f.Id, Room: x.LeaveRoom.Room})
	case *messages.ClientFrame_Ack:
		o.Type, o.Seq = "ack", x.Ack.Seq
	case *messages.ClientFrame_Ping:
		o.Type, o.Seq, o.Quiet = "ping", x.Ping.GetSeq(), x.Ping.GetQuiet()
	case *messages.ClientFrame_Activity:
		o.Type, o.Active, o.Asleep = "activity", &x.Activity.Active, x.Activity.Asleep
		o.BackgroundMS = x.Activity.BackgroundMs
	case *messages.ClientFrame_Token:
		o.Type, o.Token = "token", x.Token.Token
	case *messages.ClientFrame_Bye:
		o.Type = "bye"
	default:
		return nil, fmt.Errorf("client: a frame of kind %T has no JSON form", f.Frame)
	}
	return json.Marshal(o)
}

func sourceJSON(p *messages.SourcePublish) *jsonSource {
	s := &jsonSource{
		Source: p.Source, Key: p.Key, User: p.User, Clear: p.Clear,
		Availability: p.Availability, Activity: p.Activity, ShowEnd: p.ShowEnd,
		Parties: p.Call.GetParties(), Presenting: p.Call.GetPresenting(),
		LocationType: p.LocationType, PlaceID: p.PlaceId, IdleMS: p.IdleMs,
		WithoutDevice: p.WithoutDevice, EndsWithDay: p.EndsWithDay, Start: messages.TimeJSON(p.Start), End: messages.TimeJSON(p.End),
		FirstDay: p.FirstDay, LastDay: p.LastDay,
	}
	if p.DurationMs != 0 {
		s.Duration = presence.FormatDuration(time.Duration(p.DurationMs) * time.Millisecond)
	}
	if n := p.Note; n != nil {
		s.Note, s.Pinned, s.Data = &n.Content, n.Pinned, messages.RawJSON(n.Data)
	}
	for _, e := range p.Calendar.GetEntries() {
		s.Entries = append(s.Entries, jsonEntry{
			Kind:  presence.EntryKind(e.Kind).String(),
			Start: jsonTime(e.Start), End: jsonTime(e.End), OpenEnd: e.OpenEnd, Message: e.Message,
		})
	}
	return s
}

func jsonTime(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) }

// jsonIn has the fields of all frames that a server sends.
type jsonIn struct {
	Type            string              `json:"type"`
	ID              uint64              `json:"id"`
	Time            uint64              `json:"time"`
	Endpoint        string              `json:"endpoint"`
	Session         string              `json:"session"`
	URL             string              `json:"url"`
	Resumed         bool                `json:"resumed"`
	Present         bool                `json:"present"`
	Watching        uint32              `json:"watching"`
	User            string              `json:"user"`
	UserName        string              `json:"userName"`
	PingMs          int64               `json:"pingMs"`
	MaxMessage      uint32              `json:"maxMessage"`
	MaxRooms        uint32              `json:"maxRooms"`
	LazyAcks        bool                `json:"lazyAcks"`
	PingAfterMs     int64               `json:"pingAfterMs"`
	IdlePingAfterMs int64               `json:"idlePingAfterMs"`
	Version         string              `json:"version"`
	Refused         []string            `json:"refused"`
	Unknown         []string            `json:"unknown"`
	Users           []string            `json:"users"`
	Code            string              `json:"code"`
	Message         string              `json:"message"`
	RetryAfterMs    int64               `json:"retryAfterMs"`
	AfterMs         int64               `json:"afterMs"`
	DelayMs         int64               `json:"delayMs"`
	Seq             uint64              `json:"seq"`
	Items           []messages.ItemJSON `json:"items"`
	jsonGroup
}

func (jsonCodec) decode(b []byte) (*messages.ServerFrame, error) {
	var in jsonIn
	if err := json.Unmarshal(b, &in); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	f := &messages.ServerFrame{Id: in.ID, Time: in.Time}
	var err error
	switch in.Type {
	case "welcome":
		f.Frame = &messages.ServerFrame_Welcome{Welcome: &messages.Welcome{
			Endpoint: in.Endpoint, Session: in.Session, Url: in.URL, Resumed: in.Resumed,
			User: in.User, UserName: in.UserName, PingMs: in.PingMs, MaxMessage: in.MaxMessage, MaxRooms: in.MaxRooms, LazyAcks: in.LazyAcks,
			PingAfterMs: in.PingAfterMs, IdlePingAfterMs: in.IdlePingAfterMs, Present: in.Present,
		}}
	case "batch":
		batch := &messages.Batch{Seq: in.Seq}
		batch.Items, err = in.items()
		f.Frame = &messages.ServerFrame_Batch{Batch: batch}
	case "group":
		group := &messages.ServerFrame_Group{}
		group.Group, err = in.view()
		f.Frame = group
	case "room": // its members differ from a group's
		var room jsonRoom
		err = decodeJSON(b, &room)
		f.Frame = &messages.ServerFrame_Room{Room: room.view()}
	case "done":
		done := &messages.Done{Refused: in.Refused, Unknown: in.Unknown, Watching: in.Watching}
		done.Version, err = version(in.Version)
		f.Frame = &messages.ServerFrame_Done{Done: done}
	case "error":
		f.Frame = &messages.ServerFrame_Error{Error: &messages.Failure{
			Code: in.Code, Text: in.Message, RetryAfterMs: in.RetryAfterMs, Users: in.Users,
		}}
	case "pong":
		f.Frame = &messages.ServerFrame_Pong{Pong: &messages.Pong{PingAfterMs: in.PingAfterMs}}
	case "notice":
		f.Frame = &messages.ServerFrame_Notice{Notice: &messages.Notice{
			Code: in.Code, AfterMs: in.AfterMs, Url: in.URL, DelayMs: in.DelayMs,
		}}
	default:
		err = fmt.Errorf("%w: a frame of type %.32q", ErrProtocol, in.Type)
	}
	return f, err
}

func (in *jsonIn) items() ([]*messages.PresenceItem, error) {
	out := make([]*messages.PresenceItem, len(in.Items))
	for i := range in.Items {
		it, err := itemOf(&in.Items[i])
		if err != nil {
			return nil, err
		}
		out[i] = it
	}
	return out, nil
}

func itemOf(j *messages.ItemJSON) (*messages.PresenceItem, error) {
	v, err := version(j.Version)
	if err != nil {
		return nil, err
	}
	it := &messages.PresenceItem{
		User: j.User, Version: v, Availability: j.Availability, Activity: j.Activity, Device: j.Device,
		LastActive: millis(j.LastActive), UserName: j.UserName,
	}
	it.OutsideWorkingHours, it.BackAt, it.BackOn = j.OutsideWorkingHours, millis(j.BackAt), j.BackOn
	if o := j.OutOfOffice; o != nil {
		it.OutOfOffice, it.OutOfOfficeMessage = true, o.Message
	}
	if n := j.Note; n != nil {
		it.Note = &messages.Note{
			Content: n.Content, Pinned: n.Pinned, Published: millis(n.Published), Expiry: millis(n.Expiry), Data: string(n.Data),
		}
	}
	if l := j.Location; l != nil {
		it.LocationType, it.LocationSource, it.PlaceId = l.Type, l.Source, l.PlaceID
	}
	return it, nil
}

func version(s string) (uint64, error) {
	if s == "" {
		return 0, nil
	}
	v, err := presence.ParseVersion(s)
	if err != nil {
		return 0, fmt.Errorf("%w: version %.32q", ErrProtocol, s)
	}
	return uint64(v), nil
}

// millis parses an RFC 3339 time into Unix milliseconds. It returns 0 for invalid text, because these times are only
// informational.
func millis(s string) int64 {
	t, err := time.Parse(time.RFC3339Nano, s)
	if err != nil {
		return 0
	}
	return t.UnixMilli()
}
