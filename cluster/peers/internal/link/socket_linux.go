package link

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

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

const (
	// resendWait is what the kernel adds to the measured round trip before it sends
	// again what was not acknowledged. It does 200 ms by itself, made for peers who
	// take their time to acknowledge; ours do not.
	resendWait = 50 * time.Millisecond
	// acknowledgeWait is how long the kernel may hold an acknowledgement back to
	// send it with data.
	acknowledgeWait = 10 * time.Millisecond
)

// resendSoon shortens what a lost packet costs: the few messages under way to a
// peer wait for it. Kernels before 6.15 know the first setting only.
func resendSoon(conn net.Conn) error {
	c, ok := conn.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		for _, o := range [...]struct{ name, value int }{
			{unix.TCP_THIN_LINEAR_TIMEOUTS, 1}, // the second time is not waited for twice as long
			{unix.TCP_RTO_MIN_US, int(resendWait.Microseconds())},
			{unix.TCP_DELACK_MAX_US, int(acknowledgeWait.Microseconds())},
		} {
			if err := unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, o.name, o.value); !errors.Is(err, unix.ENOPROTOOPT) {
				failed = errors.Join(failed, err)
			}
		}
	})
	return errors.Join(err, failed)
}
