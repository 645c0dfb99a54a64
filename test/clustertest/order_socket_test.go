package clustertest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/coder/websocket"

	"rollcall/test/testkit"
)

const (
	orderEndpoint   = "desk"
	closeSuperseded = 4409
)

var (
	deviceView = stateView(appStates)
	// listView reads a watch list, whose value is its length.
	listView = valueView{
		values: 5, takesOver: true,
		shows: func(_ *orderWriter, value int) string { return strconv.Itoa(value) + " watched" },
		read: func(ctx context.Context, w *orderWriter, n *node) (string, error) {
			s, err := openStream(ctx, w.http, n.url(""), w.token, orderEndpoint)
			if err != nil {
				return "", err
			}
			defer s.close()
			count, err := s.refresh(ctx)
			return strconv.Itoa(count) + " watched", err
		},
	}
)

var socketKinds = []*valueKind{
	{name: "socket device state", valueView: deviceView, write: sendState, connects: true, leased: true, noClear: true, bursts: true},
	{name: "socket activity", valueView: deviceView, write: sendState, connects: true, leased: true, noClear: true, opening: []int{touched}},
	{name: "socket state and bye", valueView: deviceView, write: sendState, connects: true, leased: true, clearName: "bye"},
	{name: "socket bye and state", valueView: deviceView, write: sendState, connects: true, leased: true, clearName: "bye", opening: []int{cleared}},
	{name: "socket hello", valueView: deviceView, write: sendState, connects: true, leased: true, noClear: true, silent: true},
	backgroundKind(valueKind{name: "socket background and state"}, backgroundFirst),
	backgroundKind(valueKind{name: "socket state and background"}, backgroundLast),
	backgroundKind(valueKind{name: "socket state in the hello and background", wishes: true, silent: true}, backgroundLast),
	{name: "device state by HTTP, socket at the node", valueView: deviceView, write: postState(true), connects: true, leased: true, noClear: true},
	{name: "device state by HTTP, socket elsewhere", valueView: deviceView, write: postState(false), connects: true, leased: true, noClear: true},
	{name: "socket note", valueView: noteView, write: sendNote, connects: true},
	{name: "socket watch list", valueView: listView, write: sendList, connects: true, noClear: true, bursts: true},
	{name: "socket bye and watch list", valueView: listView, write: sendList, connects: true, clearName: "bye", opening: []int{cleared}},
}

func sendState(ctx context.Context, w *orderWriter, value int) error {
	switch value {
	case touched:
		return w.ask(ctx, object{"type": "activity", "active": true})
	case cleared:
		return w.signOut(ctx)
	}
	return w.ask(ctx, object{"type": "publish", "source": "client", "availability": appStates[value][0], "activity": appStates[value][1]})
}

// A script's steps mostly count up from 2, and the first is the one that a fault delays.
var (
	inBackground    = statePair{"Away", "Away"}
	backgroundFirst = []statePair{appStates[0], appStates[1], inBackground, appStates[2], appStates[4], appStates[5]}
	backgroundLast  = []statePair{appStates[0], appStates[1], appStates[2], inBackground, inBackground, inBackground}
)

// backgroundKind completes the kind of a device that has the given states.
func backgroundKind(k valueKind, states []statePair) *valueKind {
	k.valueView = stateView(states)
	k.connects, k.leased, k.noClear, k.pockets = true, true, true, true
	k.write = func(ctx context.Context, w *orderWriter, value int) error {
		state := states[value]
		if state == inBackground {
			defer w.hangUp()
			w.wish = nil
			return w.ask(ctx, object{"type": "activity", "asleep": true, "backgroundMs": time.Hour.Milliseconds()})
		}
		if k.wishes {
			w.wish = object{"availability": state[0], "activity": state[1]}
		}
		return w.ask(ctx, object{"type": "publish", "source": "client", "availability": state[0], "activity": state[1]})
	}
	return &k
}

// postState publishes a device's state at another node than that of its socket, which forwards it. Most writers
// begin at the victim of a fault, so socketHere decides whether that holds the endpoint or forwards.
func postState(socketHere bool) func(context.Context, *orderWriter, int) error {
	return func(ctx context.Context, w *orderWriter, value int) error {
		here := w.at
		others := slices.DeleteFunc(slices.Clone(w.nodes[:orderNodes]), func(n *node) bool { return n == here })
		holder, forwarder := others[w.random.IntN(len(others))], here
		if socketHere {
			holder, forwarder = forwarder, holder
		}
		w.at = holder
		err := w.connect(ctx)
		if w.at = here; err != nil {
			return notSent(err)
		}
		body := object{"source": "client", "endpoint": orderEndpoint, "availability": appStates[value][0], "activity": appStates[value][1]}
		if err = w.call(ctx, http.MethodPost, forwarder.url("/v1/publish"), body, nil); err != nil {
			w.hangUp() // so that stayConnected repeats the state
		}
		return err
	}
}

func sendNote(ctx context.Context, w *orderWriter, value int) error {
	return w.ask(ctx, object{"type": "publish", "source": "note", "note": valueText(value)})
}

func sendList(ctx context.Context, w *orderWriter, value int) error {
	if value == cleared {
		return w.signOut(ctx)
	}
	users := make([]string, value)
	for i := range users {
		users[i] = bystander(w.user*8 + i)
	}
	return w.ask(ctx, object{"type": "watch", "add": users, "replace": true})
}

func (w *orderWriter) signOut(ctx context.Context) error {
	defer w.hangUp()
	return w.ask(ctx, object{"type": "bye"})
}

// orderSocket is a WebSocket that is read all the time, so that pings are answered and its end is seen.
type orderSocket struct {
	*stream
	node    string
	greeted bool
	lastID  int
	answers chan socketAnswer
	ended   chan struct{}
	err     error // why it has ended; set before
}

type socketAnswer struct {
	id  int // zero for the welcome
	err error
}

// open reports whether there is a socket and it has not ended.
func (s *orderSocket) open() bool {
	if s == nil {
		return false
	}
	select {
	case <-s.ended:
		return false
	default:
		return true
	}
}

// dial replaces the writer's socket. A writer closes its socket before it opens another, so the one that it reads
// is always the endpoint's newest.
func (w *orderWriter) dial(ctx context.Context) error {
	w.hangUp()
	at := w.at
	stream, err := dialStream(ctx, w.http, at.url(""))
	if err != nil {
		return err
	}
	s := &orderSocket{stream: stream, node: at.name, answers: make(chan socketAnswer, 4), ended: make(chan struct{})}
	w.socket = s
	go func() { // ends with hangUp at the latest, which waits for it
		defer close(s.ended)
		if s.err = s.listen(); websocket.CloseStatus(s.err) == closeSuperseded {
			w.noteSuperseded(at.name)
		}
	}()
	return nil
}

// supersession is the closing of a live connection with 4409.
type supersession struct {
	text   string    // where and when
	hellos []attempt // the writer's until then; the last is that of the closed connection
}

func (w *orderWriter) noteSuperseded(node string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := fmt.Sprintf("at %s, at %.3f s", node, time.Since(w.shared.began).Seconds())
	w.superseded = append(w.superseded, supersession{text, w.hellos})
}

func (w *orderWriter) noteHello() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hellos = append(w.hellos, attempt{node: w.socket.node, sent: time.Now(), ended: time.Now()})
}

func (s *orderSocket) listen() error {
	for {
		f, err := s.next(context.Background())
		switch f.Type {
		case "batch":
			_ = s.send(context.Background(), object{"type": "ack", "seq": f.Seq}) // the next read fails too
		case "welcome", "done", "error":
			select {
			case s.answers <- socketAnswer{f.ID, err}:
			default: // errors about no request, which nobody waits for
			}
		default:
			if err != nil {
				return err
			}
		}
	}
}

// exchange sends a frame and waits for the answer with an id.
func (s *orderSocket) exchange(ctx context.Context, frame object, id int) error {
	if err := s.send(ctx, frame); err != nil {
		return err
	}
	for {
		select {
		case a := <-s.answers:
			if a.id == id {
				return a.err
			}
		case <-s.ended:
			if len(s.answers) == 0 {
				return s.err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// dialSilently leaves the writer with a socket whose hello is still to be sent.
func (w *orderWriter) dialSilently() error {
	return testkit.Poll(maxWait, func() error {
		ctx, cancel := context.WithTimeout(w.shared.ctx, maxPatience)
		defer cancel()
		return w.dial(ctx)
	})
}

// connect makes sure that the writer has a socket that was welcomed.
func (w *orderWriter) connect(ctx context.Context) error {
	if !w.socket.open() {
		if err := w.dial(ctx); err != nil {
			return err
		}
	}
	if w.socket.greeted {
		return nil
	}
	w.noteHello()
	greeting := hello(w.token, orderEndpoint)
	maps.Copy(greeting, w.wish)
	if err := w.socket.exchange(ctx, greeting, 0); err != nil {
		w.hangUp()
		return errors.New("hello: " + brief(err))
	}
	w.socket.greeted = true
	// A hello waits for the user's owner. A write that is given up right after it would overlap with the next one.
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < concurrentWithin {
		w.hangUp()
		return errors.New("hello: answered too late")
	}
	return nil
}

// ask sends a request. After any failure it closes the socket.
func (w *orderWriter) ask(ctx context.Context, frame object) error {
	if err := w.connect(ctx); err != nil {
		return notSent(err)
	}
	w.socket.lastID++
	frame["id"] = w.socket.lastID
	err := w.socket.exchange(ctx, frame, w.socket.lastID)
	if err != nil {
		w.hangUp()
	}
	return err
}

// hangUp closes the socket, if there is one, without a word to the node.
func (w *orderWriter) hangUp() {
	if w.socket != nil {
		w.socket.close()
		<-w.socket.ended
		w.socket = nil
	}
}

// stayConnected keeps a device's session alive after its last step, through later faults: when its connection
// ends it connects again and repeats its state, as the protocol asks.
func (w *orderWriter) stayConnected(ctx context.Context) {
	if !w.kind.leased || w.steps[len(w.steps)-1].value == cleared {
		return
	}
	if w.kind.pockets && w.kind.shows(w, w.state) == inBackground[1] {
		return
	}
	for ctx.Err() == nil {
		if !w.socket.open() {
			w.try(ctx, w.state, 1, lastPatience)
			continue
		}
		select {
		case <-w.socket.ended:
		case <-ctx.Done():
		}
	}
}
