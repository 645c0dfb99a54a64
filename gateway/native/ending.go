package native

import (
	"errors"
	"sync/atomic"

	"rollcall/gateway/wsconn"
	"rollcall/internal/ending"
	"rollcall/messages"
)

// endNote records why this node ends a connection. A close code cannot say that, because several causes share one.
type endNote struct{ cause atomic.Uint32 }

// endsBecause records the cause, unless there is one already. Call it before the connection is closed.
func (n *endNote) endsBecause(c ending.Cause) { n.cause.CompareAndSwap(0, uint32(c)) }

// causeOr returns the recorded cause, or else fallback.
func (n *endNote) causeOr(fallback ending.Cause) ending.Cause {
	n.endsBecause(fallback)
	return ending.FromWire(n.cause.Load())
}

// causeOfClose derives a cause from the way in which a WebSocket ended.
func causeOfClose(why error) ending.Cause {
	end, ok := errors.AsType[*wsconn.CloseError](why)
	switch {
	case !ok:
		return ending.Unknown
	case end.ByPeer:
		return ending.Closed
	}
	switch end.Code {
	case wsconn.CodeAbnormal:
		return ending.Dropped
	case wsconn.CodeInternal:
		return ending.Unknown
	case wsconn.CodeGoingAway, messages.CloseGoingAway:
		return ending.NodeShutdown
	case messages.CloseSlow:
		return ending.Slow
	case messages.CloseForbidden:
		return ending.TokenForbidden
	}
	return ending.Refused
}
