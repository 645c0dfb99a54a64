package measure

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"rollcall/load/scenario"
)

// Latency identifies a histogram. Its String is the name used in objectives.
type Latency uint8

// The histograms, in the order of their names in scenario.Latencies.
const (
	Acked      Latency = iota // from a publish's due time to the node's response
	Received                  // from a publish's due time to its arrival at each watcher who looks
	Ready                     // from a login's due time until the device has all its snapshots
	Resumed                   // from a device's first reconnect attempt until it is back
	Staleness                 // how long a randomly sampled watcher had been missing a change
	Lag                       // how late the load tester started an event
	Timer                     // how late an otherwise idle timer of the load tester fired
	Bystanders                // like Received, without users who are logging in, hot, or on a faulted node
	Rooms                     // from the due time of a move or a change of typing to each member who is shown it
	Held                      // like Received for quiet watchers, from the oldest change that they lacked
	Returned                  // from a phone's return to the foreground until it is current
	Read                      // from the due time of a backend's read to its answer
	Posted                    // from the due time of a backend's publish to its answer
	Feed                      // from a change's due time to its line in the change feed
	latencies
)

func (l Latency) String() string {
	return scenario.Latencies[l]
}

// All returns all histograms in order.
func All() []Latency {
	return []Latency{Acked, Received, Ready, Resumed, Staleness, Lag, Timer, Bystanders, Rooms, Held, Returned, Read, Posted, Feed}
}

// Counter identifies a counter. Its String is the name used in objectives.
type Counter uint8

// The counters.
const (
	Published      Counter = iota // publishes sent
	Answered                      // publishes that a node acknowledged
	Delivered                     // changes that reached a watcher for the first time
	Coalesced                     // changes a watcher did not get because a newer one replaced them
	Other                         // changes not caused by a publish, such as fading or a lost device
	Late                          // deliveries of changes that were due before the watcher reconnected
	Duplicated                    // the same version of a user received twice in one session
	Reordered                     // an older version after a newer one
	Resent                        // batches that a device received more than once
	Denied                        // requests that the node refused
	Unsent                        // publishes dropped because their user was not logged in
	Connected                     // connections that became ready
	Resumes                       // reconnects that resumed their session
	Snapshots                     // reconnects that had to start a new session
	Disconnected                  // connections that the other side ended
	FailedConnects                // failed connection attempts
	PublishErrors                 // publishes that failed with a retryable error
	Repeated                      // publishes sent again after an error or a lost response
	Outdated                      // snapshots in a new session that were older than the device's version
	Renewed                       // token renewals
	Moves                         // connections closed because the node redirected them
	Batches
	Acks
	BytesIn
	Replaced        // publishes whose state a newer one replaced before it was sent
	Unchanged       // deliveries that changed nothing visible and match no publish
	FalseOffline    // people shown as Offline while they were connected or reconnecting
	FalseDepartures // times that a view of a room lost a member who had not left
	Backgrounds     // moves of phones to the background that a node has confirmed
	WrongReads      // users whom a read showed with an outdated state or with wrong devices
	counters
)

var counterNames = [counters]string{
	"published", "answered", "delivered", "coalesced", "other", "late", "duplicated", "reordered", "resent", "denied",
	"unsent", "connected", "resumes", "snapshots", "disconnected", "failed_connects", "publish_errors", "repeated", "outdated", "renewed", "moves", "batches", "acks", "bytes_in",
	"replaced", "unchanged", "false_offline", "false_departures", "backgrounds", "wrong_reads",
}

func (c Counter) String() string { return counterNames[c] }

// Counters returns the names of all counters.
func Counters() []string { return slices.Clone(counterNames[:]) }

// stripes is the number of shards of each busy histogram. Sharding reduces lock contention between receivers.
const stripes = 4

// longest is the largest latency that a histogram records, in microseconds.
const longest = int64(10 * time.Minute / time.Microsecond)

func histogram() *hdrhistogram.Histogram { return hdrhistogram.New(1, longest, 3) }

// Recorder collects latencies and counts, and reports them per interval and in total.
type Recorder struct {
	counts  [counters]atomic.Int64
	current [latencies][]stripe

	mu       sync.Mutex // locked before any stripe.mu
	total    [latencies]*hdrhistogram.Histogram
	interval [latencies]*hdrhistogram.Histogram // samples since the last Tick
	spare    *hdrhistogram.Histogram            // an empty histogram, which gather swaps with a stripe's
	began    time.Time
	last     time.Time
	before   [counters]int64 // the counters' values at the last Tick
	base     [counters]int64 // the counters' values at the last Restart
	codes    map[string]int64
}

type stripe struct {
	mu sync.Mutex
	h  *hdrhistogram.Histogram
	_  [40]byte // pads the struct to a cache line
}

// NewRecorder returns a recorder whose first interval starts at now.
func NewRecorder(now time.Time) *Recorder {
	r := &Recorder{began: now, last: now, spare: histogram(), codes: map[string]int64{}}
	for l := range r.current {
		n := 1
		if Latency(l) == Acked || Latency(l) == Received || Latency(l) == Bystanders {
			n = stripes
		}
		r.current[l] = make([]stripe, n)
		for i := range r.current[l] {
			r.current[l][i].h = histogram()
		}
		r.total[l], r.interval[l] = histogram(), histogram()
	}
	return r
}

// Record adds one latency sample. key selects the stripe, so concurrent callers should pass different values.
func (r *Recorder) Record(l Latency, key int32, d time.Duration) {
	s := &r.current[l][int(uint32(key))%len(r.current[l])]
	us := min(max(int64(d/time.Microsecond), 0), longest)
	s.mu.Lock()
	_ = s.h.RecordValue(us) // cannot fail: us is within the histogram's range
	s.mu.Unlock()
}

// Add adds n to a counter.
func (r *Recorder) Add(c Counter, n int64) { r.counts[c].Add(n) }

// Deny increments the counter c, and also the separate count of the given error or close code.
func (r *Recorder) Deny(c Counter, code string) {
	r.Add(c, 1)
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.codes) < maxCodes || r.codes[code] > 0 {
		r.codes[code]++
	}
}

// maxCodes limits the number of distinct codes, so that a faulty server cannot use up memory.
const maxCodes = 100

// Codes returns the count of each error and close code. Restart does not reset them.
func (r *Recorder) Codes() map[string]int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.codes)
}

// Restart discards the measurements of the warm-up. It keeps the Ready histogram, and the counters of connections,
// refused requests and wrong deliveries.
func (r *Recorder) Restart(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gather()
	for l, h := range r.total {
		if Latency(l) != Ready {
			h.Reset()
		}
	}
	for c := range r.base {
		r.base[c] = r.counts[c].Load()
		switch Counter(c) {
		case Connected, FailedConnects, Denied, Reordered, Duplicated, Unchanged, FalseOffline, FalseDepartures, WrongReads:
			r.base[c] = 0
		}
	}
	r.began = now
}

// gather moves the stripes' samples into the total and interval histograms. r.mu must be held.
func (r *Recorder) gather() {
	for l := range r.current {
		for i := range r.current[l] {
			s := &r.current[l][i]
			s.mu.Lock()
			s.h, r.spare = r.spare, s.h
			s.mu.Unlock()
			if r.spare.TotalCount() > 0 { // merging is slow, and most stripes are empty
				r.total[l].Merge(r.spare)
				r.interval[l].Merge(r.spare)
				r.spare.Reset()
			}
		}
	}
}

// Point is one interval of a run.
type Point struct {
	At         time.Time
	Seconds    float64
	Counts     map[string]int64
	Quant      map[string]Quantiles // only for histograms with samples
	Histograms Histograms
}

// Quantiles summarises a histogram. Times are in nanoseconds.
type Quantiles struct {
	Count int64   `json:"count"`
	Mean  float64 `json:"mean"`
	P50   float64 `json:"p50"`
	P90   float64 `json:"p90"`
	P99   float64 `json:"p99"`
	P999  float64 `json:"p999"`
	Max   float64 `json:"max"`
}

// At returns the value with the given name: "mean", "p50", "p90", "p99", "p999" or "max".
func (q Quantiles) At(name string) float64 {
	switch name {
	case "mean":
		return q.Mean
	case "p50":
		return q.P50
	case "p90":
		return q.P90
	case "p99":
		return q.P99
	case "p999":
		return q.P999
	}
	return q.Max
}

func quantiles(h *hdrhistogram.Histogram) Quantiles {
	at := func(q float64) float64 { return float64(h.ValueAtQuantile(q)) * 1000 }
	return Quantiles{
		Count: h.TotalCount(), Mean: h.Mean() * 1000,
		P50: at(50), P90: at(90), P99: at(99), P999: at(99.9), Max: float64(h.Max()) * 1000,
	}
}

// Tick ends the current interval and returns its measurements.
func (r *Recorder) Tick(now time.Time) Point {
	p := Point{At: now, Counts: make(map[string]int64, counters), Quant: map[string]Quantiles{}, Histograms: Histograms{}}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gather()
	for l, h := range r.interval {
		if name := Latency(l).String(); h.TotalCount() > 0 {
			p.Quant[name], p.Histograms[name] = quantiles(h), pack(h)
			h.Reset()
		}
	}
	for c := range r.counts {
		n := r.counts[c].Load()
		p.Counts[Counter(c).String()] = n - r.before[c]
		r.before[c] = n
	}
	p.Seconds = now.Sub(r.last).Seconds()
	r.last = now
	return p
}

// Totals holds the measurements since the last Restart.
type Totals struct {
	Seconds    float64
	Counts     map[string]int64
	Quant      map[string]Quantiles
	Bars       map[string][]Bar
	Histograms Histograms
}

// Bar is one bar of a histogram. It counts the samples above the previous bar and up to To nanoseconds.
type Bar struct {
	To    float64 `json:"to"`
	Count int64   `json:"count"`
}

// Total returns the measurements from the last Restart until now.
func (r *Recorder) Total(now time.Time) Totals {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gather()
	t := Totals{
		Seconds: now.Sub(r.began).Seconds(),
		Counts:  make(map[string]int64, counters), Quant: map[string]Quantiles{}, Bars: map[string][]Bar{}, Histograms: Histograms{},
	}
	for c := range r.counts {
		t.Counts[Counter(c).String()] = r.counts[c].Load() - r.base[c]
	}
	for l, h := range r.total {
		if h.TotalCount() > 0 {
			t.Quant[Latency(l).String()] = quantiles(h)
			t.Bars[Latency(l).String()] = bars(h)
			t.Histograms[Latency(l).String()] = pack(h)
		}
	}
	return t
}

const tenthOfADecade = 1.2589254

// bars groups a histogram into ten bars per decade, for a logarithmic axis. It omits empty bars.
func bars(h *hdrhistogram.Histogram) []Bar {
	var out []Bar
	to := int64(1)
	var sum int64
	for _, b := range h.Distribution() {
		for b.Count > 0 && b.To > to {
			if sum > 0 {
				out = append(out, Bar{float64(to) * 1000, sum})
				sum = 0
			}
			to = max(to+1, int64(float64(to)*tenthOfADecade))
		}
		sum += b.Count
	}
	if sum > 0 {
		out = append(out, Bar{float64(to) * 1000, sum})
	}
	return out
}
