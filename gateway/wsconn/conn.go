package wsconn

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"rollcall/internal/inbound"
)

// Conn is one WebSocket connection, server side. Its methods may be called by
// any goroutine at any time, also from within the callback and after the end;
// none of them but Serve waits for the peer.
type Conn struct {
	socket
	polled
	heard       atomic.Int64 // monotonic instant of the last whole frame
	dec         decoder
	cfg         *Config
	onMessage   func(op Op, payload []byte) error
	onEnd       func(error)          // may be nil
	onControl   func(size int) error // may be nil
	early       []byte               // came with the handshake; nil: nothing, nor can TLS hold any
	subprotocol string
	why         *CloseError // set once, under mu
	served      bool        // under mu
	ponged      bool        // touched by consume only
	stopped     bool        // take has answered false
	readErr     error       // of the turn that ended the reading
}

// Serve reads until the connection ends, calls onMessage for every whole
// message, one at a time and in order, and answers pings and the close
// handshake by itself. It returns a *CloseError, never nil, after the last
// callback, when the socket is closed and the drain goroutine has ended. A
// second call only waits for the end. The callback must not wait for Done.
//
// payload is only valid during the call. An error from onMessage closes the
// connection: with its code if it is a *CloseError, else with 1011. A panic is
// recovered, counted (Config.Panics), logged without its value, and closes
// with 1011. After Close no more messages are handed over.
func (c *Conn) Serve(onMessage func(op Op, payload []byte) error) error {
	if c.claim() {
		c.begin(onMessage, nil)
	}
	<-c.Done()
	return c.why
}

// Start is Serve without a goroutine that waits. onEnd gets what Serve returns.
func (c *Conn) Start(onMessage func(op Op, payload []byte) error, onEnd func(error)) {
	if c.claim() {
		c.begin(onMessage, onEnd)
		return
	}
	go func() { // it was closed before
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

// claim reports true to the one caller that shall read.
func (c *Conn) claim() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := !c.served
	c.served = true
	return first
}

// run is the goroutine of a connection that is ending, or that the poller cannot wait for.
func (c *Conn) run() {
	defer c.finish()
	defer c.caught()
	defer func() { // also after runtime.Goexit
		if c.stopped {
			c.linger()
		}
	}()
	c.cfg.pollers.remove(c)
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
	return early == nil || c.take(early) && c.takeRead(nil) // TLS may have read ahead
}

// takeRead is take for what the socket has read.
func (c *Conn) takeRead(chunk []byte) (more bool) {
	defer c.caught()
	more, c.readErr = c.decrypt(chunk, c.take)
	return more
}

var errGoexit = errors.New("wsconn: callback ended its goroutine")

// take is consume, and the boundary at which a panic ends: of the callback, or over what the peer has sent.
func (c *Conn) take(chunk []byte) (more bool) {
	defer func() {
		if c.stopped = !more; c.stopped { // every other reason has been given by now
			c.beginClose(closing(errGoexit))
		}
	}()
	defer c.caught()
	return c.consume(chunk)
}

// consume feeds the decoder and answers false when there is nothing more to
// read.
func (c *Conn) consume(chunk []byte) bool {
	frames, err := c.dec.feed(chunk, c)
	if frames > 0 { // a fragment reaches neither message nor control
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

// closing is what to close with after err.
func closing(err error) *CloseError {
	var own *CloseError
	switch {
	case !errors.As(err, &own):
		return &CloseError{Code: CodeInternal, Reason: "internal error", Cause: err}
	case own == nil: // a nil pointer in an error: the callback's mistake
		return &CloseError{Code: CodeInternal, Reason: "internal error"}
	case error(own) == err: //nolint:errorlint // is it the error itself, not one wrapped in it
		return own
	}
	return &CloseError{Code: own.Code, Reason: own.Reason, Cause: err}
}

// caught is deferred where a panic is the end of this connection.
func (c *Conn) caught() {
	if v := recover(); v != nil {
		c.cfg.panics.Add(1)
		logPanic(v)
		c.beginClose(closing(ErrPanic))
	}
}

// message calls back.
func (c *Conn) message(op Op, payload []byte) error {
	c.heard.Store(monotonic())
	if c.sealed.Load() {
		return nil
	}
	return c.onMessage(op, payload)
}

// logPanic leaves out the value, which may be what a user wrote, unless it is
// the runtime's own text.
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
	if op == ws.OpPing && c.queue(ws.OpPong, payload) == nil { // a peer that reads no pongs loses them
		c.ponged = true
	}
	return nil
}

// OnControl sets a function that is called with the payload's size for every ping and pong of the
// peer, in order with the messages. Its error closes the connection as that of onMessage does.
// OnControl must be called before Serve or Start.
func (c *Conn) OnControl(f func(size int) error) { c.onControl = f }

// Queue frames payload and copies it behind what is queued already; the caller
// may reuse payload at once. It never writes. It returns ErrSlow when
// OutboxLimit would be exceeded and ErrClosed when the connection ends.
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

// putFrame is called with mu held, after room.
func (c *Conn) putFrame(op ws.OpCode, payload []byte) error {
	from := len(*c.out)
	*c.out = appendFrame(*c.out, op, payload)
	return c.encrypt(from)
}

// Send is Queue and Flush.
func (c *Conn) Send(op Op, payload []byte) error {
	if err := c.Queue(op, payload); err != nil {
		return err
	}
	c.flush()
	return nil
}

// Ping sends an empty ping. It is left out when the outbox is full: the peer
// has enough to answer to.
func (c *Conn) Ping() {
	if c.queue(ws.OpPing, nil) == nil {
		c.flush()
	}
}

// LastHeard is when the last whole frame of any kind came in, at first the
// time of the handshake. It carries a monotonic reading, so that differences
// are right across clock changes.
func (c *Conn) LastHeard() time.Time {
	return started.Add(time.Duration(c.heard.Load()))
}

// Subprotocol is the agreed subprotocol, empty when none was.
func (c *Conn) Subprotocol() string { return c.subprotocol }

// Socket returns the socket below the connection, which knows when data last arrived.
func (c *Conn) Socket() inbound.Socket { return inbound.RawSocket(c.rc) }
