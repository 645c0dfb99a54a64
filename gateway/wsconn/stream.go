package wsconn

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"sync/atomic"
	"time"
)

// Stream is an open-ended HTTP/1.1 response for server-sent events. It has the same outbox as a Conn. Only Wait blocks
// on the peer.
type Stream struct {
	socket
	heard atomic.Int64 // monotonic time of the peer's last known TCP acknowledgement
}

// maxStreamInput is how many bytes a peer may send after its request before the stream is closed. A well-behaved peer
// sends none.
const maxStreamInput = 4 << 10

// HijackStream takes over the connection from net/http and sends a 200 response header, with the given headers added to
// those of w. The body is not chunked and ends when the connection closes. If the connection cannot be hijacked, as
// with HTTP/2, HijackStream responds with 505 and returns an error.
//
// The stream has a goroutine that detects when the peer disconnects. The caller must call Close when it no longer needs
// the stream.
func HijackStream(w http.ResponseWriter, r *http.Request, header http.Header) (*Stream, error) {
	return hijackStream(w, r, header, &Config{})
}

func hijackStream(w http.ResponseWriter, r *http.Request, header http.Header, c *Config) (*Stream, error) {
	if r.ProtoMajor != 1 || r.ProtoMinor < 1 {
		return nil, refuseStream(w, nil)
	}
	nc, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, refuseStream(w, err)
	}
	head := w.Header().Clone()
	maps.Copy(head, header)
	s := new(Stream)
	s.open(nc, c)
	s.heard.Store(monotonic())
	if err := s.Queue(streamHead(head)); err != nil {
		return nil, errors.Join(fmt.Errorf("wsconn: answer head: %w", err), nc.Close())
	}
	s.Flush()
	go s.watch()
	return s, nil
}

func refuseStream(w http.ResponseWriter, cause error) error {
	refused := &HandshakeError{http.StatusHTTPVersionNotSupported, "an event stream needs HTTP/1.1"}
	refused.write(w)
	return errors.Join(refused, cause)
}

// streamHead returns the status line and the headers. It adds defaults to h and overrides the headers that affect
// framing.
func streamHead(h http.Header) []byte {
	for name, value := range map[string]string{
		"Content-Type":  "text/event-stream",
		"Cache-Control": "no-store",
		"Date":          time.Now().UTC().Format(http.TimeFormat),
	} {
		if h.Get(name) == "" {
			h.Set(name, value)
		}
	}
	h.Del("Content-Length")
	h.Del("Transfer-Encoding")
	h.Set("Connection", "close")
	h.Set("X-Accel-Buffering", "no") // otherwise nginx buffers the events
	head := bytes.NewBufferString("HTTP/1.1 200 OK\r\n")
	_ = h.Write(head) // writing to a bytes.Buffer cannot fail
	head.WriteString("\r\n")
	return head.Bytes()
}

// Queue copies an already encoded event to the outbox, without writing to the socket. It returns ErrSlow if the limit
// of 256 KiB would be exceeded, and ErrClosed if the stream is closing.
func (s *Stream) Queue(event []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.room(len(event), false); err != nil {
		return err
	}
	from := len(*s.out)
	*s.out = append(*s.out, event...)
	return s.encrypt(from)
}

// ackSlack is the jitter tolerated in the kernel's acknowledgement times, in nanoseconds.
const ackSlack = int64(100 * time.Millisecond)

// LastHeard returns the time of the peer's last TCP acknowledgement, the only sign of life on a stream. If the kernel
// does not report that time, it returns the current time.
func (s *Stream) LastHeard() time.Time {
	at := monotonic() - int64(sinceAck(bare(s.nc)))
	for was := s.heard.Load(); at > was+ackSlack; was = s.heard.Load() {
		if s.heard.CompareAndSwap(was, at) {
			break
		}
	}
	return started.Add(time.Duration(s.heard.Load()))
}

// Wait blocks until the kernel has accepted all flushed data or the stream has ended. The write timeout ends a stream
// whose peer does not read.
func (s *Stream) Wait() { s.awaitDrain() }

// Close ends the stream after the queued data and returns at once. The peer has 2 s to read that data, then the TCP
// connection is closed.
func (s *Stream) Close() {
	if s.sealed.Swap(true) {
		return
	}
	s.Flush()
	_ = s.nc.SetReadDeadline(time.Unix(1, 0)) // wakes the watch goroutine; fails only if the socket is already closed
}

// watch waits until the peer disconnects or Close is called, then closes the socket.
func (s *Stream) watch() {
	defer s.end()
	heard := 0
	_ = s.read(func(chunk []byte) bool { // the stream ends whatever the error is
		heard += len(chunk)
		return heard <= maxStreamInput
	})
	if !s.sealed.Swap(true) {
		return
	}
	s.mu.Lock()
	s.endWithin(s.closeWait)
	s.mu.Unlock()
	s.linger()
}
