package write_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"rollcall/actors/write"
	"rollcall/messages"
	"rollcall/presence"
)

func TestLocalAndRemoteOwnersReceiveTheSamePublish(t *testing.T) {
	out := write.Outgoing{
		Publish: write.Publish{Device: "phone", Received: time.Unix(5, 6)},
		Origin:  write.Origin{Gateway: "n1#1", Attached: 7, Again: true, Known: presence.Stamp{Version: 9, Node: 10}},
	}
	var everyRune strings.Builder // includes the characters that stand for line breaks on the wire
	for c := range rune(0x10000) {
		everyRune.WriteRune(c)
	}
	for _, v := range []presence.Value{
		nil,
		presence.Session{Availability: presence.Busy, Activity: presence.ActInACall, Leased: true, LastActive: 3, Known: 2},
		presence.Preferred{Availability: presence.Away, Activity: presence.ActAway},
		presence.Note{Content: everyRune.String(), Pinned: true},
		presence.Calendar{Entries: []presence.Entry{{Start: 1, End: 2, Message: everyRune.String()}}},
		presence.Call{Parties: 2},
		presence.Location{},
		presence.Location{PlaceID: "hall"},
		presence.Block{},
	} {
		out.Mutations = []presence.Mutation{{Op: presence.Put, Key: "k", Value: v, Expires: 4, MustExist: true, IdleAfter: time.Minute, Repeat: true}}
		local := out.Message(write.FromStamp(presence.Stamp{Version: 11, Node: 12})).(*write.Message)
		sent := *local
		sent.Mutations = out.Mutations
		for _, m := range []*write.Message{local, &sent} {
			if remote, err := write.FromWire(m.Wire().(*messages.Publish)); err != nil || !reflect.DeepEqual(local, remote) {
				t.Errorf("a publish of a %T arrives differently at another node (error: %v)", v, err)
			}
		}
	}
}
