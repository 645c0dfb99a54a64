package target

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// The floor is a minimal fan-out server. It gives a lower bound for the cost of forwarding states in Go on this
// kernel, to compare a node with.
//
//	Serve --> one thread, epoll --> publish: its answer, and a frame to each watcher
//	     '--> /metrics: CPU, memory, sockets, deliveries, under a node's names
//
// It implements only the part of the native protocol that the load tester needs, with raw system calls and pre-encoded
// frames. It checks no tokens or permissions, stores nothing, never resends, and ignores acknowledgements.

// server forwards each publish to its watchers. All fields but started and the atomic counters belong to the event loop's
// goroutine.
type server struct {
	listener, poll int
	conns          map[int]*conn // by file descriptor
	users          map[string]*user
	dirty          []*conn // connections with pending output
	version        uint64
	in             []byte
	started        time.Time // never changed

	sockets, deliveries atomic.Int64
}

// ServeFloor serves clients on listen and metrics on admin until ctx ends. Both addresses are host:port.
func ServeFloor(ctx context.Context, listen, admin string) error {
	s := &server{conns: map[int]*conn{}, users: map[string]*user{}, version: 1, in: make([]byte, readSize), started: time.Now()}
	if err := s.listen(listen); err != nil {
		return fmt.Errorf("floor: %w", err)
	}
	defer s.close()
	metrics := &http.Server{Addr: admin, Handler: http.HandlerFunc(s.metrics), ReadHeaderTimeout: time.Second}
	failed := make(chan error, 1)
	go func() { failed <- metrics.ListenAndServe() }() // waited for below
	err := s.loop(ctx)
	err = errors.Join(err, metrics.Close())
	if served := <-failed; !errors.Is(served, http.ErrServerClosed) {
		err = errors.Join(err, served)
	}
	return err
}

const (
	readSize = 64 << 10
	// roundTime is the timeout of epoll_wait in milliseconds, and so the longest delay in noticing that ctx has ended.
	roundTime = 200
)

func (s *server) listen(address string) (err error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	if s.listener, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0); err != nil {
		return err
	}
	if s.poll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return err
	}
	return errors.Join(
		unix.SetsockoptInt(s.listener, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1),
		unix.Bind(s.listener, &unix.SockaddrInet4{Port: int(at.Port()), Addr: at.Addr().As4()}),
		unix.Listen(s.listener, 4096), s.add(s.listener),
	)
}

func (s *server) add(fd int) error {
	return unix.EpollCtl(s.poll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)})
}

func (s *server) close() {
	for fd := range s.conns {
		_ = unix.Close(fd)
	}
	_, _ = unix.Close(s.listener), unix.Close(s.poll)
}

// loop is the event loop. It writes at most once per round to each connection, so under load one write carries several
// frames.
func (s *server) loop(ctx context.Context) error {
	events := make([]unix.EpollEvent, 512)
	for ctx.Err() == nil {
		n, err := unix.EpollWait(s.poll, events, roundTime)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
		for i := range max(n, 0) {
			if fd := int(events[i].Fd); fd == s.listener {
				s.accept()
			} else if c := s.conns[fd]; c != nil && !s.readable(c) {
				s.drop(c)
			}
		}
		for _, c := range s.dirty {
			if _, err := unix.Write(c.fd, c.out); err != nil {
				s.drop(c)
			}
			c.out = c.out[:0]
		}
		s.dirty = s.dirty[:0]
	}
	return nil
}

func (s *server) accept() {
	for {
		fd, _, err := unix.Accept4(s.listener, unix.SOCK_CLOEXEC)
		if err != nil {
			return // no more pending connections
		}
		if errors.Join(unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1), s.add(fd)) != nil {
			_ = unix.Close(fd)
			continue
		}
		s.conns[fd] = &conn{fd: fd}
		s.sockets.Add(1)
	}
}

func (s *server) drop(c *conn) {
	if s.conns[c.fd] != c {
		return
	}
	delete(s.conns, c.fd)
	_ = unix.Close(c.fd)
	s.sockets.Add(-1)
	for _, u := range c.watches {
		delete(u.watchers, c)
	}
}

// write queues b to be written at the end of the round.
func (s *server) write(c *conn, b []byte) {
	if len(c.out) == 0 {
		s.dirty = append(s.dirty, c)
	}
	c.out = append(c.out, b...)
}

// metrics serves metrics under the same names as a node, so that the load tester can read both the same way.
func (s *server) metrics(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/metrics" {
		http.NotFound(w, r)
		return
	}
	cpu, memory := OwnUsage()
	sample := Sample{
		Started: float64(s.started.Unix()), CPU: cpu, Memory: memory, CPUs: 1, // it has one thread
		Sockets: float64(s.sockets.Load()), Deliveries: float64(s.deliveries.Load()),
	}
	_, _ = io.WriteString(w, sample.Text()) // best effort
}
