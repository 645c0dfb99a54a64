//go:build linux

package main

import (
	"context"
	"math/rand/v2"
	"time"

	"rollcall/actors/online"
	"rollcall/internal/clientrules"
	"rollcall/load/measure"
)

// What a working day is assumed to be.
const (
	workingDay     = 8 * time.Hour
	loginsPerDay   = 8
	changesPerHour = 12
	oneLooksOf     = 5
)

// shift is a part of the day in which all clients keep to the same rules.
type shift struct {
	name      string
	mostQuiet bool          // nobody looks at four of five clients
	ownPings  bool          // the clients ping as their server's do by default
	settle    time.Duration // how long the clients take to spread their pings
}

var shifts = []shift{
	{name: "looking", settle: clientrules.PingAfter},
	{name: "quiet", mostQuiet: true, settle: quietFrom + online.QuietTime},
	{name: "defaults", mostQuiet: true, ownPings: true},
}

// cleanUpTime is the time in which a server has returned the memory that the burst of logins and publishes took. A day has no
// such burst.
const cleanUpTime = 10 * time.Second

// quietFrom is the time in which a node has stored that its clients are quiet.
const quietFrom = 2 * time.Second

// days compares the cost of a working day. The servers have all CPUs, and the clients use TLS.
func (o *options) days() comparison {
	systems := append(singlePeers(), o.builds(1)...)
	for _, s := range o.builds(clusterSize) {
		s.name += ", three nodes"
		systems = append(systems, s)
	}
	return comparison{
		part: "compare-day", users: 5000, duration: online.QuietTime,
		systems: systems, plays: []play{playDay}, table: results.dayTable,
	}
}

func playDay(ctx context.Context, r *run) error {
	return r.withServer(ctx, func(ctx context.Context) error {
		r.client.ledger = newLedger(r.users, r.server.skips)
		if err := r.connect(ctx); err != nil {
			return err
		}
		if err := r.useStore(ctx); err != nil {
			return err
		}
		if err := r.during(ctx, cleanUpTime, func() {}); err != nil {
			return err
		}
		for _, s := range shifts {
			if !r.loads.MatchString(s.name) {
				continue
			}
			if err := r.measureShift(ctx, s); err != nil {
				return err
			}
		}
		return nil
	})
}

// useStore has every user publish once, since the first writes to a store cost less than later ones.
func (r *run) useStore(ctx context.Context) error {
	c := r.client
	publish, err := r.publisher(ctx, load{inFlight: 16})
	if err != nil {
		return err
	}
	return c.until(ctx, func() bool {
		if c.publishes < r.users {
			publish()
		}
		return c.inFlight == 0
	})
}

func (r *run) measureShift(ctx context.Context, s shift) error {
	c, f := r.client, r.figures
	if s.ownPings && !r.system.isPeer() {
		// Rollcall's defaults are those of the last shift.
		if cost, measured := f["quiet.person"]; measured {
			f["defaults.person"] = cost
		}
		return nil
	}
	c.looks = func(watcher int) bool { return !s.mostQuiet || watcher%oneLooksOf == 0 }
	r.beginShift(s)
	publish, err := r.publisher(ctx, load{rate: float64(r.users) * changesPerHour / time.Hour.Seconds()})
	if err != nil {
		return err
	}
	settle := s.settle
	if r.system.isPeer() {
		// Its clients have had their first pings spread over the past.
		settle = clientrules.PingAfter
	}
	if err := r.during(ctx, settle, publish); err != nil {
		return err
	}

	c.latencies.Tick(c.now)
	from, woken := r.read(), r.server.wakeUps()
	if err := r.during(ctx, r.duration, publish); err != nil {
		return err
	}
	to, latency := r.read(), c.latencies.Tick(c.now).Quant[measure.Received.String()]
	seconds, users := to.at.Sub(from.at).Seconds(), float64(r.users)
	logins := f["connect.cpu"] * 1000 * loginsPerDay / workingDay.Seconds()
	f[s.name+".person"] = (to.cpu-from.cpu).Seconds()*1e6/seconds/users + logins
	f[s.name+".wakes"] = (r.server.wakeUps() - woken) / seconds
	f[s.name+".resident"] = (to.memory - r.empty) / 1024 / users
	f[s.name+".p50"] = latency.P50 / 1e6
	f[s.name+".p99"] = latency.P99 / 1e6
	f["others"] = max(f["others"], (to.others-from.others)/seconds)
	r.say(s.name, "%5.2f µs/s and %.1f KiB for a person  %.0f wake-ups/s  p50 %.2f ms  p99 %.1f ms",
		f[s.name+".person"], f[s.name+".resident"], f[s.name+".wakes"], f[s.name+".p50"], f[s.name+".p99"])

	// Everybody looks again, and must then have everything.
	c.looks = nil
	r.beginShift(shifts[0])
	return c.until(ctx, func() bool { return c.inFlight == 0 })
}

// beginShift makes each connection ping by the rules of a shift, from a random phase on.
func (r *run) beginShift(s shift) {
	c, random := r.client, rand.New(rand.NewPCG(3, 3))
	for _, one := range c.conns[:r.users+1] {
		every, looks := clientrules.PingAfter, c.isLooking(one.user)
		switch {
		case s.ownPings:
			every = r.server.keepAlive
		case !looks:
			every = online.QuietTime
		}
		phase := time.Duration(random.Float64() * float64(every))
		one.stopPinger()
		switch p := one.protocol.(type) {
		case *native:
			p.keepAlive(!looks, phase)
		case pinged:
			if every > 0 {
				one.startPinger(every, c.now.Add(-phase))
			}
		}
	}
}
