package native

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/actors/online"
	"rollcall/cluster/order"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/gateway/usage"
	"rollcall/gateway/wsconn"
	"rollcall/internal/clientrules"
	"rollcall/internal/parse"

	"rollcall/actors/endpoint"
	"rollcall/actors/group"
	"rollcall/actors/room"
	"rollcall/actors/write"
	"rollcall/messages"
	"rollcall/presence"
)

// The WebSocket subprotocols. A client that offers neither gets JSON.
const (
	protocolJSON  = "rollcall.v1.json"
	protocolProto = "rollcall.v1.proto"
)

// stream is one WebSocket connection. It implements endpoint.Conn for its endpoint.
type stream struct {
	api   *API
	ws    *wsconn.Conn
	codec codec
	slot  front.ConnSlot
	meter usage.Meter

	// These fields are used only by the goroutine that reads the socket.
	limits   frameLimits
	link     *endpoint.Link // nil until the hello has been accepted
	groups   *group.Viewer  // nil until the client watches a group
	rooms    *room.Visitor  // nil until the client enters a room
	follower *follower      // nil unless the hello has asked for notices of changes
	opened   int64          // cluster time just before the handshake was answered, in Unix ms
	tenant   string         // the value of front.TenantHeader in the handshake
	placed   bool           // the path of the handshake had a place
	greeted  func()         // returned by API.awaitTurn; nil after the hello

	key      endpoint.EndpointKey // set before the connection is attached to the endpoint
	device   presence.Device
	present  bool         // the hello has the device's state
	ownOnly  bool         // the hello had a personal key, so the connection may publish but gets nobody's presence
	wall     *wallUpdates // nil unless the hello had the key of a wall display
	names    userNames
	lease    lease
	pings    pingWait
	signsMu  sync.Mutex
	signs    online.Signs // since API.began; guarded by signsMu
	welcomed atomic.Bool
	dated    atomic.Bool  // the client sends sentAt, so answers must include the cluster's time
	warning  atomic.Int64 // nanoseconds until the token expires, for a pending warning; 0 if none is pending
	remarks  pendingRemarks
	acks     ackWatch

	attention
	sight
	absence
	endNote
}

// serveStream upgrades the request to a WebSocket. It returns at once, so that net/http's goroutine can exit.
func (a *API) serveStream(w http.ResponseWriter, r *http.Request) {
	slot, greeted, ok := a.admit(w, r)
	if !ok {
		return
	}
	opened := a.front.Actors.ClusterTime().UnixMilli()
	ws, err := a.sockets.Upgrade(w, r)
	if err != nil {
		greeted()
		a.give(slot)
		return
	}
	s := &stream{api: a, ws: ws, slot: slot, opened: opened, greeted: greeted, tenant: r.Header.Get(front.TenantHeader)}
	s.placed = strings.Contains(r.RequestURI, clientrules.PlacePrefix)
	s.remarks.add(welcomeID, remarks{Ignored: front.ReportedIgnored(w)})
	a.front.InitMeter(&s.meter, r)
	s.codec = codecOf(ws.Subprotocol(), &s.names)
	s.lease.begin(s, a.front.Wheel, a.front.Now().Add(helloWithin))
	s.pings.begin(s, a.front.Wheel, a.front.Now())
	a.register(s, r)
	s.meter.Open()
	ws.OnControl(s.onControl)
	ws.Start(s.onMessage, s.onEnd)
}

func codecOf(subprotocol string, names *userNames) codec {
	if subprotocol == protocolProto {
		return protoCodec{names}
	}
	return jsonCodec{names}
}

func (s *stream) onEnd(why error) {
	defer s.api.leave(s)
	defer s.slot.Release()
	defer s.meter.Close()
	defer s.api.front.Panics.One("a connection")
	defer func() {
		s.endLogin()
		s.lease.end()
		s.pings.end()
		if s.groups != nil {
			s.groups.Close()
		}
		if s.follower != nil {
			s.api.notices.pacer.Remove(s.key.User, s.follower)
		}
		if s.rooms != nil {
			s.closeRooms(why)
		}
		if s.link != nil {
			s.link.ClosedBecause(s.causeOr(causeOfClose(why)))
		}
	}()
	s.api.closes.count(why)
}

// controlHeader is the size of a client's ping or pong without its payload, in bytes.
const controlHeader = 6

// onControl counts a WebSocket ping or pong. An error ends the connection.
func (s *stream) onControl(size int) error {
	now := s.api.front.Now()
	s.noteSign(now)
	s.meter.Add(usage.Bytes, controlHeader+size)
	return s.limits.admitControl(now)
}

// received pools decoded frames. A frame must not be retained after it has been handled.
var received = sync.Pool{New: func() any { return new(frame) }}

// onMessage handles one frame. An error ends the connection.
func (s *stream) onMessage(op wsconn.Op, payload []byte) error {
	now := s.api.front.Now()
	s.noteSign(now)
	s.meter.Add(usage.Bytes, len(payload))
	f := received.Get().(*frame)
	defer received.Put(f)
	*f = frame{}
	if op != s.codec.op() {
		return &wsconn.CloseError{Code: 1003, Reason: "JSON travels in text frames, protobuf in binary ones"}
	}
	err := s.codec.decode(payload, f)
	if len(payload) > f.maxSize() {
		return &wsconn.CloseError{Code: 1009, Reason: "message too large"}
	}
	if err != nil {
		return s.report(f, s.limits.broken(err, now))
	}
	if s.limits.repeatsActivity(f, now) {
		return nil
	}
	if err := s.admit(f, now); err != nil {
		return s.report(f, err)
	}
	s.noteIgnored(f)
	return s.report(f, s.handle(f))
}

// report sends the client the error that a frame has caused, if any. It returns an error that ends the connection instead.
func (s *stream) report(f *frame, err error) error {
	var end *wsconn.CloseError
	if err == nil || errors.As(err, &end) {
		return err
	}
	if f.ID != welcomeID {
		s.remarks.take(f.ID)
	}
	s.sendError(f.ID, err)
	return nil
}

func (s *stream) sendError(id uint64, err error) {
	s.send(func(b []byte) []byte {
		return s.codec.failure(b, id, s.answerTime(), s.refusal(err), front.RefusedUsers(err)...)
	})
}

func (s *stream) refusal(err error) *messages.Error {
	s.meter.Add(usage.Refusals, 1)
	if errors.Is(err, messages.ErrNoSession) { // replace the actor's text, which is a storage key
		return messages.ErrNoSession.With("the device has not published a session, or it has ended: publish the source client first")
	}
	return front.Refusal(s.api.front.Actor(err))
}

func (s *stream) handle(f *frame) error {
	var w order.Write
	if f.Type != typeAck && f.Type != typePing {
		var err error
		if w, err = s.stamp(f); err != nil {
			return err
		}
	}
	if s.link == nil {
		return s.hello(f, w)
	}
	if f.misspelled != nil {
		return f.misspelled
	}
	switch f.Type {
	case typeAck:
		return s.link.Ack(f.Seq)
	case typePublish:
		return s.publish(f, w)
	case typeWatch:
		if f.WatchList != nil {
			return s.replaceList(f, w)
		}
		return s.watch(f, w)
	case typeUnwatch:
		return s.watch(&frame{ID: f.ID, Remove: f.Users}, w)
	case typeWatchGroup:
		if s.ownOnly {
			return errOwnOnly
		}
		return s.watchGroup(f)
	case typeUnwatchGroup:
		return s.unwatchGroup(f)
	case typeEnterRoom:
		defer s.noteRooms()
		return s.enterRoom(f)
	case typeLeaveRoom:
		defer s.noteRooms()
		return s.leaveRoom(f)
	case typeActivity:
		return s.active(f, w)
	case typeToken:
		return s.refresh(f)
	case typePing:
		return s.ping(f)
	case typeBye:
		if s.rooms != nil {
			s.rooms.LeaveAll()
		}
		return s.link.Stamped(w).Bye(f.ID)
	case typeHello:
		return messages.ErrBadRequest.With("the connection has already sent a hello")
	}
	return messages.ErrBadRequest.With("unknown frame type")
}

func (s *stream) publish(f *frame, w order.Write) error {
	user, p, err := s.api.front.Publication(s.lease.identity(), &f.Source, front.Origin{Endpoint: s.key.ID, Device: s.device})
	if err != nil {
		return err
	}
	if f.ID != 0 {
		s.remarks.add(f.ID, remarks{refused: f.Refused, Unknown: s.unknownNames(f, f.User), Warnings: f.Warnings})
	}
	if err := s.publishFor(user, f.ID, w, p); err != nil {
		return err
	}
	if len(f.Refused) > 0 && f.ID == 0 { // a frame without an id gets no done frame, so report this as an error
		return messages.ErrBadRequest.With("the publish was accepted except for " + strings.Join(f.Refused, "; "))
	}
	return nil
}

// unknownNames returns the listed names that the service has never seen. It returns nil if f gets no answer.
func (s *stream) unknownNames(f *frame, list ...string) []string {
	if f.ID == 0 {
		return nil
	}
	return front.UnknownList(s.api.ctx, s.api.front.Actors, s.lease.identity(), list...)
}

// addressedUsers returns the ids of the listed mail addresses. It returns nil if f gets no answer.
func (s *stream) addressedUsers(f *frame, list []string) map[string]string {
	if f.ID == 0 {
		return nil
	}
	return front.AddressedUsers(s.lease.identity(), list)
}

// publishFor passes a publish for the connection's own user to the endpoint. An application publishes for other users;
// publishFor then waits for the result, which keeps its publishes in order.
func (s *stream) publishFor(user presence.UserID, id uint64, w order.Write, p write.Publish) error {
	s.meter.Published(user)
	if user == s.key.User {
		return s.link.Stamped(w).Publish(id, p)
	}
	stored, err := s.api.front.Actors.PublishStamped(s.api.ctx, w, user, p)
	if err != nil {
		return err
	}
	s.Answer(id, endpoint.Answer{Version: uint64(stored.Version), Copies: stored.Copies})
	s.Flush()
	return nil
}

func (s *stream) watch(f *frame, w order.Write) error {
	if s.ownOnly && len(f.Add) > 0 {
		return errOwnOnly
	}
	c, err := s.api.watchChange(s.lease.identity(), f.Add, f.Remove, f.Replace)
	if err != nil {
		return err
	}
	return s.changeList(f, w, c, parse.List(f.Add...))
}

// changeList passes a frame's change to the endpoint. added is c.Add as the client wrote it.
func (s *stream) changeList(f *frame, w order.Write, c endpoint.WatchChange, added []string) error {
	before := s.names.current()
	s.names.watch(s.lease.identity(), c, added)
	if f.WatchList != nil {
		// The client may keep its items by name, so it needs another item of a user whom it now calls otherwise.
		if renamed := s.names.changedSince(before, c.Add); len(renamed) > 0 {
			if err := s.link.Stamped(w).Watch(0, endpoint.WatchChange{Remove: renamed}); err != nil {
				return err
			}
			w = w.Next()
		}
	}
	s.remarks.add(f.ID, remarks{Unknown: s.unknownNames(f, added...), IDs: s.addressedUsers(f, added)})
	return s.link.Stamped(w).Watch(f.ID, c)
}

// active handles an activity frame, which reports either that the user is active or that the device is awake or going
// to sleep.
func (s *stream) active(f *frame, w order.Write) error {
	switch {
	case f.BackgroundMS != 0:
		return s.goToBackground(f, w)
	case f.reportsUse():
		return s.link.Stamped(w).Active(f.ID)
	}
	if f.Asleep && s.AbsentUntil().IsZero() { // the endpoint will say so too, but a room may be entered before that
		s.SetAbsence(s.api.front.Now().Add(s.api.front.Actors.Policy(s.key.User.Tenant).Grace))
	}
	if err := s.link.Sleep(f.Asleep); err != nil {
		return err
	}
	s.done(f.ID)
	return nil
}

func (s *stream) done(id uint64) {
	if id != 0 {
		s.Answer(id, endpoint.Answer{})
		s.Flush()
	}
}

// hello authenticates the connection and attaches it to its endpoint. Any error ends the connection.
func (s *stream) hello(f *frame, w order.Write) error {
	if f.Type != typeHello {
		return &wsconn.CloseError{Code: messages.CloseToken, Reason: "the first frame must be hello"}
	}
	err := s.attach(f)
	s.endLogin()
	switch {
	case err == nil:
		return s.takeWishes(f, w)
	case errors.Is(err, errElsewhere):
		return closeForPlace()
	}
	return s.refuse(f.ID, err)
}

// endLogin releases the connection's login slot, so that the next new connection can be admitted.
func (s *stream) endLogin() {
	if s.greeted != nil {
		s.greeted()
		s.greeted = nil
	}
}

// refuse sends an error frame and returns a CloseError, which ends the connection.
func (s *stream) refuse(id uint64, err error) error {
	e := s.refusal(err)
	s.send(func(b []byte) []byte { return s.codec.failure(b, id, s.answerTime(), e) })
	return &wsconn.CloseError{Code: closeCode(e.Code), Reason: e.Code}
}

func (s *stream) attach(f *frame) error {
	if f.misspelled != nil {
		return f.misspelled
	}
	ctx, cancel := context.WithTimeout(s.api.ctx, helloWithin)
	defer cancel()
	id, err := s.identify(ctx, f.Token)
	if err != nil {
		return err
	}
	if f.Endpoint, err = front.EndpointID(f.Endpoint); err != nil {
		return err
	}
	if s.device, err = parseDevice(f.Device); err != nil {
		return err
	}
	if f.Movable && s.sendToPlace(id) {
		return errElsewhere
	}
	s.key = endpoint.EndpointKey{User: front.EndpointOwner(id), ID: f.Endpoint}
	s.names.watch(id, endpoint.WatchChange{}, nil)
	s.present = f.Availability != ""
	s.lease.live(id)
	if s.api.endIfRevoked(s) {
		return auth.ErrRevoked
	}
	if f.Notices {
		s.followChanges()
	}
	link, err := s.api.front.Attach(ctx, endpoint.Attach{
		Key: s.key, Device: s.device, Session: f.Session, Ack: f.Ack, LazyAcks: f.LazyAcks, Conn: s, Grant: id.Grant,
		Opened: time.UnixMilli(s.opened), CountList: true, UnstoredList: f.Unstored || f.WatchList != nil,
	})
	if err != nil {
		return err
	}
	s.link = link
	return nil
}

// identify verifies the token of a hello.
func (s *stream) identify(ctx context.Context, raw string) (*auth.Identity, error) {
	id, err := s.verify(ctx, raw)
	if err != nil {
		return nil, err
	}
	s.meter.Identify(id)
	s.ownOnly = id.IsPersonalKey()
	if id.IsWall() {
		s.wall = &wallUpdates{}
	}
	return id, s.permits(id)
}

var errOwnOnly = messages.ErrForbidden.With("a connection that was opened with a personal key cannot watch: that needs a sign-in")

// permits returns an error unless the token may be used on this connection. It must be allowed to read other users,
// because the endpoint may still have a watch list from an earlier connection. A connection that was opened with a
// personal key gets no updates, and needs the right to publish instead.
func (s *stream) permits(id *auth.Identity) error {
	if s.ownOnly {
		return front.Require(id, auth.PresenceReadWrite)
	}
	return readsOthers(id)
}

func (s *stream) verify(ctx context.Context, raw string) (*auth.Identity, error) {
	if raw == "" {
		return nil, auth.ErrMissing
	}
	id, err := s.api.front.IdentifyIn(ctx, raw, s.tenant)
	if err != nil {
		return nil, err
	}
	return admitWall(id), nil
}

// readsOthers returns an error unless the token may read and watch other users. Its grant and presence.Decide determine
// how much it sees of each of them.
func readsOthers(id *auth.Identity) error {
	if id.Grant != nil {
		return nil
	}
	if id.Application {
		return front.Require(id, auth.PresenceReadAll|auth.PresenceReadWriteAll)
	}
	return front.Require(id, auth.PresenceReadAll)
}

// refresh replaces the connection's token with a newer one of the same user. If the new token may not watch other
// users, the user has lost that right and the connection ends.
func (s *stream) refresh(f *frame) error {
	ctx, cancel := context.WithTimeout(s.api.ctx, helloWithin)
	defer cancel()
	id, err := s.verify(ctx, f.Token)
	if err != nil {
		return err
	}
	if front.EndpointOwner(id) != s.key.User {
		return messages.ErrForbidden.With("the token is another user's") // the Go SDK matches this text
	}
	if err := s.permits(id); err != nil {
		return s.refuse(f.ID, err)
	}
	if err := front.MayReadDirectory(id); err != nil && s.groups != nil && id.Grant == nil {
		return s.refuse(f.ID, err)
	}
	s.meter.Identify(id)
	s.lease.live(id)
	if s.link.SetGrant(id.Grant); s.groups != nil {
		s.restrictGroups(id)
	}
	if s.follower != nil { // the new token may read more or less
		s.follower.Visit(false)
	}
	s.api.endIfRevoked(s)
	s.done(f.ID)
	return nil
}

func parseDevice(name string) (presence.Device, error) {
	if name == "" {
		return presence.DeviceUnknown, nil
	}
	d, err := presence.ParseDevice(name)
	if err != nil || d == presence.App || d == presence.DeviceUnknown {
		return 0, messages.ErrBadRequest.With("device must be Desktop, Web or Mobile")
	}
	return d, nil
}

// stamp assigns a frame's write its place in the order of writes. If the frame waited in the socket while the node was
// paused, stamp closes the connection instead. The client then reconnects and repeats its unanswered requests in order.
func (s *stream) stamp(f *frame) (order.Write, error) {
	r := order.Request{Remote: true, Socket: s.ws.Socket()}
	if f.SentAt != 0 {
		s.dated.Store(true)
		var err error
		if r.SentAt, err = front.ParseSentAt(f.SentAt); err != nil {
			return order.Write{}, err
		}
	}
	w, err := s.api.front.Actors.NewWrite(r)
	if err == write.ErrStalled { //nolint:errorlint // errors.Is compares only the codes
		s.endsBecause(online.NodePaused)
		s.goAway(endpoint.Hint{Delay: rand.N(leastSpread)})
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
