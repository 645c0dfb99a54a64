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

// The headers with which a client timestamps its writes. Both hold the cluster's time in Unix microseconds.
const (
	headerSentAt = "Rollcall-Sent-At"
	headerTime   = "Rollcall-Time"
)

var errSentAt = messages.ErrBadRequest.With(
	"the time of sending must be a whole number of unix microseconds, 16 digits, as GET /v1/time gives it")

// ParseSentAt returns the time at which a client has sent a write. It refuses a number that is more
// likely in seconds, milliseconds or nanoseconds.
func ParseSentAt(micros uint64) (time.Time, error) {
	if micros < 1e14 || micros >= 1e17 {
		return time.Time{}, errSentAt
	}
	return time.UnixMicro(int64(micros)), nil
}

// ServeTime responds with the cluster's time, which clients use to timestamp their writes.
func (f *Front) ServeTime(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	WriteJSON(w, http.StatusOK, struct {
		Time int64 `json:"time"`
	}{f.Actors.ClusterTime().UnixMicro()})
}

// ConnContext is for http.Server.ConnContext. It lets writes be stamped with the time of their arrival.
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	return inbound.NewContext(ctx, inbound.Request{Remote: true, Socket: inbound.SocketOf(c)})
}

// withSentAt copies the client's send time from the Rollcall-Sent-At header into the request's context. If the header
// is present, the response carries the cluster's time.
func (f *Front) withSentAt(w *recorder, r *http.Request) (*http.Request, error) {
	text := r.Header.Get(headerSentAt)
	if text == "" {
		return r, nil
	}
	w.dated = f
	f.tellTime(w) // sets the header now in case the handler writes nothing
	micros, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return r, errSentAt
	}
	request := inbound.FromContext(r.Context())
	if request.SentAt, err = ParseSentAt(micros); err != nil {
		return r, err
	}
	return r.WithContext(inbound.NewContext(r.Context(), request)), nil
}

// tellTime puts the cluster's time into a response header. It is called again just before the response is written,
// because an older time would make the client's clock estimate lag.
func (f *Front) tellTime(w http.ResponseWriter) {
	w.Header().Set(headerTime, strconv.FormatInt(f.Actors.ClusterTime().UnixMicro(), 10))
}
