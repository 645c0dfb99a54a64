package native

import (
	"bytes"
	"encoding/json"

	"rollcall/actors/room"
	"rollcall/gateway/front"
	"rollcall/messages"
)

// The places of the two encodings in a RoomFrame. One goroutine sends all frames of a room, so they need no lock.
const (
	jsonEncoding = iota
	protoEncoding
)

type roomMemberJSON struct {
	User         string            `json:"user"`
	UserName     string            `json:"userName,omitempty"`
	Availability string            `json:"availability"`
	Activity     string            `json:"activity"`
	Data         json.RawMessage   `json:"data,omitempty"`
	Note         messages.NoteJSON `json:"note,omitzero"` // without its text
}

func memberJSON(m *room.Member) roomMemberJSON {
	note := messages.NoteJSON{Data: messages.RawJSON(m.NoteData)}
	return roomMemberJSON{m.User, m.UserName, m.Availability.String(), m.Activity.String(), json.RawMessage(m.Data), note}
}

func (jsonCodec) room(f *room.Frame) []byte {
	if made := f.Encodings[jsonEncoding]; made != nil {
		return made
	}
	frame := struct {
		Type     string           `json:"type"`
		Room     string           `json:"room"`
		Error    *front.ErrorBody `json:"error,omitempty"`
		Complete bool             `json:"complete,omitempty"`
		GraceMS  int64            `json:"graceMs,omitempty"`
		Partial  bool             `json:"partial,omitempty"`
		Total    *int             `json:"total,omitempty"`
		Members  []roomMemberJSON `json:"members,omitempty"`
		Left     []string         `json:"left,omitempty"`
		Typing   []roomMemberJSON `json:"typing,omitempty"`
	}{"room", f.Room, nil, f.Complete, f.Grace.Milliseconds(), f.Partial, &f.Total, convert(f.Members, memberJSON), f.Left, convert(f.Typing, memberJSON)}
	if f.Err != nil {
		frame.Error, frame.Total = new(front.Body(front.Refusal(f.Err))), nil
	}
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false) // escapes would let data grow to six times its limit
	if err := encoder.Encode(frame); err != nil {
		panic(err) // the gateways take only valid JSON as data
	}
	f.Encodings[jsonEncoding] = bytes.TrimSpace(b.Bytes())
	return f.Encodings[jsonEncoding]
}

func memberProto(m *room.Member) *messages.RoomMember {
	return &messages.RoomMember{
		User: m.User, UserName: m.UserName, Availability: m.Availability.String(), Activity: m.Activity.String(), Data: m.Data, NoteData: m.NoteData,
	}
}

func (protoCodec) room(f *room.Frame) []byte {
	if made := f.Encodings[protoEncoding]; made != nil {
		return made
	}
	view := &messages.RoomView{
		Room: f.Room, Complete: f.Complete, GraceMs: f.Grace.Milliseconds(), Partial: f.Partial, Total: uint32(f.Total),
		Members: convert(f.Members, memberProto), Left: f.Left, Typing: convert(f.Typing, memberProto),
	}
	if f.Err != nil {
		e := front.Refusal(f.Err)
		view.Error = &messages.Failure{Code: e.Code, Text: e.Text, RetryAfterMs: e.RetryAfterMS()}
	}
	f.Encodings[protoEncoding] = encoded(&messages.ServerFrame{Frame: &messages.ServerFrame_Room{Room: view}})
	return f.Encodings[protoEncoding]
}

func (f *frame) setEnterRoom(m *messages.EnterRoom) {
	f.Type = typeEnterRoom
	f.roomFields = roomFields{Room: m.GetRoom(), Typing: m.GetTyping(), Listen: m.GetListen(), Grant: m.GetGrant()}
	f.Data = json.RawMessage(m.GetData())
	if m != nil {
		f.DataAgeMS = m.DataAgeMs
	}
	if m != nil && m.Size != nil {
		f.Size = new(int(m.GetSize()))
	}
}
