package wsconn

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"time"
)

// BelowTLS is the listener for tls.NewListener. Its connections can be polled and written to like plain ones; those
// of another need a goroutine to read, and one for each write.
func BelowTLS(l net.Listener) net.Listener { return cipherListener{l} }

type cipherListener struct{ net.Listener }

func (l cipherListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &cipherConn{Conn: nc}, nil
}

// cipherConn lies below a tls.Conn, and passes everything on until a socket takes the connection over. From then on
// TLS only turns bytes into bytes, under the socket's mu: it reads what the socket has read, and writes to the outbox.
type cipherConn struct {
	net.Conn
	above  *tls.Conn
	socket *socket // nil until it has taken over
	in     []byte  // read by the socket, and not yet by TLS
}

// NetConn is the connection below.
func (c *cipherConn) NetConn() net.Conn { return c.Conn }

func (c *cipherConn) Read(b []byte) (int, error) {
	switch {
	case c.socket == nil:
		return c.Conn.Read(b)
	case len(c.in) == 0:
		return 0, os.ErrDeadlineExceeded // the one error after which TLS reads on, also inside a record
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

// SetWriteDeadline keeps the end of TLS from cutting off what the socket has still to write.
func (c *cipherConn) SetWriteDeadline(t time.Time) error {
	if c.socket != nil {
		return nil
	}
	return c.Conn.SetWriteDeadline(t)
}

// takeOverTLS returns the connection that the socket reads and writes.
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

// encrypt turns what the outbox has from an offset on into records. The caller holds mu.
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

// decrypt passes what the socket has read to on, through TLS where there is some. Once it has answered false the
// rest of the input cannot be decrypted.
func (s *socket) decrypt(chunk []byte, on func(plain []byte) bool) (more bool, err error) {
	if s.cipher == nil {
		return on(chunk), nil
	}
	plain := getBuffer(readSize)
	defer putBuffer(plain)
	s.cipher.in = chunk
	defer func() { s.cipher.in = nil }()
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

// readRecord also reports whether TLS has queued something of its own: an alert, or its answer to a new key.
func (s *socket) readRecord(plain []byte) (n int, answered bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.buffered()
	n, err = s.cipher.above.Read(plain)
	if answered = s.buffered() > before; answered && before > s.limit {
		return 0, false, ErrSlow // the peer asks for answers and reads none
	}
	return n, answered, err
}

// endTLS queues the record after which nothing follows.
func (s *socket) endTLS() {
	if s.cipher != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		_ = s.cipher.above.CloseWrite() // fails only with the socket, which knows
	}
}
