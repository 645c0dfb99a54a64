package wsconn

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"time"
)

// BelowTLS wraps the listener that is passed to tls.NewListener, so that its TLS connections can be polled and written
// like plain ones. Without it, each TLS connection needs a goroutine for reading and another for each write.
func BelowTLS(l net.Listener) net.Listener { return cipherListener{l} }

type cipherListener struct{ net.Listener }

func (l cipherListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &cipherConn{Conn: nc}, nil
}

// cipherConn is the transport underneath a tls.Conn. It forwards all calls until a socket takes over the connection.
// After that, TLS does no I/O of its own: with the socket's mu held, it reads bytes that the socket has received and
// writes to the outbox.
type cipherConn struct {
	net.Conn
	above  *tls.Conn
	socket *socket // nil until a socket takes over
	in     []byte  // received bytes that TLS has not consumed yet
}

// NetConn returns the underlying connection.
func (c *cipherConn) NetConn() net.Conn { return c.Conn }

func (c *cipherConn) Read(b []byte) (int, error) {
	switch {
	case c.socket == nil:
		return c.Conn.Read(b)
	case len(c.in) == 0:
		return 0, os.ErrDeadlineExceeded // a timeout is the only error that crypto/tls can resume from, even within a record
	}
	n := copy(b, c.in)
	c.in = c.in[n:]
	return n, nil
}

func (c *cipherConn) Write(b []byte) (int, error) {
	s := c.socket
	switch {
	case s == nil:
		return c.Conn.Write(b)
	case s.ended || s.failed != nil:
		return 0, ErrClosed
	}
	s.grow(len(b))
	*s.out = append(*s.out, b...)
	return len(b), nil
}

// SetWriteDeadline does nothing once a socket has taken over. crypto/tls sets a deadline when it closes, which would
// cut off data still in the outbox.
func (c *cipherConn) SetWriteDeadline(t time.Time) error {
	if c.socket != nil {
		return nil
	}
	return c.Conn.SetWriteDeadline(t)
}

// takeOverTLS redirects the I/O of a TLS connection from BelowTLS through s, and returns the raw connection. It returns
// any other connection unchanged.
func (s *socket) takeOverTLS(nc net.Conn) net.Conn {
	above, ok := nc.(*tls.Conn)
	if !ok {
		return nc
	}
	if s.cipher, ok = above.NetConn().(*cipherConn); !ok {
		return nc
	}
	s.cipher.above, s.cipher.socket = above, s
	return s.cipher.Conn
}

// encrypt replaces the plaintext in the outbox, starting at offset from, with TLS records. The caller holds mu.
func (s *socket) encrypt(from int) error {
	if s.cipher == nil {
		return nil
	}
	plain := getBuffer(len(*s.out) - from)
	defer putBuffer(plain)
	*plain, *s.out = append(*plain, (*s.out)[from:]...), (*s.out)[:from]
	if _, err := s.cipher.above.Write(*plain); err != nil {
		s.fail(err)
		return ErrClosed
	}
	return nil
}

// decrypt passes received bytes to the callback, decrypting them first if TLS is in use. Once decrypt has returned
// false, no further input can be decrypted.
func (s *socket) decrypt(chunk []byte, on func(plain []byte) bool) (more bool, err error) {
	if s.cipher == nil {
		return on(chunk), nil
	}
	plain := getBuffer(readSize)
	defer putBuffer(plain)
	s.cipher.in = chunk
	defer func() { s.cipher.in = nil }()
	defer s.cipher.reclaimBuffer(s.cipher.lendBuffer(len(chunk)))
	for {
		n, answered, err := s.readRecord((*plain)[:readSize])
		if answered {
			s.flush()
		}
		switch {
		case n > 0 && !on((*plain)[:n]):
			return false, nil
		case errors.Is(err, os.ErrDeadlineExceeded):
			return true, nil
		case err != nil:
			return false, err
		}
	}
}

// readRecord reads decrypted bytes into plain. answered reports whether TLS queued output of its own: an alert, or a
// reply to a key update.
func (s *socket) readRecord(plain []byte) (n int, answered bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.buffered()
	n, err = s.cipher.above.Read(plain)
	if answered = s.buffered() > before; answered && before > s.limit {
		return 0, false, ErrSlow // the peer keeps triggering TLS replies without reading them
	}
	return n, answered, err
}

// endTLS queues the TLS close_notify alert.
func (s *socket) endTLS() {
	if s.cipher != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		_ = s.cipher.above.CloseWrite() // fails only if the socket has already recorded a failure
	}
}
