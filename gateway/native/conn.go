package native

import (
	"errors"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/actors/endpoint"
	"rollcall/actors/online"
	"rollcall/actors/room"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/gateway/usage"
	"rollcall/gateway/wsconn"
	"rollcall/internal/clientrules"
	"rollcall/messages"
	"rollcall/presence"
)

// frames pools the buffers in which outgoing frames are encoded. The outbox copies each frame.
var frames = sync.Pool{New: func() any { return new([]byte) }}

// keepBuffer is the largest buffer that goes back into the pool, in bytes.
const keepBuffer = 128 << 10

// built calls build to encode a frame into a pooled buffer, then passes the frame to use, which must not retain it.
func built(build func(b []byte) []byte, use func(b []byte) error) error {
	p := frames.Get().(*[]byte)
	*p = build((*p)[:0])
	err := use(*p)
	if cap(*p) <= keepBuffer {
		frames.Put(p)
	}
	return err
}

// queue encodes a frame and adds it to the socket's outbox. If the outbox is full, it closes the connection as a slow
// consumer.
func (s *stream) queue(build func(b []byte) []byte) {
	err := built(build, func(b []byte) error {
		s.meter.Add(usage.Bytes, len(b))
		return s.ws.Queue(s.codec.op(), b)
	})
	if errors.Is(err, wsconn.ErrSlow) {
		s.ws.Close(messages.CloseSlow, "slow_consumer")
	}
}

func (s *stream) send(build func(b []byte) []byte) {
	s.queue(build)
	s.Flush()
}

// Welcome implements endpoint.Conn.
func (s *stream) Welcome(a endpoint.Attached) {
	s.names.inherit(s.lease.identity(), a.Names)
	s.queue(func(b []byte) []byte {
		w := newWelcome(s.api.front, s.key, &a, s.names.of(s.key.User))
		w.WatchRate, w.MaxRooms, w.Unstored = watchRate.Count, room.MaxRooms, a.UnstoredList
		active, idle := clientrules.PingIntervals(s.api.front.PingAfter, s.api.front.Actors.Policy(s.key.User.Tenant).Grace)
		w.PingAfterMS, w.IdlePingAfterMS = active.Milliseconds(), idle.Milliseconds()
		w.Present = s.present
		s.pings.announce(active)
		b = s.codec.welcome(b, w)
		return s.remarks.take(welcomeID).appendTo(b, s.codec.op())
	})
	s.welcomed.Store(true)
	s.warn(s.queue)
}

// SendBatch implements endpoint.Conn.
func (s *stream) SendBatch(seq uint64, updates []*endpoint.Update) {
	if s.ownOnly && len(updates) > 0 { // the list was made with a sign-in, on an earlier connection or over HTTP
		s.ws.Close(messages.CloseForbidden, "the endpoint has a watch list, which a personal key may not read")
		return
	}
	if s.wall != nil {
		updates = s.wall.narrow(s.api.front.Actors, updates)
	}
	s.meter.Add(usage.Deliveries, len(updates))
	s.queue(func(b []byte) []byte { return s.codec.batch(b, seq, s.key.User.Tenant, updates) })
	// A node that was paused may not have read the acknowledgements yet.
	if s.acks.isOverdue(seq, s.api.front.Now()) && !s.api.front.Actors.PausedWithin(ackPatience) {
		s.acks.told = true
		s.Answer(0, endpoint.Answer{Err: errNoAcks})
	}
}

// Names is an optional method of endpoint.Conn.
func (s *stream) Names() map[presence.UserID]string { return s.names.current() }

// Answer implements endpoint.Conn.
func (s *stream) Answer(id uint64, a endpoint.Answer) {
	r := s.remarks.take(id)
	if r.refused != nil {
		a.Refused = r.refused
	}
	switch {
	case a.Err != nil:
		s.queue(func(b []byte) []byte { return s.codec.failure(b, id, s.answerTime(), s.refusal(a.Err)) })
	case id != 0:
		s.queue(func(b []byte) []byte { return s.codec.done(b, id, s.answerTime(), &a, r) })
	case a.OfWatch && len(a.Refused) > 0:
		// No done frame lists them.
		s.queue(func(b []byte) []byte { return s.codec.failure(b, id, s.answerTime(), errListFull, a.Refused...) })
	}
}

// Flush implements endpoint.Conn.
func (s *stream) Flush() {
	s.pings.noteWrite(s.api.front.Now())
	s.ws.Flush()
}

// Ping implements endpoint.Conn.
func (s *stream) Ping() { s.ws.QueuePing() }

// The endpoint finds these methods by type assertions, so their loss would otherwise go unnoticed.
var (
	_, _ interface{ RoundTrip(done func()) } = (*stream)(nil), (*events)(nil)
	_    interface{ OneWay() }               = (*events)(nil)

	_ interface{ Proof(time.Time) time.Time } = (*stream)(nil)
	_ interface {
		Names() map[presence.UserID]string
	} = (*stream)(nil)
	_ endpoint.QuietConn = (*stream)(nil)
)

// RoundTrip is an optional method of endpoint.Conn.
func (s *stream) RoundTrip(done func()) { s.ws.RoundTrip(done) }

// Closing reports whether the socket has begun to close. The endpoint can then be evicted without waiting for the close
// to finish.
func (s *stream) Closing() bool { return s.ws.Closing() }

// Move implements endpoint.Conn.
func (s *stream) Move(h endpoint.Hint) {
	s.queue(func(b []byte) []byte { return s.codec.notice(b, goingAway(h)) })
}

// Close implements endpoint.Conn.
func (s *stream) Close(r endpoint.CloseReason) {
	c := reasons[r]
	s.ws.Close(c.code, c.text)
}

func (s *stream) goAway(h endpoint.Hint) {
	if s.welcomed.Load() { // no frame may be sent before the welcome
		s.Move(h)
	}
	s.Close(endpoint.CloseGoingAway)
}

func (s *stream) late() {
	if s.api.front.Actors.PausedWithin(helloWithin) { // the client may have sent a hello that the paused node has not read yet
		s.ws.Close(messages.CloseGoingAway, "the node was paused before it read a hello")
		return
	}
	s.ws.Close(messages.CloseToken, "no hello within 5 seconds")
}

func (s *stream) expiring(d time.Duration) {
	s.warning.Store(int64(d))
	if s.welcomed.Load() { // otherwise Welcome sends the warning, since no frame may precede it
		s.warn(s.send)
	}
}

// warn sends the token_expiring notice, if one is pending.
func (s *stream) warn(write func(build func(b []byte) []byte)) {
	if d := s.warning.Swap(0); d != 0 {
		write(func(b []byte) []byte { return s.codec.notice(b, expiringIn(time.Duration(d))) })
	}
}

func (s *stream) expired() {
	s.endsBecause(online.TokenExpired)
	s.ws.Close(messages.CloseToken, auth.ErrExpired.Code)
}

// reasons maps an endpoint's close reasons to WebSocket close codes and texts.
var reasons = map[endpoint.CloseReason]struct {
	code uint16
	text string
}{
	endpoint.CloseSuperseded: {messages.CloseSuperseded, "superseded"},
	endpoint.CloseSlow:       {messages.CloseSlow, "slow_consumer"},
	endpoint.CloseSilent:     {messages.CloseSlow, "silent"},
	endpoint.CloseGoingAway:  {messages.CloseGoingAway, messages.ErrClosing.Code},
	endpoint.CloseProtocol:   {wsconn.CodePolicy, "acknowledged what was never sent"},
	endpoint.CloseEnded:      {wsconn.CodeNormal, "bye"},
	endpoint.CloseBackground: {wsconn.CodeNormal, "background"},
}

// closeCode returns the WebSocket close code for an error code that ends the connection, such as that of a refused
// hello.
func closeCode(code string) uint16 {
	switch front.Status(code) {
	case http.StatusUnauthorized:
		return messages.CloseToken
	case http.StatusForbidden:
		return messages.CloseForbidden
	case http.StatusTooManyRequests:
		return messages.CloseRate
	case http.StatusServiceUnavailable:
		return messages.CloseGoingAway
	case http.StatusInternalServerError:
		return wsconn.CodeInternal
	}
	return wsconn.CodePolicy
}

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
