//go:build linux

package main

import (
	"time"

	"rollcall/client/connstate"
	"rollcall/internal/wheel"
)

// pinged is a protocol whose server answers pings.
type pinged interface{ ping(c *conn) }

// pinger pings for one connection by the rules of Rollcall's SDKs, whichever the server is.
type pinger struct {
	conn  *conn
	life  connstate.Pings
	timer wheel.Timer // may fire early, because input does not move it
}

// startPinger makes the connection ping after a silence, as if it had last been answered at the given time.
func (c *conn) startPinger(after time.Duration, heard time.Time) {
	p := &pinger{conn: c, life: connstate.Pings{After: after, Heard: heard}}
	p.life.Reply(heard)
	p.timer.Target, c.pinger = p, p
	c.timers.Schedule(&p.timer, p.life.PingAt())
}

func (c *conn) stopPinger() {
	if c.pinger != nil {
		c.timers.Stop(&c.pinger.timer)
		c.pinger = nil
	}
}

// hear records input. The first input after a ping counts as its answer.
func (p *pinger) hear(now time.Time) {
	if p == nil {
		return
	}
	if p.life.Heard = now; !p.life.Pinged.IsZero() {
		p.life.Reply(now)
	}
}

// Fire implements wheel.Target.
func (p *pinger) Fire(_ *wheel.Timer, now time.Time) {
	c, next := p.conn, p.life.PingAt()
	if !now.Before(next) {
		p.life.Pinged, next = now, now.Add(p.life.After)
		c.protocol.(pinged).ping(c)
		c.flush()
	}
	c.timers.Schedule(&p.timer, next)
}
