package run

import (
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"rollcall/client/connstate"
	"rollcall/load/measure"
	"rollcall/load/scenario"
	"rollcall/load/socket"
	"rollcall/messages"
)

// socketTransport is a WebSocket connection.
type socketTransport struct {
	client      *client
	conn        *socket.Conn
	json        bool
	from        socket.Target
	redirection *redirection // set when the node has redirected the device
	unwelcomed  *time.Timer  // closes the connection if no welcome arrives in time
	state       connstate.Conn
	pinger      *pinger // nil until the welcome, and without pings
	clock       connstate.ClusterClock
	timed       bool // the node has sent its time
}

// send writes a frame. It ignores write errors, because the reader then fails too.
func (w *socketTransport) send(f *messages.ClientFrame) {
	encode := (*messages.ClientFrame).MarshalVT
	if w.json {
		encode = socket.EncodeJSON
	}
	if b, err := encode(f); err == nil {
		_ = w.conn.Send(b)
	}
}

// write sends a frame that changes something. It dates the frame as the SDKs do.
func (w *socketTransport) write(f *messages.ClientFrame) {
	if w.timed {
		f.SentAt = uint64(w.clock.Next(time.Now()))
	}
	w.send(f)
}

func (w *socketTransport) hello(token string) {
	c := w.client
	clients := &c.run.cfg.Scenario.Clients
	w.state = connstate.Conn{Session: &c.session, Place: c.place, PingsOptional: !clients.Pings, Quiet: c.quiet()}
	h := &messages.Hello{
		Token: token, Endpoint: c.endpoint(), Device: c.device().Kind.String(),
		LazyAcks: c.slow == prompt, UnstoredList: clients.UnstoredLists,
	}
	if c.phone != nil {
		c.greet(h, time.Now())
	}
	w.send(w.state.Hello(h))
}

// Limits of one watch frame. A node accepts at most 200 users and 16 KiB.
const (
	watchUsers = 200
	watchBytes = 12 << 10
)

func (w *socketTransport) watch() {
	users := w.client.run.cfg.Identity.Users()
	tenant := users[w.client.user].Tenant
	part, size := &messages.WatchRequest{Replace: true}, 0
	flush := func() {
		w.write(&messages.ClientFrame{Id: watchID, Frame: &messages.ClientFrame_Watch{Watch: part}})
		part, size = &messages.WatchRequest{}, 0
	}
	for _, u := range w.client.list() {
		name := users[u].Seen(tenant)
		if len(part.Add) == watchUsers || size+len(name) > watchBytes {
			flush()
		}
		part.Add = append(part.Add, name)
		size += len(name) + 3
	}
	flush()
}

func (w *socketTransport) publish(s scenario.State) {
	p := &messages.SourcePublish{Source: "client", Availability: s.Availability(), Activity: s.Activity()}
	if c := w.client; c.reconnected { // the nodes that knew the last activity may be gone
		p.IdleMs = new(c.since(c.usedAt, time.Now()).Milliseconds())
	}
	w.write(&messages.ClientFrame{Id: publishID, Frame: &messages.ClientFrame_Publish{Publish: p}})
}

func (w *socketTransport) ack(seq uint64) {
	if w.json {
		w.send(&messages.ClientFrame{Frame: &messages.ClientFrame_Ack{Ack: &messages.Ack{Seq: seq}}})
		return
	}
	_ = w.conn.Send(socket.AckFrame(nil, seq)) // the reader notices a failure
}

func (w *socketTransport) active() {
	w.send(&messages.ClientFrame{Id: inputID, Frame: &messages.ClientFrame_Activity{Activity: &messages.Activity{Active: true}}})
}

func (w *socketTransport) bye() {
	w.write(&messages.ClientFrame{Id: byeID, Frame: &messages.ClientFrame_Bye{Bye: &messages.Bye{}}})
}

func (w *socketTransport) lose() { w.conn.Silence() }

func (w *socketTransport) close() { _ = w.conn.Close() }

// read handles messages until the connection ends.
func (w *socketTransport) read() {
	c := w.client
	defer w.unwelcomed.Stop()
	readLoop(c, w, w.conn, w.onMessage, func() *redirection { return w.redirection })
}

// reader is a socket or an event stream.
type reader[M any] interface {
	Read() (M, error)
	Received() int64
}

// readLoop handles messages until the connection ends or the device stops reading. It does not close the transport. The
// callback take handles one message, and the callback sent returns the redirection that the node has sent, if any. Both
// are called with c.mu held.
func readLoop[M any](c *client, l transport, from reader[M], take func(M, time.Time) error, sent func() *redirection) {
	for {
		before := from.Received()
		m, err := from.Read()
		c.run.recorder.Add(measure.BytesIn, from.Received()-before)
		c.mu.Lock()
		mine := c.transport == l
		if err == nil && mine {
			err = take(m, time.Now())
		}
		if err != nil && mine {
			c.readEnded(l, err, sent())
		}
		halt := c.stoppedReading()
		c.mu.Unlock()
		switch {
		case !mine, err != nil:
			return
		case halt:
			<-c.run.ctx.Done() // simulate a consumer that has stopped reading
			return
		}
	}
}

// onMessage handles a message. An error ends the connection.
func (w *socketTransport) onMessage(m []byte, now time.Time) error {
	c := w.client
	b, isBatch, f, err := w.decode(m)
	if err != nil {
		return err
	}
	if isBatch {
		w.state.Hear(now)
		return w.batch(b, now)
	}
	if sample := int64(f.Time); sample > 0 {
		w.clock.Observe(sample, now)
		w.timed = true
	}
	switch event := w.state.Receive(f, now); event {
	case connstate.Began, connstate.Resumed, connstate.Restarted:
		w.unwelcomed.Stop()
		w.startPings(now)
		if c.greeting() == fullHello {
			c.onGreeted(f.GetWelcome())
		}
		if c.greeting() == bareHello {
			c.onWelcome(event, 0, now)
			break
		}
		w.watchGroups()
		c.onWelcome(event, int(f.GetWelcome().Watching), now)
		for _, m := range c.members() {
			c.enterRoom(m)
		}
	case connstate.Relocated:
		c.disconnect(dialling)
		c.run.dials <- c // never blocks: the channel has room for every device
	case connstate.GoingAway:
		w.redirection = c.run.router.redirection(f.GetNotice(), c.target, w.from)
	case connstate.TokenExpiring:
		select {
		case c.run.renewals <- w:
		default: // the queue has room for one notice per device
		}
	}
	switch x := f.Frame.(type) {
	case *messages.ServerFrame_Batch:
		w.decodedBatch(x.Batch, len(m), now)
	case *messages.ServerFrame_Group:
		return c.onGroup(x.Group, now)
	case *messages.ServerFrame_Room:
		return c.onRoom(x.Room, now)
	case *messages.ServerFrame_Pong:
		w.onPong(now)
	case *messages.ServerFrame_Done:
		c.onDone(f.Id, len(x.Done.Refused), x.Done.Version, now)
	case *messages.ServerFrame_Error:
		told := time.Duration(x.Error.RetryAfterMs) * time.Millisecond
		if f.Id == 0 {
			c.deferTarget(told, now)
		}
		if f.Id == 0 && c.stage >= watching && c.greeting() == fullHello && (told > 0 || retryable[x.Error.Code]) {
			// The node may not have taken the hello's state or list, so the next hello says both again.
			c.phone.repeat = true
			return &messages.Error{Code: x.Error.Code, RetryAfter: told}
		}
		c.onError(f.Id, x.Error.Code, told)
	}
	return nil
}

// decode is like socket.Decode, but decodes a batch in JSON like any other frame.
func (w *socketTransport) decode(m []byte) (b socket.Batch, isBatch bool, f *messages.ServerFrame, err error) {
	if !w.json {
		return socket.Decode(m)
	}
	if f, err = socket.DecodeJSON(m); err != nil {
		err = fmt.Errorf("%w: %w", socket.ErrFrame, err)
	}
	return b, false, f, err
}

func (w *socketTransport) decodedBatch(b *messages.Batch, size int, now time.Time) {
	c := w.client
	if c.onBatch(b.Seq, size, now) {
		for _, it := range b.Items {
			c.onItem(c.run.names.byName([]byte(it.User)), it.Version, []byte(it.Availability), []byte(it.Activity), now)
		}
	}
	c.scheduleAck(now)
}

func (w *socketTransport) batch(b socket.Batch, now time.Time) error {
	c := w.client
	if c.onBatch(b.Seq, len(b.Items), now) {
		err := b.Each(func(it socket.Item) {
			c.onItem(c.run.names.byName(it.User), it.Version, it.Availability, it.Activity, now)
		})
		if err != nil {
			return err
		}
	}
	c.scheduleAck(now)
	return nil
}

// code returns the name under which an error is counted in the report.
func code(err error) string {
	var told *messages.Error
	var refused *socket.Refused
	var closed *socket.Closed
	var errno syscall.Errno
	var network net.Error
	switch {
	case errors.As(err, &told):
		return told.Code
	case errors.As(err, &refused):
		return refused.Code
	case errors.As(err, &closed):
		return fmt.Sprintf("closed_%d", closed.Code)
	case errors.Is(err, socket.ErrFrame), errors.Is(err, socket.ErrLarge):
		return "broken_frame"
	case errors.As(err, &errno) && errnoCodes[errno] != "":
		return errnoCodes[errno]
	case errors.As(err, &network) && network.Timeout():
		return "timeout"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "connection_lost"
	}
	return "other_error"
}

func retryAfter(err error) time.Duration {
	var told *messages.Error
	if errors.As(err, &told) {
		return told.RetryAfter
	}
	var refused *socket.Refused
	if errors.As(err, &refused) {
		return refused.RetryAfter
	}
	var closed *socket.Closed
	if errors.As(err, &closed) && messages.CloseCodes[uint16(closed.Code)].Reconnect == messages.ReconnectWait {
		return messages.CloseWait
	}
	return 0
}
