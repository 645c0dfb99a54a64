package native

import (
	"errors"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/gateway/wsconn"
	"rollcall/messages"
)

// closes counts closed WebSockets by close code. A client may send any of two thousand codes, so only the codes of the
// protocol get their own time series.
type closes struct {
	known map[uint16]prometheus.Counter
	other prometheus.Counter
}

func newCloses(r prometheus.Registerer) closes {
	all := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "rollcall", Name: "sockets_closed_total",
		Help: "WebSockets that have ended, by the close code of the side that closed first. 1006: without a close frame.",
	}, []string{"code"})
	if before, ok := errors.AsType[prometheus.AlreadyRegisteredError](r.Register(all)); ok {
		all = before.ExistingCollector.(*prometheus.CounterVec) // another API on the same Front has registered it
	}
	c := closes{known: map[uint16]prometheus.Counter{}, other: all.WithLabelValues("other")}
	codes := []uint16{wsconn.CodeGoingAway, wsconn.CodeNoStatus, wsconn.CodeAbnormal}
	for code := range messages.CloseCodes {
		codes = append(codes, code)
	}
	for _, code := range codes {
		c.known[code] = all.WithLabelValues(strconv.Itoa(int(code)))
	}
	return c
}

func (c closes) count(why error) {
	if end, ok := errors.AsType[*wsconn.CloseError](why); ok && c.known[end.Code] != nil {
		c.known[end.Code].Inc()
		return
	}
	c.other.Inc()
}
