package online

import (
	"cmp"
	"time"
)

// MaxSilence is how long a gateway may stay a member without a sign that its actors run. It sends a digest every minute.
const MaxSilence = 5 * time.Minute

// Gateway is what an owner knows of one gateway process. Call List before any other method.
type Gateway struct {
	// Lost is when the gateway was lost, or 0. If the owner has not seen that happen, it is when it first looked.
	Lost int64

	listed bool
	heard  int64
}

// List records whether the gateway is a member.
func (g *Gateway) List(member bool, now int64) {
	switch {
	case member && !g.listed:
		g.Lost, g.heard = 0, now
	case !member, now-g.heard >= MaxSilence.Milliseconds():
		g.Lost = cmp.Or(g.Lost, now)
	}
	g.listed = member
}

// Hear records a message from the gateway.
func (g *Gateway) Hear(now int64) {
	if g.heard, g.Lost = now, now; g.listed {
		g.Lost = 0
	}
}

// LostBy records when another owner has lost the gateway, so that a handover keeps a session's deadline. That replaces the
// time of this owner's first look. Of two losses the later one counts, because the earlier was only a partition.
func (g *Gateway) LostBy(at int64) {
	if g.Lost != 0 && (g.heard == 0 || at > g.Lost) {
		g.Lost, g.heard = at, at
	}
}
