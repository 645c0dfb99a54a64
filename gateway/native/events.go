package native

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"rollcall/gateway/auth"
	"rollcall/gateway/front"

	"rollcall/actors/endpoint"
	"rollcall/actors/group"
	"rollcall/actors/online"
	"rollcall/cluster/order"
	"rollcall/gateway/usage"
	"rollcall/gateway/wsconn"
	"rollcall/messages"
	"rollcall/presence"
)

// events is a stream of server-sent events, for clients that cannot use a WebSocket. It implements endpoint.Conn. The
// client sends its own messages as ordinary HTTP requests.
type events struct {
	api     *API
	out     *wsconn.Stream
	slot    front.ConnSlot
	meter   usage.Meter
	key     endpoint.EndpointKey
	id      *auth.Identity
	names   *userNames
	session string     // prefix of the event ids; set by Welcome
	lastSeq uint64     // batch number from the request's Last-Event-ID header
	lease   lease      // tracks the token's expiry only after Welcome, since no notice may precede the welcome
	ticket  *ticketUse // the ticket that opened the stream; nil if a token did
	own     *watching  // nil if the client sends its watches and acknowledgements as separate requests
	brief   bool       // the client named no endpoint, so its endpoint ends with the stream
	device  presence.Device
	write   order.Write // orders the request's watch list among other writes to the endpoint
	groups  []group.Request
	socket  order.Socket
	remarks remarks // for the welcome, since a browser's EventSource cannot read the response's headers
	sight
	endNote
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
	if r.Method == http.MethodHead { // HEAD must not open a stream, which would replace the endpoint's current one
		w.Header().Set("Content-Type", eventType)
		return
	}
	slot, greeted, ok := a.admit(w, r)
	if !ok {
		e.ticket.Release()
		return
	}
	greeted() // an event stream has no hello frame to wait for
	out, err := wsconn.HijackStream(w, r, http.Header{"Content-Type": {eventType}})
	if err != nil {
		e.ticket.Release()
		a.give(slot)
		return
	}
	e.out, e.slot, e.device = out, slot, attach.Device
	e.socket, e.remarks.Ignored = order.FromContext(r.Context()).Socket, front.ReportedIgnored(w)
	a.front.InitMeter(&e.meter, r)
	e.meter.Identify(e.id)
	e.lease.begin(e, a.front.Wheel, a.front.Now().Add(helloWithin))
	a.register(e, r)
	attach.Conn = e
	go e.serve(attach)
}

// readRequest authenticates the request and reads the parameters that a WebSocket client would send in its hello.
func (e *events) readRequest(r *http.Request) (at endpoint.Attach, err error) {
	a, q, last := e.api, r.URL.Query(), r.Header.Get("Last-Event-ID")
	if err := e.authenticate(r, q.Get("ticket"), last); err != nil {
		return at, err
	}
	if e.own, err = a.newWatching(e.id, q["watch"]); err != nil {
		return at, err
	}
	if e.groups, err = a.groupRequests(e.id, q); err != nil {
		return at, err
	}
	e.key = endpoint.EndpointKey{User: front.EndpointOwner(e.id), ID: rand.Text()}
	if e.brief = (e.own != nil || e.groups != nil) && !q.Has("endpoint"); !e.brief {
		if e.key.ID, err = front.EndpointID(q.Get("endpoint")); err != nil {
			return at, err
		}
	}
	request := order.FromContext(r.Context())
	request.Remote = request.Remote && !e.brief // a new, random endpoint has no earlier writes to be ordered against
	if e.write, err = a.front.Actors.NewWrite(request); err != nil {
		return at, err
	}
	at.Opened = time.UnixMilli(e.write.Stamp.Version.Millis())
	at.CountList = e.own == nil // no need to count the stored watch list if the request replaces it
	at.UnstoredList, at.Grant = e.brief, e.id.Grant
	at.Key, e.names = e.key, newUserNames(e.id, q["watch"])
	if at.Device, err = parseDevice(q.Get("device")); err != nil {
		return at, err
	}
	switch session, seq, _ := strings.Cut(last, "/"); {
	case last == "":
	case e.own != nil: // such a stream is never resumed, but its endpoint must know where the client's states come from
		at.Session = "ended-" + session
	default:
		if at.Ack, err = strconv.ParseUint(seq, 10, 64); err != nil {
			return at, messages.ErrBadID.With("Last-Event-ID was not issued by this service")
		}
		at.Session, e.lastSeq = session, at.Ack
	}
	return at, nil
}

// authenticate identifies the caller by the ticket or, if there is none, by the request's token. last is the id of the
// last event that the client has read.
func (e *events) authenticate(r *http.Request, ticket, last string) (err error) {
	f := e.api.front
	if ticket == "" {
		if e.id, err = f.Authenticate(r); err != nil {
			return err
		}
		return readsOthers(e.id)
	}
	if err := f.Actors.Data.Table.Await(r.Context()); err != nil { // the node may know neither the issuer nor a revocation
		return err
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
	f.Verifier.Adopt(e.id)
	return e.api.front.Verifier.Recheck(e.id)
}

// serve attaches the stream to its endpoint and blocks until the stream ends.
func (e *events) serve(attach endpoint.Attach) {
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
	if err == nil && e.groups != nil {
		var stop func()
		stop, err = e.watchGroups()
		defer stop()
	}
	switch {
	case err != nil:
		e.fail(err)
	case e.own != nil:
		e.own.acknowledge(e, link)
	}
	<-e.out.Done()
	if link != nil && !(e.brief && link.Bye(0) == nil) {
		link.ClosedBecause(e.causeOr(online.Dropped)) // an event stream has no close frame
	}
}

// fail sends an error event and closes the stream.
func (e *events) fail(err error) {
	e.meter.Add(usage.Refusals, 1)
	e.event("error", "", plain(front.Body(front.Refusal(e.api.front.Actor(err)))))
	e.out.Close()
}

// event queues one event. If the outbox is full, the client is too slow and the stream is closed.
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
		if errors.Is(err, wsconn.ErrSlow) {
			e.endsBecause(online.Slow)
		}
		e.out.Close()
	}
}

// Welcome implements endpoint.Conn.
func (e *events) Welcome(a endpoint.Attached) {
	e.session = a.Session
	id := ""
	if e.ticket != nil { // give the welcome an id, so that the client can reuse its ticket even if no batch follows
		e.ticket.Bind(a.Session)
		if id = a.Session + "/0"; a.Resumed {
			id = a.Session + "/" + strconv.FormatUint(e.lastSeq, 10)
		}
	}
	if e.own != nil || e.brief {
		_ = e.out.Queue(retryLine()) // if this fails, so does the next event, which closes the stream
	}
	e.event("welcome", id, e.remarks.appendTo(plain(newWelcome(e.api.front, e.key, &a, e.id.UserName)), wsconn.Text))
	e.lease.live(e.id)
}

// SendBatch implements endpoint.Conn.
func (e *events) SendBatch(seq uint64, updates []*endpoint.Update) {
	e.meter.Add(usage.Deliveries, len(updates))
	_ = built(func(b []byte) []byte {
		return append(appendBatch(append(b, '{'), seq, e.key.User.Tenant, updates, e.names), '}')
	}, func(data []byte) error {
		e.event("batch", e.session+"/"+strconv.FormatUint(seq, 10), data)
		return nil
	})
	e.own.note(seq)
}

// Answer implements endpoint.Conn. An event stream's only requests are those that set its initial watch list.
func (e *events) Answer(id uint64, a endpoint.Answer) {
	if e.own != nil && !errors.Is(a.Err, messages.ErrNoSession) { // that error is about the device
		e.own.answered(e, id, a)
	}
}

// Flush implements endpoint.Conn.
func (e *events) Flush() {
	e.out.Flush()
	e.own.flushed()
}

// Ping implements endpoint.Conn. It sends a comment line, because a write detects a dead connection.
func (e *events) Ping() {
	_ = e.out.Queue([]byte(":\n\n")) // a full outbox already has data to write
}

// OneWay is an optional method of endpoint.Conn. Without regular pings, proxies would cut an idle stream.
func (e *events) OneWay() {}

// RoundTrip is an optional method of endpoint.Conn. The client cannot answer, but the kernel knows whether it has left.
func (e *events) RoundTrip(done func()) {
	if !e.socket.HungUp() {
		done()
	}
}

// LastHeard implements endpoint.Conn. The client cannot send on an event stream, so it counts as alive whenever its TCP
// stack acknowledges data.
func (e *events) LastHeard() time.Time { return e.out.LastHeard().Add(e.api.clockAhead) }

// Move implements endpoint.Conn.
func (e *events) Move(h endpoint.Hint) { e.event("notice", "", plain(goingAway(h))) }

// Close implements endpoint.Conn.
func (e *events) Close(r endpoint.CloseReason) {
	c := reasons[r]
	e.end(c.code, c.text)
}

// end sends a close event with a WebSocket close code and reason, then closes the stream.
func (e *events) end(code uint16, text string) {
	e.event("close", "", plain(struct {
		Code   uint16 `json:"code"`
		Reason string `json:"reason"`
	}{code, text}))
	e.out.Close()
}

func (e *events) goAway(h endpoint.Hint) {
	e.endsBecause(online.NodeShutdown)
	e.Move(h)
	e.Close(endpoint.CloseGoingAway)
}

func (e *events) late() {}

func (e *events) expiring(d time.Duration) {
	e.event("notice", "", plain(expiringIn(d)))
	e.out.Flush()
}

func (e *events) expired() {
	e.endsBecause(online.TokenExpired)
	e.end(messages.CloseToken, auth.ErrExpired.Code)
}

// serveTicket issues a ticket with which the caller can open an event stream on any node.
func (a *API) serveTicket(w http.ResponseWriter, r *http.Request) {
	id, err := a.front.Authenticate(r)
	if err == nil {
		err = readsOthers(id)
	}
	if err == nil {
		err = a.front.TakeQuery(id)
	}
	if err != nil {
		front.WriteError(w, err)
		return
	}
	text := a.tickets.Issue(id)
	front.WriteJSON(w, http.StatusOK, struct {
		Ticket  string `json:"ticket"`
		URL     string `json:"url"`
		ValidMS int64  `json:"validMs"`
	}{text, a.front.Base + "/v1/events?ticket=" + text, ticketLife.Milliseconds()})
}
