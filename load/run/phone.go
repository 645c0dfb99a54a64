package run

import (
	"errors"
	"time"

	"rollcall/load/measure"
	"rollcall/load/scenario"
	"rollcall/messages"
)

// appState is where a phone's app is.
//
//	foreground --toBackground--> leaving --sayFarewell--> left --onFarewell--> background --comeBack--> foreground
//	                                ^------connection lost--'
type appState uint8

const (
	foreground appState = iota
	leaving             // the farewell waits for a ready connection, and for the answers to the device's publishes
	left                // the farewell is sent on this connection
	background          // the device is absent, and Away
)

// greeting is what a connection's hello has said.
type greeting uint8

const (
	plainHello greeting = iota
	fullHello           // the device's state and its watch list
	bareHello           // nothing, and only the farewell will follow: the phone begins the test long gone
)

// phone is the part of a client that has a state of its own, and goes to the background. The client's mu guards it.
type phone struct {
	state     appState
	greeting  greeting
	cold      bool   // the nodes are to have no stream of it while it is in the background
	returning bool   // it has come back, and is not ready yet
	repeat    bool   // a node has not taken its last full hello
	leaveAt   moment // when its move to the background was due
	storedAt  moment // when that move was answered
	returnAt  moment // when a return was due that waits for the end of that move; 0 if there is none
}

// backgroundTime is how long a phone asks to be shown as Away. No test is longer.
const backgroundTime = 24 * time.Hour

var errNoBackground = errors.New("a node does not take a phone's state in the hello: the section phones needs nodes of 2.0.0 or later")

// placePhones gives each phone the place in which it begins, if phones publish.
func (r *Run) placePhones() {
	if !r.cfg.Scenario.PhonesPublish() {
		return
	}
	for d := range r.clients {
		c := &r.clients[d]
		if c.device().Kind != scenario.Mobile {
			continue
		}
		c.phone = &phone{}
		if place := r.cfg.People.PhoneStart(r.cfg.Scenario.Phones, c.user); place != scenario.InForeground {
			c.phone.state, c.phone.cold = leaving, place == scenario.LongGone
		}
	}
}

// Unless noted otherwise, the client methods in this file require c.mu to be held.

// inUse is false for a phone in the background or on its way there.
func (c *client) inUse() bool { return c.phone == nil || c.phone.state == foreground }

func (c *client) returning() bool { return c.phone != nil && c.phone.returning }

func (c *client) greeting() greeting {
	if c.phone == nil {
		return plainHello
	}
	return c.phone.greeting
}

// source returns the device's place among its user's sources, if it has a state.
func (c *client) source() measure.Source {
	if c.publishes() {
		return measure.Primary
	}
	return measure.Phone
}

// greet completes a phone's hello. One that is its user's only device publishes like a desktop, except on its return.
func (c *client) greet(h *messages.Hello, now time.Time) {
	p := c.phone
	h.UnstoredList = true
	switch {
	case p.cold && p.state == leaving && !c.wasReady:
		p.greeting = bareHello
		return
	case c.publishes() && !p.returning && !p.repeat:
		p.greeting = plainHello
		return
	}
	p.greeting = fullHello
	h.Availability, h.Activity = c.state.Availability(), c.state.Activity()
	h.IdleMs = new(max(c.since(c.usedAt, now), 0).Milliseconds())
	h.WatchList = &messages.WatchList{}
	users := c.run.cfg.Identity.Users()
	for _, u := range c.list() {
		h.WatchList.Users = append(h.WatchList.Users, users[u].Seen(users[c.user].Tenant))
	}
	c.run.ledger.SetInHello(c.user, c.source(), c.state, c.run.time(c.attemptAt))
}

// onGreeted handles the welcome that follows a full hello.
func (c *client) onGreeted(w *messages.Welcome) {
	c.phone.repeat = false
	if !w.Present {
		c.run.conflict.stop(errNoBackground)
	}
}

// toBackground begins the phone's move to the background. It locks c.mu itself.
func (c *client) toBackground(due time.Time, cold bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.phone
	if p.state != foreground {
		// The last move has not ended, so the app was not seen in between.
		p.returnAt = 0
		return
	}
	p.state, p.cold, p.leaveAt = leaving, cold, c.run.moment(due)
	c.sayFarewell()
}

// toForeground brings the phone back, as soon as it is in the background. It locks c.mu itself.
func (c *client) toForeground(due time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.phone.returnAt = c.run.moment(due)
	if c.phone.state == background {
		c.comeBack()
	}
}

// farewellDue returns when the move to the background was due, or when the scenario has last given the phone a network.
func (c *client) farewellDue() time.Time { return c.run.time(max(c.phone.leaveAt, c.onlineAt)) }

// sayFarewell tells the node of the background, if the phone is leaving and nothing else is under way.
func (c *client) sayFarewell() {
	p := c.phone
	if p == nil || p.state != leaving || c.stage != ready {
		return
	}
	if _, open := c.run.ledger.Open(c.user); open && c.publishes() {
		return
	}
	p.state = left
	for _, m := range c.members() {
		m.SetAway(true, time.Now().Add(forever))
	}
	c.run.ledger.Set(c.user, c.source(), scenario.Away, c.farewellDue())
	w := c.transport.(*socketTransport) // a scenario with phones has only sockets
	if p.cold {
		c.session.Abandon()
	}
	if p.cold && p.greeting != bareHello {
		// The node drops the watches now, as it would when the stream expires.
		w.write(&messages.ClientFrame{Frame: &messages.ClientFrame_Watch{Watch: &messages.WatchRequest{Replace: true}}})
	}
	farewell := &messages.Activity{Asleep: true, BackgroundMs: backgroundTime.Milliseconds()}
	w.write(&messages.ClientFrame{Id: farewellID, Frame: &messages.ClientFrame_Activity{Activity: farewell}})
}

// repeatFarewell sends a farewell again that has not been stored.
func (c *client) repeatFarewell() {
	if c.phone != nil && c.phone.state == left {
		c.phone.state = leaving
		c.sayFarewell()
	}
}

// onFarewell handles the answer that the phone is stored as Away.
func (c *client) onFarewell(version uint64) {
	p := c.phone
	if p == nil || p.state != left {
		return
	}
	c.run.ledger.Stored(c.user, version, c.farewellDue())
	c.run.recorder.Add(measure.Backgrounds, 1)
	c.onlineVersion.CompareAndSwap(0, version)
	c.bystanderFrom.Store(0)
	c.displacedBy = 0
	p.state = background
	p.storedAt = c.run.moment(time.Now())
	c.disconnect(absent)
	if p.returnAt != 0 {
		c.comeBack()
	}
}

// departureSlack is how long after the grace period a fault may keep somebody in a room.
const departureSlack = 30 * time.Second

// noteDeparture records that a phone has been in the background for so long that it must have left its rooms.
func (c *client) noteDeparture() {
	p := c.phone
	if p == nil || p.state != background || c.since(p.storedAt, time.Now()) < c.run.cfg.Scenario.Policy.Grace+departureSlack {
		return
	}
	for _, m := range c.members() {
		m.SetGone()
	}
}

// comeBack connects a phone that is in the background, at the node that it has left.
func (c *client) comeBack() {
	p, due := c.phone, max(c.phone.returnAt, c.onlineAt)
	*p = phone{returning: true}
	for _, m := range c.members() {
		m.SetAway(false, time.Now().Add(c.run.cfg.Scenario.Policy.Grace))
	}
	c.attemptAt, c.onlineAt, c.usedAt = due, due, due
	c.plannedLoss, c.inputOwed, c.reconnected = false, false, true
	c.backoff = 0
	c.stage = dialling
	c.run.dials <- c // never blocks: the channel has room for every device
}
