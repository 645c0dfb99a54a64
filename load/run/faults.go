package run

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/load/target"
)

// faults injects the scenario's faults into the nodes and measures how long clients are affected.
type faults struct {
	run    *Run
	nodes  []*target.Node
	paused []atomic.Bool  // indexed by node
	active []atomic.Int32 // per node: 1-based number of its current fault, or 0

	mu       sync.Mutex
	marks    []report.Fault // the faults so far; their times are Unix seconds until judge makes them relative
	probes   []probe
	surgeEnd time.Time // zero until a surge has ended
}

// probe is one sample of how many clients a fault is affecting.
type probe struct {
	at       time.Time
	symptoms symptoms
}

// symptoms counts the effects of a fault on clients.
type symptoms struct {
	away       int // devices that should be connected and are not
	unanswered int // devices with an overdue publish
	behind     int // watches that lack an overdue change
}

func (t symptoms) none() bool { return t == symptoms{} }

// play injects one fault at its scheduled time, and restores the node when the fault's duration is over.
func (f *faults) play(ctx context.Context, began time.Time, what scenario.Fault) {
	if pause.For(ctx, time.Until(began.Add(what.At))) != nil {
		return
	}
	n := f.nodes[what.Node-1]
	i := f.note(what, time.Now())
	f.active[what.Node-1].Store(int32(i + 1))
	f.run.eachClient(func(c *client) { c.displace() })
	err := f.inject(n, what)
	if err == nil && pause.For(ctx, what.For) != nil && !isOver(ctx) {
		_ = n.Resume() // the run was cancelled, but the node's metrics are still read
		return
	}
	returning := time.Now()
	f.active[what.Node-1].Store(0)
	if err == nil {
		err = f.recover(n, what)
	}
	f.run.eachClient(func(c *client) { c.rejoin(time.Now()) }) // a paused node keeps its connections
	f.mu.Lock()
	f.marks[i].Returning = unix(returning)
	if err != nil {
		f.marks[i].Error = err.Error()
	} else {
		f.marks[i].Back = unix(time.Now())
	}
	f.mu.Unlock()
	if err == nil && what.Kind == scenario.FaultWipe {
		f.sync(i, returning)
	}
}

// sync measures how long a wiped node takes to get its data back. It gives up after the scenario's duration plus its
// settle time.
func (f *faults) sync(i int, since time.Time) {
	ctx, cancel := context.WithTimeout(f.run.ctx, f.run.cfg.Scenario.Duration+f.run.cfg.Scenario.LongestSettle())
	defer cancel()
	err := f.run.cfg.Fleet.Synced(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		f.marks[i].Error = "the node did not recover its data: " + err.Error()
		return
	}
	f.marks[i].Synced = time.Since(since).Seconds()
}

func (f *faults) inject(n *target.Node, what scenario.Fault) error {
	switch what.Kind {
	case scenario.FaultPause:
		f.paused[what.Node-1].Store(true)
		return n.Pause()
	case scenario.FaultKill:
		return n.Kill()
	case scenario.FaultWipe:
		return n.Wipe()
	}
	return n.Terminate()
}

func (f *faults) recover(n *target.Node, what scenario.Fault) error {
	if what.Kind == scenario.FaultPause {
		defer f.paused[what.Node-1].Store(false)
		return n.Resume()
	}
	return n.Return(f.run.ctx)
}

// note records the start of a fault and returns its index in f.marks.
func (f *faults) note(what scenario.Fault, now time.Time) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.marks = append(f.marks, report.Fault{Text: what.String(), Kind: what.Kind, Node: what.Node, At: unix(now)})
	return len(f.marks) - 1
}

// endSurge records when the surge in the publish rate ended.
func (f *faults) endSurge(at time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.surgeEnd = at
}

// begun reports whether there is a fault or surge to recover from.
func (f *faults) begun() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.marks) > 0 || !f.surgeEnd.IsZero()
}

// descriptions returns a short description of each fault so far.
func (f *faults) descriptions() (texts []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.marks {
		texts = append(texts, m.Text)
	}
	return texts
}

// The clients are checked every probeInterval. A login, response or delivery that is later than the constant slack
// counts as an effect of the fault. The fault is over after a period without such effects, the constant calm.
const (
	probeInterval = 200 * time.Millisecond
	slack         = time.Second
	calm          = 5 * time.Second
)

// watch periodically records how many clients are affected by a fault, until ctx ends.
func (f *faults) watch(ctx context.Context) {
	tick := time.NewTicker(probeInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			if !f.begun() {
				continue
			}
			bad := f.probe(now)
			f.mu.Lock()
			f.probes = append(f.probes, probe{now, bad})
			f.mu.Unlock()
		}
	}
}

func (f *faults) probe(now time.Time) (all symptoms) {
	overdue := f.run.ledger.StoredBefore(now.Add(-slack))
	f.run.eachClient(func(c *client) {
		bad := f.symptoms(c, overdue, now)
		all.away += bad.away
		all.unanswered += bad.unanswered
		all.behind += bad.behind
	})
	return all
}

// symptoms returns how a fault affects one device. A device on a paused node cannot notice the pause, so it is ignored
// until the node resumes. overdue holds the version of each user that watchers should have by now, which saves a lookup
// in the ledger for most of the millions of watches. c.mu must be held.
func (f *faults) symptoms(c *client, overdue []uint64, now time.Time) (t symptoms) {
	r := c.run
	switch {
	case c.slow != prompt || c.stage == absent || f.paused[int(c.target)%len(f.paused)].Load():
		return t
	case c.stage != ready:
		if c.since(c.attemptAt, now) > slack {
			t.away = 1
		}
		return t
	}
	since := r.time(c.welcomedAt)
	if p, open := r.ledger.Open(c.user); c.publishes() && open && now.Sub(p.Due) > slack && now.Sub(since) > slack {
		t.unanswered = 1
	}
	allowed := slack
	if c.quiet() {
		allowed += scenario.Heartbeat
	}
	have := c.versions()
	for i, u := range c.list() {
		if has := have[i] &^ seenBit; has < overdue[u] && r.ledger.Behind(u, has, since, now) > allowed {
			t.behind++
		}
	}
	return t
}

// judge computes how long each fault affected clients, and makes its times relative to the start of the load. Call it
// after probing has stopped.
func (f *faults) judge(loaded time.Time) []report.Fault {
	f.mu.Lock()
	defer f.mu.Unlock()
	var ends []time.Time
	for _, m := range f.marks {
		ends = append(ends, at(m.At))
		if m.Back > 0 {
			ends = append(ends, at(m.Back))
		}
	}
	slices.SortFunc(ends, time.Time.Compare)
	for i := range f.marks {
		m := &f.marks[i]
		m.Felt = f.felt(at(m.At), ends)
		if m.Back > 0 {
			m.Return = f.felt(at(m.Back), ends)
			m.Back -= unix(loaded)
		}
		if m.Returning > 0 {
			m.Returning -= unix(loaded)
		}
		m.At -= unix(loaded)
	}
	return f.marks
}

// felt returns how long and how badly clients were affected from the given time until the next time in ends.
func (f *faults) felt(from time.Time, ends []time.Time) (out report.Felt) {
	last, well := from, true
	for _, l := range f.probes {
		if l.at.Before(from) {
			continue
		}
		if i := slices.IndexFunc(ends, func(e time.Time) bool { return e.After(from) }); i >= 0 && l.at.After(ends[i]) {
			break
		}
		if well = l.symptoms.none(); !well {
			last = l.at
			out.Away, out.Unanswered, out.Behind = max(out.Away, l.symptoms.away), max(out.Unanswered, l.symptoms.unanswered), max(out.Behind, l.symptoms.behind)
		} else if l.at.Sub(last) > calm {
			break
		}
	}
	out.Seconds, out.Over = last.Sub(from).Seconds(), well
	return out
}

func unix(t time.Time) float64 { return float64(t.UnixMicro()) / 1e6 }

func at(s float64) time.Time { return time.UnixMicro(int64(s * 1e6)) }

// recovery adds the recovery metrics of all faults to o.Values.
func recovery(o *report.Outcome) {
	if len(o.Faults) == 0 {
		return
	}
	var hit, back, synced, clients float64
	open := 0
	for _, f := range o.Faults {
		hit, back = max(hit, f.Felt.Seconds), max(back, f.Return.Seconds)
		synced, clients = max(synced, f.Synced), max(clients, f.Clients)
		if f.Error != "" || !f.Felt.Over || f.Back == 0 || !f.Return.Over {
			open++
		}
	}
	o.Values["faults"], o.Values["unrecovered"] = float64(len(o.Faults)), float64(open)
	o.Values["recovery.fault"], o.Values["recovery.return"] = hit*float64(time.Second), back*float64(time.Second)
	o.Values["recovery.clients"] = clients * float64(time.Second)
	if synced > 0 {
		o.Values["recovery.sync"] = synced * float64(time.Second)
	}
	o.Values["recovery.max"] = max(hit, back) * float64(time.Second)
}
