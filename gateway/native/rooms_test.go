package native_test

import (
	"fmt"
	"strings"
	"testing"
)

func (c *client) askRoom(fields map[string]any) message {
	c.t.Helper()
	fields["type"], fields["id"] = "enterRoom", 1
	c.send(fields)
	return c.answer(1)
}

func crossRooms(t *testing.T, n *clocked) {
	c := connect(t, n.Node, "bob", "e")
	for i := range 129 {
		if m := c.askRoom(map[string]any{"room": fmt.Sprint(i)}); (m.Code == "subscription_limit") != (i == 128) {
			t.Fatalf("room %d: %+v", i+1, m)
		}
	}
}

func crossRoomRate(t *testing.T, n *clocked) {
	n.stop()
	c := connect(t, n.Node, "bob", "e") // the hello is the first of 30 frames
	leave := map[string]any{"type": "leaveRoom", "id": 1, "room": "r"}
	for i := range 256 + 20 + 29 {
		if c.send(leave); c.answer(1).Code != "" {
			t.Fatalf("frame %d is refused", i+1)
		}
	}
	c.send(leave)
	c.refused("rate_limited")
}

func crossRoomEntry(t *testing.T, n *clocked) {
	c := connect(t, n.Node, "bob", "e")
	for more := range 2 {
		for _, fields := range []map[string]any{
			{"room": strings.Repeat("r", 128+more)},
			{"room": "r", "size": 200 + more},
			{"room": "r", "data": []string{strings.Repeat("d", 252+more)}},
		} {
			if m := c.askRoom(fields); (m.Code == "bad_request") != (more == 1) {
				t.Errorf("%v: %+v", fields, m)
			}
		}
	}
}
