package run

import (
	"time"

	"rollcall/internal/wheel"
)

// pinger pings the node of one socket as the SDKs do. The client's mu guards it.
type pinger struct {
	socket *socketTransport
	timer  wheel.Timer // may fire early, because frames do not move it
}

// startPings begins to ping after the welcome, if the scenario has pings.
func (w *socketTransport) startPings(now time.Time) {
	if !w.client.run.cfg.Scenario.Clients.Pings {
		return
	}
	w.pinger = &pinger{socket: w}
	w.pinger.timer.Target = w.pinger
	w.pinger.pingIfDue(now) // a quiet device says so before it publishes
	w.pinger.schedule()
}

// onPong moves the timers of a quiet device, because the pong may have begun or ended its rest from pinging.
func (w *socketTransport) onPong(now time.Time) {
	if w.state.Quiet && w.pinger != nil {
		w.pinger.schedule()
		w.client.scheduleAck(now)
	}
}

// acksInPings reports whether the device's connection acknowledges in its pings. c.mu must be held.
func (c *client) acksInPings() bool {
	w, ok := c.transport.(*socketTransport)
	return ok && c.run.cfg.Scenario.Clients.Pings && w.state.AcksInPings()
}

// Fire implements wheel.Target.
func (p *pinger) Fire(_ *wheel.Timer, now time.Time) {
	r := p.socket.client.run
	select {
	case r.pingers <- p:
	default: // the queue also holds pingers of closed connections
		r.wheel.Schedule(&p.timer, now.Add(wheelTick))
	}
}

// check sends a ping or leaves the node if either is due, and sets the timer for the next check.
func (p *pinger) check(now time.Time) {
	c := p.socket.client
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.transport != transport(p.socket) || c.stoppedReading() {
		return
	}
	p.pingIfDue(now)
	if !now.Before(p.socket.state.Deadline()) {
		c.connectionEnded(p.socket, "no_pong", 0)
		return
	}
	p.schedule()
}

func (p *pinger) pingIfDue(now time.Time) {
	c, state := p.socket.client, &p.socket.state
	if due, wanted := state.PingDue(); !wanted || now.Before(due) {
		return
	}
	ping := state.Ping(now)
	if ping.GetPing().Seq > 0 {
		c.run.wheel.Stop(&c.timer) // no acknowledgement is owed any more
	}
	p.socket.send(ping)
}

// schedule sets the timer to the next ping, or to the end of the wait for a pong.
func (p *pinger) schedule() {
	next, wanted := p.socket.state.PingDue()
	if !wanted {
		next = p.socket.state.Deadline()
	}
	p.socket.client.run.wheel.Schedule(&p.timer, next)
}
