package run

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/measure"
	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/load/target"
)

// series records a run second by second, and the nodes' metrics at the start and end of the load.
type series struct {
	run  *Run
	done sync.WaitGroup

	mu                sync.Mutex
	phase             Phase
	entered           time.Time
	loaded            time.Time // when the load began; zero before
	moments           []report.Moment
	at                []time.Time      // the time of each entry of moments
	latest            *report.Server   // figures from the last two readings of the nodes; nil if there are none
	unread            bool             // the last reading has failed
	gaps              int              // the failed readings since the start of the load
	gap               error            // the cause of the first of them
	from, to          []target.Reading // the nodes at the start and at the end of the load
	loading           bool             // the current second overlaps the load phase
	totals            measure.Totals   // the recorder's totals at the end of the load
	virtualDeliveries [2]float64       // deliveries to virtual endpoints, at the start and end of the load
	used              [2]usage         // CPU time at the start and end of the load
	written           [2]float64       // bytes that own nodes have written to disks, at the start and end of the load
	live              [2]target.Sample // memory after garbage collection, before the logins and after the load
	memory            float64          // the load tester's memory at the end of the load
	peak              float64          // the nodes' highest memory use during the load
}

// usage is what has been used on this machine.
type usage struct {
	own, machine  float64 // the CPU seconds of the load tester, and of all processes
	read, written float64 // the load tester's bytes
}

func usageNow() (u usage, memory float64) {
	u.own, memory = target.OwnUsage()
	u.machine = target.MachineUsage()
	u.read, u.written = target.OwnTraffic()
	return u, memory
}

func (u usage) less(o usage) usage {
	return usage{u.own - o.own, u.machine - o.machine, u.read - o.read, u.written - o.written}
}

// written returns the bytes that the load tester's own nodes have written to disks. It returns 0 in a test with faults,
// because a node that restarts counts from zero.
func (r *Run) written() float64 {
	if r.cfg.Fleet == nil || len(r.cfg.Scenario.Faults) > 0 {
		return 0
	}
	return r.cfg.Fleet.Written()
}

// scrapeEvery is the interval between reads of the nodes' metrics. Each read costs a node a few milliseconds.
const scrapeEvery = 2 * time.Second

// readNodes reads the nodes at one end of the load or the logins. An answer that came much later would be of another time.
func (r *Run) readNodes(ctx context.Context) []target.Reading {
	return r.meter.Read(ctx, min(max(r.cfg.length(Load)/10, scrapeEvery), 2*scrapeEvery))
}

// usageBetween returns what each node, and what all together, have done between two readings. It fails if that is not known of one.
func usageBetween(from, to []target.Reading) (each []target.Usage, sum target.Usage, err error) {
	if len(from) == 0 || len(to) == 0 {
		return nil, sum, errors.New("no metrics were read")
	}
	for i := range to {
		u, err := to[i].Since(from[i])
		if err != nil {
			return nil, target.Usage{}, err
		}
		each = append(each, u)
		sum.Add(u.Sample)
		sum.Restarts += u.Restarts
	}
	return each, sum, nil
}

func (s *series) begin(r *Run, ctx context.Context) {
	s.mu.Lock()
	s.run, s.entered = r, time.Now()
	s.mu.Unlock()
	if len(r.cfg.Admins) > 0 {
		s.done.Go(func() { s.scrape(ctx) })
	}
	s.done.Go(func() { s.tick(ctx) })
}

func (s *series) wait() { s.done.Wait() }

func (s *series) enter(p Phase) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.phase, s.entered, s.loading = p, time.Now(), s.loading || p == Load
}

// markNodes reads the nodes at the start of the load.
func (s *series) markNodes() {
	nodes := s.run.readNodes(s.run.ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.from, s.gaps, s.gap = nodes, 0, nil
}

// mark resets the counters and histograms at the start of the load, and samples what this machine has used.
func (s *series) mark() {
	s.run.recorder.Restart(time.Now())
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.loaded.IsZero() { // otherwise this is the end of the warm-up
		s.loaded = time.Now()
	}
	s.used[0], _ = usageNow()
	s.written[0] = s.run.written()
	s.virtualDeliveries[0] = float64(s.run.virtualDeliveries.Load())
}

// markEnd samples everything at the end of the load.
func (s *series) markEnd() {
	totals := s.run.recorder.Total(time.Now())
	used, memory := usageNow()
	written := s.run.written()
	nodes := s.run.readNodes(context.WithoutCancel(s.run.ctx))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.totals, s.to = totals, nodes
	s.used[1], s.memory, s.written[1] = used, memory, written
	s.virtualDeliveries[1] = float64(s.run.virtualDeliveries.Load())
}

func (s *series) setLive(at int, sample target.Sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.live[at] = sample
}

func (s *series) scrape(ctx context.Context) {
	good := s.run.meter.Read(ctx, scrapeEvery)
	for pause.For(ctx, scrapeEvery) == nil {
		now := s.run.meter.Read(ctx, scrapeEvery)
		if ctx.Err() != nil {
			return
		}
		each, sum, err := usageBetween(good, now)
		s.took(each, sum, err)
		for i := range now {
			if now[i].Err == nil {
				good[i] = now[i]
			}
		}
	}
}

// took attaches what the nodes have done since their last good reading to the latest interval, or marks it as unread.
func (s *series) took(each []target.Usage, sum target.Usage, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest, s.unread = nil, err != nil
	if err == nil {
		s.latest = &report.Server{
			Memory: sum.Memory, Heap: sum.Heap, Private: sum.Taken - sum.Returned, Goroutines: sum.Goroutines, Sockets: sum.Sockets,
			Descriptors: sum.Descriptors, Store: sum.Store, StoreBatch: storeBatch(sum),
		}
		for _, u := range each { // a busy node answers later than the others
			s.latest.CPU += u.CPU / u.Seconds
			s.latest.Deliveries += u.Deliveries / u.Seconds
		}
	}
	if s.phase == Load && err == nil {
		s.peak = max(s.peak, sum.Memory)
	} else if s.phase == Load {
		s.gaps++
		s.gap = cmp.Or(s.gap, err)
	}
	if len(s.moments) > 0 {
		m := &s.moments[len(s.moments)-1]
		m.Server, m.Unread = s.latest, s.unread
	}
}

// mostMoments limits the samples of one load. In a load longer than an hour, each covers more than a second.
const mostMoments = 3600

// storeBatch returns the mean duration of a store write, in nanoseconds.
func storeBatch(u target.Usage) float64 {
	return u.StoreSeconds / max(u.StoreBatches, 1) * float64(time.Second)
}

func momentLength(load time.Duration) time.Duration { return max(time.Second, load/mostMoments) }

// shortMoment is the minimum length of an interval in the series. Rates over a shorter time are meaningless.
const shortMoment = 200 * time.Millisecond

// tick records a moment every second and reports progress. All parts of a test align their seconds to their start.
func (s *series) tick(ctx context.Context) {
	length := momentLength(s.run.cfg.Scenario.Duration)
	began := time.Now()
	cpu, _ := target.OwnUsage()
	for last := false; !last; {
		<-time.After(shortMoment)
		origin := cmp.Or(s.run.start(), began)
		if s.run.clients == nil { // a coordinator looks between the parts' reports
			origin = origin.Add(length / 2)
		}
		last = pause.For(ctx, (time.Until(origin)%length+length)%length) != nil
		cpu = s.moment(time.Now(), cpu, last)
	}
}

func (s *series) moment(now time.Time, cpuBefore float64, last bool) (cpu float64) {
	p := s.run.recorder.Tick(now)
	cpu, _ = target.OwnUsage()
	s.mu.Lock()
	m := report.Moment{
		Seconds: p.Seconds, Phase: s.phase.String(), Counts: p.Counts, Latencies: p.Quant,
		Connected: int(s.run.connected.Load()), Waiting: int(s.run.waiting.Load()), OwnCPU: (cpu - cpuBefore) / max(p.Seconds, 1e-3),
	}
	if s.loading {
		m.Phase = Load.String()
	}
	s.loading = s.phase == Load
	if s.run.cfg.isPart() {
		m.Histograms = p.Histograms
	}
	s.moments, s.at = append(s.moments, m), append(s.at, now)
	progress := Progress{
		Moment: m, Phase: s.phase, Elapsed: now.Sub(s.entered), Length: s.run.cfg.length(s.phase),
		Connected: m.Connected, Devices: len(s.run.clients), Behind: int(s.run.behind.Load()), Faults: s.run.faults.descriptions(),
	}
	progress.Server, progress.Unread = s.latest, s.unread
	progress.Histograms, progress.Last = p.Histograms, last
	s.mu.Unlock()
	if s.run.cfg.Progress != nil {
		s.run.cfg.Progress(progress)
	}
	return cpu
}

// length returns the expected duration of a phase.
func (c *Config) length(p Phase) time.Duration {
	switch p {
	case Connecting:
		return c.Scenario.Connect.Over + time.Second
	case Load:
		if a := c.Scenario.Activity; a.Kind == scenario.KindRamp {
			return a.Step
		}
		return c.Scenario.Duration
	case Quiet:
		return c.Scenario.LongestSettle()
	}
	return 0
}

// warm is the initial share of the load that trends ignore, because caches and buffers are still growing.
const warm = 0.25

// shortest is the minimum duration of a load, in seconds, for which trends are computed.
const shortest = 60

// trends fits a growth trend to each metric in scenario.Slopes.
func trends(o *report.Outcome) {
	if o.Load < shortest {
		return
	}
	for _, metric := range scenario.Slopes {
		at, values := course(o, metric)
		t, ok := measure.FitTrend(at, values)
		if !ok {
			continue
		}
		o.Trends = append(o.Trends, report.Trend{Metric: metric, Level: t.Level, Slope: t.PerHour(), Growth: t.Growth()})
		o.Values[metric+".slope"], o.Values[metric+".growth"] = t.PerHour(), t.Growth()
	}
}

// course returns the times and values of a metric during the load, without the warm-up.
func course(o *report.Outcome, metric string) (at, values []float64) {
	for i := range o.Series {
		m := &o.Series[i]
		if m.Phase != Load.String() || m.T < o.Load*warm {
			continue
		}
		if v, ok := reading(m, metric); ok {
			at, values = append(at, m.T), append(values, v)
		}
	}
	return at, values
}

// reading returns the value of a metric in m, and whether it was measured.
func reading(m *report.Moment, metric string) (v float64, ok bool) {
	switch metric {
	case "acked.p99":
		q, ok := m.Latencies[measure.Acked.String()]
		return q.P99, ok
	case "received.p99":
		q, ok := m.Latencies[measure.Received.String()]
		return q.P99, ok
	}
	s := m.Server
	if s == nil {
		return 0, false
	}
	switch metric {
	case "server.memory":
		return s.Memory, s.Memory > 0
	case "server.private":
		return s.Private, s.Private > 0
	case "server.heap":
		return s.Heap, s.Heap > 0
	case "server.goroutines":
		return s.Goroutines, s.Goroutines > 0
	case "server.descriptors":
		return s.Descriptors, s.Descriptors > 0
	}
	return s.Store, s.Store > 0
}

// worstMoments records the worst second's p99 latency among devices that no login or fault affected, for each period.
func worstMoments(o *report.Outcome) {
	for i := range o.Series {
		m := &o.Series[i]
		q, ok := m.Latencies[measure.Bystanders.String()]
		if !ok {
			continue
		}
		for _, name := range append(periods(m, o.Faults), "worst") {
			o.Values["bystanders."+name] = max(o.Values["bystanders."+name], q.P99)
		}
	}
}

// periods returns the parts of the run in which the interval m ends: "logins", "fault" or "return". The last of these
// lasts from a node's return until the next fault.
func periods(m *report.Moment, faults []report.Fault) (names []string) {
	if m.Phase == Connecting.String() || m.Waiting > 0 || logins(m) > 0 {
		names = append(names, "logins")
	}
	returned := false
	for _, f := range faults {
		switch {
		case m.T <= f.At:
		case f.Returning == 0 || m.T <= f.Returning:
			return append(names, "fault")
		default:
			returned = true
		}
	}
	if returned {
		names = append(names, "return")
	}
	return names
}

func logins(m *report.Moment) float64 { return float64(m.Latencies[measure.Ready.String()].Count) }

// loginWindow is the number of intervals (usually seconds) over which the login rate is averaged.
const loginWindow = 5

// loginRates records the peak login rate, and the lowest rate as a share of the peak. For the lowest rate it uses only
// intervals that end with a second's worth of logins still waiting. In the others, the nodes simply had too few logins
// to handle.
func loginRates(o *report.Outcome) {
	var peak float64
	rates := make([]float64, len(o.Series))
	first := -1 // index of the first moment in which a login began or ended
	for i := range o.Series {
		if first < 0 && (o.Series[i].Waiting > 0 || logins(&o.Series[i]) > 0) {
			first = i
		}
		var n, seconds float64
		for j := max(i+1-loginWindow, 0); j <= i; j++ {
			n, seconds = n+logins(&o.Series[j]), seconds+o.Series[j].Seconds
		}
		rates[i] = n / max(seconds, 1)
		peak = max(peak, rates[i])
	}
	if peak == 0 {
		return
	}
	worst := peak
	for i := first + loginWindow; i < len(rates); i++ { // logins may begin late in the first moment
		if float64(o.Series[i].Waiting) >= peak {
			worst = min(worst, rates[i])
		}
	}
	o.Values["ready.peak_rate"], o.Values["ready.worst_share"] = peak, worst/peak
}
