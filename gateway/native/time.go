package native

import (
	"math/rand/v2"

	"rollcall/actors"
	"rollcall/gateway/front"
	"rollcall/gateway/wsconn"
	"rollcall/internal/inbound"
	"rollcall/internal/order"
	"rollcall/messages"
)

// stamp assigns a frame's write its place in the order of writes. If the frame waited in the socket while the node was
// paused, stamp closes the connection instead. The client then reconnects and repeats its unanswered requests in order.
func (s *stream) stamp(f *frame) (order.Write, error) {
	r := inbound.Request{Remote: true, Socket: s.ws.Socket()}
	if f.SentAt != 0 {
		s.dated.Store(true)
		var err error
		if r.SentAt, err = front.ParseSentAt(f.SentAt); err != nil {
			return order.Write{}, err
		}
	}
	w, err := s.api.front.Actors.NewWrite(r)
	if err == actors.ErrStalled { //nolint:errorlint // errors.Is compares only the codes
		s.goAway(actors.Hint{Delay: rand.N(leastSpread)})
		err = &wsconn.CloseError{Code: messages.CloseGoingAway, Reason: messages.ErrClosing.Code}
	}
	return w, err
}

// answerTime returns the cluster's time to include in an answer, or 0 if the client does not send sentAt.
func (s *stream) answerTime() uint64 {
	if !s.dated.Load() {
		return 0
	}
	return uint64(s.api.front.Actors.ClusterTime().UnixMicro())
}
