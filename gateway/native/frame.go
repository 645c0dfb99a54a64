package native

import (
	"fmt"
	"strings"
	"time"

	"rollcall/actors/endpoint"
	"rollcall/actors/env"
	"rollcall/actors/group"
	"rollcall/actors/room"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/gateway/wsconn"
	"rollcall/messages"
	"rollcall/presence"
)

// The types of frames that clients send.
const (
	typeHello    = "hello"
	typePublish  = "publish"
	typeWatch    = "watch"
	typeUnwatch  = "unwatch"
	typeAck      = "ack"
	typeActivity = "activity"
	typeToken    = "token"
	typePing     = "ping"
	typeBye      = "bye"

	typeWatchGroup   = "watchGroup"
	typeUnwatchGroup = "unwatchGroup"
	typeEnterRoom    = "enterRoom"
	typeLeaveRoom    = "leaveRoom"
)

// frame is a decoded client frame of any type. Only the fields that belong to its Type are used.
type frame struct {
	Type         string   `json:"type"`
	ID           uint64   `json:"id"`
	Token        string   `json:"token"`
	Endpoint     string   `json:"endpoint"`
	Device       string   `json:"device"`
	Session      string   `json:"session"`
	Ack          uint64   `json:"ack"`
	LazyAcks     bool     `json:"lazyAcks"`
	Unstored     bool     `json:"unstoredList"`
	Movable      bool     `json:"movable"`
	Notices      bool     `json:"changeNotices"`
	WatchList    []string `json:"watchList"`
	Seq          uint64   `json:"seq"`
	Add          []string `json:"add"`
	Remove       []string `json:"remove"`
	Users        []string `json:"users"`
	Replace      bool     `json:"replace"`
	Active       *bool    `json:"active"`
	Asleep       bool     `json:"asleep"`
	BackgroundMS int64    `json:"backgroundMs"`
	Quiet        bool     `json:"quiet"`
	SentAt       uint64   `json:"sentAt"`
	front.Source
	groupFields
	roomFields

	misspelled error // set if the frame has a misspelled or misplaced field name
}

// Fields returns the names of the JSON fields that the frame's type uses.
func (f *frame) Fields() []string {
	var own string
	switch f.Type {
	case typePublish:
		return append(f.Source.Fields(), "type", "id", "sentAt")
	case typeHello:
		own = "token endpoint device session ack lazyAcks unstoredList movable changeNotices availability activity idleMs watchList"
	case typeWatch:
		own = "add remove replace"
		if f.WatchList != nil {
			own = "watchList"
		}
	case typeUnwatch:
		own = "users"
	case typeWatchGroup:
		own = "watch group offset size availabilities locations orOnLeave onLeave"
	case typeUnwatchGroup:
		own = "watch"
	case typeEnterRoom:
		own = "room size data dataAgeMs typing listen grant"
	case typeLeaveRoom:
		own = "room"
	case typeAck:
		own = "seq"
	case typePing:
		own = "seq quiet"
	case typeActivity:
		own = "active asleep backgroundMs"
	case typeToken:
		own = "token"
	}
	return append(strings.Fields(own), "type", "id", "sentAt")
}

// reportsUse reports whether an activity frame says that the user is active.
func (f *frame) reportsUse() bool {
	return !f.Asleep && f.BackgroundMS == 0 && (f.Active == nil || *f.Active)
}

// swapped returns an error if the client seems to have used the wrong name for a field. That is the case if the
// expected field is missing and the frame has a field of another frame type instead, or if a watch or unwatch has an
// unknown field and would change nothing.
func (f *frame) swapped() error {
	for _, w := range []struct {
		kind, own    string
		lacks, wrong bool
		other        string
	}{
		{typeWatch, "add", f.Add == nil && f.Remove == nil, f.Users != nil, "users"},
		{typeUnwatch, "users", f.Users == nil, f.Remove != nil, "remove"},
		{typeUnwatch, "users", f.Users == nil, f.Add != nil, "add"},
		{typeAck, "seq", f.Seq == 0, f.Ack != 0, "ack"},
		{typeHello, "ack", f.Ack == 0, f.Seq != 0, "seq"},
	} {
		if w.kind == f.Type && w.lacks && w.wrong {
			return messages.ErrBadRequest.With(fmt.Sprintf("%s: no such field in %s, it is called %q there", w.other, w.kind, w.own))
		}
	}
	switch {
	case f.Type == typeWatch && f.Add == nil && f.Remove == nil && f.WatchList == nil:
		return f.Lost("add")
	case f.Type == typeUnwatch && f.Users == nil:
		return f.Lost("users")
	}
	return nil
}

// welcome is the answer to a hello.
type welcome struct {
	Endpoint   string `json:"endpoint"`
	Session    string `json:"session"`
	URL        string `json:"url"`
	Resumed    bool   `json:"resumed"`
	Watching   int    `json:"watching"`
	User       string `json:"user"`
	UserName   string `json:"userName,omitempty"`
	PingMS     int64  `json:"pingMs"`
	MaxMessage int    `json:"maxMessage"`
	WatchRate  int    `json:"watchRate,omitempty"` // WebSocket only: watch frames per second that are exempt from the frame rate limit
	LazyAcks   bool   `json:"lazyAcks,omitempty"`
	Time       uint64 `json:"time"`

	// These are only for a WebSocket.
	MaxRooms        int   `json:"maxRooms,omitempty"`
	Unstored        bool  `json:"unstoredList,omitempty"`
	Present         bool  `json:"present,omitempty"`
	PingAfterMS     int64 `json:"pingAfterMs,omitempty"`
	IdlePingAfterMS int64 `json:"idlePingAfterMs,omitempty"`
}

// maxMessage is the maximum size of a client's message, in bytes.
const maxMessage = 16 << 10

// maxTokenMessage leaves room for the largest token in a hello, token or enterRoom frame.
const maxTokenMessage = auth.MaxToken + 1<<10

// maxListMessage leaves room for a full watch list.
const maxListMessage = 64 << 10

// maxSize returns the most bytes that the frame may have.
func (f *frame) maxSize() int {
	switch {
	case (f.Type == typeHello || f.Type == typeWatch) && len(f.WatchList) > 0:
		return maxListMessage
	case f.Type == typeHello, f.Type == typeToken, f.Type == typeEnterRoom:
		return maxTokenMessage
	}
	return maxMessage
}

// notice warns the client that the connection is about to end. URL and DelayMS specify where and when to reconnect. An
// empty URL means the current address.
type notice struct {
	Code    string `json:"code"`
	AfterMS int64  `json:"afterMs"`
	URL     string `json:"url,omitempty"`
	DelayMS int64  `json:"delayMs,omitempty"`
}

func expiringIn(d time.Duration) notice {
	return notice{Code: "token_expiring", AfterMS: d.Milliseconds()}
}

func goingAway(h endpoint.Hint) notice {
	return notice{Code: messages.ErrClosing.Code, URL: h.URL, DelayMS: h.Delay.Milliseconds()}
}

// codec is an encoding of the protocol, JSON or protobuf. Each encoding method appends a whole frame to b. now is the
// cluster's time in Unix microseconds, and is omitted from the frame if it is 0.
type codec interface {
	op() wsconn.Op
	pingSize() int // of a ping or an acknowledgement with the sequence numbers of a day
	decode(payload []byte, into *frame) error
	welcome(b []byte, w *welcome) []byte
	batch(b []byte, seq uint64, viewer presence.TenantID, updates []*endpoint.Update) []byte
	done(b []byte, id, now uint64, a *endpoint.Answer, r remarks) []byte
	failure(b []byte, id, now uint64, e *messages.Error, users ...string) []byte
	notice(b []byte, n notice) []byte
	changed(b []byte, kinds []string) []byte
	pong(b []byte, pingAfter time.Duration) []byte
	member(p *messages.PersonJSON, s *presence.State) []byte // encodes one member, for inclusion in a group frame
	group(b []byte, f *group.Frame) []byte
	room(f *room.Frame) []byte // returns the whole frame, which all its receivers share
}

func newWelcome(f *front.Front, k endpoint.EndpointKey, a *endpoint.Attached, userName string) *welcome {
	return &welcome{
		Endpoint: k.ID, Session: a.Session, URL: a.Address.URL(f.Base), Resumed: a.Resumed, Watching: a.Watching,
		User: k.User.MRI, UserName: userName, PingMS: env.PingEvery.Milliseconds(), MaxMessage: maxMessage, LazyAcks: a.LazyAcks,
		Time: uint64(f.Actors.ClusterTime().UnixMicro()),
	}
}
