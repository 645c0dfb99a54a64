package client

import (
	"encoding/json"
	"time"

	"rollcall/internal/limit"
	"rollcall/messages"
)

// roomRate is the rate at which the frames of rooms are sent. The node takes 20 a second, together with watches.
var roomRate = limit.Rate{Count: 15, Per: time.Second, Burst: 10}

// roomBurst counts the frames of rooms that a node exempts from roomRate.
type roomBurst struct {
	most   uint32 // the node's limit of rooms
	bucket limit.Bucket
}

// exempt reports whether k may be sent at once, and counts it if so.
func (s *roomBurst) exempt(k *call, now time.Time) bool {
	if !k.aboutRoom() {
		return false
	}
	ok, _ := s.bucket.Take(now, limit.Rate{Count: int(s.most), Per: 6 * time.Second, Burst: 2 * int(s.most)}) // the node needs 5 s
	return ok
}

// aboutRoom reports whether k enters or leaves a room.
func (k *call) aboutRoom() bool { return k.room != nil || k.frame.GetLeaveRoom() != nil }

// jsonRoomRequest is the frame enterRoom or leaveRoom.
type jsonRoomRequest struct {
	Type      string          `json:"type"`
	ID        uint64          `json:"id,omitempty"`
	Room      string          `json:"room"`
	Size      *uint32         `json:"size,omitempty"`
	Data      json.RawMessage `json:"data,omitempty"`
	DataAgeMs *int64          `json:"dataAgeMs,omitempty"`
	Typing    bool            `json:"typing,omitempty"`
	Listen    bool            `json:"listen,omitempty"`
	Grant     string          `json:"grant,omitempty"`
}

// jsonRoom is the frame room, or the answer to a read.
type jsonRoom struct {
	Room              string
	Error             *jsonError
	Complete, Partial bool
	GraceMs           int64
	Total             uint32
	Members, Typing   []jsonRoomMember
	Left              []string
}

type jsonRoomMember struct {
	User, UserName, Availability, Activity string
	Data                                   json.RawMessage
	Note                                   struct{ Data messages.RawJSON }
}

func (x *jsonRoomMember) message() *messages.RoomMember {
	return &messages.RoomMember{
		User: x.User, UserName: x.UserName, Availability: x.Availability, Activity: x.Activity, Data: string(x.Data), NoteData: string(x.Note.Data),
	}
}

func (j *jsonRoom) view() *messages.RoomView {
	members := func(list []jsonRoomMember) (all []*messages.RoomMember) {
		for _, x := range list {
			all = append(all, x.message())
		}
		return all
	}
	m := &messages.RoomView{
		Room: j.Room, Complete: j.Complete, GraceMs: j.GraceMs, Partial: j.Partial, Total: j.Total,
		Members: members(j.Members), Left: j.Left, Typing: members(j.Typing),
	}
	if e := j.Error; e != nil {
		m.Error = &messages.Failure{Code: e.Code, Text: e.Message, RetryAfterMs: e.RetryAfterMs}
	}
	return m
}
