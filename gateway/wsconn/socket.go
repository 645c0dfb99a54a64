package wsconn

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// socket is the part common to Conn and Stream: the outbox, flushing, and a shutdown that waits for the socket's
// goroutines.
type socket struct {
	nc           net.Conn
	rc           syscall.RawConn // nil when the descriptor cannot be polled
	cipher       *cipherConn     // set if the socket applies TLS itself, between the outbox and nc
	panics       *atomic.Uint64
	limit        int
	writeTimeout time.Duration
	closeWait    time.Duration
	endBy        atomic.Int64 // monotonic deadline for reading once the socket is closing; 0 before
	sealed       atomic.Bool  // nothing may be queued any more
	// fd caches rc's descriptor, which saves two cache misses per write. The number is reused after the close, so only
	// end may close nc, and nothing may be written once ended is set.
	fd int32

	mu       sync.Mutex
	ended    bool    // the socket is being closed: no more writes
	over     bool    // the socket is closed and the drain goroutine has exited
	inDrain  int     // unwritten bytes held by the drain goroutine
	out      *[]byte // queued bytes; nil when there are none
	failed   error   // the write error after which nothing can be sent
	onEnding func()  // called by endWithin; may be nil
	done     chan struct{}
	drained  chan struct{} // closed when the drain goroutine exits; nil if none is running
}

// sendBuffer is the kernel send buffer size requested for each connection. By default the buffer grows to megabytes,
// which every slow peer would occupy without counting against OutboxLimit.
const sendBuffer = 64 << 10

// bare returns the connection underneath any TLS and PROXY protocol wrappers.
func bare(nc net.Conn) net.Conn {
	if outer, ok := nc.(interface{ NetConn() net.Conn }); ok {
		return bare(outer.NetConn())
	}
	return nc
}

func (s *socket) open(nc net.Conn, c *Config) {
	nc = s.takeOverTLS(nc)
	s.nc, s.rc, s.panics = nc, pollable(nc), &c.panics
	if s.rc != nil && s.rc.Control(func(fd uintptr) { s.fd = int32(fd) }) != nil {
		s.rc = nil // nc is already closed; the first write will report it
	}
	if tcp, ok := bare(nc).(*net.TCPConn); ok {
		_ = tcp.SetWriteBuffer(sendBuffer) // best effort; the kernel's default size works too
	}
	s.limit = c.outboxLimit()
	s.writeTimeout = c.writeTimeout()
	s.closeWait = c.closeWait()
}

// Buffered returns the number of queued bytes that have not been written to the kernel yet.
func (s *socket) Buffered() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.buffered()
}

func (s *socket) buffered() int {
	n := s.inDrain
	if s.out != nil {
		n += len(*s.out)
	}
	return n
}

// RemoteAddr returns the peer's address. Behind a proxy, this may be the proxy's address.
func (s *socket) RemoteAddr() net.Addr { return s.nc.RemoteAddr() }

// Done returns a channel that is closed once the socket is closed and its goroutines have finished.
func (s *socket) Done() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done == nil {
		s.done = make(chan struct{})
		if s.over {
			close(s.done)
		}
	}
	return s.done
}

// room reserves n more bytes in the outbox. If the argument always is true, as for the close frame, it ignores the
// outbox limit. The caller holds mu.
func (s *socket) room(n int, always bool) error {
	switch {
	case s.sealed.Load() || s.ended || s.failed != nil:
		return ErrClosed
	case !always && s.buffered()+n > s.limit:
		return ErrSlow
	}
	s.grow(n)
	return nil
}

// grow ensures that the outbox has capacity for n more bytes, regardless of the limit.
func (s *socket) grow(n int) {
	switch {
	case s.out == nil:
		s.out = getBuffer(n)
	case cap(*s.out)-len(*s.out) < n:
		larger := getBuffer(len(*s.out) + n)
		*larger = append(*larger, *s.out...)
		putBuffer(s.out)
		s.out = larger
	}
}

// Flush writes the outbox with one non-blocking write. If the kernel does not accept it all, a goroutine writes the
// rest and exits when the outbox is empty. Flush does nothing while that goroutine runs.
func (s *socket) Flush() { s.flush() }

func (s *socket) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.out == nil || s.drained != nil || s.ended {
		return
	}
	n := 0
	if s.rc != nil {
		var err error
		if n, err = writeNow(s.fd, *s.out); err != nil {
			s.fail(err)
			return
		}
	}
	if n == len(*s.out) {
		putBuffer(s.out)
		s.out = nil
		return
	}
	*s.out = (*s.out)[:copy(*s.out, (*s.out)[n:])]
	s.drained = make(chan struct{})
	go s.drain()
}

// drainPiece is the number of bytes that a slow peer must read within WriteTimeout.
const drainPiece = 16 << 10

// drain writes the outbox with blocking writes until it is empty.
func (s *socket) drain() {
	defer s.endDrain()
	for b := s.take(); b != nil; b = s.take() {
		for rest := *b; len(rest) > 0; {
			piece := rest[:min(len(rest), drainPiece)]
			s.armWrite()
			if _, err := s.nc.Write(piece); err != nil {
				s.giveUp(err)
				break
			}
			rest = rest[len(piece):]
			s.wrote(len(piece))
		}
		putBuffer(b)
	}
}

func (s *socket) wrote(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inDrain -= n
}

func (s *socket) giveUp(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fail(err)
}

// endDrain recovers a panic in the drain goroutine. It fails the socket and releases callers that wait for the drain.
func (s *socket) endDrain() {
	if v := recover(); v != nil {
		s.panics.Add(1)
		logPanic(v)
		s.giveUp(ErrPanic)
		s.take()
	}
}

// take hands the queued bytes to the drain goroutine. If there are none, it marks the drain as finished and returns
// nil.
func (s *socket) take() *[]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.out
	s.out, s.inDrain = nil, 0
	if b == nil {
		close(s.drained)
		s.drained = nil
		if s.failed == nil {
			_ = s.nc.SetWriteDeadline(time.Time{}) // fails only on a closed socket
		}
		return nil
	}
	s.inDrain = len(*b)
	return b
}

// armWrite sets the deadline for the next blocking write. It holds mu so that it cannot overwrite the shorter deadline
// set by a concurrent close.
func (s *socket) armWrite() {
	s.mu.Lock()
	defer s.mu.Unlock()
	wait := s.writeTimeout
	if by := s.endBy.Load(); by != 0 {
		wait = min(wait, time.Duration(by-monotonic()))
	}
	_ = s.nc.SetWriteDeadline(time.Now().Add(wait)) // the write reports a closed socket
}

// endWithin sets a deadline of d from now for all remaining reads and writes. The caller holds mu.
func (s *socket) endWithin(d time.Duration) {
	s.endBy.Store(monotonic() + int64(d))
	if s.onEnding != nil {
		s.onEnding()
	}
	at := time.Now().Add(d)
	_ = s.nc.SetReadDeadline(at) // fails only on a closed socket, which needs none
	if s.drained != nil {
		_ = s.nc.SetWriteDeadline(at)
	}
}

// fail records a write error and discards the outbox. Except after a write timeout, the reader gets closeWait to read
// any data that the peer sent before it reset the connection. The caller holds mu.
func (s *socket) fail(err error) {
	if s.failed != nil {
		return
	}
	s.failed = err
	if s.out != nil {
		putBuffer(s.out)
		s.out = nil
	}
	s.inDrain = 0
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		s.endWithin(s.closeWait)
		return
	}
	s.failed = ErrWriteTimeout
	if tcp, ok := bare(s.nc).(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // discard the unsent data in the kernel on close
	}
	s.endWithin(0)
}

// overdue reports whether the deadline set by endWithin has passed. It is needed for a peer that sends so fast that
// reads never block, and so never time out.
func (s *socket) overdue() bool {
	by := s.endBy.Load()
	return by != 0 && monotonic() >= by
}

// linger half-closes the socket and discards input until the peer closes too, or the deadline set by endWithin passes.
// Closing with unread input would reset the connection, and the peer could lose the last data sent.
func (s *socket) linger() {
	s.endTLS()
	s.flush() // the goroutine that queued the last bytes may not have flushed yet
	s.awaitDrain()
	s.mu.Lock()
	failed := s.failed
	s.mu.Unlock()
	if failed != nil {
		return
	}
	half, ok := s.nc.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		return
	}
	_ = s.readSocket(func([]byte) bool { return true }) // EOF, timeout and errors all end the wait
}

func (s *socket) awaitDrain() {
	s.mu.Lock()
	drained := s.drained
	s.mu.Unlock()
	if drained != nil {
		<-drained
	}
}

// end closes the socket and waits for the drain goroutine.
func (s *socket) end() {
	s.mu.Lock()
	s.ended = true
	s.mu.Unlock()
	_ = bare(s.nc).Close() // bypass tls.Conn.Close, which can block for 5 s; linger has already sent close_notify if possible
	s.awaitDrain()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.out != nil {
		putBuffer(s.out)
		s.out = nil
	}
	s.over = true
	if s.done != nil {
		close(s.done)
	}
}

// errOverdue is the read error for a peer that keeps sending past the close deadline.
var errOverdue = fmt.Errorf("wsconn: peer did not end in time: %w", os.ErrDeadlineExceeded)

// read passes the peer's decrypted bytes to the callback, in the caller's goroutine. It returns nil when the callback
// returns false, and an error when the peer closes or the deadline set by endWithin passes.
func (s *socket) read(on func(chunk []byte) bool) error {
	var refused error
	err := s.readSocket(func(chunk []byte) (more bool) {
		more, refused = s.decrypt(chunk, on)
		return more
	})
	return cmp.Or(refused, err)
}

// smallRead is the buffer size of a blocking reader. It is small because an idle connection holds it too.
const smallRead = 512

// readBlocking is readSocket for connections whose descriptor cannot be polled.
func (s *socket) readBlocking(on func(chunk []byte) bool) error {
	buf := make([]byte, smallRead)
	for !s.overdue() {
		n, err := s.nc.Read(buf)
		if n > 0 && !on(buf[:n]) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return errOverdue
}

var started = time.Now()

// monotonic returns the nanoseconds since the process started, unaffected by wall clock changes.
func monotonic() int64 { return int64(time.Since(started)) }
