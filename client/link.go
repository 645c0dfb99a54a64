package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/coder/websocket"

	"rollcall/client/connstate"
	"rollcall/internal/limit"
	"rollcall/messages"
)

// link is one WebSocket connection. serve reads from it, and runs two more goroutines that write and renew the token.
type link struct {
	c        *Client
	turn     *turn
	to       *gateway
	ws       *websocket.Conn
	token    string
	ctx      context.Context // cancelled, with the reason as its cause, when the connection ends
	cancel   context.CancelCauseFunc
	expiring chan struct{}
	most     int   // maximum size of a message to the node, in bytes
	timed    bool  // the node has sent its time, so writes carry timestamps
	hint     *hint // accessed only by the reading goroutine

	// Guarded by c.mu.
	conn       connstate.Conn
	heardWall  time.Time // the wall clock time of the last frame; that clock keeps running while the machine sleeps
	wished     bool      // the node has taken the device's state from the hello, and has sent no error since
	refused    *Error    // the last frame, if it is an error that may explain a close
	frames     limit.Bucket
	roomFrames limit.Bucket
	rooms      roomBurst
}

const (
	defaultMost = 16 << 10
	// closing is the timeout of the close handshake.
	closing = time.Second
)

func newLink(c *Client, t *turn, token string) *link {
	l := &link{c: c, turn: t, to: c.gateways.present(), token: token, expiring: make(chan struct{}, 1)}
	l.conn = connstate.Conn{Session: &c.session.Session, Place: &c.gateways.place}
	l.ctx, l.cancel = context.WithCancelCause(context.WithoutCancel(c.ctx))
	return l
}

// open connects and completes the hello exchange. After an error the connection is closed.
func (l *link) open() error {
	ws, err := l.c.dial(l.turn, l.to, l.hear)
	if err != nil {
		at := &l.c.gateways.place
		if at.Path() != "" && endingOf(err).wait == 0 && !reachedNoNode(err) {
			err = errMoved // a proxy does not serve the place
		}
		at.Failed()
		l.cancel(err)
		return err
	}
	l.ws = ws
	if err = l.greet(); err != nil {
		if !errors.Is(err, errMoved) {
			l.c.gateways.place.Failed()
		}
		l.cancel(err)
		_ = ws.CloseNow()
	}
	return err
}

// errMoved ends an attempt that continues at once, with another place or none.
var errMoved = errors.New("the client belongs at another place")

// greet sends the hello and waits for the welcome.
func (l *link) greet() error {
	ctx, cancel := context.WithTimeout(l.turn, stepTimeout)
	defer cancel()
	b, err := l.c.codec.encode(l.hello())
	if err != nil {
		return err
	}
	if err := l.write(ctx, b); err != nil {
		return l.lost(err)
	}
	for {
		f, err := l.read(ctx)
		if err != nil {
			return err
		}
		if w := f.GetWelcome(); w != nil {
			if err := l.c.checkUser(w); err != nil {
				return err
			}
		}
		if welcomed, err := l.handleGreeting(f); welcomed || err != nil {
			return err
		}
	}
}

func (l *link) hello() *messages.ClientFrame {
	c := l.c
	c.mu.Lock()
	defer c.mu.Unlock()
	h := &messages.Hello{Token: l.token, Endpoint: c.cfg.Endpoint, Device: c.cfg.Device.String(), LazyAcks: true}
	outdated := c.signOut || slices.ContainsFunc(c.queue.calls, func(k *call) bool { return k.tellsDevice() && !k.link })
	if c.returning && !c.inBackground && c.sleep == awake && c.device != nil && !outdated {
		h.Availability = c.device.Availability
		h.Activity = c.device.Activity
		h.IdleMs = new(c.idle(time.Now()).Milliseconds())
	}
	return l.conn.Hello(h)
}

// handleGreeting handles an answer to the hello.
func (l *link) handleGreeting(f *messages.ServerFrame) (welcomed bool, err error) {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	switch event := l.conn.Receive(f, time.Now()); {
	case event.Welcomed():
		l.timed = int64(f.Time) > 0
		l.welcome(f.GetWelcome())
		return true, nil
	case event == connstate.Relocated:
		return false, errMoved
	case f.GetError() != nil:
		// The node's close follows.
		l.refused = failure(f.GetError())
		return false, nil
	}
	return false, fmt.Errorf("%w: %T before the welcome", ErrProtocol, f.Frame)
}

// welcome marks the client as connected. A resumed session resends only unanswered calls; a new session also resends
// the watch list. c.mu must be held.
func (l *link) welcome(w *messages.Welcome) {
	c, s := l.c, &l.c.session
	l.rooms.most = w.MaxRooms
	l.most = int(w.MaxMessage)
	if l.most <= 0 {
		l.most = defaultMost
	}
	c.list.settleHome(w.Url)
	if !w.Resumed {
		s.synced = false
	}
	l.wished = w.Present
	if l.wished {
		c.queue.calls = slices.DeleteFunc(c.queue.calls, (*call).repeatsDevice)
	}
	c.repeat(!l.wished && (c.returning || !w.Resumed || time.Since(s.lost) > connstate.GraceLeft || c.used.After(s.heard)))
	if c.inBackground || l.turn.Err() != nil {
		// The caller does not see a connection that is only for errands, or is about to be closed.
		return
	}
	c.returning = false
	c.move(State{Status: Connected, Resumed: w.Resumed, User: w.User, UserName: w.UserName, URL: w.Url, Server: l.to.server})
}

// serve runs the connection until it ends, and returns the reason.
func (l *link) serve() error {
	var wg sync.WaitGroup
	wg.Go(l.writeAll)
	wg.Go(l.renew)
	err := l.readAll()
	l.cancel(err)
	wg.Wait()
	_ = l.ws.CloseNow()
	return context.Cause(l.ctx)
}

func (l *link) readAll() error {
	for {
		f, err := l.read(l.ctx)
		if errors.Is(err, ErrProtocol) {
			l.close(websocket.StatusProtocolError, "frame not understood")
		}
		if err != nil {
			return err
		}
		if err := l.calmly(func() error { l.handle(f); return nil }); err != nil {
			return err
		}
	}
}

// calmly calls do and converts a panic into ErrProtocol. A bug in handling a frame then ends the session, and not the
// caller's program.
func (l *link) calmly(do func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			l.c.cfg.Log.Error("a frame made the client panic, which is a bug", "reason", p, "stack", string(debug.Stack()))
			err = fmt.Errorf("%w: a frame made the client panic: %v", ErrProtocol, p)
		}
	}()
	return do()
}

func (l *link) read(ctx context.Context) (f *messages.ServerFrame, err error) {
	kind, b, err := l.ws.Read(ctx)
	if err != nil {
		return nil, l.lost(err)
	}
	l.hear()
	if kind != l.c.codec.kind() {
		return nil, fmt.Errorf("%w: a frame of kind %s", ErrProtocol, kind)
	}
	err = l.calmly(func() (err error) {
		f, err = l.c.codec.decode(b)
		return err
	})
	l.c.clock.Observe(int64(f.GetTime()), time.Now())
	return f, err
}

func (l *link) write(ctx context.Context, b []byte) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return l.ws.Write(ctx, l.c.codec.kind(), b)
}

// lost converts a read or write error into the reason why the connection ended.
func (l *link) lost(err error) error {
	var c websocket.CloseError
	if !errors.As(err, &c) {
		return fmt.Errorf("connection to %s lost: %w", l.to.server, err)
	}
	closed := &Closed{Code: int(c.Code), Text: c.Reason}
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	if l.refused != nil {
		return fmt.Errorf("%w: %w", closed, l.refused)
	}
	return closed
}

// close performs the close handshake, and gives up after the closing timeout.
func (l *link) close(code websocket.StatusCode, text string) {
	t := time.AfterFunc(closing, func() { l.cancel(nil) })
	defer t.Stop()
	_ = l.ws.Close(code, text) // the node need not answer
}

func (l *link) hear() {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	now := time.Now()
	l.conn.Hear(now)
	l.heardWall = now.Round(0)
}

func (l *link) handle(f *messages.ServerFrame) {
	c, now := l.c, time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	l.refused = nil
	switch l.conn.Receive(f, now) {
	case connstate.TokenExpiring:
		nudge(l.expiring)
	case connstate.GoingAway:
		l.hint = readHint(f.GetNotice(), l.to)
	}
	switch x := f.Frame.(type) {
	case *messages.ServerFrame_Batch:
		c.receive(x.Batch, now)
	case *messages.ServerFrame_Group:
		c.receiveGroup(x.Group, now)
	case *messages.ServerFrame_Room:
		if e := c.rooms[x.Room.GetRoom()]; e != nil {
			e.receive(x.Room, now)
		}
	case *messages.ServerFrame_Done:
		c.answered(f.Id, answer{done: x.Done}, now)
	case *messages.ServerFrame_Error:
		l.onError(f.Id, failure(x.Error), x.Error.Users, now)
	}
	nudge(c.wake)
}

// onError handles an error frame. An error without an id may answer an activity frame, which has none. If it reports
// that the device's session is gone, the device's state is published again.
func (l *link) onError(id uint64, e *Error, users []string, now time.Time) {
	switch {
	case id != 0:
		if slices.ContainsFunc(l.c.queue.calls, func(k *call) bool { return k.id == id && k.frame.GetToken() != nil }) {
			l.refused = e
		}
		l.c.answered(id, answer{err: e, users: users}, now)
	case errors.Is(e, messages.ErrNoSession):
		l.c.repeatDevice()
	case l.wished:
		// The state in the hello may have failed. A publish gets an answer, and is retried.
		l.wished = false
		l.refused = e
		l.c.repeatDevice()
	default:
		l.refused = e
	}
}

// receive records a batch for acknowledgement and passes its new items to the caller. c.mu must be held.
func (c *Client) receive(b *messages.Batch, now time.Time) {
	r := &c.session.Receiver
	if !r.SizedBatch(b.Seq, b.SizeVT(), now) {
		return
	}
	for _, it := range b.Items {
		if _, ok := c.list.users[it.User]; !ok && it.UserName != "" { // the batch may arrive before the answer to the watch
			c.list.learnID(it.UserName, it.User)
		}
		u, watched := c.list.users[it.User]
		if !watched || !r.Apply(it.User, it.Version) {
			continue
		}
		p := shown(it, now)
		p.UserName = cmp.Or(u.name, p.UserName) // a stored list has no names
		c.list.latest[it.User] = p
		c.feed.put(p)
	}
	for _, e := range c.rooms {
		e.reviewKept(now)
	}
}
