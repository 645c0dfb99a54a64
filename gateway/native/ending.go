package native

import (
	"errors"
	"sync/atomic"

	"rollcall/gateway/wsconn"
	"rollcall/internal/base/endcause"
	"rollcall/messages"
)

// endNote records why this node ends a connection. A close code cannot say that, because several causes share one.
type endNote struct{ cause atomic.Uint32 }

// endsBecause records the cause, unless there is one already. Call it before the connection is closed.
func (n *endNote) endsBecause(c endcause.Cause) { n.cause.CompareAndSwap(0, uint32(c)) }

// causeOr returns the recorded cause, or else fallback.
func (n *endNote) causeOr(fallback endcause.Cause) endcause.Cause {
	n.endsBecause(fallback)
	return endcause.FromWire(n.cause.Load())
}

// causeOfClose derives a cause from the way in which a WebSocket ended.
func causeOfClose(why error) endcause.Cause {
	end, ok := errors.AsType[*wsconn.CloseError](why)
	switch {
	case !ok:
		return endcause.Unknown
	case end.ByPeer:
		return endcause.Closed
	}
	switch end.Code {
	case wsconn.CodeAbnormal:
		return endcause.Dropped
	case wsconn.CodeInternal:
		return endcause.Unknown
	case wsconn.CodeGoingAway, messages.CloseGoingAway:
		return endcause.NodeShutdown
	case messages.CloseSlow:
		return endcause.Slow
	case messages.CloseForbidden:
		return endcause.TokenForbidden
	}
	return endcause.Refused
}
