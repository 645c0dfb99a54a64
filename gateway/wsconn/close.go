package wsconn

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/gobwas/ws"
)

// Close codes of RFC 6455 section 7.4.1 that this package sends or reports.
// CodeNoStatus and CodeAbnormal never appear on the wire: the first stands for
// a close frame without a code, the second for a connection that ended without
// a close frame.
const (
	CodeNormal        uint16 = 1000
	CodeGoingAway     uint16 = 1001
	CodeProtocolError uint16 = 1002
	CodeNoStatus      uint16 = 1005
	CodeAbnormal      uint16 = 1006
	CodeInvalidData   uint16 = 1007
	CodePolicy        uint16 = 1008
	CodeTooBig        uint16 = 1009
	CodeInternal      uint16 = 1011
)

var (
	// ErrSlow means that data was not queued because it would exceed OutboxLimit. The connection is still usable.
	ErrSlow = errors.New("wsconn: outbox is full, the peer reads too slowly")
	// ErrClosed means that the connection is closing or closed, so nothing more can be queued.
	ErrClosed = errors.New("wsconn: connection is closed")
	// ErrWriteTimeout is the cause of a close when the peer did not read from a full socket within WriteTimeout.
	ErrWriteTimeout = errors.New("wsconn: peer read nothing within the write timeout")
	// ErrPanic is the cause of a close after a panic in a callback or in the handling of the connection's data.
	ErrPanic = errors.New("wsconn: a panic")
)

// CloseError describes why a connection ended. It holds the first reason: if the server closes and the peer replies,
// Code is the server's.
type CloseError struct {
	Code   uint16
	Reason string
	ByPeer bool  // the peer sent the first close frame
	Cause  error // the error behind an abnormal close or a failed callback; may be nil
}

func (e *CloseError) Error() string {
	who := "server"
	if e.ByPeer {
		who = "peer"
	}
	text := fmt.Sprintf("wsconn: closed by %s with code %d", who, e.Code)
	if e.Code == CodeAbnormal {
		text = "wsconn: ended without a close frame"
	}
	if e.Reason != "" {
		text += fmt.Sprintf(" (%q)", e.Reason)
	}
	if e.Cause != nil {
		text += ": " + e.Cause.Error()
	}
	return text
}

// Unwrap returns the cause, so that errors.Is finds ErrWriteTimeout, ErrPanic, io.EOF or the callback's own error.
func (e *CloseError) Unwrap() error { return e.Cause }

func violation(code uint16, reason string) *CloseError {
	return &CloseError{Code: code, Reason: reason}
}

// sendable reports whether a close frame may carry code: the codes of RFC 6455
// and those registered since (1012 to 1014), and the ranges for libraries and
// applications.
func sendable(code uint16) bool {
	switch {
	case code >= 3000 && code <= 4999:
		return true
	case code >= 1007 && code <= 1014:
		return true
	}
	return code >= 1000 && code <= 1003
}

// maxReason is the maximum length of a close reason: a control frame's payload minus the two-byte code.
const maxReason = ws.MaxControlFramePayloadSize - 2

// closeBody returns the payload of the close frame for e. If the peer closed first, its code is echoed without the
// reason.
func closeBody(e *CloseError) []byte {
	if !sendable(e.Code) {
		return nil
	}
	body := binary.BigEndian.AppendUint16(nil, e.Code)
	if e.ByPeer {
		return body
	}
	reason := strings.ToValidUTF8(e.Reason, "")
	if len(reason) > maxReason {
		cut := maxReason
		for !utf8.RuneStart(reason[cut]) {
			cut--
		}
		reason = reason[:cut]
	}
	return append(body, reason...)
}

// Close starts the close handshake and returns at once. The close frame is sent after the queued data. The peer has 2 s
// to reply, then the TCP connection is closed. Close does nothing if either side has already closed. A code that must
// not be sent, such as 1005, results in a close frame without a code. The reason is truncated to 123 bytes.
//
// Close also works on a connection for which Serve or Start was never called.
func (c *Conn) Close(code uint16, reason string) {
	c.beginClose(&CloseError{Code: code, Reason: reason})
	if c.claim() {
		go c.run()
	}
}

// beginClose queues and flushes the close frame unless one was queued before,
// and gives the peer until closeWait to end the connection.
func (c *Conn) beginClose(why *CloseError) {
	if !c.queueClose(why) {
		return
	}
	c.flush()
}

func (c *Conn) queueClose(why *CloseError) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.why != nil {
		return false
	}
	c.why = why
	body := closeBody(why)
	if c.room(len(body)+maxHeader, true) == nil {
		_ = c.putFrame(ws.OpClose, body) // an error means that the socket has already failed
	}
	c.sealed.Store(true)
	c.endWithin(c.closeWait)
	return true
}

// settle records readErr, or an earlier write error, as the cause of an abnormal close, unless a close reason is
// already set.
func (c *Conn) settle(readErr error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.why != nil {
		return
	}
	cause := readErr
	if c.failed != nil {
		cause = c.failed
	}
	c.why = &CloseError{Code: CodeAbnormal, Cause: cause}
}

// defaultCloseWait is how long the peer may take to answer a close frame.
const defaultCloseWait = 2 * time.Second
