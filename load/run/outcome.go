package run

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"time"

	"rollcall/load/identity"
	"rollcall/load/measure"
	"rollcall/load/report"
	"rollcall/load/scenario"
)

// result returns the figures of a finished run. err is the error that ended it, if any.
func (r *Run) result(err error) *report.Outcome {
	if len(r.ramp.steps) > 0 {
		return r.ramp.result()
	}
	return r.figures(err == nil)
}

// figures returns the measurements since counting began. Latencies and counts include arrivals after the load, while
// rates cover only the load. Missing changes count as lost only if the run has waited for them (waited).
func (r *Run) figures(waited bool) *report.Outcome {
	o := &report.Outcome{Values: map[string]float64{}}
	if waited {
		var unanswered []pending
		var lost losses
		if !r.settled { // if nothing was missing after the wait, counting again would mistake changes in flight for lost ones
			unanswered, lost = r.missing(allWatchers)
		}
		r.overdue(unanswered, lost.count, time.Now())
		if r.lostLooking.count > lost.count {
			lost = r.lostLooking
		}
		o.Values["lost"], o.Values["unanswered"], o.Losses = float64(lost.count), float64(len(unanswered)), lost.first
	}
	final := r.recorder.Total(time.Now())
	for name, n := range final.Counts {
		o.Values[name] = float64(n)
	}
	setLatencies(o, final)
	if r.cfg.isPart() {
		o.Part = r.part(final)
	}
	r.series.mu.Lock()
	defer r.series.mu.Unlock()
	o.Load = r.series.totals.Seconds
	r.rates(o)
	r.server(o)
	o.Notes = r.metricsNotes()
	if kind := r.cfg.Scenario.Activity.Kind; waited && (kind == scenario.KindClosed || kind == scenario.KindRamp) {
		o.Bottleneck = r.utilisation(o).bottleneck()
	}
	return o
}

func setLatencies(o *report.Outcome, t measure.Totals) {
	o.Latencies, o.Bars = t.Quant, t.Bars
	for name, q := range t.Quant {
		o.Values[name+".mean"] = q.Mean
		for which := range scenario.Quantiles {
			o.Values[name+"."+which] = q.At(which)
		}
	}
}

// complete adds the data of the whole run to o and evaluates the objectives. All goroutines of the run must have ended.
func (r *Run) complete(o *report.Outcome, err error) {
	s := r.cfg.Scenario
	o.Format, o.Scenario, o.About, o.Source, o.Seed, o.Began = report.Format, s.Name, s.About, s.Source, r.cfg.People.Seed, r.began
	o.Codes, o.Series, o.Population = r.recorder.Codes(), r.timedSeries(), r.cfg.crowd()
	o.Environment.Go = runtime.Version()
	for _, t := range r.cfg.Targets {
		o.Environment.Targets = append(o.Environment.Targets, t.URL)
	}
	o.Faults = r.faults.judge(r.loadedAt())
	recovery(o)
	if !r.faults.surgeEnd.IsZero() {
		o.Values["recovery.surge"] = r.faults.felt(r.faults.surgeEnd, nil).Seconds * float64(time.Second)
	}
	worstMoments(o)
	if s.Connect.InFlight == 0 { // with a limit, logins queue inside the load tester and the rates mean nothing
		loginRates(o)
	}
	trends(o)
	r.note(o)
	verdicts(o, s.Objectives)
	if err != nil {
		o.Invalid = []string{unfinished(err)}
	} else if reason := invalidity(o, s); reason != "" {
		o.Invalid = []string{reason}
	}
	o.Conclude()
}

func (r *Run) loadedAt() time.Time { return cmp.Or(r.start(), r.series.loaded, time.Now()) }

// timedSeries returns the run's moments with their times. The series must have ended.
func (r *Run) timedSeries() []report.Moment {
	loaded := r.loadedAt()
	for i := range r.series.moments {
		r.series.moments[i].T = r.series.at[i].Sub(loaded).Seconds()
	}
	return r.series.moments
}

// members returns each node's figures, with its admin listener as its name.
func (r *Run) members(seconds float64) (all []report.Member) {
	for i, to := range r.series.to {
		m := report.Member{Name: r.cfg.Admins[i]}
		if u, err := to.Since(r.series.from[i]); err != nil {
			m.Problem = err.Error()
		} else if seconds > 0 {
			m.Measured = true
			m.Sockets, m.Memory, m.Watched, m.CPU = u.Sockets, u.Memory, u.Watched, u.CPU/seconds
			m.Messages, m.PeerBytes = u.Received/seconds, u.ReceivedBytes/seconds
		}
		all = append(all, m)
	}
	return all
}

// metricsNotes says what the readings of the nodes have missed of the load that has just ended.
func (r *Run) metricsNotes() (notes []string) {
	s := &r.series
	if len(s.to) == 0 {
		return nil
	}
	_, used, err := usageBetween(s.from, s.to)
	if err != nil {
		return []string{fmt.Sprintf("The nodes' totals are not measured: %s.", err)}
	}
	if used.Restarts > 0 {
		notes = append(notes, "The nodes' CPU lacks what a node used between its last reading and its restart, which is about two seconds' worth.")
	}
	if s.gaps > 0 {
		notes = append(notes, fmt.Sprintf("Of the readings of the nodes during the load, %d failed. The plots and the peak of memory lack them. "+
			"The first cause was: %s.", s.gaps, s.gap))
	}
	return notes
}

func (c *Config) crowd() report.Population {
	people := c.People
	p := report.Population{
		Users: people.Config.Users, Scale: c.Scenario.Scaled, Stored: people.Config.Stored, Devices: len(people.Devices),
		Tenants: len(identity.Tenants(c.Identity.Users())), Most: int(slices.Max(people.Whole().Observers())),
	}
	_, p.Pairs = people.Pairs()
	p.Endpoints, _ = people.Hosted()
	for _, is := range people.Virtual {
		if is {
			p.Virtual++
		}
	}
	return p
}

func (r *Run) rates(o *report.Outcome) {
	t := r.series.totals
	if t.Seconds <= 0 {
		return
	}
	for _, c := range []measure.Counter{measure.Published, measure.Answered, measure.Delivered} {
		o.Values[c.String()+".rate"] = float64(t.Counts[c.String()]) / t.Seconds
	}
	if took := time.Duration(r.arrival.Load()) - time.Duration(r.logins); took > 0 {
		o.Values["ready.rate"] = float64(r.arrivals.Load()) / took.Seconds()
	}
}

func (r *Run) server(o *report.Outcome) {
	if r.cfg.Fleet != nil {
		o.Values["server.start"] = float64(r.cfg.Fleet.StartTime())
	}
	used := r.series.used[1].less(r.series.used[0])
	if used.own > 0 && o.Load > 0 {
		o.Values["tester.cpu"], o.Values["tester.memory"] = used.own/o.Load, r.series.memory
		o.Values["tester.read"], o.Values["tester.written"] = used.read/o.Load, used.written/o.Load
	}
	o.Members = r.members(o.Load)
	_, nodes, err := usageBetween(r.series.from, r.series.to)
	if err != nil || o.Load <= 0 {
		return
	}
	o.Values["server.cpu"] = nodes.CPU / o.Load
	if r.cpuPerLogin > 0 {
		o.Values["server.cpu_per_login"] = r.cpuPerLogin * float64(time.Second)
	}
	if took := storeBatch(nodes); took > 0 {
		o.Values["server.store_batch"] = took
	}
	if r.cfg.Fleet != nil && used.machine > 0 {
		o.Values["others.cpu"] = max(used.machine-used.own-nodes.CPU, 0) / o.Load
	}
	if live := r.series.live; live[0].Heap > 0 && live[1].Sockets > 0 {
		o.Values["server.live_per_socket"] = (live[1].Heap + live[1].Stack - live[0].Heap - live[0].Stack) / live[1].Sockets
	}
	written := r.series.written[1] - r.series.written[0]
	if written > 0 {
		o.Values["server.written"] = written / o.Load
	}
	if n := o.Values["answered.rate"] * o.Load; n > 0 {
		o.Values["server.cpu_per_publish"] = nodes.CPU / n * float64(time.Second)
		if written > 0 {
			o.Values["server.written_per_publish"] = written / n
		}
	}
	if peak := max(r.series.peak, nodes.Memory); peak > 0 {
		o.Values["server.memory"] = peak
	}
	if nodes.Memory > 0 && nodes.Sockets > 0 {
		o.Values["server.memory_per_socket"] = nodes.Memory / nodes.Sockets
	}
	n := nodes.Deliveries + r.series.virtualDeliveries[1] - r.series.virtualDeliveries[0]
	if n > 0 && r.company == nil && r.crowd == nil { // the nodes do not count the frames of groups and rooms as deliveries
		o.Values["server.cpu_per_delivery"] = nodes.CPU / n * float64(time.Second)
		if used.own > 0 { // it is known only on Linux
			o.Values["tester.cpu_per_delivery"] = used.own / n * float64(time.Second)
		}
	}
}

// verdicts evaluates every objective. An objective whose metric was not measured fails.
func verdicts(o *report.Outcome, objectives []scenario.Objective) {
	o.Verdicts = nil
	for _, x := range objectives {
		v, measured := o.Values[x.Metric]
		held := measured && x.Holds(v)
		o.Verdicts = append(o.Verdicts, report.Verdict{Objective: x.Text, Value: v, Measured: measured, Held: held})
	}
}

// lagging is the delay in the load tester above which its figures are doubtful.
const lagging = 20 * time.Millisecond

// idling is the share of its time that a closed loop may wait for Activity.Pause before the report warns about it.
const idling = 0.05

// shortOfGrowth is the minimum duration, in seconds, of a test that can show a leak.
const shortOfGrowth = 2 * 3600

func (c *Config) judgesGrowth() bool {
	return slices.ContainsFunc(c.Scenario.Objectives, func(o scenario.Objective) bool { return o.Unit == scenario.Growth })
}

// note adds the caveats that a reader of the figures needs to o.Notes.
func (r *Run) note(o *report.Outcome) {
	say := func(format string, args ...any) { o.Notes = append(o.Notes, fmt.Sprintf(format, args...)) }
	if lag := max(o.Values["lag.p99"], o.Values["timer.p99"]); lag > float64(lagging) {
		say("The load tester itself was %s late, or more, in 1 %% of the cases: it, or the machine, had too little CPU. "+
			"Latencies include that.", time.Duration(lag).Round(time.Millisecond))
	}
	if own := o.Values["tester.cpu"]; own > 0 {
		say("The load tester used %.2f CPUs and %.0f MiB.%s", own, o.Values["tester.memory"]/(1<<20), gatewayNote(o))
	}
	if len(o.Trends) > 0 && o.Load < shortOfGrowth && r.cfg.judgesGrowth() {
		say("Growth was judged over %.0f minutes. A store's write buffer fills for ten minutes at 60 publishes a second, and memory "+
			"rises and falls with it: only a test of two hours and more says that something leaks.", o.Load/60)
	}
	if share := r.closed.paused.Seconds() / max(o.Load, 1e-3); share > idling {
		say("The closed loop waited for %.0f %% of its time until somebody might publish again: the nodes can do more, and it takes more people to find out.",
			100*min(share, 1))
	}
	if n := o.Values["denied"]; n > 0 {
		say("%.0f requests were denied; the codes say why.", n)
	}
}

// gatewayNote returns a remark on the virtual endpoints and their gateway, or "" if there are none.
func gatewayNote(o *report.Outcome) string {
	p := o.Population
	if p.Endpoints == 0 {
		return ""
	}
	return fmt.Sprintf(" That is with its gateway, the node that hosts %d virtual endpoints; the nodes' own figures are without it. "+
		"Only %d devices have real sockets. The virtual ones bypass sockets, encoding, TLS, tokens, pings and the limits of connections.",
		p.Endpoints, p.Devices-p.Endpoints)
}
