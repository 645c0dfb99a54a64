package wsconn

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"rollcall/cluster/order"
)

// Conn is the server side of a WebSocket connection. Its methods may be called from any goroutine at any time,
// including from a callback and after the connection has ended. Only Serve waits for the peer.
type Conn struct {
	socket
	polled
	heard       atomic.Int64         // monotonic time at which the last complete frame arrived
	echo        atomic.Pointer[echo] // nil unless RoundTrip waits for a pong
	dec         decoder
	cfg         *Config
	onMessage   func(op Op, payload []byte) error
	onEnd       func(error)          // may be nil
	onControl   func(size int) error // may be nil
	early       []byte               // bytes read along with the handshake; with TLS it starts non-nil, since TLS may have buffered more
	subprotocol string
	why         *CloseError // set once, under mu
	served      bool        // a reader has claimed the connection; guarded by mu
	ponged      bool        // a pong is queued and needs a flush; used only by the reader
	stopped     bool        // take has returned false, so reading is over
	readErr     error       // the error that ended reading
}

// Serve reads until the connection ends. It calls onMessage for each complete message, one at a time and in order, and
// handles pings and the close handshake itself. It returns a *CloseError, never nil, once the last callback has
// returned, the socket is closed and the drain goroutine has exited. A second call only waits for the end. The callback
// must not wait for Done.
//
// payload is valid only during the call. An error from onMessage closes the connection, with the error's code if it is
// a *CloseError and with 1011 otherwise. A panic is recovered, counted in Config.Panics and logged without its value,
// and closes the connection with 1011. No messages are delivered after Close.
func (c *Conn) Serve(onMessage func(op Op, payload []byte) error) error {
	if c.claim() {
		c.begin(onMessage, nil)
	}
	<-c.Done()
	return c.why
}

// Start is like Serve but returns at once. When the connection ends, onEnd is called with the error that Serve would
// return.
func (c *Conn) Start(onMessage func(op Op, payload []byte) error, onEnd func(error)) {
	if c.claim() {
		c.begin(onMessage, onEnd)
		return
	}
	go func() { // Close was called first and has already started a reader
		defer c.caught()
		<-c.Done()
		onEnd(c.why)
	}()
}

func (c *Conn) begin(onMessage func(op Op, payload []byte) error, onEnd func(error)) {
	c.onMessage, c.onEnd = onMessage, onEnd
	if !c.cfg.pollers.add(c) {
		go c.run()
	}
}

// Closing reports whether either side has begun to end the connection.
func (c *Conn) Closing() bool { return c.sealed.Load() }

// claim returns true to its first caller only, who must then read the connection.
func (c *Conn) claim() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := !c.served
	c.served = true
	return first
}

// run reads the connection in its own goroutine until it ends. It is used for a connection that is closing or cannot be
// polled.
func (c *Conn) run() {
	defer c.finish()
	defer c.caught()
	defer func() { // deferred so that it also runs after runtime.Goexit
		if c.stopped {
			c.linger()
		}
	}()
	c.cfg.pollers.remove(c)
	c.endMute()
	if c.readErr == nil && !c.stopped && c.takeEarly() {
		c.readErr = c.read(c.take)
	}
	c.settle(c.readErr)
}

func (c *Conn) finish() {
	defer c.caught()
	c.end()
	if c.onEnd != nil {
		c.onEnd(c.why)
	}
}

func (c *Conn) takeEarly() bool {
	early := c.early
	c.early = nil
	return early == nil || c.take(early) && c.takeRead(nil) // TLS may have buffered more input
}

// takeRead decrypts a chunk read from the socket, if TLS is in use, and passes it to take.
func (c *Conn) takeRead(chunk []byte) (more bool) {
	defer c.caught()
	more, c.readErr = c.decrypt(chunk, c.take)
	return more
}

var errGoexit = errors.New("wsconn: callback ended its goroutine")

// take calls consume, and closes the connection if the decoder or a callback panics or exits its goroutine.
func (c *Conn) take(chunk []byte) (more bool) {
	defer func() {
		if c.stopped = !more; c.stopped { // has an effect only after Goexit; in all other cases the close has already begun
			c.beginClose(closing(errGoexit))
		}
	}()
	defer c.caught()
	return c.consume(chunk)
}

// consume feeds chunk to the decoder. It returns false if reading should stop.
func (c *Conn) consume(chunk []byte) bool {
	frames, err := c.dec.feed(chunk, c)
	if frames > 0 { // fragments count too, although they trigger no callback
		c.heard.Store(monotonic())
	}
	if c.ponged {
		c.ponged = false
		c.flush()
	}
	if err == nil {
		return true
	}
	c.beginClose(closing(err))
	return false
}

// closing converts an error from the decoder or a callback to a CloseError.
func closing(err error) *CloseError {
	var own *CloseError
	switch {
	case !errors.As(err, &own):
		return &CloseError{Code: CodeInternal, Reason: "internal error", Cause: err}
	case own == nil: // the callback mistakenly returned a nil *CloseError as a non-nil error
		return &CloseError{Code: CodeInternal, Reason: "internal error"}
	case error(own) == err: //nolint:errorlint // tests for the error itself, not a wrapped one
		return own
	}
	return &CloseError{Code: own.Code, Reason: own.Reason, Cause: err}
}

// caught recovers a panic and closes the connection. It must be called with defer.
func (c *Conn) caught() {
	if v := recover(); v != nil {
		c.cfg.panics.Add(1)
		logPanic(v)
		c.beginClose(closing(ErrPanic))
	}
}

// message passes a complete message to onMessage, unless the connection is closing.
func (c *Conn) message(op Op, payload []byte) error {
	c.heard.Store(monotonic())
	if c.sealed.Load() {
		return nil
	}
	return c.onMessage(op, payload)
}

// logPanic logs a recovered panic. Except for runtime errors it logs only the value's type, since the value may contain
// user data.
func logPanic(v any) {
	what := fmt.Sprintf("%T", v)
	if bug, ok := v.(runtime.Error); ok {
		what = bug.Error()
	}
	slog.Error("wsconn: a panic, connection closed", "panic", what, "stack", string(debug.Stack()))
}

func (c *Conn) control(op ws.OpCode, payload []byte) error {
	c.heard.Store(monotonic())
	if op == ws.OpClose {
		return closeOf(payload)
	}
	if c.onControl != nil {
		if err := c.onControl(len(payload)); err != nil {
			return err
		}
	}
	if op == ws.OpPing && c.queue(ws.OpPong, payload) == nil { // the pong is dropped if the outbox is full
		c.ponged = true
	}
	if e := c.echo.Load(); op == ws.OpPong && e != nil && bytes.Equal(payload, e.payload) && c.echo.CompareAndSwap(e, nil) {
		e.done()
	}
	return nil
}

// OnControl sets a function that is called with the payload size of each ping and pong from the peer, in order with the
// messages. An error from it closes the connection, like an error from onMessage. OnControl must be called before Serve
// or Start.
func (c *Conn) OnControl(f func(size int) error) { c.onControl = f }

// Queue appends payload to the outbox as one frame, without writing to the socket. The caller may reuse payload at
// once. Queue returns ErrSlow if OutboxLimit would be exceeded, and ErrClosed if the connection is closing.
func (c *Conn) Queue(op Op, payload []byte) error {
	return c.queue(ws.OpCode(op), payload)
}

func (c *Conn) queue(op ws.OpCode, payload []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.room(len(payload)+maxHeader, false); err != nil {
		return err
	}
	return c.putFrame(op, payload)
}

// putFrame appends a frame to the outbox. The caller holds mu and has called room.
func (c *Conn) putFrame(op ws.OpCode, payload []byte) error {
	from := len(*c.out)
	*c.out = appendFrame(*c.out, op, payload)
	return c.encrypt(from)
}

// Send calls Queue and then Flush.
func (c *Conn) Send(op Op, payload []byte) error {
	if err := c.Queue(op, payload); err != nil {
		return err
	}
	c.flush()
	return nil
}

// QueuePing queues a ping, unless the outbox is full.
func (c *Conn) QueuePing() {
	var payload []byte
	if e := c.echo.Load(); e != nil { // a peer may answer only the last of several pings
		payload = e.payload
	}
	_ = c.queue(ws.OpPing, payload) // a peer that does not read would not answer
}

// echo is a ping whose own pong is awaited.
type echo struct {
	payload []byte
	done    func()
}

// RoundTrip pings the peer, and calls done when the pong of that ping arrives. Unlike other input, it cannot have been
// sent before the call. done runs like onMessage. A later call replaces one that is still waiting.
func (c *Conn) RoundTrip(done func()) {
	c.echo.Store(&echo{strconv.AppendUint(nil, rand.Uint64(), 36), done})
	c.QueuePing()
	c.flush()
}

// LastHeard returns when the last complete frame of any kind arrived, or the time of the handshake if none has. The
// result has a monotonic reading, so it is not affected by wall clock changes.
func (c *Conn) LastHeard() time.Time {
	return started.Add(time.Duration(c.heard.Load()))
}

// Subprotocol returns the negotiated subprotocol, or "" if there is none.
func (c *Conn) Subprotocol() string { return c.subprotocol }

// Socket returns the underlying socket, which can report when data last arrived.
func (c *Conn) Socket() order.Socket { return order.RawSocket(c.rc) }
