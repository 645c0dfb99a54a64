// Package guard makes a member give up its shards while its clock is wrong or its disk is slow, compared with those of
// the other members.
//
// It owns these two verdicts and their metrics. A guard only changes how the member describes itself in gossip. It
// never moves a shard and never sets a clock.
package guard

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/cluster/clock"
	"rollcall/cluster/topology"
	"rollcall/presence"
	"rollcall/wheel"
)

const (
	clockCheckEvery = 250 * time.Millisecond
	// maxWrongChecks is for how many looks the clock of a node that serves must be wrong.
	maxWrongChecks = 8
)

// Clock keeps a member with a wrong clock out of the others' way: what it stamps
// they would refuse, or it what they stamp. It owns nothing, and gets no traffic,
// until its clock is right.
type Clock struct {
	clock    *clock.Clock
	log      *slog.Logger
	joined   func() bool     // it takes part
	withdraw func(bool) bool // own nothing from now on, or own again; false: it goes away anyway

	timer     wheel.Timer
	wheel     *wheel.Wheel
	stopped   atomic.Bool
	wrong     int                             // looks; the wheel's goroutine
	off       atomic.Int64                    // ns by which the clock is ahead; 0: it is right
	voiceless atomic.Pointer[map[string]bool] // members that have no say in whether this one may join
}

// SetMembers takes the members. Where all keep aside, as nodes that start together with
// clocks that differ, the first of them goes on: those after it have no say.
func (g *Clock) SetMembers(self string, list []topology.Member) {
	later := make(map[string]bool)
	for i := range list {
		later[list[i].ID] = list[i].Leaving && list[i].ID > self
	}
	g.voiceless.Store(&later)
}

// wrongBy is how far the clock is ahead of the others' where it is wrong by them.
func (g *Clock) wrongBy(serves bool) time.Duration {
	var later map[string]bool
	if known := g.voiceless.Load(); known != nil && !serves {
		later = *known
	}
	return g.clock.Off(presence.MaxAhead, serves, func(peer string) bool { return !later[peer] })
}

// NewClock returns the guard of c and registers its metrics. It checks nothing until Start is called.
func NewClock(c *clock.Clock, w *wheel.Wheel, log *slog.Logger, r prometheus.Registerer) *Clock {
	g := &Clock{clock: c, wheel: w, log: log}
	gauge := func(name, help string, value func() time.Duration) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "rollcall", Subsystem: "clock", Name: name, Help: help,
		}, func() float64 { return value().Seconds() }))
	}
	gauge("apart_seconds", "By how much this machine's clock is ahead of the node's time: it was not followed.", g.clock.Offset)
	gauge("off_seconds", "By how much the node's time is ahead of the other nodes', which keeps it from serving.", g.ahead)
	return g
}

// Start begins the checks. joined reports whether the node takes part in the cluster. withdraw(true) makes the node
// give up its shards and withdraw(false) makes it take shards again; withdraw returns false if the node is draining.
func (g *Clock) Start(joined func() bool, withdraw func(bool) bool) {
	g.joined, g.withdraw, g.timer.Target = joined, withdraw, g
	g.schedule()
}

// Stop ends the checks.
func (g *Clock) Stop() {
	g.stopped.Store(true)
	g.wheel.Stop(&g.timer)
}

func (g *Clock) schedule() {
	if !g.stopped.Load() {
		g.wheel.Schedule(&g.timer, g.clock.Now().Add(clockCheckEvery))
	}
}

func (g *Clock) ahead() time.Duration { return time.Duration(g.off.Load()) }

// Fire is called by the wheel.
func (g *Clock) Fire(*wheel.Timer, time.Time) {
	g.schedule()
	g.check()
}

// Fits says whether a node that joins may take part.
func (g *Clock) Fits() bool { return g.wrongBy(false) == 0 }

func (g *Clock) check() {
	was, joined := g.ahead(), g.joined()
	off := g.wrongBy(joined && was == 0)
	if off == 0 {
		g.wrong = 0
	} else if g.wrong++; was == 0 && joined && g.wrong < maxWrongChecks {
		return
	}
	if (was == 0) != (off == 0) && !g.withdraw(off != 0) {
		return
	}
	g.off.Store(int64(off))
	switch {
	case was == 0 && off != 0:
		g.log.Error("the clock is wrong by the other nodes': this one serves nothing until it is set right (NTP)", "ahead", off)
	case was != 0 && off == 0:
		g.log.Info("the clock agrees with the other nodes' again")
	}
}

// Err says why the node should get no traffic.
func (g *Clock) Err() error {
	switch off := g.ahead().Round(time.Millisecond); {
	case off > 0:
		return fmt.Errorf("the clock is %s ahead of the other nodes': set it right (NTP)", off)
	case off < 0:
		return fmt.Errorf("the clock is %s behind the other nodes': set it right (NTP)", -off)
	}
	return nil
}
