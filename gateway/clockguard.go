package gateway

import (
	"fmt"
	"log/slog"
	"slices"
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

// clockGuard keeps a member with a wrong clock out of the others' way: what it stamps
// they would refuse, or it what they stamp. It owns nothing, and gets no traffic,
// until its clock is right.
type clockGuard struct {
	clock    *clock.Clock
	log      *slog.Logger
	joined   func() bool     // it takes part
	withdraw func(bool) bool // own nothing from now on, or own again; false: it goes away anyway

	timer     wheel.Timer
	schedule  func()                          // arms the timer
	wrong     int                             // looks; the wheel's goroutine
	off       atomic.Int64                    // ns by which the clock is ahead; 0: it is right
	voiceless atomic.Pointer[map[string]bool] // members that have no say in whether this one may join
}

// setMembers takes the members. Where all keep aside, as nodes that start together with
// clocks that differ, the first of them goes on: those after it have no say.
func (t *clockGuard) setMembers(self string, list []topology.Member) {
	later := make(map[string]bool)
	for i := range list {
		later[list[i].ID] = list[i].Leaving && list[i].ID > self
	}
	t.voiceless.Store(&later)
}

// wrongBy is how far the clock is ahead of the others' where it is wrong by them.
func (t *clockGuard) wrongBy(serves bool) time.Duration {
	var later map[string]bool
	if known := t.voiceless.Load(); known != nil && !serves {
		later = *known
	}
	return t.clock.Off(presence.MaxAhead, serves, func(peer string) bool { return !later[peer] })
}

// watchClock begins to look, where there are others.
func (n *Node) watchClock() {
	t := &n.clockGuard
	t.observe(n.registry)
	if n.cluster == nil {
		return
	}
	t.joined = func() bool { return n.cluster.admission.ready() == nil }
	t.withdraw = func(on bool) bool {
		going := false
		n.cluster.gossip.Update(func(m *topology.Member) { // a drain may begin at any time
			going = n.drain.draining()
			m.Leaving = on || going
		})
		return !going
	}
	t.schedule = func() {
		if !n.closing.Load() {
			n.wheel.Schedule(&t.timer, n.now().Add(clockCheckEvery))
		}
	}
	t.timer.Target = t
	t.schedule()
}

func (t *clockGuard) observe(r prometheus.Registerer) {
	gauge := func(name, help string, value func() time.Duration) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "rollcall", Subsystem: "clock", Name: name, Help: help,
		}, func() float64 { return value().Seconds() }))
	}
	gauge("apart_seconds", "By how much this machine's clock is ahead of the node's time: it was not followed.", t.clock.Offset)
	gauge("off_seconds", "By how much the node's time is ahead of the other nodes', which keeps it from serving.", t.ahead)
}

func (t *clockGuard) ahead() time.Duration { return time.Duration(t.off.Load()) }

// Fire is called by the wheel.
func (t *clockGuard) Fire(*wheel.Timer, time.Time) {
	t.schedule()
	t.check()
}

// fits says whether a node that joins may take part.
func (t *clockGuard) fits() bool { return t.wrongBy(false) == 0 }

func (t *clockGuard) check() {
	was, joined := t.ahead(), t.joined()
	off := t.wrongBy(joined && was == 0)
	if off == 0 {
		t.wrong = 0
	} else if t.wrong++; was == 0 && joined && t.wrong < maxWrongChecks {
		return
	}
	if (was == 0) != (off == 0) && !t.withdraw(off != 0) {
		return
	}
	t.off.Store(int64(off))
	switch {
	case was == 0 && off != 0:
		t.log.Error("the clock is wrong by the other nodes': this one serves nothing until it is set right (NTP)", "ahead", off)
	case was != 0 && off == 0:
		t.log.Info("the clock agrees with the other nodes' again")
	}
}

// err says why the node should get no traffic.
func (t *clockGuard) err() error {
	switch off := t.ahead().Round(time.Millisecond); {
	case off > 0:
		return fmt.Errorf("the clock is %s ahead of the other nodes': set it right (NTP)", off)
	case off < 0:
		return fmt.Errorf("the clock is %s behind the other nodes': set it right (NTP)", -off)
	}
	return nil
}

// setPeers says whom this node knows of: what their clocks show is kept.
func (n *Node) setPeers(list []topology.Member) {
	n.cluster.peers.SetMembers(list)
	n.clockGuard.setMembers(n.self.ID, list)
	n.clock.Forget(func(peer string) bool {
		return slices.ContainsFunc(list, func(m topology.Member) bool { return m.ID == peer })
	})
}
