package socket

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	opContinue = 0x0
	opText     = 0x1
	opBinary   = 0x2
	opClose    = 0x8
	opPing     = 0x9
	opPong     = 0xa
	final      = 0x80
	masked     = 0x80

	// maxFrame limits the size of a received frame, in bytes. A node's frames are far smaller.
	maxFrame = 1 << 20
	// writeTime is the write timeout, after which the peer counts as dead.
	writeTime = 10 * time.Second
)

// Errors for a server that violates the protocol.
var (
	ErrFrame = errors.New("socket: the server sent an invalid frame")
	ErrLarge = errors.New("socket: a frame of more than 1 MiB")
)

// Closed is the error returned when the server sends a close frame.
type Closed struct {
	Code int // 1005 if the frame had no code
	Text string
}

func (e *Closed) Error() string { return fmt.Sprintf("closed by the node: %d %s", e.Code, e.Text) }

// Conn is a client's WebSocket connection.
type Conn struct {
	raw      net.Conn
	r        *bufio.Reader
	skip     int    // bytes of the last frame that are still buffered in r
	large    []byte // the last frame's payload, if it did not fit into r
	received atomic.Int64
	text     bool // messages are text frames

	mu  sync.Mutex // held while writing
	out []byte
}

// larges pools the buffers for frames that exceed a connection's read buffer.
var larges = sync.Pool{New: func() any { return new([]byte) }}

// Read returns the next message and answers pings. After an error, the connection must be closed.
func (c *Conn) Read() ([]byte, error) {
	c.release()
	for {
		op, payload, err := c.frame()
		if err != nil {
			return nil, err
		}
		switch op {
		case c.op():
			return payload, nil
		case opPing:
			if err := c.write(opPong, payload); err != nil {
				return nil, err
			}
		case opClose:
			return nil, closed(payload)
		}
		c.release()
	}
}

// Received returns the number of frame bytes read so far.
func (c *Conn) Received() int64 { return c.received.Load() }

func (c *Conn) release() {
	if c.skip > 0 {
		_, _ = c.r.Discard(c.skip) // cannot fail: the bytes are buffered
		c.skip = 0
	}
	if c.large != nil {
		b := c.large
		c.large = nil
		larges.Put(&b)
	}
}

// frame reads one whole frame. A node sends no fragments.
func (c *Conn) frame() (op byte, payload []byte, err error) {
	head, err := c.r.Peek(2)
	if err != nil {
		return 0, nil, err
	}
	first, n, size := head[0], int(head[1]), 2
	switch {
	case n&masked != 0 || first&0x70 != 0:
		return 0, nil, ErrFrame
	case n == 126:
		size = 4
	case n == 127:
		size = 10
	}
	if size > 2 {
		if head, err = c.r.Peek(size); err != nil {
			return 0, nil, err
		}
		n = extended(head[2:])
	}
	op = first & 0x0f
	if n > maxFrame {
		return 0, nil, ErrLarge
	}
	if first&final == 0 || op != c.op() && op != opPing && op != opPong && op != opClose || op >= opClose && n > 125 {
		return 0, nil, ErrFrame
	}
	_, _ = c.r.Discard(size) // cannot fail: the bytes are buffered
	c.received.Add(int64(size + n))
	payload, err = c.take(n)
	return op, payload, err
}

// extended decodes a 2-byte or 8-byte payload length. It caps the result at maxFrame+1, so that it cannot overflow.
func extended(b []byte) int {
	if len(b) == 2 {
		return int(binary.BigEndian.Uint16(b))
	}
	return int(min(binary.BigEndian.Uint64(b), maxFrame+1))
}

func (c *Conn) take(n int) ([]byte, error) {
	if n <= c.r.Size() {
		b, err := c.r.Peek(n)
		c.skip = len(b)
		return b, err
	}
	b := *larges.Get().(*[]byte)
	if cap(b) < n {
		b = make([]byte, n)
	}
	c.large = b[:n]
	_, err := io.ReadFull(c.r, c.large)
	return c.large, err
}

func closed(payload []byte) error {
	if len(payload) < 2 {
		return &Closed{Code: 1005}
	}
	return &Closed{Code: int(binary.BigEndian.Uint16(payload)), Text: string(payload[2:])}
}

// Send writes a message. It does not retain the slice.
func (c *Conn) Send(message []byte) error { return c.write(c.op(), message) }

// op returns the opcode of messages.
func (c *Conn) op() byte {
	if c.text {
		return opText
	}
	return opBinary
}

func (c *Conn) write(op byte, payload []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out = appendFrame(c.out[:0], op, payload)
	if err := c.raw.SetWriteDeadline(time.Now().Add(writeTime)); err != nil {
		return err
	}
	_, err := c.raw.Write(c.out)
	if cap(c.out) > readBuffer {
		c.out = nil // do not keep a large buffer: most writes are small acknowledgements
	}
	return err
}

// appendFrame appends payload to b as a masked WebSocket frame.
func appendFrame(b []byte, op byte, payload []byte) []byte {
	b = append(b, final|op)
	switch n := len(payload); {
	case n < 126:
		b = append(b, masked|byte(n))
	case n < 1<<16:
		b = binary.BigEndian.AppendUint16(append(b, masked|126), uint16(n))
	default:
		b = binary.BigEndian.AppendUint64(append(b, masked|127), uint64(n))
	}
	var key [4]byte
	binary.NativeEndian.PutUint32(key[:], rand.Uint32())
	b = append(b, key[:]...)
	for i, x := range payload {
		b = append(b, x^key[i&3])
	}
	return b
}

// Leave sends a close frame and closes the connection without waiting for a reply.
func (c *Conn) Leave() error {
	err := c.write(opClose, []byte{1000 >> 8, 1000 & 0xff})
	return errors.Join(err, c.Close())
}

// Silence makes the current and all later reads fail, without closing the connection. The server notices nothing until
// Close.
func (c *Conn) Silence() { _ = c.raw.SetReadDeadline(time.Unix(1, 0)) } // fails only if already closed

// Close closes the connection without a close frame. It unblocks a pending Read.
func (c *Conn) Close() error { return c.raw.Close() }
