package wsconn

import (
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// pollable returns the descriptor of a plain socket. A TLS connection has
// none: its bytes must pass through the cipher.
func pollable(nc net.Conn) syscall.RawConn {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return nil
	}
	rc, err := sc.SyscallConn()
	if err != nil {
		return nil
	}
	return rc
}

// attempt is one non-blocking read or write. It is pooled together with its bound
// method, so that it allocates nothing.
type attempt struct {
	call func(fd uintptr, b []byte) (int, error)
	b    []byte
	n    int
	err  error
	try  func(fd uintptr)
}

var attempts = sync.Pool{New: func() any {
	a := new(attempt)
	a.try = a.do
	return a
}}

func (a *attempt) do(fd uintptr) {
	a.n, a.err = a.call(fd, a.b)
	for errors.Is(a.err, unix.EINTR) {
		a.n, a.err = a.call(fd, a.b)
	}
}

func tryNow(rc syscall.RawConn, call func(uintptr, []byte) (int, error), b []byte) (int, error) {
	a := attempts.Get().(*attempt)
	defer attempts.Put(a)
	a.call, a.b, a.n, a.err = call, b, 0, nil
	err := rc.Control(a.try) // keeps the descriptor open, and leaves Go's poller alone
	if err == nil {
		err = a.err
	}
	a.b = nil
	return max(a.n, 0), err
}

// writeNow writes what the kernel takes without waiting and returns how much
// that was. A full socket is not an error.
func writeNow(rc syscall.RawConn, b []byte) (int, error) {
	n, err := tryNow(rc, sysWrite, b)
	if errors.Is(err, unix.EAGAIN) {
		return 0, nil
	}
	return n, err
}

// readNow reads what is there. An empty socket is not an error.
func readNow(rc syscall.RawConn, b []byte) (int, error) {
	n, err := tryNow(rc, sysRead, b)
	if errors.Is(err, unix.EAGAIN) {
		return 0, nil
	}
	return n, readError(n, err)
}

// read passes the peer's bytes to on, in the caller's goroutine, until on
// answers false (nil), the peer ends, or the time set by endWithin is over.
func (s *socket) read(on func(chunk []byte) bool) error {
	if s.rc == nil {
		return s.readBlocking(on)
	}
	var end error
	err := s.rc.Read(func(fd uintptr) bool {
		done, err := s.readReady(fd, on)
		end = err
		return done
	})
	if end != nil {
		return end
	}
	return err
}

// readReady reads until the socket is empty (false), or for good (true). It
// does not take a short read for an empty socket: a FIN that came together
// with the last bytes raises no second event.
func (s *socket) readReady(fd uintptr, on func(chunk []byte) bool) (bool, error) {
	buf := getBuffer(readSize)
	defer putBuffer(buf)
	for {
		n, err := sysRead(fd, (*buf)[:readSize])
		switch {
		case errors.Is(err, unix.EAGAIN):
			return false, nil
		case errors.Is(err, unix.EINTR):
			continue
		case n <= 0 || err != nil:
			return true, readError(n, err)
		case !on((*buf)[:n]):
			return true, nil
		case s.overdue():
			return true, errOverdue
		}
	}
}

// readError makes the outcome of one read a plain error.
func readError(n int, err error) error {
	if err == nil && n == 0 {
		return io.EOF
	}
	return err
}

// sinceAck is how long ago the peer has acknowledged something; 0 if that is not known.
func sinceAck(nc net.Conn) (since time.Duration) {
	rc := pollable(nc)
	if rc == nil {
		return 0
	}
	_ = rc.Control(func(fd uintptr) { // fails only on a closed socket
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err == nil {
			since = time.Duration(info.Last_ack_recv) * time.Millisecond
		}
	})
	return since
}
