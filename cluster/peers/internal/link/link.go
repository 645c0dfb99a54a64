// Package link carries envelopes between two nodes over a plain TCP connection, one for each direction.
// The sender's goroutine writes to the socket and the receiver's reader handles the envelope. Through
// protoactor's remote and gRPC an envelope would pass three more goroutines.
//
// Sending never blocks. Envelopes arrive in order, but are lost when a connection breaks: the package
// does not acknowledge or resend them, and does not look inside them.
package link

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"rollcall/cluster/ratelog"
	"rollcall/panics"
)

// Timeouts and the buffer size of connections between nodes.
const (
	HandshakeTime = 5 * time.Second
	KeepaliveTime = 10 * time.Second // idle time before a keepalive probe
	KeepaliveWait = 5 * time.Second  // timeout of that probe
	BufferBytes   = 64 << 10
)

// Config configures an outgoing link. All fields are required.
type Config struct {
	Addr        string // the peer's data port
	To          string // the name of the peer's process
	Version     int    // the protocol version that this node writes
	MaxBuffered int    // bytes that may wait for a full socket before the link is cut
	Warnings    *ratelog.Log
	Panics      *panics.Log

	// Dial connects to the peer's data port.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Secure does the client's TLS handshake, if the cluster uses TLS.
	Secure func(ctx context.Context, addr string, raw net.Conn) (net.Conn, error)
	// Opened is called when the peer has accepted a connection.
	Opened func()
	// Failed is called when a connection, or an attempt to make one, ends for any reason but Cut.
	Failed func(error)
	// Broken is called after every connection or attempt, before the next one can begin.
	Broken func()
}

// Link is the sending end of a link.
type Link struct {
	config  Config
	running sync.WaitGroup
	scratch []byte // frame buffer that Deliver reuses

	mu   sync.Mutex         // held while Broken is called, so it must be taken before any lock that Broken takes
	stop context.CancelFunc // ends the current connection or attempt; nil if there is none
	conn net.Conn           // nil until the peer has accepted the connection
}

// New returns a link that connects when Deliver is first called.
func New(c Config) *Link { return &Link{config: c} }

var dialer = net.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: KeepaliveTime, Interval: KeepaliveWait, Count: 1}}

// DialTCP is the usual Config.Dial.
func DialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return dialer.DialContext(ctx, "tcp", addr)
}

// Deliver writes an envelope without blocking. If there is no connection, it drops the envelope and starts to connect;
// the caller should resend it after Opened. Deliver must not be called concurrently.
func (l *Link) Deliver(envelope []byte) {
	conn := l.connection()
	if conn == nil {
		return
	}
	frame := appendFrame(l.scratch[:0], envelope)
	if cap(frame) <= BufferBytes {
		l.scratch = frame
	}
	if _, err := conn.Write(frame); err != nil {
		l.Cut()
	}
}

func (l *Link) connection() net.Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stop == nil {
		var ctx context.Context
		ctx, l.stop = context.WithCancel(context.Background())
		l.running.Go(func() { l.run(ctx) })
	}
	return l.conn
}

// Cut ends the connection, or the attempt to make one.
func (l *Link) Cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stop != nil {
		l.stop()
	}
}

// Close ends the connection and waits for its goroutine. Deliver must not be called afterwards.
func (l *Link) Close() {
	l.Cut()
	l.running.Wait()
}

// run makes one connection and reports its end.
func (l *Link) run(ctx context.Context) {
	defer l.config.Panics.All("the connection to another node")
	if err := l.serve(ctx); ctx.Err() == nil {
		l.config.Failed(err)
	}
	// Hold the lock while calling Broken, so that the next connection cannot open before the end of this one has been
	// reported.
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stop()
	l.stop, l.conn = nil, nil
	l.config.Broken()
}

// serve connects, waits for the connection to end, and returns the reason.
func (l *Link) serve(ctx context.Context) error {
	opening, cancel := context.WithTimeout(ctx, HandshakeTime)
	defer cancel()
	raw, err := l.config.Dial(opening, l.config.Addr)
	if err != nil {
		return err
	}
	Tune(raw, l.config.Warnings)
	socket := &bufferedSocket{socket: newSocket(raw), limit: l.config.MaxBuffered, panics: l.config.Panics}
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
	l.config.Opened()
	if _, err = conn.Read(make([]byte, 1)); err == nil {
		err = errors.New("peers: the peer has written to a link that it only reads")
	}
	return err
}

// greet does the TLS handshake, sends the hello frame and waits for the peer's answer.
func (l *Link) greet(ctx context.Context, socket net.Conn) (net.Conn, error) {
	conn, err := l.config.Secure(ctx, l.config.Addr, socket)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Write(appendFrame([]byte{preface}, fmt.Appendf(nil, "%d %s", l.config.Version, l.config.To))); err != nil {
		return nil, err
	}
	refusal, err := readFrame(bufio.NewReaderSize(conn, maxHello), maxHello)
	if err == nil && len(refusal) > 0 {
		err = errors.New(ratelog.Truncate(string(refusal)))
	}
	return conn, err
}

// preface is the first byte of a link, inside TLS. It distinguishes a link from HTTP/2, which begins with 'P'.
//
// Frames follow, each prefixed with its length as four big-endian bytes. The first frame is the hello: the sender's
// protocol version, a space, and the name of the receiving process. The receiver answers with its only frame, which is
// empty or gives the reason for a refusal. Every later frame is an envelope.
const preface = 'L'

const (
	lengthBytes = 4
	maxHello    = 1 << 10 // size limit of the hello frame and of its answer
)

var errFrameSize = errors.New("peers: the frame is too large")

func appendFrame(to, frame []byte) []byte {
	return append(binary.BigEndian.AppendUint32(to, uint32(len(frame))), frame...)
}

// readFrame returns the next frame, which is valid until the next read of r.
func readFrame(r *bufio.Reader, limit int) ([]byte, error) {
	length, err := readBytes(r, lengthBytes)
	if err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(length)
	if size > uint32(limit) {
		return nil, errFrameSize
	}
	return readBytes(r, int(size))
}

// readBytes returns the next n bytes of r. It allocates only if they do not fit into r's buffer.
func readBytes(r *bufio.Reader, n int) ([]byte, error) {
	if n > r.Size() {
		b := make([]byte, n)
		_, err := io.ReadFull(r, b)
		return b, err
	}
	b, err := r.Peek(n)
	_, _ = r.Discard(len(b)) // cannot fail, because Peek has buffered these bytes
	return b, err
}

// Tune makes the kernel resend lost packets of conn sooner. If that fails, it logs a warning.
func Tune(conn net.Conn, warnings *ratelog.Log) {
	if err := resendSoon(conn); err != nil {
		warnings.Warn("resend", "could not enable fast TCP retransmission", "err", err)
	}
}

// Wrap returns conn with a Read that is cheaper on Linux. Call it before the TLS handshake.
func Wrap(conn net.Conn) net.Conn { return newSocket(conn) }

// Receiver decides which links are accepted, and handles their envelopes.
type Receiver interface {
	// CheckCaller returns the reason for refusing a connection from host, or "" to accept it. to is the
	// process that the caller wants to reach, and version is the caller's protocol version.
	CheckCaller(host, to string, version uint64) (refusal string)
	// Receive handles an envelope, which is valid only during the call.
	Receive(envelope []byte)
	// Refused counts a connection that was ended for the given reason.
	Refused(reason string)
	// Oversized is called for an envelope above the limit. The link then ends.
	Oversized()
}

// Acceptor reads the links of other nodes, each in its own goroutine.
type Acceptor struct {
	Receiver    Receiver
	MaxEnvelope int // in bytes
	Panics      *panics.Log

	reading sync.WaitGroup

	mu     sync.Mutex
	open   map[net.Conn]struct{}
	closed bool
}

// ErrAccepted is returned by Dispatch for a connection that the Acceptor has taken over.
var ErrAccepted = errors.New("link: the connection was accepted as a link")

// rewound is a connection whose first byte was consumed by Dispatch and is returned again by Read.
type rewound struct {
	net.Conn
	reader io.Reader
}

func (c rewound) Read(b []byte) (int, error) { return c.reader.Read(b) }

// Dispatch inspects a connection after its TLS handshake, under the handshake's deadline. If it is a link, Dispatch
// starts to read it and returns ErrAccepted. Any other connection is returned for gRPC to handle.
func (a *Acceptor) Dispatch(conn net.Conn) (net.Conn, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, io.EOF // for io.EOF, gRPC closes the connection without logging a warning
	}
	if first[0] != preface {
		return rewound{conn, io.MultiReader(bytes.NewReader(first), conn)}, nil
	}
	r := bufio.NewReaderSize(conn, BufferBytes)
	hello, err := readFrame(r, maxHello)
	if err != nil {
		a.Receiver.Refused("handshake")
		return nil, io.EOF
	}
	number, to, _ := strings.Cut(string(hello), " ")
	version, _ := strconv.ParseUint(number, 10, 32) // a version that is not a number becomes 0, and is refused as too old
	refusal := a.Receiver.CheckCaller(Host(conn.RemoteAddr()), to, version)
	if _, err := conn.Write(appendFrame(nil, []byte(refusal))); err != nil || refusal != "" || !a.start(conn, r) {
		return nil, io.EOF
	}
	return nil, ErrAccepted
}

// start starts the goroutine that reads a link. It reports false if the Acceptor is closed.
func (a *Acceptor) start(conn net.Conn, r *bufio.Reader) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return false
	}
	if a.open == nil {
		a.open = map[net.Conn]struct{}{}
	}
	a.open[conn] = struct{}{}
	a.reading.Go(func() { a.readLink(conn, r) })
	return true
}

// readLink handles envelopes until the connection ends. A panic closes the connection, and the peer then reconnects.
func (a *Acceptor) readLink(conn net.Conn, r *bufio.Reader) {
	defer a.remove(conn)
	defer a.Panics.One("the envelopes of another node")
	for {
		envelope, err := readFrame(r, a.MaxEnvelope)
		if errors.Is(err, errFrameSize) {
			a.Receiver.Oversized()
		}
		if err != nil {
			return
		}
		a.Receiver.Receive(envelope)
	}
}

func (a *Acceptor) remove(conn net.Conn) {
	_ = conn.Close()
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.open, conn)
}

// Close ends all links and waits for their readers.
func (a *Acceptor) Close() {
	a.mu.Lock()
	a.closed = true
	for conn := range a.open {
		_ = conn.Close()
	}
	a.mu.Unlock()
	a.reading.Wait()
}

// Host returns an address without its port, which changes with every connection.
func Host(a net.Addr) string {
	if a == nil {
		return "unknown"
	}
	if host, _, err := net.SplitHostPort(a.String()); err == nil {
		return host
	}
	return a.String()
}
