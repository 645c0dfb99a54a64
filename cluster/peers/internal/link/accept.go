package link

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"

	"rollcall/panics"
)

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
	version, _ := strconv.ParseUint(number, 10, 32) // 0, which is too old, if it is not a number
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
