package peers

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"

	"rollcall/internal/rawsocket"
)

// socket is a connection whose reads and tryWrite do not wake the runtime's monitor thread.
type socket struct {
	net.Conn
	raw syscall.RawConn // nil: the connection has no descriptor
}

func newSocket(conn net.Conn) *socket {
	s := &socket{Conn: conn}
	if c, ok := conn.(syscall.Conn); ok {
		s.raw, _ = c.SyscallConn() // nil after an error
	}
	return s
}

// Read is part of net.Conn.
func (s *socket) Read(b []byte) (int, error) {
	if s.raw == nil || len(b) == 0 {
		return s.Conn.Read(b)
	}
	var n int
	var failed error
	err := s.raw.Read(func(fd uintptr) bool {
		n, failed = rawsocket.Read(fd, b)
		return !errors.Is(failed, syscall.EAGAIN)
	})
	switch {
	case err != nil:
		return 0, err
	case failed != nil:
		return 0, os.NewSyscallError("read", failed)
	case n == 0:
		return 0, io.EOF
	}
	return n, nil
}

// tryWrite writes as much as the socket takes without waiting. It leaves errors to the Write of the rest.
func (s *socket) tryWrite(b []byte) (n int) {
	if s.raw != nil {
		_ = s.raw.Control(func(fd uintptr) { n, _ = rawsocket.Write(fd, b) })
	}
	return max(n, 0)
}
