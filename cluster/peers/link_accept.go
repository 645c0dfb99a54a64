package peers

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/grpc/credentials"
)

// acceptedLinks reads the links of other nodes, each in one goroutine.
type acceptedLinks struct {
	peers   *Peers
	name    string // of this process
	reading sync.WaitGroup

	mu     sync.Mutex
	open   map[net.Conn]struct{}
	closed bool
}

// rewound is a connection whose first byte is read a second time.
type rewound struct {
	net.Conn
	reader io.Reader
}

// Read is part of net.Conn.
func (c rewound) Read(b []byte) (int, error) { return c.reader.Read(b) }

// dispatch takes a connection after its handshake, within the handshake's deadline. It keeps a link and returns
// ErrConnDispatched, and returns any other connection for gRPC.
func (a *acceptedLinks) dispatch(conn net.Conn) (net.Conn, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, io.EOF // gRPC closes the connection without a warning
	}
	if first[0] != linkPreface {
		return rewound{conn, io.MultiReader(bytes.NewReader(first), conn)}, nil
	}
	r := bufio.NewReaderSize(conn, bufferBytes)
	hello, err := readFrame(r, maxHello)
	if err != nil {
		a.peers.metrics.refuse("handshake")
		return nil, io.EOF
	}
	refusal := a.refusal(hostOf(conn.RemoteAddr()), string(hello))
	if _, err := conn.Write(appendFrame(nil, []byte(refusal))); err != nil || refusal != "" || !a.start(conn, r) {
		return nil, io.EOF
	}
	return nil, credentials.ErrConnDispatched
}

// refusal returns the answer to a hello, which is empty if the link is accepted.
func (a *acceptedLinks) refusal(from, hello string) string {
	p := a.peers
	spoken, to, _ := strings.Cut(hello, " ")
	if to != a.name {
		p.metrics.refuse("addressee")
		p.warnings.Warn(from, refusedAddressee)
		return wrongAddressee
	}
	if version, _ := strconv.ParseUint(spoken, 10, 32); version < Oldest {
		p.metrics.refuse("protocol")
		p.warnings.Warn(from, "the stream of a node was refused: "+refusals["protocol"])
		return tooOld(version, Oldest)
	}
	return ""
}

// start reports false after close.
func (a *acceptedLinks) start(conn net.Conn, r *bufio.Reader) bool {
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

// readLink handles envelopes until the connection ends. A panic ends the connection, and the peer makes a new one.
func (a *acceptedLinks) readLink(conn net.Conn, r *bufio.Reader) {
	defer a.remove(conn)
	defer a.peers.panics.One("the envelopes of another node")
	for {
		envelope, err := readFrame(r, maxEnvelope)
		if errors.Is(err, errFrameSize) {
			a.peers.refused("unknown", "size")
		}
		if err != nil {
			return
		}
		a.peers.receive(envelope)
	}
}

func (a *acceptedLinks) remove(conn net.Conn) {
	_ = conn.Close()
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.open, conn)
}

// close ends all links and waits for their readers.
func (a *acceptedLinks) close() {
	a.mu.Lock()
	a.closed = true
	for conn := range a.open {
		_ = conn.Close()
	}
	a.mu.Unlock()
	a.reading.Wait()
}
