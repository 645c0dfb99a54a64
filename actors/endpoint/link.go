package endpoint

import (
	"context"
	"time"

	"rollcall/actors/online"
	"rollcall/actors/write"
	"rollcall/cluster/order"
	"rollcall/messages"
	"rollcall/presence"
)

// Conn is a client's connection, implemented once for each framing (JSON, protobuf, server-sent events). The endpoint
// never calls two methods at once, except LastHeard. No method may block: output is buffered, and the connection closes
// itself if the buffer overflows.
//
// A Conn may have further methods. RoundTrip(done func()) calls done, in any goroutine, once the client has shown that it
// has not left the connection. OneWay() marks a connection whose client cannot ping, and is therefore always pinged.
// Names() map[presence.UserID]string returns the names that the client has used, which a resumed stream gets in Attached.
// Proof(now time.Time) time.Time returns the last sign of life that no partition can have held up, or the zero time.
type Conn interface {
	// Welcome queues the answer to the hello. It is called once, before any other method of this interface.
	Welcome(a Attached)
	// SendBatch queues one batch. updates are shared and must not be changed.
	SendBatch(seq uint64, updates []*Update)
	// Answer queues the answer to the client's request id.
	Answer(id uint64, a Answer)
	// Flush writes the queued output in as few writes as possible.
	Flush()
	// Ping queues a request for a sign of life.
	Ping()
	// LastHeard returns the time at which the client last sent anything. It may be called from any goroutine.
	LastHeard() time.Time
	// Move queues a hint about where and when to reconnect. It is followed by a call of Close.
	Move(h Hint)
	// Close ends the connection with a reason. Later calls do nothing.
	Close(r CloseReason)
}

// CloseReason is the reason for which an endpoint closes a connection. Each framing maps it to its own close code.
type CloseReason uint8

// The reasons for which an endpoint closes a connection.
const (
	CloseSuperseded CloseReason = iota + 1 // the same endpoint connected again
	CloseSlow                              // the client acknowledged nothing for too long
	CloseSilent                            // the client sent nothing for too long
	CloseGoingAway                         // the node is shutting down
	CloseProtocol                          // the client acknowledged a batch that was never sent
	CloseEnded                             // the client signed out
	CloseBackground                        // the device has gone to the background
)

// endings has the cause of a device's end for the close reasons after which its grace begins.
var endings = map[CloseReason]online.Cause{
	CloseSlow: online.Slow, CloseSilent: online.Silent, CloseGoingAway: online.NodeShutdown, CloseProtocol: online.Refused,
	CloseBackground: online.Asleep,
}

// Answer is the result of a client's request.
type Answer struct {
	Err      error  // *messages.Error or nil
	Version  uint64 // after a publish, the user's version
	Copies   int    // after a publish, the number of nodes that had stored it; 0 if nothing had to be stored
	Refused  []string
	Watching int
	OfWatch  bool // the request changed the watch list, and Watching is the list's new length
}

// Link is a front end's handle on an endpoint. Input from a superseded connection is ignored. Unless their name ends in
// Wait, methods return at once, and an error means that nothing was done because the mailbox is full or the endpoint
// has ended.
type Link struct {
	endpoint *endpoint
	epoch    uint32 // identifies the connection; 0 matches any connection
}

// Messages that a Link posts to its endpoint.
type (
	attach struct {
		Attach
		inherited *storedList // nil if the stored watch list has not been read
		done      chan<- attachResult
	}
	attachResult struct {
		link *Link
		err  error
	}
	detach struct {
		epoch uint32
		cause online.Cause
	}
	ack struct {
		epoch uint32
		seq   uint64
	}
	publish struct {
		epoch uint32
		id    uint64
		write order.Write
		write.Outgoing
		done  func(*messages.Published, error) // if set, receives the answer in place of the connection
		waits func() bool                      // reports whether the caller still waits for done to be called

		forwarded bool // the publish was stamped and forwarded by another gateway
	}
	watch struct {
		epoch uint32
		id    uint64
		write order.Write
		WatchChange
		done  func(Answer) // if set, receives the answer in place of the connection
		waits func() bool  // reports whether the caller still waits for done to be called
	}
	activity struct {
		epoch uint32
		id    uint64
		write order.Write
	}
	sleep struct {
		epoch uint32
		on    bool
	}
	bye struct {
		epoch      uint32
		id         uint64
		write      order.Write
		fromClient bool // the client has sent it, and not the gateway for an endpoint of its own making
	}
	dropQueue struct{ bytes int }
)

// isCurrent reports whether a message with this epoch came from the current connection. Epoch 0 always matches.
func (c *connection) isCurrent(epoch uint32) bool {
	return epoch == 0 || (epoch == c.epoch && c.conn != nil)
}

// takes reports whether the endpoint accepts a request from the connection that epoch identifies. It accepts no request
// after a sign-out.
func (e *endpoint) takes(epoch uint32) bool { return e.bye == nil && e.client.isCurrent(epoch) }

// stillWaits returns a function that reports whether the client is still waiting for answers on the current connection.
// The function may be called from any goroutine.
func (c *connection) stillWaits() func() bool {
	e, conn := c.endpoint, c.conn
	return func() bool { return !e.signedOut.Load() && isOpen(conn) }
}

// WatchChange is a change to an endpoint's watch list. If Replace is set, the list becomes exactly Add.
type WatchChange struct {
	Add, Remove []presence.UserID
	Replace     bool
}

// Key returns the key of the link's endpoint.
func (l *Link) Key() EndpointKey { return l.endpoint.key }

// Publish publishes for the endpoint's own user. The answer is sent over the connection with the given request id.
func (l *Link) Publish(id uint64, p write.Publish) error {
	return l.now().Publish(id, p)
}

// PublishWait is like Publish, but waits for the result and returns it. It serves requests that arrive outside the
// endpoint's connection.
func (l *Link) PublishWait(ctx context.Context, p write.Publish) (write.Snapshot, error) {
	w, err := l.endpoint.gw.Writes.New(order.FromContext(ctx))
	if err != nil {
		return write.Snapshot{}, err
	}
	return l.publishWait(ctx, w, p)
}

func (l *Link) publishWait(ctx context.Context, w order.Write, p write.Publish) (write.Snapshot, error) {
	type answer struct {
		published *messages.Published
		err       error
	}
	got := make(chan answer, 1)
	out := write.Outgoing{Publish: p}
	out.Trace(ctx, l.endpoint.gw.Tracer, l.endpoint.key.User)
	err := l.endpoint.mailbox.Post(&publish{
		write: w, Outgoing: out, waits: func() bool { return ctx.Err() == nil },
		done: func(m *messages.Published, err error) { got <- answer{m, err} },
	})
	if err != nil {
		return write.Snapshot{}, err
	}
	select {
	case a := <-got:
		if a.err == nil {
			a.err = a.published.GetError().Err()
		}
		if a.err != nil {
			return write.Snapshot{}, a.err
		}
		return write.PublishedAs(l.endpoint.key.User, a.published), nil
	case <-ctx.Done():
		return write.Snapshot{}, messages.ErrTimeout
	case <-l.endpoint.done():
		return write.Snapshot{}, messages.ErrTimeout
	}
}

// Watch changes the endpoint's watch list. The answer is sent over the connection with the given request id, followed
// by the states of the added users.
func (l *Link) Watch(id uint64, c WatchChange) error {
	return l.now().Watch(id, c)
}

// WatchWait is like Watch, but waits for the answer and returns it.
func (l *Link) WatchWait(ctx context.Context, c WatchChange) (Answer, error) {
	got := make(chan Answer, 1)
	w, err := l.endpoint.gw.Writes.New(order.FromContext(ctx))
	if err != nil {
		return Answer{}, err
	}
	err = l.endpoint.mailbox.Post(&watch{write: w, WatchChange: c, waits: func() bool { return ctx.Err() == nil }, done: func(a Answer) { got <- a }})
	if err != nil {
		return Answer{}, err
	}
	select {
	case a := <-got:
		return a, a.Err
	case <-l.endpoint.done():
		return Answer{}, messages.ErrBadID.With("the endpoint has ended")
	case <-ctx.Done():
		return Answer{}, messages.ErrTimeout
	}
}

// Ack acknowledges all batches up to and including seq.
func (l *Link) Ack(seq uint64) error {
	return l.endpoint.mailbox.Post(ack{l.epoch, seq})
}

// Active reports that the user is using the device now.
func (l *Link) Active(id uint64) error {
	return l.now().Active(id)
}

// Sleep reports that the device is about to sleep (on) or has woken. A sleeping device counts as disconnected, even if
// its operating system still answers pings.
func (l *Link) Sleep(on bool) error { return l.endpoint.mailbox.Post(sleep{l.epoch, on}) }

// Bye signs the client out: it ends the endpoint and deletes the device's session and the stored watch list. The answer
// to request id is sent once both deletions are stored. With id 0, it deletes only a session that the endpoint knows of.
func (l *Link) Bye(id uint64) error {
	return l.endpoint.mailbox.Post(bye{l.epoch, id, l.now().write, id != 0})
}

// Closed reports that the connection has ended. The endpoint waits EndpointGrace for the client to reconnect.
func (l *Link) Closed() { l.ClosedBecause(online.UnknownCause) }

// ClosedBecause is like Closed for a front end that knows the cause. If the client does not return, the user's history
// names it.
func (l *Link) ClosedBecause(cause online.Cause) {
	l.endpoint.mailbox.PostOwn(detach{l.epoch, cause})
}

// StampedLink is a Link for one write whose stamp (its place in the order of writes) the front end has already taken
// with System.NewWrite. In contrast, the methods of Link stamp a write at the time of the call.
type StampedLink struct {
	link  *Link
	write order.Write
}

// Stamped returns a StampedLink that uses the stamp of w.
func (l *Link) Stamped(w order.Write) StampedLink { return StampedLink{l, w} }

func (l *Link) now() StampedLink { return l.Stamped(l.endpoint.gw.Writes.Own()) }

// Publish is like Link.Publish.
func (s StampedLink) Publish(id uint64, p write.Publish) error {
	e := s.link.endpoint
	out := write.Outgoing{Publish: p}
	out.Trace(context.Background(), e.gw.Tracer, e.key.User)
	return e.mailbox.Post(&publish{epoch: s.link.epoch, id: id, write: s.write, Outgoing: out})
}

// Watch is like Link.Watch.
func (s StampedLink) Watch(id uint64, c WatchChange) error {
	return s.link.endpoint.mailbox.Post(&watch{epoch: s.link.epoch, id: id, write: s.write, WatchChange: c})
}

// Active is like Link.Active.
func (s StampedLink) Active(id uint64) error {
	return s.link.endpoint.mailbox.Post(activity{s.link.epoch, id, s.write})
}

// Bye is like Link.Bye for a client's own request, which also deletes a session that the endpoint does not know of.
func (s StampedLink) Bye(id uint64) error {
	return s.link.endpoint.mailbox.Post(bye{s.link.epoch, id, s.write, true})
}
