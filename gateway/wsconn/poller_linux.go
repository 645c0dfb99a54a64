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

// pollers has a Config's poller while there are connections: the last one to leave ends it.
type pollers struct {
	mu      sync.Mutex
	current *poller
	lastID  int32
}

// poller waits for the input of many connections, which so need no goroutine each. Its epoll set is itself
// waited for by Go's, and takes no thread.
type poller struct {
	fd      int
	file    *os.File
	conns   map[int32]*Conn // guarded by pollers.mu
	workers workerPool
}

// polled is a connection's place in the poller. The flags are guarded by the connection's mu.
type polled struct {
	poller *poller
	next   *Conn // in the workers' queue
	id     int32
	busy   bool // it is queued, has its turn, or has left for good
	again  bool // something has happened since its turn began
	hungUp bool
}

// add reports false where the connection has to wait by itself.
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
	_ = c.rc.Control(func(fd uintptr) { // err stays; closing the socket takes it out of the set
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

// remove is called outside the workers, and waits for the goroutines that it ends.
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
		_ = p.file.Close() // nothing was written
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
	// A file that Go does not poll refuses deadlines.
	if err := errors.Join(err, rawErr, p.file.SetReadDeadline(time.Time{})); err != nil {
		return errors.Join(err, p.file.Close())
	}
	p.workers.work.L = &p.workers.mu
	p.workers.running.Go(func() { ps.wait(p, rc) })
	ps.current = p
	return nil
}

// wait wakes connections until the set is closed.
func (ps *pollers) wait(p *poller, set syscall.RawConn) {
	events := make([]unix.EpollEvent, 256)
	_ = set.Read(func(fd uintptr) bool { // its error is the close
		for { // without a timeout the call is not interrupted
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

// wake gives the connection a turn, or another one. The caller holds mu.
func (c *Conn) wake() {
	if c.again = c.busy; !c.busy {
		c.busy = true
		c.poller.workers.push(c)
	}
}

// turn takes in one buffer of what has come. A connection that is ending gets a goroutine for the rest of its life.
func (c *Conn) turn() {
	rest := false // of the input waits
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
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
	n, err := readNow(c.fd, (*buf)[:readSize]) // the socket is closed by run, which follows the last turn
	c.readErr = err
	rest = n > 0 && c.takeRead((*buf)[:n]) && n == readSize
}
