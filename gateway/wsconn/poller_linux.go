package wsconn

import (
	"errors"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// pollers owns the poller of a Config. It starts the poller for the first connection and stops it when the last one is
// removed.
type pollers struct {
	mu      sync.Mutex
	current *poller
	lastID  int32
}

// poller waits for input on many connections with one epoll set, so that they need no goroutine each. The Go runtime's
// network poller waits on that set, so no thread is blocked.
type poller struct {
	fd      int
	file    *os.File
	conns   map[int32]*Conn // guarded by pollers.mu
	workers workerPool
	unmuted unmutedConns
}

// polled is the poller's state for one connection. The flags are guarded by the connection's mu.
type polled struct {
	poller *poller
	next   *Conn // next connection in the workers' queue
	id     int32
	busy   bool // the connection is queued, is being read by a worker, or has left the poller
	again  bool // another event arrived while it was busy
	hungUp bool
	muted  bool // the kernel does not report small input
}

// add registers c with the poller. If it returns false, c needs its own reading goroutine.
func (ps *pollers) add(c *Conn) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if c.rc == nil || ps.current == nil && ps.start() != nil {
		return false
	}
	p := ps.current
	for ps.lastID++; p.conns[ps.lastID] != nil; {
		ps.lastID++
	}
	c.poller, c.id, p.conns[ps.lastID] = p, ps.lastID, c
	err := errors.ErrUnsupported
	_ = c.rc.Control(func(fd uintptr) { // if Control fails, err stays set; closing the socket removes it from the epoll set
		event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLET, Fd: c.id}
		err = unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, int(fd), &event)
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.busy, c.onEnding = err != nil, c.wake
	if c.early != nil || c.endBy.Load() != 0 {
		c.wake()
	}
	return err == nil
}

// remove unregisters c. After the last connection it stops the poller and waits for the workers, so a worker must not
// call it.
func (ps *pollers) remove(c *Conn) {
	p := c.poller
	if p == nil {
		return
	}
	ps.mu.Lock()
	delete(p.conns, c.id)
	last := len(p.conns) == 0
	if last {
		ps.current = nil
	}
	ps.mu.Unlock()
	if last {
		_ = p.file.Close() // no data can be lost by closing an epoll set
		p.workers.close()
	}
}

func (ps *pollers) start() error {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return err
	}
	err = unix.SetNonblock(fd, true)
	p := &poller{fd: fd, file: os.NewFile(uintptr(fd), "epoll"), conns: map[int32]*Conn{}}
	rc, rawErr := p.file.SyscallConn()
	// SetReadDeadline fails if the Go runtime cannot poll the file.
	if err := errors.Join(err, rawErr, p.file.SetReadDeadline(time.Time{})); err != nil {
		return errors.Join(err, p.file.Close())
	}
	p.workers.work.L = &p.workers.mu
	p.workers.running.Go(func() { ps.wait(p, rc) })
	ps.current = p
	return nil
}

// wait dispatches epoll events to their connections until the epoll set is closed.
func (ps *pollers) wait(p *poller, set syscall.RawConn) {
	events := make([]unix.EpollEvent, 256)
	_ = set.Read(func(fd uintptr) bool { // fails when the set is closed, which ends the wait
		for { // with a zero timeout the call never blocks or returns EINTR
			n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, fd, uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), 0, 0, 0)
			if errno != 0 {
				return false
			}
			ps.dispatch(p, events[:n])
			if int(n) < len(events) {
				return false
			}
		}
	})
}

func (ps *pollers) dispatch(p *poller, events []unix.EpollEvent) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, e := range events {
		if c := p.conns[e.Fd]; c != nil {
			c.mu.Lock()
			c.hungUp = c.hungUp || e.Events != unix.EPOLLIN
			c.wake()
			c.mu.Unlock()
		}
	}
}

// wake queues the connection for a worker or, if it is busy, marks it to be queued again. The caller holds mu.
func (c *Conn) wake() {
	if c.again = c.busy; !c.busy {
		c.busy = true
		c.poller.workers.push(c)
	}
}

// turn runs on a worker and handles one buffer of the connection's input. If the connection is ending, turn hands it
// over to a goroutine of its own.
func (c *Conn) turn() {
	rest := false // more input may be waiting
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.lowerMark()
		if c.hungUp || c.readErr != nil || c.stopped || c.endBy.Load() != 0 {
			go c.run()
		} else if c.busy = false; rest || c.again {
			c.wake()
		}
	}()
	if !c.takeEarly() {
		return
	}
	buf := getBuffer(readSize)
	defer putBuffer(buf)
	n, err := readNow(c.fd, (*buf)[:readSize]) // fd is still open: only run closes it, after the last turn
	c.readErr = err
	rest = n > 0 && c.takeRead((*buf)[:n]) && n == readSize
}
