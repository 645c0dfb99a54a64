package main

import (
	"bytes"
	"net"
	"strings"
	"sync"
	"time"
)

// mode is what a proxy does with connections.
type mode string

const (
	passing  mode = "passes connections on"
	refusing mode = "closes each new connection"
	hanging  mode = "keeps connections open, and passes nothing on"
	// oneFlight lets a client say only what it says before it has heard more of the node than the handshake.
	oneFlight mode = "passes on only the handshake and the client's first frames"
)

// flightTime is how long the mode oneFlight holds back the node's first frame, so that a slow client can finish.
const flightTime = 2 * time.Second

// proxy is one address of a node, with the faults of a network. It passes bytes on, and knows nothing of frames.
type proxy struct {
	name     string
	listener net.Listener
	node     string // host:port
	log      *timeline
	running  sync.WaitGroup

	mu       sync.Mutex
	mode     mode
	links    map[*link]bool
	attempts int
}

// link is a client's connection through a proxy. The proxy's mutex guards its fields.
type link struct {
	client net.Conn
	socket bool // it has asked for a WebSocket
	muted  bool // the client's bytes are dropped
}

func startProxy(name string, to *node, log *timeline) (*proxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &proxy{name: name, listener: listener, node: strings.TrimPrefix(to.URL, "http://"), log: log, mode: passing, links: map[*link]bool{}}
	p.running.Go(p.accept)
	return p, nil
}

func (p *proxy) url() string { return "http://" + p.listener.Addr().String() }

func (p *proxy) close() {
	p.mu.Lock()
	p.mode = refusing
	p.mu.Unlock()
	_ = p.listener.Close() // it is open
	p.cut()
	p.running.Wait()
}

func (p *proxy) set(m mode) {
	p.log.add("the %s address %s", p.name, m)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mode = m
}

// cut ends all connections, without a close frame.
func (p *proxy) cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		_ = l.client.Close() // it may be closed already
	}
}

// counts returns the number of connections that have arrived so far, and of WebSockets that are open.
func (p *proxy) counts() (attempts, sockets int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		if l.socket {
			sockets++
		}
	}
	return p.attempts, sockets
}

func (p *proxy) accept() {
	for {
		conn, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.log.add("a connection arrives at the %s address", p.name)
		p.mu.Lock()
		p.attempts++
		if p.mode == refusing {
			_ = conn.Close() // nothing was written
		} else {
			l := &link{client: conn}
			p.links[l] = true
			p.running.Go(func() { p.serve(l) })
		}
		p.mu.Unlock()
	}
}

func (p *proxy) serve(l *link) {
	defer func() {
		_ = l.client.Close() // it may be closed already
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.links, l)
	}()
	node, err := net.Dial("tcp", p.node)
	if err != nil {
		return // the node has ended, and the client sees that
	}
	p.running.Go(func() { p.toClient(l, node) })
	p.toNode(l, node)
	_ = node.Close() // ends toClient
}

func (p *proxy) toNode(l *link, node net.Conn) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := l.client.Read(buffer)
		if err != nil {
			return
		}
		p.mu.Lock()
		l.socket = l.socket || bytes.Contains(buffer[:n], []byte("/v1/stream"))
		dropped := p.mode == hanging || l.muted
		p.mu.Unlock()
		if !dropped {
			_, _ = node.Write(buffer[:n]) // toClient notices the node's end, after it has passed on the close frame
		}
	}
}

func (p *proxy) toClient(l *link, node net.Conn) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := node.Read(buffer)
		p.mu.Lock()
		m := p.mode
		firstFrame := l.socket && !l.muted && !bytes.HasPrefix(buffer[:n], []byte("HTTP/"))
		p.mu.Unlock()
		switch {
		case err != nil && m == hanging:
			// The client does not hear of the end either.
			return
		case err != nil:
			_ = l.client.Close() // ends toNode
			return
		case m == hanging:
			continue
		case m == oneFlight && firstFrame:
			<-time.After(flightTime)
			p.mu.Lock()
			l.muted = true
			p.mu.Unlock()
		}
		_, _ = l.client.Write(buffer[:n]) // toNode notices the client's end
	}
}
