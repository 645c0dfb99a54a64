package run

import (
	"cmp"
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"

	"rollcall/load/socket"
	"rollcall/messages"
)

// fakeNode speaks the protocol and misbehaves in the ways that a test configures.
type fakeNode struct {
	*httptest.Server
	t *testing.T

	mu      sync.Mutex
	version uint64
	states  map[string]*messages.PresenceItem
	peers   map[*peer]bool
	// faulty, if set, returns the items to send in place of the n-th delivery. Returning nil drops it.
	faulty func(n int, it *messages.PresenceItem) []*messages.PresenceItem
	sent   int
	// refuse selects the publishes that get an error, and mute those that get no response.
	refuse, mute func(n int) bool
	published    int
	code         string // the error code of refusals; publish_rate if empty
	// kept is a watch list left by another test. Every device has it until it sends its own.
	kept []string
	// welcomed is called for each connection after its welcome.
	welcomed func(p *peer)
	// pingAfterMs is announced in the welcome, and pinged decides whether a ping gets a pong.
	pingAfterMs   int64
	pinged        func(*messages.Ping) bool
	restMs        int64                // the pingAfterMs of the pongs
	loudPublishes int                  // those of devices whose last ping was not quiet
	active        map[string]bool      // users who have reported input
	idle          []int64              // the idle times in publishes, in ms
	renewed       []string             // the tokens received in renewals
	left          map[string]time.Time // when a user's last connection ended
	clock         uint64               // the time in the welcome
	deafToHellos  bool                 // the state in a hello is not published
	hellos        []*messages.Hello
	dates         []uint64 // the times in all writes
}

// peer is a connection; its fields are guarded by the node's mu.
type peer struct {
	ws      *websocket.Conn
	user    string
	watches map[string]bool
	seq     uint64
	quiet   bool
}

func newFake(t *testing.T) *fakeNode {
	n := &fakeNode{t: t, states: map[string]*messages.PresenceItem{}, peers: map[*peer]bool{}, left: map[string]time.Time{}}
	n.active = map[string]bool{}
	n.Server = httptest.NewServer(http.HandlerFunc(n.serve))
	t.Cleanup(n.Close)
	return n
}

func (n *fakeNode) serve(w http.ResponseWriter, r *http.Request) {
	ws, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{socket.Subprotocol}})
	if err != nil {
		return
	}
	p := &peer{ws: ws, watches: map[string]bool{}}
	defer func() {
		n.mu.Lock()
		delete(n.peers, p)
		n.left[p.user] = time.Now()
		n.mu.Unlock()
		_ = ws.CloseNow()
	}()
	for {
		_, b, err := ws.Read(context.Background())
		if err != nil {
			return
		}
		var f messages.ClientFrame
		if err := f.UnmarshalVT(b); err != nil {
			n.t.Error(err)
			return
		}
		n.mu.Lock()
		n.handle(p, &f)
		n.mu.Unlock()
	}
}

func (n *fakeNode) handle(p *peer, f *messages.ClientFrame) {
	if f.GetPublish() != nil || f.GetWatch() != nil || f.GetBye() != nil {
		n.dates = append(n.dates, f.SentAt)
	}
	switch x := f.Frame.(type) {
	case *messages.ClientFrame_Hello:
		p.user = x.Hello.Token // the test's tokens are the users' names
		n.peers[p] = true
		n.send(p, &messages.ServerFrame{Time: n.clock, Frame: &messages.ServerFrame_Welcome{Welcome: &messages.Welcome{
			Session: "s-" + p.user + x.Hello.Endpoint, Watching: uint32(len(n.kept)), PingAfterMs: n.pingAfterMs, LazyAcks: n.pingAfterMs > 0,
			Present: x.Hello.Availability != "",
		}}})
		n.takeWishes(p, x.Hello)
		if n.welcomed != nil {
			n.welcomed(p)
		}
	case *messages.ClientFrame_Ping:
		p.quiet = x.Ping.Quiet
		if n.pinged(x.Ping) {
			n.send(p, &messages.ServerFrame{Frame: &messages.ServerFrame_Pong{Pong: &messages.Pong{PingAfterMs: n.restMs}}})
		}
	case *messages.ClientFrame_Activity:
		n.active[p.user] = x.Activity.Active
		if x.Activity.BackgroundMs > 0 {
			n.publish(p, f.Id, &messages.SourcePublish{Availability: "Away", Activity: "Away"})
		}
	case *messages.ClientFrame_Token:
		n.renewed = append(n.renewed, x.Token.Token)
		n.send(p, &messages.ServerFrame{Id: f.Id, Frame: &messages.ServerFrame_Done{Done: &messages.Done{}}})
	case *messages.ClientFrame_Watch:
		var items []*messages.PresenceItem
		for _, u := range x.Watch.Add {
			p.watches[u] = true
			items = append(items, n.state(u))
		}
		n.send(p, &messages.ServerFrame{Id: f.Id, Frame: &messages.ServerFrame_Done{Done: &messages.Done{Watching: uint32(len(p.watches))}}})
		n.batch(p, items)
	case *messages.ClientFrame_Publish:
		n.publish(p, f.Id, x.Publish)
	}
}

func (n *fakeNode) takeWishes(p *peer, h *messages.Hello) {
	n.hellos = append(n.hellos, h)
	if h.Availability != "" && !n.deafToHellos {
		n.publish(p, 0, &messages.SourcePublish{Availability: h.Availability, Activity: h.Activity})
	}
	if h.WatchList != nil {
		n.handle(p, &messages.ClientFrame{Frame: &messages.ClientFrame_Watch{Watch: &messages.WatchRequest{Add: h.WatchList.Users}}})
	}
}

func (n *fakeNode) state(user string) *messages.PresenceItem {
	if n.states[user] == nil {
		n.states[user] = &messages.PresenceItem{User: user, Version: 1, Availability: "Offline"}
	}
	return n.states[user]
}

func (n *fakeNode) publish(p *peer, id uint64, s *messages.SourcePublish) {
	n.published++
	if !p.quiet {
		n.loudPublishes++
	}
	if s.IdleMs != nil {
		n.idle = append(n.idle, *s.IdleMs)
	}
	if n.refuse != nil && n.refuse(n.published) {
		n.send(p, &messages.ServerFrame{Id: id, Frame: &messages.ServerFrame_Error{Error: &messages.Failure{Code: cmp.Or(n.code, "publish_rate")}}})
		return
	}
	n.version += 10
	n.states[p.user] = &messages.PresenceItem{User: p.user, Version: 100 + n.version, Availability: s.Availability, Activity: s.Activity}
	for q := range n.peers {
		if !q.watches[p.user] {
			continue
		}
		items := []*messages.PresenceItem{n.states[p.user]}
		if n.sent++; n.faulty != nil {
			items = n.faulty(n.sent, items[0])
		}
		for _, it := range items {
			n.batch(q, []*messages.PresenceItem{it})
		}
	}
	if n.mute == nil || !n.mute(n.published) {
		n.send(p, &messages.ServerFrame{Id: id, Frame: &messages.ServerFrame_Done{Done: &messages.Done{Version: 100 + n.version}}})
	}
}

func (n *fakeNode) batch(p *peer, items []*messages.PresenceItem) {
	if len(items) > 0 {
		p.seq++
		n.send(p, &messages.ServerFrame{Frame: &messages.ServerFrame_Batch{Batch: &messages.Batch{Seq: p.seq, Items: items}}})
	}
}

func (n *fakeNode) send(p *peer, f *messages.ServerFrame) {
	b, err := f.MarshalVT()
	if err != nil {
		n.t.Error(err)
	}
	_ = p.ws.Write(context.Background(), websocket.MessageBinary, b) // the client may have disconnected
}
