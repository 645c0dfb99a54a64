package native_test

import (
	"context"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/proto"

	"rollcall/actors/online"
	"rollcall/cluster/topology"
	"rollcall/directory"
	"rollcall/gateway/auth/devissuer"
	"rollcall/gateway/front"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/test/nodetest/inprocess"
	"rollcall/test/testkit"
)

// screen is a client in either encoding. It reads all the time, and so answers the node's pings.
type screen struct {
	t      *testing.T
	ws     *websocket.Conn
	binary bool

	mu    sync.Mutex
	shown shown
}

// shown is what a screen has got.
type shown struct {
	watched     string // the availability of the watched user
	busy        int    // the count in the group
	groups      int    // frames
	pongs       int
	refusals    int
	answers     int
	pingAfterMs int64 // of the last pong
}

func inBothEncodings(t *testing.T, test func(t *testing.T, n *clocked, binary bool)) {
	t.Helper()
	testkit.Slow(t)
	t.Parallel()
	for name, binary := range map[string]bool{"json": false, "proto": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, startClocked(t, front.Limits{}), binary)
		})
	}
}

func openScreen(t *testing.T, n *clocked, login string, binary bool) *screen {
	t.Helper()
	protocol := "rollcall.v1.json"
	if binary {
		protocol = "rollcall.v1.proto"
	}
	s := &screen{t: t, ws: dial(t, n.Node, protocol), binary: binary}
	var reading sync.WaitGroup
	reading.Go(s.readAll)
	t.Cleanup(func() {
		_ = s.ws.CloseNow() // ends the reading
		reading.Wait()
	})
	token := n.User(t, login)
	s.send(map[string]any{"type": "hello", "token": token, "endpoint": "e", "device": "Web"},
		&messages.ClientFrame{Frame: &messages.ClientFrame_Hello{Hello: &messages.Hello{Token: token, Endpoint: "e", Device: "Web"}}})
	return s
}

// send sends one of two forms of a frame.
func (s *screen) send(text map[string]any, binary *messages.ClientFrame) {
	kind := websocket.MessageText
	b, _ := json.Marshal(text) // plain values cannot fail to encode
	if s.binary {
		kind = websocket.MessageBinary
		b, _ = proto.Marshal(binary) // likewise
	}
	_ = s.ws.Write(context.Background(), kind, b) // the test misses the answer
}

func (s *screen) readAll() {
	for {
		_, b, err := s.ws.Read(context.Background())
		if err != nil {
			return
		}
		m, err := s.decode(b)
		if err != nil {
			s.t.Error(err)
		}
		if m.Type == "batch" {
			s.send(map[string]any{"type": "ack", "seq": m.Seq}, &messages.ClientFrame{Frame: &messages.ClientFrame_Ack{Ack: &messages.Ack{Seq: m.Seq}}})
		}
		s.show(&m)
	}
}

func (s *screen) decode(b []byte) (m message, err error) {
	if !s.binary {
		err = json.Unmarshal(b, &m)
		return m, err
	}
	var f messages.ServerFrame
	err = proto.Unmarshal(b, &f)
	switch x := f.Frame.(type) {
	case *messages.ServerFrame_Batch:
		m.Type, m.Seq = "batch", x.Batch.Seq
		for _, it := range x.Batch.Items {
			m.Items = append(m.Items, messages.ItemJSON{Availability: it.Availability})
		}
	case *messages.ServerFrame_Group:
		m.Type, m.Counts = "group", map[string]int{"Busy": int(x.Group.Counts["Busy"])}
	case *messages.ServerFrame_Pong:
		m.Type, m.PingMS = "pong", x.Pong.PingAfterMs
	case *messages.ServerFrame_Done:
		m.Type = "done"
	case *messages.ServerFrame_Error:
		m.Type = "error"
	}
	return m, err
}

func (s *screen) show(m *message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch m.Type {
	case "batch":
		for _, it := range m.Items {
			s.shown.watched = it.Availability
		}
	case "group":
		s.shown.groups++
		s.shown.busy = m.Counts["Busy"]
	case "pong":
		s.shown.pongs++
		s.shown.pingAfterMs = m.PingMS
	case "done":
		s.shown.answers++
	case "error":
		s.shown.refusals++
	}
}

func (s *screen) now() shown {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.shown
}

func (s *screen) await(what string, holds func(shown) bool) {
	s.t.Helper()
	testkit.Eventually(s.t, what, func() bool { return holds(s.now()) })
}

// ping returns what the screen shows once the ping is answered or refused.
func (s *screen) ping(quiet bool) shown {
	s.t.Helper()
	before := s.now()
	s.send(map[string]any{"type": "ping", "quiet": quiet}, &messages.ClientFrame{Frame: &messages.ClientFrame_Ping{Ping: &messages.Ping{Quiet: quiet}}})
	s.await("the ping is answered", func(x shown) bool { return x.pongs+x.refusals > before.pongs+before.refusals })
	return s.now()
}

// watchAlice watches her by herself and in a group.
func (s *screen) watchAlice() {
	s.t.Helper()
	users := []string{inprocess.MRI(s.t, "alice")}
	s.send(map[string]any{"type": "watch", "id": 1, "add": users},
		&messages.ClientFrame{Id: 1, Frame: &messages.ClientFrame_Watch{Watch: &messages.WatchRequest{Add: users}}})
	s.send(map[string]any{"type": "watchGroup", "id": 2, "watch": "a", "group": "*"},
		&messages.ClientFrame{Id: 2, Frame: &messages.ClientFrame_WatchGroup{WatchGroup: &messages.WatchGroup{Watch: "a", Group: "*"}}})
	s.await("the first states have come", func(x shown) bool { return x.answers == 2 && x.watched == "Available" && x.groups > 0 })
}

func showsBusy(x shown) bool { return x.watched == "Busy" && x.busy == 1 }

// withHeldChange returns a quiet screen from which the node holds back that Alice has become busy.
func withHeldChange(t *testing.T, n *clocked, binary bool) *screen {
	t.Helper()
	person := directory.Person{User: presence.UserID{Tenant: devissuer.HomeTenant, MRI: inprocess.MRI(t, "alice")}, Source: directory.CSV}
	_, err := n.Front.Directory.Apply(t.Context(), devissuer.HomeTenant, directory.Change{People: []directory.Person{person}})
	testkit.Must(t, err)
	alice := connect(t, n.Node, "alice", "e")
	alice.publish(1, "Available", "Available")
	looking, quiet := openScreen(t, n, "carol", binary), openScreen(t, n, "bob", binary)
	quiet.ping(true)
	looking.watchAlice()
	quiet.watchAlice()
	time.Sleep(300 * time.Millisecond) // the groups follow the last pong at their next tick

	alice.publish(2, "Busy", "Busy")
	looking.await("the screen that is looked at has the change", showsBusy)
	time.Sleep(300 * time.Millisecond)
	if x := quiet.now(); x.watched != "Available" || x.busy != 0 {
		t.Fatalf("the quiet screen has got %+v", x)
	}
	return quiet
}

func TestHeldChangesComeWhenTheClientLooksAgain(t *testing.T) {
	inBothEncodings(t, func(t *testing.T, n *clocked, binary bool) {
		s := withHeldChange(t, n, binary)
		if x := s.ping(false); x.watched != "Busy" || x.pingAfterMs != 0 {
			t.Errorf("with the pong it has %+v", x)
		}
		s.await("the group is current", showsBusy)
	})
}

func TestLookingAgainIsNotRefusedWhenTheFrameRateIsUsedUp(t *testing.T) {
	inBothEncodings(t, func(t *testing.T, n *clocked, binary bool) {
		s := withHeldChange(t, n, binary)
		n.stop()
		for before := s.now(); before.refusals == 0; before = s.now() {
			// The held changes do not leave with the answer to this frame.
			s.send(map[string]any{"type": "unwatchGroup", "id": 3, "watch": "none"},
				&messages.ClientFrame{Id: 3, Frame: &messages.ClientFrame_UnwatchGroup{UnwatchGroup: &messages.UnwatchGroup{Watch: "none"}}})
			s.await("the frame is answered", func(x shown) bool { return x != before })
		}
		if x := s.ping(true); x.watched != "Available" || x.pongs != 1 {
			t.Fatalf("after a ping above the rate it has %+v", x)
		}
		s.ping(false)
		s.await("the screen is current", showsBusy)
	})
}

func TestHeldChangesComeWithTheHeartbeat(t *testing.T) {
	inBothEncodings(t, func(t *testing.T, n *clocked, binary bool) {
		s := withHeldChange(t, n, binary)
		n.pass(online.QuietTime + time.Second)
		s.await("the screen is current, and need not ping", func(x shown) bool { return showsBusy(x) && x.pingAfterMs == 27_000 })
	})
}

// resting returns a quiet screen that need not ping.
func resting(t *testing.T, n *clocked, binary bool) *screen {
	t.Helper()
	s := openScreen(t, n, "bob", binary)
	s.ping(true)
	n.pass(online.AnswerTime)
	if x := s.ping(true); x.pingAfterMs != 27_000 {
		t.Fatalf("it has got %+v", x)
	}
	return s
}

func TestAQuietClientPingsWhileItIsInARoom(t *testing.T) {
	inBothEncodings(t, func(t *testing.T, n *clocked, binary bool) {
		s := resting(t, n, binary)
		s.send(map[string]any{"type": "enterRoom", "id": 1, "room": "r"},
			&messages.ClientFrame{Id: 1, Frame: &messages.ClientFrame_EnterRoom{EnterRoom: &messages.EnterRoom{Room: "r"}}})
		s.await("a pong ends the rest", func(x shown) bool { return x.pingAfterMs == 0 })
		if x := s.ping(true); x.pingAfterMs != 0 {
			t.Errorf("in the room it has got %+v", x)
		}

		s.send(map[string]any{"type": "leaveRoom", "id": 2, "room": "r"},
			&messages.ClientFrame{Id: 2, Frame: &messages.ClientFrame_LeaveRoom{LeaveRoom: &messages.LeaveRoom{Room: "r"}}})
		if x := s.ping(true); x.pingAfterMs == 0 {
			t.Errorf("after leaving it has got %+v", x)
		}
	})
}

// silentLinks lead to members that never answer.
type silentLinks struct{}

func (silentLinks) Send(string, *messages.Routed) error   { return nil }
func (silentLinks) Return(string, *messages.Routed) error { return nil }
func (silentLinks) Notify(string, *messages.Notify) error { return nil }

func TestAQuietClientPingsWhileAMemberHasAnOlderProtocol(t *testing.T) {
	inBothEncodings(t, func(t *testing.T, n *clocked, binary bool) {
		cluster := n.Front.Actors.Cluster()
		cluster.Connect(silentLinks{})
		s := resting(t, n, binary)
		n.stop() // no heartbeat comes
		self := cluster.Table().Members[0]
		for _, protocol := range []uint32{topology.QuietProtocol - 1, topology.QuietProtocol} {
			cluster.SetMembers([]topology.Member{self, {ID: "other", Incarnation: 1, Roles: topology.Gateway, Protocol: protocol}})
			if protocol < topology.QuietProtocol {
				s.await("it is told to ping again", func(x shown) bool { return x.pingAfterMs == 0 })
			}
			if x := s.ping(true); x.refusals > 0 || (x.pingAfterMs == 0) != (protocol < topology.QuietProtocol) {
				t.Errorf("beside a member with the protocol %d it has got %+v", protocol, x)
			}
		}
	})
}
