package connstate

import (
	"slices"
	"time"

	"rollcall/internal/clientrules"
	"rollcall/internal/limit"
	"rollcall/messages"
	"rollcall/presence"
)

// Event is what a frame means for the connection.
type Event uint8

// The events.
const (
	None          Event = iota // the frame is only the caller's business
	Began                      // the client is welcomed to its first session
	Resumed                    // the session continues: the node has its watches, and repeats what was not acknowledged
	Restarted                  // the node has not resumed the session, and begins a new one
	Relocated                  // the client belongs at Conn.Place: close, and connect there at once
	GoingAway                  // the node will close the connection; its notice says where to go, and when
	TokenExpiring              // the node wants a new token
)

// Welcomed reports whether the event has opened the connection.
func (e Event) Welcomed() bool { return e == Began || e == Resumed || e == Restarted }

// phase is the state of a Conn.
type phase uint8

const (
	greeting phase = iota // the welcome has not come yet
	open
)

// defaultNodePing is the longest time between two frames of a node that has not announced it.
const defaultNodePing = 25 * time.Second

// shortestLook is the time after which a client that has looked again says that it is quiet, at the earliest.
const shortestLook = clientrules.PingAfter

// ackRate is a little below the node's limit of 20 acknowledgements a second.
var ackRate = limit.Rate{Count: 18, Per: time.Second, Burst: 9}

// Conn is one WebSocket connection of a Session. Set the exported fields, and begin with Hello.
type Conn struct {
	Session *Session
	// Place outlives the connection too. It is nil for a client that does not handle Relocated.
	Place *PlaceSeeker
	// PingsOptional is for a client that may send no pings. No acknowledgement then waits for one.
	PingsOptional bool
	// Quiet says that nobody looks at the client, so that its updates may wait. After a change, ask PingDue again.
	Quiet bool

	phase phase
	// What the hello has said.
	mobile, lazy, movable bool

	acks     limit.Bucket
	pings    Pings
	nodePing time.Duration // the longest time between two frames of the node

	saidQuiet bool      // what the last ping has said
	lookedAt  time.Time // when a ping has last ended a quiet time
	// The silences after which to ping, as the welcome has announced them.
	activeAfter, idleAfter time.Duration
}

// Hello completes h with the session to resume and the offer to move, and returns the connection's first frame.
func (c *Conn) Hello(h *messages.Hello) *messages.ClientFrame {
	h.Session, h.Ack = c.Session.Resume()
	h.Movable = c.Place != nil && c.Place.Asks()

	c.mobile = h.Device == presence.Mobile.String()
	c.lazy = h.LazyAcks
	c.movable = h.Movable
	return &messages.ClientFrame{Frame: &messages.ClientFrame_Hello{Hello: h}}
}

// Hear records a sign of life that is not passed to Receive: a WebSocket's ping, or a batch that is not decoded.
func (c *Conn) Hear(now time.Time) { c.pings.Heard = now }

// Heard returns the time of the last sign of life.
func (c *Conn) Heard() time.Time { return c.pings.Heard }

// Receive takes a frame of the node. The caller passes a batch on to Session.Receiver.
func (c *Conn) Receive(f *messages.ServerFrame, now time.Time) Event {
	c.Hear(now)
	switch x := f.Frame.(type) {
	case *messages.ServerFrame_Welcome:
		if c.phase == greeting {
			return c.onWelcome(x.Welcome, now)
		}
	case *messages.ServerFrame_Pong:
		c.pings.Reply(now)
		if c.saidQuiet {
			c.pings.rest(x.Pong.GetPingAfterMs(), now)
		}
	case *messages.ServerFrame_Done, *messages.ServerFrame_Error:
		// Any answer shows that the node reads what the client sends.
		c.pings.Reply(now)
	case *messages.ServerFrame_Notice:
		return c.onNotice(x.Notice)
	}
	return None
}

func (c *Conn) onWelcome(w *messages.Welcome, now time.Time) Event {
	c.phase = open
	c.nodePing = time.Duration(w.PingMs) * time.Millisecond
	c.activeAfter = announced(w.PingAfterMs, clientrules.MaxPingAfter)
	c.idleAfter = announced(w.IdlePingAfterMs, clientrules.MaxPingAfter)
	c.chooseInterval()
	c.pings.Reply(now)

	if c.Place != nil {
		c.Place.Welcomed()
	}
	s := c.Session
	s.Receiver.SetLazy(w.LazyAcks)
	if c.AcksInPings() && !c.PingsOptional {
		s.Receiver.AckInPings()
	}
	return s.Welcome(w.Session, w.Resumed)
}

func (c *Conn) chooseInterval() {
	if c.mobile || c.saidQuiet {
		// A phone pings as rarely as it may, to spare its battery.
		c.pings.After = c.idleAfter
	} else {
		c.pings.After = c.activeAfter
	}
}

func (c *Conn) onNotice(n *messages.Notice) Event {
	switch n.GetCode() {
	case "token_expiring":
		return TokenExpiring
	case messages.ErrClosing.Code:
		if c.phase == greeting && c.movable {
			// The node has taken up the hello's offer.
			c.Place.Follow(n.Url)
			return Relocated
		}
		return GoingAway
	}
	return None
}

// AckDue returns when to call Ack, or false if no acknowledgement is owed. The time keeps to the node's limit.
func (c *Conn) AckDue(now time.Time) (time.Time, bool) {
	due, owed := c.Session.Receiver.AckDue()
	// While a quiet client rests, the acknowledgement has no ping to wait for.
	if !owed || due.After(now) && c.pings.restUntil.IsZero() {
		return due, owed
	}
	trial := c.acks
	_, wait := trial.Take(now, ackRate)
	return now.Add(wait), true
}

// Ack returns the sequence number for an acknowledgement that is sent now.
func (c *Conn) Ack(now time.Time) uint64 {
	c.acks.Take(now, ackRate)
	return c.Session.Receiver.Ack()
}

// AcksInPings reports whether pings carry acknowledgements. They do if the client acknowledges lazily, and the node has
// announced an interval of pings.
func (c *Conn) AcksInPings() bool { return c.lazy && c.pings.After > 0 }

// PingDue returns when to call Ping, or false while the last ping has no answer.
func (c *Conn) PingDue() (time.Time, bool) {
	switch {
	case c.saidQuiet && !c.Quiet:
		// Somebody looks at old states.
		return c.pings.Heard, true
	case !c.pings.Pinged.IsZero():
		return time.Time{}, false
	case c.Quiet && !c.saidQuiet && c.lookedAt.IsZero():
		return c.pings.Heard, true
	case c.Quiet && !c.saidQuiet:
		// This ping counts against the node's frame rate, which many glances must not use up.
		return slices.MinFunc([]time.Time{c.lookedAt.Add(shortestLook), c.pings.PingAt()}, time.Time.Compare), true
	}
	return c.pings.PingAt(), true
}

// Ping returns a ping that is sent now, with the acknowledgement that is owed.
func (c *Conn) Ping(now time.Time) *messages.ClientFrame {
	if c.pings.Pinged.IsZero() {
		c.pings.Pinged = now
	}
	if c.saidQuiet && !c.Quiet {
		c.lookedAt = now
	}
	c.saidQuiet = c.Quiet
	c.chooseInterval()
	c.pings.rest(0, now)
	ping, r := &messages.Ping{Quiet: c.Quiet}, &c.Session.Receiver
	if _, owed := r.AckDue(); owed && c.AcksInPings() {
		ping.Seq = r.Ack()
	}
	return &messages.ClientFrame{Frame: &messages.ClientFrame_Ping{Ping: ping}}
}

// Deadline returns the time at which to leave the node, unless it speaks before.
func (c *Conn) Deadline() time.Time { return c.pings.Deadline(c.LongestSilence()) }

// LongestSilence returns the time without a frame after which the client leaves even a node that is known to be slow.
func (c *Conn) LongestSilence() time.Duration {
	if c.nodePing <= 0 {
		return 2 * defaultNodePing
	}
	return 2 * c.nodePing
}
