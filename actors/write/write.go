// Package write carries a write from the gateway at which it arrives to the actor that owns its target,
// and implements both halves of the ordering rule of package order. The gateway stamps each write with
// its time of arrival. The owner stores the write under that stamp or refuses it, so a write never
// replaces a later one.
package write

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/actors/env"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/order"
	"rollcall/internal/tracing"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

const (
	// wakeMargin is how long after a pause of this process arriving requests are still refused. Such a request may be
	// older than it looks: the kernel reports the arrival time only of a socket's newest data, and the end of a large
	// request arrives only once its beginning has been read.
	wakeMargin = 250 * time.Millisecond
	// BlindWakeMargin replaces wakeMargin on operating systems that do not report when a socket's data arrived.
	BlindWakeMargin = time.Second
)

// ErrStalled is returned for a write that waited in its socket while the process was paused.
var ErrStalled = messages.ErrMoved.With("the node was paused while this request waited, send it again")

var errTooOld = messages.ErrMoved.With("the time at which this request was sent is too long ago, send it again")

var errOvertaken = messages.ErrMoved.With("a newer write has overtaken this one, send it again if it is still wanted")

// ErrNewerConnection refuses a hello or a publish from a connection that the device has replaced.
var ErrNewerConnection = messages.ErrMoved.With("the endpoint has a newer connection")

// Stamper stamps the writes that arrive at this node, and checks the stamps of the writes that its actors receive.
type Stamper struct {
	Env      *env.Env
	versions versionSequence
}

// ClusterTime returns the time used for stamps, which is that of the member whose clock is furthest ahead.
func (s *Stamper) ClusterTime() time.Time { return s.Env.Latest(s.Env.Now()) }

// New stamps a write with the time of its request. It refuses a request that waited in its
// socket while the process was paused, because the client may have sent newer ones to other nodes.
func (s *Stamper) New(r order.Request) (order.Write, error) {
	now, made := s.ClusterTime(), time.Now()
	age, known := r.Socket.Age()
	if age > 0 {
		// Subtract the time that the call of Age took. If the process was paused during that call, the request would
		// otherwise be dated before its arrival.
		age = max(age-time.Since(made), 0)
	}
	margin := wakeMargin
	if !known {
		margin = BlindWakeMargin
	}
	if r.Remote && s.Env.Stalls.EndedAfter(made.Add(-age-margin)) {
		s.Env.Metrics.StalledWrites.Inc()
		return order.Write{}, ErrStalled
	}
	if !r.SentAt.IsZero() {
		if age = max(age, now.Sub(r.SentAt)); age > order.MaxAge {
			return order.Write{}, errTooOld
		}
	}
	version := order.VersionAt(now.Add(-age))
	if age == 0 {
		version = s.versions.unique(version)
	}
	w := order.NewWrite(presence.Stamp{Version: version, Node: s.Env.Seed}, made.Add(-age), !r.SentAt.IsZero())
	if r.Remote {
		w.Client = r.Socket
	}
	return w, nil
}

// Own stamps a write that originates in this process with the current time.
func (s *Stamper) Own() order.Write {
	w, _ := s.New(order.Request{}) // New fails only for requests from the network
	return w
}

// versionSequence gives distinct versions to writes that arrive within one tick of the clock.
type versionSequence struct{ last atomic.Uint64 }

// unique returns v, or the successor of the last version if v is not newer. If the clock has gone back by more than a
// millisecond, the sequence restarts at v.
func (q *versionSequence) unique(v presence.Version) presence.Version {
	for {
		last, next := presence.Version(q.last.Load()), v
		if v <= last && last.Millis()-v.Millis() <= 1 {
			next = last + 1
		}
		if q.last.CompareAndSwap(uint64(last), uint64(next)) {
			return next
		}
	}
}

// Restamp gives a write a new stamp, that is, a later place in the order of writes, after its owner has refused the old
// one. It returns false if the owner's answer is final and the write must not be sent again.
func (s *Stamper) Restamp(w order.Write, status *messages.Status) (order.Write, bool) {
	if status.GetRestamp() == 0 {
		return w, false
	}
	fresh := s.Own().Stamp.Version // read the clock first, so that a pause after this line cannot give the write a later stamp
	return w.Restamp(presence.Version(status.Restamp), fresh, time.Now())
}

// Answer is an actor's answer to a write.
type Answer interface{ GetError() *messages.Status }

// Request builds the message of a write. It is called again for each new stamp, in any goroutine.
type Request func(*messages.WriteStamp) any

// Send stamps a write with the time of the request in ctx, sends it and waits for the answer.
func Send[A Answer](ctx context.Context, s *Stamper, to mailbox.Address, request Request) (A, error) {
	w, err := s.New(order.FromContext(ctx))
	if err != nil {
		var none A
		return none, err
	}
	return SendStamped[A](ctx, s, &w, to, request)
}

// SendStamped is like Send for a write that already has a stamp. If it has to retry with a new stamp, it stores that
// stamp in w.
func SendStamped[A Answer](ctx context.Context, s *Stamper, w *order.Write, to mailbox.Address, request Request) (A, error) {
	for {
		a, err := env.Ask[A](ctx, s.Env, to, request(FromStamp(w.Stamp)))
		if err != nil {
			return a, err
		}
		next, again := s.Restamp(*w, a.GetError())
		if !again || ctx.Err() != nil {
			return a, a.GetError().Err()
		}
		*w = next
	}
}

// SendAsync is like SendStamped, but does not block, so actors can use it. A refused write is sent again only while
// wanted reports that the client is waiting. wanted and done may run in any goroutine and must not block.
func (s *Stamper) SendAsync(w order.Write, to mailbox.Address, request Request, wanted func() bool, done func(any, error)) {
	s.Env.Node.Ask(to, request(FromStamp(w.Stamp)), env.RequestTimeout, func(a any, err error) {
		if answer, ok := a.(Answer); ok {
			if next, again := s.Restamp(w, answer.GetError()); again && wanted() {
				s.SendAsync(next, to, request, wanted, done)
				return
			}
		}
		done(a, err)
	})
}

// RefusedStamp is the error for a write whose stamp the owner refused. Offered is a version that the owner would
// accept.
type RefusedStamp struct{ Offered presence.Version }

func (RefusedStamp) Error() string { return errOvertaken.Error() }

func (RefusedStamp) Unwrap() error { return errOvertaken }

// Stored describes the element that a write would replace.
type Stored struct {
	Stamp presence.Stamp
	Floor presence.Version // the write's version must also be higher than this one
	// HoldsWrite reports whether the element already has the value that the write would give it.
	HoldsWrite func() bool
}

// Check returns the stamp under which a write replaces an element, and reports whether the write
// has been applied before. A write without a stamp is the owner's own, and counts as made now.
func (s *Stamper) Check(m *messages.WriteStamp, e Stored) (at presence.Stamp, repeated bool, err error) {
	if m == nil {
		at = s.Own().Stamp
		at.Version = max(at.Version, e.Stamp.Version+1, e.Floor+1)
		return at, false, nil
	}
	at = ToStamp(m)
	verdict, offered := order.Check(at, e.Stamp, e.Floor, e.HoldsWrite, s.Env.Now())
	if verdict == order.Refuse {
		s.Env.Metrics.OvertakenWrites.Inc()
		return at, false, RefusedStamp{Offered: offered}
	}
	return at, verdict == order.Repeat, nil
}

// Status converts an error to the status of an answer. It returns nil for nil.
func Status(err error) *messages.Status {
	if refused, ok := errors.AsType[RefusedStamp](err); ok {
		status := messages.StatusOf(errOvertaken)
		status.Restamp = uint64(refused.Offered)
		return status
	}
	if err == nil {
		return nil
	}
	return messages.StatusOf(persistence.ClientError(err))
}

// Err is the reverse of Status: it keeps the version that an owner offers with a refusal.
func Err(status *messages.Status) error {
	if status.GetRestamp() != 0 {
		return RefusedStamp{Offered: presence.Version(status.Restamp)}
	}
	return status.Err()
}

// FromStamp returns the wire form of a stamp.
func FromStamp(s presence.Stamp) *messages.WriteStamp {
	return &messages.WriteStamp{Version: uint64(s.Version), Node: s.Node}
}

// ToStamp is the inverse of FromStamp.
func ToStamp(m *messages.WriteStamp) presence.Stamp {
	return presence.Stamp{Version: presence.Version(m.GetVersion()), Node: m.GetNode()}
}

// Publish is a set of changes to a user's presence from one device or application. Received is the time at which the
// front end got it.
type Publish struct {
	Device    string // the ID of the endpoint or application; rate limits apply per Device
	Mutations []presence.Mutation
	Received  time.Time
}

// Outgoing is a Publish with the details that the gateway adds.
type Outgoing struct {
	Publish
	Origin
	Span *tracing.Span
}

// Origin describes the endpoint that sends a publish. It is zero for a publish that does not come from an endpoint.
type Origin struct {
	Gateway  string         // the process that holds the device's connection
	Attached int64          // when that connection was opened, in unix ms
	Again    bool           // the endpoint is re-sending its session, which applies only if the owner has none or one older than Known
	Known    presence.Stamp // the stamp under which the session is stored; zero if unknown

	Statement presence.Statement // zero if the publish does not concern the session
	Heard     int64              // see messages.Publish
}

// Message builds the *Message for the user's actor with the given stamp. p.Message can be passed as a Request.
func (p *Outgoing) Message(at *messages.WriteStamp) any {
	m := &Message{Mutations: make([]presence.Mutation, len(p.Mutations)), Device: p.Device, Received: p.Received.UnixNano(), Origin: p.Origin, Trace: p.Span.ID(), Write: at}
	for i := range p.Mutations {
		m.Mutations[i] = normalize(p.Mutations[i])
	}
	return m
}

// normalize returns m as it would arrive at another node, so that the result of a publish does not depend on which node
// owns the user.
func normalize(m presence.Mutation) presence.Mutation {
	m.IdleAfter = 0
	switch v := m.Value.(type) {
	case presence.Session:
		if v.Known != 0 {
			v.Known = 0
			m.Value = v
		}
	case presence.Note:
		v.Content = presence.ReadNote(presence.WrittenNote(v.Content))
		m.Value = v
	case presence.Calendar:
		m.Value = messages.ToCalendar(messages.FromCalendar(v))
	case presence.KeyedCalendar:
		v.Calendar = messages.ToCalendar(messages.FromCalendar(v.Calendar))
		m.Value = v
	case presence.Location:
		if v == (presence.Location{}) {
			m.Value = nil
		}
	}
	return m
}

// Message is a publish as the user's actor receives it. The cluster calls Wire if the message has to
// leave this node, which may also happen after it was queued here. Receivers must not modify it.
type Message struct {
	Mutations []presence.Mutation
	Device    string
	Received  int64 // when the front end received the publish, in unix ns
	Origin
	Trace string               // W3C traceparent; empty if the publish is not traced
	Write *messages.WriteStamp // nil for a statement
}

// IsStatement reports whether the message is only a gateway's statement about its device.
func (m *Message) IsStatement() bool {
	return m.Statement.Gateway != "" && len(m.Mutations) == 1 && m.Mutations[0].Op == presence.Lease
}

// LacksStatement reports whether a publish would keep a device online without the word of the gateway that holds it.
func (m *Message) LacksStatement() bool {
	for i := range m.Mutations {
		x := &m.Mutations[i]
		if x.Op == presence.Lease {
			return true
		}
		s, ok := x.Value.(presence.Session)
		if ok && s.Leased && (m.Statement.Gateway == "" || x.Key != presence.SessionKey(m.Device)) {
			return true
		}
	}
	return false
}

// Wire returns the message as a *messages.Publish.
func (m *Message) Wire() proto.Message {
	wire := &messages.Publish{
		Device: m.Device, Received: m.Received, Gateway: m.Gateway, Attached: m.Attached, Again: m.Again,
		Trace: m.Trace, Write: m.Write, Stamp: uint64(m.Known.Version), StampNode: m.Known.Node,
		Statement: messages.FromStatement(m.Statement), Heard: m.Heard,
	}
	for _, x := range m.Mutations {
		wire.Mutations = append(wire.Mutations, messages.FromMutation(x))
	}
	return wire
}

// FromWire converts a publish from another node.
func FromWire(wire *messages.Publish) (m *Message, err error) {
	m = &Message{
		Mutations: make([]presence.Mutation, len(wire.Mutations)), Device: wire.Device, Received: wire.Received, Trace: wire.Trace, Write: wire.Write,
		Origin: Origin{
			Gateway: wire.Gateway, Attached: wire.Attached, Again: wire.Again,
			Known: presence.Stamp{Version: presence.Version(wire.Stamp), Node: wire.StampNode}, Statement: messages.ToStatement(wire.Statement), Heard: wire.Heard,
		},
	}
	for i, x := range wire.Mutations {
		if m.Mutations[i], err = messages.ToMutation(x); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// Snapshot is one user's presence as a viewer may see it. Version is 0 if the user is hidden from the viewer or has
// never published.
type Snapshot struct {
	User    presence.UserID
	Version presence.Version
	State   presence.State
	Copies  int // after a publish, the number of nodes that had stored it; 0 if nothing had to be stored

	// Since is when the status began, and FreeAt is when the user will be free, in Unix milliseconds. Only a read with
	// Extras.Times sets them. They are 0 if they are unknown or hidden from the viewer.
	Since, FreeAt int64
	// LocationUntil is likewise when the manual work location ends. Only the user gets it.
	LocationUntil int64
	// TimeZone is likewise that of working hours with ShowReturn.
	TimeZone string

	// Devices is set only by a read with Extras.Devices. It is nil if the owner has not told them.
	Devices *presence.Devices
}

// Extras selects the optional parts of a Snapshot.
type Extras struct {
	Times   bool
	Devices bool // sees through appearing offline, so the caller must check the viewer's permission
}

// PublishedAs converts the answer to a publish of user u.
func PublishedAs(u presence.UserID, a *messages.Published) Snapshot {
	return Snapshot{User: u, Version: presence.Version(a.GetVersion()), State: messages.ToState(a.GetState()), Copies: int(a.GetCopies())}
}

// The names of the trace spans of a publish. Each span is the parent of the next.
const (
	SpanPublish = "publish" // at the publisher's gateway, until the answer arrives
	SpanCommit  = "commit"  // at the user's owner, until enough nodes have stored it
	SpanFanOut  = "fan out" // at the owner, including any delay added by pacing
	SpanDeliver = "deliver" // at each gateway with watchers, until the update is sent to the first one
)

// Trace starts the trace of a client's publish for user u. Statements are not traced.
func (p *Outgoing) Trace(ctx context.Context, tracer *tracing.Tracer, u presence.UserID) {
	if p.Span = tracer.Begin(ctx, SpanPublish, p.Received); p.Span != nil {
		p.Span.SetString("rollcall.tenant", u.Tenant.String())
		p.Span.SetString("rollcall.user", u.MRI)
	}
}

// EndSpan ends a span with the outcome of a publish.
func EndSpan(span *tracing.Span, answer *messages.Published, err error) {
	switch {
	case span == nil:
	case err != nil:
		span.Fail(messages.StatusOf(err).GetCode())
	case answer.GetError() != nil:
		span.Fail(answer.GetError().GetCode())
	default:
		span.SetInt("rollcall.copies", int(answer.GetCopies()))
		span.End()
	}
}
