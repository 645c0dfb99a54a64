package peers

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"rollcall/cluster/ratelog"
)

// link carries an outbox's envelopes over a TCP connection of its own. The outbox's goroutine writes to the socket
// and the peer's reader handles the envelope, where protoactor's remote and gRPC put three more goroutines between
// the two.
type link struct {
	out       *outbox
	transport *transport
	running   sync.WaitGroup
	scratch   []byte // of the outbox's goroutine

	mu   sync.Mutex         // taken before the outbox's
	stop context.CancelFunc // nil: no connection, and none is being made
	conn net.Conn           // nil until the peer has accepted it
}

var linkDialer = net.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: keepaliveTime, Interval: keepaliveWait, Count: 1}}

// deliver writes an envelope without blocking. Without a connection it drops the envelope and starts one: the
// outbox sends everything unacknowledged again when it is open.
func (l *link) deliver(envelope []byte) {
	conn := l.connection()
	if conn == nil {
		return
	}
	frame := appendFrame(l.scratch[:0], envelope)
	if cap(frame) <= bufferBytes {
		l.scratch = frame
	}
	if _, err := conn.Write(frame); err != nil {
		l.cut()
	}
}

func (l *link) connection() net.Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stop == nil {
		var ctx context.Context
		ctx, l.stop = context.WithCancel(context.Background())
		l.running.Go(func() { l.run(ctx) })
	}
	return l.conn
}

// cut ends the connection, or the attempt to make one.
func (l *link) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stop != nil {
		l.stop()
	}
}

// close is called after the last deliver.
func (l *link) close() {
	l.cut()
	l.running.Wait()
}

// run lasts as long as one connection.
func (l *link) run(ctx context.Context) {
	defer l.out.peers.panics.All("the connection to another node")
	if err := l.serve(ctx); ctx.Err() == nil {
		l.transport.failed(l.out.to.Addr, err)
	}
	l.mu.Lock() // the outbox learns of this end before the next connection can open
	defer l.mu.Unlock()
	l.stop()
	l.stop, l.conn = nil, nil
	l.out.broken()
}

// serve connects, and returns the reason for the connection's end.
func (l *link) serve(ctx context.Context) error {
	opening, cancel := context.WithTimeout(ctx, handshakeTime)
	defer cancel()
	raw, err := linkDialer.DialContext(opening, "tcp", l.out.to.Addr)
	if err != nil {
		return err
	}
	l.transport.handshaker.resendSoon(raw)
	socket := &bufferedSocket{socket: newSocket(raw), panics: l.out.peers.panics}
	defer socket.abort()
	keepOpen := context.AfterFunc(opening, socket.abort)
	conn, err := l.greet(opening, socket)
	if !keepOpen() {
		return errors.New("peers: the peer has not answered in time")
	}
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, socket.abort)()
	l.mu.Lock()
	l.conn = conn
	l.mu.Unlock()
	l.out.peers.metrics.connections.WithLabelValues("opened").Inc()
	l.out.opened()
	if _, err = conn.Read(make([]byte, 1)); err == nil {
		err = errors.New("peers: the peer has written to a link that it only reads")
	}
	return err
}

// greet does the handshake, sends the hello and waits for its answer.
func (l *link) greet(ctx context.Context, socket net.Conn) (net.Conn, error) {
	conn, _, err := l.transport.handshaker.secure(ctx, l.out.to.Addr, socket)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Write(appendFrame([]byte{linkPreface}, fmt.Appendf(nil, "%d %s", Protocol, l.out.name))); err != nil {
		return nil, err
	}
	refusal, err := readFrame(bufio.NewReaderSize(conn, maxHello), maxHello)
	if err == nil && len(refusal) > 0 {
		err = errors.New(ratelog.Truncate(string(refusal)))
	}
	return conn, err
}
