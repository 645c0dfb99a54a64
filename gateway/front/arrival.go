package front

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"time"

	"rollcall/internal/inbound"
	"rollcall/messages"
)

// The headers by which a client dates its writes. Both hold the cluster's time in unix microseconds.
const (
	headerSentAt = "Rollcall-Sent-At"
	headerTime   = "Rollcall-Time"
)

var errSentAt = messages.ErrBadRequest.With(headerSentAt + " must be a positive number: the time of GET /v1/time in unix microseconds")

// ConnContext is for http.Server.ConnContext. It lets writes be stamped with the time of their arrival.
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	return inbound.NewContext(ctx, inbound.Request{Remote: true, Socket: inbound.SocketOf(c)})
}

// withSentAt adds to a request the time at which its client has sent it, and tells such a client the
// cluster's time.
func (f *Front) withSentAt(w http.ResponseWriter, r *http.Request) (*http.Request, error) {
	text := r.Header.Get(headerSentAt)
	if text == "" {
		return r, nil
	}
	w.Header().Set(headerTime, strconv.FormatInt(f.Actors.ClusterTime().UnixMicro(), 10))
	micros, err := strconv.ParseInt(text, 10, 64)
	if err != nil || micros <= 0 {
		return r, errSentAt
	}
	request := inbound.FromContext(r.Context())
	request.SentAt = time.UnixMicro(micros)
	return r.WithContext(inbound.NewContext(r.Context(), request)), nil
}
