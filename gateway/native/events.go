package native

import (
	"context"
	"crypto/rand"
	"net/http"
	"strconv"
	"strings"
	"time"

	"rollcall/actors"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/gateway/internal/tickets"
	"rollcall/gateway/usage"
	"rollcall/gateway/wsconn"
	"rollcall/internal/inbound"
	"rollcall/internal/order"
	"rollcall/messages"
	"rollcall/presence"
)

// events is one stream of server-sent events: the actors.Conn of an endpoint
// whose client cannot hold a socket. The client speaks by plain requests.
type events struct {
	api     *API
	out     *wsconn.Stream
	slot    front.ConnSlot
	meter   usage.Meter
	key     actors.EndpointKey
	id      *auth.Identity
	names   *userNames
	session string       // for the ids of events; set by Welcome
	lastSeq uint64       // of its request's Last-Event-ID
	lease   lease        // of the token from Welcome on: nothing comes before that
	ticket  *tickets.Use // that opened it; nil: a token did
	own     *watching    // nil: the client watches and acknowledges by requests
	brief   bool         // the client did not name its endpoint: nothing is kept for it
	device  presence.Device
	write   order.Write // of its request, which may replace the endpoint's list
}

const eventType = "text/event-stream"

func (a *API) serveEvents(w http.ResponseWriter, r *http.Request) {
	e := &events{api: a}
	attach, err := e.readRequest(r)
	if err != nil {
		e.ticket.Release()
		front.WriteError(w, err)
		return
	}
	if r.Method == http.MethodHead { // asks whether there is a stream, and must not replace one
		w.Header().Set("Content-Type", eventType)
		return
	}
	slot, greeted, ok := a.admit(w, r)
	if !ok {
		e.ticket.Release()
		return
	}
	greeted() // the request is the hello
	out, err := wsconn.HijackStream(w, r, http.Header{"Content-Type": {eventType}})
	if err != nil {
		e.ticket.Release()
		a.give(slot)
		return
	}
	e.out, e.slot, e.device = out, slot, attach.Device
	a.front.InitMeter(&e.meter, r)
	e.meter.Identify(e.id)
	e.lease.begin(e, a.front.Wheel, a.front.Now().Add(helloWithin))
	a.register(e, r)
	attach.Conn = e
	go e.serve(attach)
}

// readRequest reads what a hello says from a request.
func (e *events) readRequest(r *http.Request) (at actors.Attach, err error) {
	a, q, last := e.api, r.URL.Query(), r.Header.Get("Last-Event-ID")
	if err := e.authenticate(r, q.Get("ticket"), last); err != nil {
		return at, err
	}
	if e.own, err = a.newWatching(e.id, q["watch"]); err != nil {
		return at, err
	}
	e.key = actors.EndpointKey{User: front.EndpointOwner(e.id), ID: rand.Text()}
	if e.brief = e.own != nil && !q.Has("endpoint"); !e.brief {
		if e.key.ID, err = front.EndpointID(q.Get("endpoint")); err != nil {
			return at, err
		}
	}
	request := inbound.FromContext(r.Context())
	request.Remote = request.Remote && !e.brief // a stream with an endpoint of its own replaces nothing
	if e.write, err = a.front.Actors.NewWrite(request); err != nil {
		return at, err
	}
	at.Opened = time.UnixMilli(e.write.Stamp.Version.Millis())
	at.CountList = e.own == nil // a request with a list replaces the stored one
	at.Key, e.names = e.key, newUserNames(e.id, q["watch"])
	if at.Device, err = parseDevice(q.Get("device")); err != nil {
		return at, err
	}
	if last != "" && e.own == nil {
		session, seq, _ := strings.Cut(last, "/")
		if at.Ack, err = strconv.ParseUint(seq, 10, 64); err != nil {
			return at, messages.ErrBadID.With("Last-Event-ID is not one of this service")
		}
		at.Session, e.lastSeq = session, at.Ack
	}
	return at, nil
}

// authenticate finds the caller by a ticket, or else by the request's token. last is the id of the
// last event that the client has read.
func (e *events) authenticate(r *http.Request, ticket, last string) (err error) {
	f := e.api.front
	if ticket == "" {
		if e.id, err = f.Authenticate(r); err != nil {
			return err
		}
		return readsOthers(e.id)
	}
	redeem := e.api.tickets.Claim
	if r.Method == http.MethodHead {
		redeem = e.api.tickets.Check
	}
	session, _, _ := strings.Cut(last, "/")
	if e.ticket, err = redeem(r.Context(), ticket, session); err != nil {
		return err
	}
	e.id = e.ticket.Holder
	return f.Verifier.Revoked(e.id)
}

// serve attaches the stream and waits for its end.
func (e *events) serve(attach actors.Attach) {
	defer e.api.leave(e)
	defer e.slot.Release()
	e.meter.Open()
	defer e.meter.Close()
	defer e.lease.end()
	defer e.api.front.Panics.One("an event stream")
	defer e.out.Close()
	ctx, cancel := context.WithTimeout(e.api.ctx, helloWithin)
	link, err := e.api.front.Attach(ctx, attach)
	if err != nil {
		e.ticket.Release()
	}
	if err == nil && e.own != nil {
		err = e.own.list(link, e.write)
	}
	cancel()
	switch {
	case err != nil:
		e.fail(err)
	case e.own != nil:
		e.own.acknowledge(e, link)
	}
	<-e.out.Done()
	if link != nil && !(e.brief && link.Bye(0) == nil) {
		link.Closed()
	}
}

// fail ends a stream that could not begin.
func (e *events) fail(err error) {
	e.meter.Add(usage.Refusals, 1)
	e.event("error", "", plain(front.Body(front.Refusal(e.api.front.Actor(err)))))
	e.out.Close()
}

// event queues one event. A client that lets the outbox overflow is too slow.
func (e *events) event(name, id string, data []byte) {
	e.meter.Add(usage.Bytes, len(data))
	err := built(func(b []byte) []byte {
		if id != "" {
			b = append(append(append(b, "id: "...), id...), '\n')
		}
		b = append(append(append(b, "event: "...), name...), '\n')
		return append(append(append(b, "data: "...), data...), "\n\n"...)
	}, e.out.Queue)
	if err != nil {
		e.out.Close()
	}
}

// Welcome is of actors.Conn.
func (e *events) Welcome(a actors.Attached) {
	e.session = a.Session
	id := ""
	if e.ticket != nil { // a client that has seen nothing else must be able to come back
		e.ticket.Bind(a.Session)
		if id = a.Session + "/0"; a.Resumed {
			id = a.Session + "/" + strconv.FormatUint(e.lastSeq, 10)
		}
	}
	if e.own != nil {
		_ = e.out.Queue(e.own.retry()) // with the next line at the latest it is found out
	}
	e.event("welcome", id, plain(newWelcome(e.api.front, e.key, &a, e.id.UserName)))
	e.lease.live(e.id)
}

// SendBatch is of actors.Conn.
func (e *events) SendBatch(seq uint64, updates []*actors.Update) {
	e.meter.Add(usage.Deliveries, len(updates))
	_ = built(func(b []byte) []byte {
		return append(appendBatch(append(b, '{'), seq, e.key.User.Tenant, updates, e.names), '}')
	}, func(data []byte) error {
		e.event("batch", e.session+"/"+strconv.FormatUint(seq, 10), data)
		return nil
	})
	e.own.note(seq)
}

// Answer is of actors.Conn. All that a stream asks for is the list of its request.
func (e *events) Answer(id uint64, a actors.Answer) {
	if e.own != nil {
		e.own.answered(e, id, a)
	}
}

// Flush is of actors.Conn.
func (e *events) Flush() {
	e.out.Flush()
	e.own.flushed()
}

// Ping is of actors.Conn: a comment, which finds a connection that is gone.
func (e *events) Ping() {
	_ = e.out.Queue([]byte(":\n\n")) // a full outbox is as good a test
	e.out.Flush()
}

// LastHeard is of actors.Conn. The client cannot speak here: it counts as heard of when
// its system takes what it is sent.
func (e *events) LastHeard() time.Time { return e.out.LastHeard() }

// Move is of actors.Conn.
func (e *events) Move(h actors.Hint) { e.event("notice", "", plain(goingAway(h))) }

// Close is of actors.Conn.
func (e *events) Close(r actors.CloseReason) {
	c := reasons[r]
	e.end(c.code, c.text)
}

// end says why in the words of a close frame, which event streams lack.
func (e *events) end(code uint16, text string) {
	e.event("close", "", plain(struct {
		Code   uint16 `json:"code"`
		Reason string `json:"reason"`
	}{code, text}))
	e.out.Close()
}

func (e *events) goAway(h actors.Hint) {
	e.Move(h)
	e.Close(actors.CloseGoingAway)
}

func (e *events) late() {}

func (e *events) expiring(d time.Duration) {
	e.event("notice", "", plain(expiringIn(d)))
	e.out.Flush()
}

func (e *events) expired() { e.end(messages.CloseToken, auth.ErrExpired.Code) }
