package endpoint

import (
	"context"
	"time"

	"rollcall/actors/internal/write"
	"rollcall/internal/inbound"
	"rollcall/internal/order"
	"rollcall/messages"
	"rollcall/presence"
)

// Conn is a client's connection as its endpoint sees it; every framing (JSON,
// protobuf, server-sent events) is one. The endpoint calls it from its own turns
// only, and once after its end to answer a bye, so calls never overlap. No method may
// block: bytes go to the connection's outbox, and what does not fit there closes it.
type Conn interface {
	// Welcome is called once, before anything else.
	Welcome(a Attached)
	// SendBatch queues one batch. updates are shared and must not be changed.
	SendBatch(seq uint64, updates []*Update)
	// Answer queues the answer to the client's request id.
	Answer(id uint64, a Answer)
	// Flush writes what is queued, in as few writes as possible.
	Flush()
	// Ping asks the client for a sign of life.
	Ping()
	// LastHeard is when the client was last heard of.
	LastHeard() time.Time
	// Move queues where and when the client should connect next. A Close follows.
	Move(h Hint)
	// Close ends the connection with a reason. Later calls do nothing.
	Close(r CloseReason)
}

// CloseReason says why an endpoint ends a connection. The framing turns it into
// its own close code.
type CloseReason uint8

// The reasons.
const (
	CloseSuperseded CloseReason = iota + 1 // the same endpoint connected again
	CloseSlow                              // nothing was acknowledged for too long
	CloseSilent                            // nothing was heard for too long
	CloseGoingAway                         // the node shuts down
	CloseProtocol                          // an acknowledgement of what was never sent
	CloseEnded                             // the client said goodbye
)

// Answer is what a client's request led to.
type Answer struct {
	Err      error  // *messages.Error or nil
	Version  uint64 // of a publish
	Copies   int    // of a publish: nodes that had stored it, 0 if nothing had to be stored
	Refused  []string
	Watching int
	OfWatch  bool // the request was a change of the list, so Watching is its length
}

// Link is how a front end speaks to an endpoint. Input from a connection
// that has been superseded is ignored. Methods return at once; an error means
// that nothing was done and says why (the client asks too much, or the endpoint
// has ended).
type Link struct {
	endpoint *endpoint
	epoch    uint32 // of the connection; 0 speaks for whichever is there
}

// Messages of links to their endpoint.
type (
	attach struct {
		Attach
		inherited int // users in the stored list of a new endpoint
		done      chan<- attachResult
	}
	attachResult struct {
		link *Link
		err  error
	}
	detach struct{ epoch uint32 }
	ack    struct {
		epoch uint32
		seq   uint64
	}
	publish struct {
		epoch uint32
		id    uint64
		write order.Write
		write.Outgoing
		done  func(*messages.Published, error) // instead of an answer over the connection
		waits func() bool                      // whether the caller of done still waits

		forwarded bool // another gateway has stamped it
	}
	watch struct {
		epoch uint32
		id    uint64
		write order.Write
		WatchChange
		done  func(Answer) // instead of an answer over the connection
		waits func() bool  // whether the caller of done still waits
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
		epoch uint32
		id    uint64
		write order.Write
	}
	dropQueue struct{ bytes int }
)

// isCurrent reports whether a message came over the present connection.
func (c *connection) isCurrent(epoch uint32) bool {
	return epoch == 0 || (epoch == c.epoch && c.conn != nil)
}

// takes reports whether the endpoint acts on a request of the connection with this epoch.
func (e *endpoint) takes(epoch uint32) bool { return e.bye == nil && e.client.isCurrent(epoch) }

// stillWaits returns a function that reports, in any goroutine, whether the client still waits for
// answers on this connection.
func (c *connection) stillWaits() func() bool {
	e, conn := c.endpoint, c.conn
	return func() bool { return !e.signedOut.Load() && isOpen(conn) }
}

// WatchChange changes what an endpoint watches. Replace drops what is not in
// Add.
type WatchChange struct {
	Add, Remove []presence.UserID
	Replace     bool
}

// Key is the endpoint's.
func (l *Link) Key() EndpointKey { return l.endpoint.key }

// Publish sends a publish of the endpoint's own user; the answer goes over the
// connection under id.
func (l *Link) Publish(id uint64, p write.Publish) error {
	return l.now().Publish(id, p)
}

// PublishWait is Publish for a front end that is not the endpoint's connection.
func (l *Link) PublishWait(ctx context.Context, p write.Publish) (write.Snapshot, error) {
	w, err := l.endpoint.gw.Writes.New(inbound.FromContext(ctx))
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

// Watch changes the endpoint's list; the answer goes over the connection under
// id, and the snapshots follow it.
func (l *Link) Watch(id uint64, c WatchChange) error {
	return l.now().Watch(id, c)
}

// WatchWait is Watch for a front end that is not the endpoint's connection.
func (l *Link) WatchWait(ctx context.Context, c WatchChange) (Answer, error) {
	got := make(chan Answer, 1)
	w, err := l.endpoint.gw.Writes.New(inbound.FromContext(ctx))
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

// Ack says that every batch up to seq has arrived.
func (l *Link) Ack(seq uint64) error {
	return l.endpoint.mailbox.Post(ack{l.epoch, seq})
}

// Active says that the device's user is active now.
func (l *Link) Active(id uint64) error {
	return l.now().Active(id)
}

// Sleep says that the device is about to sleep, or that it is awake. While it sleeps it
// counts as one that has lost its connection, whatever its system answers for it.
func (l *Link) Sleep(on bool) error { return l.endpoint.mailbox.Post(sleep{l.epoch, on}) }

// Bye ends the endpoint for good: its session leaves the presence at once and
// its list is forgotten. The answer under id follows when both are stored.
func (l *Link) Bye(id uint64) error {
	return l.now().Bye(id)
}

// Closed says that the connection is gone. The endpoint waits for the client to
// come back.
func (l *Link) Closed() { l.endpoint.mailbox.PostOwn(detach{l.epoch}) }

// StampedLink is a Link for one write that its front end has stamped by System.NewWrite. The
// methods of Link stamp a write when they are called.
type StampedLink struct {
	link  *Link
	write order.Write
}

// Stamped returns the link for a write.
func (l *Link) Stamped(w order.Write) StampedLink { return StampedLink{l, w} }

func (l *Link) now() StampedLink { return l.Stamped(l.endpoint.gw.Writes.Own()) }

// Publish is Link.Publish.
func (s StampedLink) Publish(id uint64, p write.Publish) error {
	e := s.link.endpoint
	out := write.Outgoing{Publish: p}
	out.Trace(context.Background(), e.gw.Tracer, e.key.User)
	return e.mailbox.Post(&publish{epoch: s.link.epoch, id: id, write: s.write, Outgoing: out})
}

// Watch is Link.Watch.
func (s StampedLink) Watch(id uint64, c WatchChange) error {
	return s.link.endpoint.mailbox.Post(&watch{epoch: s.link.epoch, id: id, write: s.write, WatchChange: c})
}

// Active is Link.Active.
func (s StampedLink) Active(id uint64) error {
	return s.link.endpoint.mailbox.Post(activity{s.link.epoch, id, s.write})
}

// Bye is Link.Bye.
func (s StampedLink) Bye(id uint64) error {
	return s.link.endpoint.mailbox.Post(bye{s.link.epoch, id, s.write})
}
