//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"time"

	"rollcall/load/measure"
	"rollcall/load/target"
)

// load describes a workload: publishes at random times with a mean rate, or a fixed number kept in flight.
type load struct {
	name     string
	rate     float64
	inFlight int
	hot      bool
}

// run is the measurement of one system in one round.
type run struct {
	*options
	system  system
	cpus    cpus
	log     io.Writer
	dir     string
	tls     *certificate // nil without TLS
	server  *server
	client  *client
	crowd   *crowd // nil except with -rooms
	figures figures
	empty   float64 // resident bytes before the first connection
}

// play measures one system on a fresh server.
type play func(context.Context, *run) error

// inTurn returns a play that connects the users and then measures each of the chosen loads.
func inTurn(loads ...load) play {
	return func(ctx context.Context, r *run) error {
		return r.withServer(ctx, func(ctx context.Context) error {
			r.client.ledger = newLedger(r.users, r.server.skips)
			r.client.bare = r.bare
			err := r.connect(ctx)
			for _, l := range loads {
				if err == nil && !r.bare && r.loads.MatchString(l.name) {
					err = r.measure(ctx, l)
				}
			}
			return err
		})
	}
}

// withServer calls do while the run has its server, and a client without connections or watches.
func (r *run) withServer(ctx context.Context, do func(context.Context) error) (err error) {
	scratch, err := target.NewScratch()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, scratch.Close(false)) }()
	r.dir = scratch.Dir
	if r.day {
		if r.tls, err = newCertificate(r.dir); err != nil {
			return err
		}
	}
	if r.server, err = r.system.start(ctx, r); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.server.stop()) }()
	if r.client, err = newClient(&ledger{bare: true}, r.server.ports()); err != nil {
		return err
	}
	defer r.client.close()
	r.client.naps = r.unpinned
	if r.tls != nil {
		r.client.secure = r.tls.client
	}
	return do(ctx)
}

// during serves the connections for the duration d, and calls step between polls.
func (r *run) during(ctx context.Context, d time.Duration, step func()) error {
	end := time.Now().Add(d)
	return r.client.until(ctx, func() bool {
		step()
		return r.client.now.After(end)
	})
}

// idleTime is how long a server rests after its start, and how long it is then watched.
const idleTime = 2500 * time.Millisecond

func (r *run) connect(ctx context.Context) error {
	if err := r.during(ctx, idleTime, func() {}); err != nil {
		return err
	}
	idle, wakeUps := time.Now(), r.server.wakeUps()
	if err := r.during(ctx, idleTime, func() {}); err != nil {
		return err
	}
	r.figures["idle"] = (r.server.wakeUps() - wakeUps) / time.Since(idle).Seconds()
	before, err := r.server.metrics(ctx)
	if err != nil {
		return err
	}
	from := r.read()
	r.empty = from.memory
	if err := r.client.connect(ctx, r.users+1, r.server.speak); err != nil {
		return err
	}
	to, f := r.read(), r.figures
	if err := r.during(ctx, 2*time.Second, func() {}); err != nil {
		return err
	}
	f["connect"] = float64(r.users) / to.at.Sub(from.at).Seconds()
	f["memory"] = (r.read().memory - from.memory) / 1024 / float64(r.users)
	f["connect.cpu"] = (to.cpu - from.cpu).Seconds() * 1000 / float64(r.users)
	after, err := r.server.metrics(ctx)
	users := float64(r.users)
	r.say("connect", "%8.0f/s  %s of CPU, %.1f KiB, and %.1f items in %.1f envelopes between nodes each  idle: %.0f wake-ups/s", f["connect"],
		(to.cpu-from.cpu)/time.Duration(r.users), f["memory"], (after.PeerItems-before.PeerItems)/users, (after.Envelopes-before.Envelopes)/users, f["idle"])
	return err
}

// reading is a snapshot of resource use and delivery counts.
type reading struct {
	at                  time.Time
	cpu                 time.Duration
	memory              float64 // resident bytes
	others              float64 // CPU seconds used by other processes
	delivered, received int
}

func (r *run) read() reading {
	cpu, memory := r.server.usage()
	others := target.MachineUsage() - (cpu + processTime(os.Getpid())).Seconds()
	return reading{time.Now(), cpu, memory, others, r.client.delivered, r.client.received}
}

func (r *run) measure(ctx context.Context, l load) error {
	c, f := r.client, r.figures
	before, err := r.cpus.gauge()
	if err != nil {
		return err
	}
	publish, err := r.publisher(ctx, l)
	if err != nil {
		return err
	}
	if err := r.during(ctx, r.duration/2, publish); err != nil {
		return err
	}
	c.latencies.Tick(c.now)
	from, woken := r.read(), r.server.wakeUps()
	if err := r.during(ctx, r.duration, publish); err != nil {
		return err
	}
	to, latencies := r.read(), c.latencies.Tick(c.now).Quant
	latency := latencies[measure.Received.String()]
	f[l.name+".everywhere"] = latencies[everywhere.String()].P50 / 1e6
	f[l.name+".switches"] = (r.server.wakeUps() - woken) * contacts / float64(max(to.delivered-from.delivered, 1))
	if err := c.until(ctx, func() bool { return c.inFlight == 0 }); err != nil {
		return err
	}
	after, err := r.cpus.gauge()
	gauge, seconds, delivered := (before+after)/2, to.at.Sub(from.at).Seconds(), to.delivered-from.delivered
	each := (to.cpu - from.cpu) / time.Duration(max(delivered, 1))
	f[l.name+".cpu"], f[l.name+".p50"], f[l.name+".p99"] = float64(each)/float64(gauge), latency.P50/1e6, latency.P99/1e6
	f[l.name+".rate"], f[l.name+".received"] = float64(delivered)/seconds/1000, float64(to.received-from.received)/seconds/1000
	f[l.name+".micros"], f[l.name+".memory"] = each.Seconds()*1e6, to.memory/(1<<20)
	f[l.name+".skipped"] = float64(c.delivered - c.received)
	f["others"] = max(f["others"], (to.others-from.others)/seconds)
	r.say(l.name, "%6.0f k/s  %s of CPU each = %.2f gauges of %s  server %.0f %% busy  p50 %.1f ms  p99 %.1f ms  %.0f wake-ups a publish",
		f[l.name+".rate"], each, f[l.name+".cpu"], gauge, 100*(to.cpu-from.cpu).Seconds()/seconds, latency.P50/1e6, latency.P99/1e6, f[l.name+".switches"])
	return err
}

// publisher returns a function that sends the publishes that are due. Users take turns in a random order.
func (r *run) publisher(ctx context.Context, l load) (func(), error) {
	c := r.client
	over := c.conns[:r.users+1]
	if s := r.server; s.post != nil && (l.hot || s.postsAll) {
		n := r.users + 1
		missing := max(n+l.posters()-len(c.conns), 0)
		if err := c.connect(ctx, missing, func() protocol { return s.post }); err != nil {
			return nil, err
		}
		over = c.conns[n : n+l.posters()]
	}
	random := rand.New(rand.NewPCG(2, 2))
	order, turn, due := random.Perm(r.users), 0, time.Now()
	if l.hot {
		order = []int{r.users}
	}
	publish := func(due time.Time) {
		user := order[turn%len(order)]
		turn++
		one := over[user%len(over)] // always the same connection, to keep the user's publishes in order
		one.protocol.(publishing).publish(one, user, c.publish(user, due))
		one.flush()
	}
	return func() {
		for i := 0; i < 64 && c.inFlight < l.inFlight; i++ {
			publish(c.now)
		}
		for ; l.rate > 0 && due.Before(c.now); due = due.Add(time.Duration(random.ExpFloat64() / l.rate * 1e9)) {
			publish(due)
		}
	}, nil
}

// posters returns the number of connections that publish by HTTP.
func (l load) posters() int {
	if l.hot {
		return 1
	}
	return 8
}

func (r *run) say(what, format string, args ...any) {
	_, _ = fmt.Fprintf(r.log, "%-28s %-9s %s\n", r.system.name, what, fmt.Sprintf(format, args...)) // best effort
}
