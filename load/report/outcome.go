package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"rollcall/internal/files"
	"rollcall/load/measure"
)

// Outcome is the complete result of one load test. Times are in nanoseconds and memory is in bytes, unless a field says
// otherwise.
type Outcome struct {
	Format      int                          `json:"format"` // version of the file format; see Format
	Scenario    string                       `json:"scenario"`
	About       string                       `json:"about,omitempty"`
	Source      string                       `json:"source"` // the scenario's text
	Seed        uint64                       `json:"seed"`
	Began       time.Time                    `json:"began"`
	Load        float64                      `json:"loadSeconds"` // length of the measured period, in seconds
	Environment Environment                  `json:"environment"`
	Population  Population                   `json:"population"`
	Values      map[string]float64           `json:"values"` // the measured metrics, by the names used in objectives
	Verdicts    []Verdict                    `json:"verdicts"`
	Passed      bool                         `json:"passed"`
	Result      string                       `json:"result,omitempty"`     // Held, Broken or Invalid
	Invalid     []string                     `json:"invalid,omitempty"`    // the reasons why the test's figures cannot be trusted
	Bottleneck  *Bottleneck                  `json:"bottleneck,omitempty"` // set for a closed-loop test, and for the step that ended a ramp
	Steps       []Step                       `json:"steps,omitempty"`      // set for a ramp
	Part        *Part                        `json:"part,omitempty"`
	Latencies   map[string]measure.Quantiles `json:"latencies"`
	Bars        map[string][]measure.Bar     `json:"bars"`
	Codes       map[string]int64             `json:"codes,omitempty"`  // counts of error and close codes
	Notes       []string                     `json:"notes,omitempty"`  // caveats for the reader
	Losses      []Loss                       `json:"losses,omitempty"` // the oldest of those that the metric lost counts
	Faults      []Fault                      `json:"faults,omitempty"`
	Members     []Member                     `json:"members,omitempty"` // in the order of their admin listeners
	Trends      []Trend                      `json:"trends,omitempty"`
	Series      []Moment                     `json:"series"`
}

// Format is the version of the JSON format that this program writes and reads.
const Format = 1

// Environment describes where a test ran.
type Environment struct {
	Machine string   `json:"machine"`
	Targets []string `json:"targets"`
	OwnNode bool     `json:"ownNode"`
	Fsync   bool     `json:"fsync"` // applies to nodes that the load tester started
	Go      string   `json:"go"`
	Command string   `json:"command"`
}

// Population describes the users and devices of a test.
type Population struct {
	Users     int     `json:"users"`
	Scale     float64 `json:"scale,omitempty"`  // users relative to the scenario's own number; 0 means 1
	Stored    int     `json:"stored,omitempty"` // users in the store, including those who never log in; 0 means Users
	Virtual   int     `json:"virtual,omitempty"`
	Devices   int     `json:"devices"`
	Endpoints int     `json:"endpoints,omitempty"` // devices that are virtual endpoints
	Tenants   int     `json:"tenants"`
	Pairs     int     `json:"pairs"` // watches: pairs of a device and a user that it watches
	Most      int     `json:"mostWatchers"`
}

// Member holds one node's figures during the load. Sizes and counts are those at its end, and rates are per second.
type Member struct {
	Name      string  `json:"name"`
	Measured  bool    `json:"measured"`          // its metrics were read at the start and at the end
	Problem   string  `json:"problem,omitempty"` // why they were not
	Sockets   float64 `json:"sockets"`
	CPU       float64 `json:"cpu"`
	Memory    float64 `json:"memory,omitzero"`
	Watched   float64 `json:"watched"`   // users whose changes it gets as a gateway
	Messages  float64 `json:"messages"`  // from other nodes
	PeerBytes float64 `json:"peerBytes"` // from other nodes
}

// MarshalJSON leaves out the figures of a member that was not measured.
func (m Member) MarshalJSON() ([]byte, error) {
	if !m.Measured {
		return json.Marshal(map[string]any{"name": m.Name, "measured": false, "problem": m.Problem})
	}
	type fields Member
	return json.Marshal(fields(m))
}

// Verdict records whether one objective was met.
type Verdict struct {
	Objective string  `json:"objective"`
	Value     float64 `json:"value"`
	Measured  bool    `json:"measured"`
	Held      bool    `json:"held"`
}

// MarshalJSON leaves out a value that was not measured.
func (v Verdict) MarshalJSON() ([]byte, error) {
	if !v.Measured {
		return json.Marshal(map[string]any{"objective": v.Objective, "measured": false, "held": v.Held})
	}
	type fields Verdict
	return json.Marshal(fields(v))
}

// Fault records a failure injected into a node. Its points in time are seconds since the start of the load.
type Fault struct {
	Text      string  `json:"text"`
	Kind      string  `json:"kind"`
	Node      int     `json:"node"` // 1-based
	At        float64 `json:"at"`
	Returning float64 `json:"returning,omitempty"` // when the node was restarted or resumed; 0 if it was not
	Clients   float64 `json:"clients,omitempty"`   // seconds from At until the node's last client had reconnected
	Back      float64 `json:"back,omitempty"`      // when the node was ready again; 0 if it was not
	Synced    float64 `json:"synced,omitempty"`    // after a wipe: seconds from the restart until all replicas were complete
	Felt      Felt    `json:"felt"`                // the effects on clients after At
	Return    Felt    `json:"return"`              // the effects on clients after Back
	Error     string  `json:"error,omitempty"`
}

// Away returns the node's downtime in seconds. It is meaningful only if the node came back.
func (f Fault) Away() float64 { return f.Back - f.At }

// Most returns the peaks of Felt and Return together: the worst effects on clients during the fault or after it.
func (f Fault) Most() Felt {
	return Felt{
		Away: max(f.Felt.Away, f.Return.Away), Unanswered: max(f.Felt.Unanswered, f.Return.Unanswered),
		Behind: max(f.Felt.Behind, f.Return.Behind),
	}
}

// Felt describes how a fault or a node's return affected clients: for how long, and the peak of each symptom.
type Felt struct {
	Seconds    float64 `json:"seconds"`
	Over       bool    `json:"over"`                 // the effects ended before the next fault or the end of the test
	Away       int     `json:"away,omitempty"`       // devices without a connection
	Unanswered int     `json:"unanswered,omitempty"` // publishes unanswered for more than a second
	Behind     int     `json:"behind,omitempty"`     // watches out of date for more than a second
}

// Trend describes the growth of a metric during the last three quarters of the load.
type Trend struct {
	Metric string  `json:"metric"`
	Level  float64 `json:"level"`
	Slope  float64 `json:"slopePercentPerHour"`
	Growth float64 `json:"growthPercentPerHour"` // lower bound of the slope; see measure.Trend.Growth
}

// Moment holds the measurements of one interval, usually a second.
type Moment struct {
	T         float64                      `json:"t"` // seconds since the start of the load; negative before it
	Seconds   float64                      `json:"seconds"`
	Phase     string                       `json:"phase"`
	Counts    map[string]int64             `json:"counts"`
	Latencies map[string]measure.Quantiles `json:"latencies,omitempty"`
	Connected int                          `json:"connected"`
	Waiting   int                          `json:"waiting,omitempty"` // devices whose login has begun and not ended
	Server    *Server                      `json:"server,omitempty"`
	Unread    bool                         `json:"unread,omitempty"` // a reading of the nodes has failed
	OwnCPU    float64                      `json:"ownCPU"`           // CPUs used by the load tester

	Histograms measure.Histograms `json:"histograms,omitempty"` // written to the file only for one part of a split test
}

// Sum returns a Moment with the combined counts, latencies and histograms of the moments. Its other fields are zero.
func Sum(moments []Moment) (Moment, error) {
	counts := map[string]int64{}
	var all []measure.Histograms
	for _, m := range moments {
		all = append(all, m.Histograms)
		for name, n := range m.Counts {
			counts[name] += n
		}
	}
	sum, err := measure.Sum(all...)
	return Moment{Counts: counts, Latencies: sum.Quant, Histograms: sum.Histograms}, err
}

// Server holds the nodes' metrics in one interval.
type Server struct {
	CPU        float64 `json:"cpu"` // number of CPUs in use
	Memory     float64 `json:"memory,omitzero"`
	Heap       float64 `json:"heap,omitempty"`
	Private    float64 `json:"private,omitempty"` // memory excluding mapped files
	Goroutines float64 `json:"goroutines,omitempty"`
	Sockets    float64 `json:"sockets"`
	Deliveries float64 `json:"deliveries"` // states delivered to endpoints per second

	StoreBatch  float64 `json:"storeBatch,omitempty"` // mean duration of a write to the disk
	Descriptors float64 `json:"descriptors,omitempty"`
	Store       float64 `json:"store,omitempty"` // bytes on disk; known only for nodes that the load tester started
}

// WriteJSON writes the outcome as indented JSON.
func (o *Outcome) WriteJSON(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", " ")
	return e.Encode(o)
}

// mostJSON limits the size of a report file, in bytes. Even a day-long test needs far less.
const mostJSON = 256 << 20

// Read reads an outcome from a file written by WriteJSON.
func Read(file string) (*Outcome, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	o, err := parse(io.LimitReader(f, mostJSON))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return o, nil
}

// ErrOutcome is returned for a file that is not a load test's report.
var ErrOutcome = errors.New("not the JSON of a load test")

func parse(r io.Reader) (*Outcome, error) {
	text, err := io.ReadAll(r)
	if err == nil {
		text, err = files.Text(text)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOutcome, err)
	}
	var o Outcome
	if err := json.Unmarshal(text, &o); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOutcome, err)
	}
	if o.Format != Format {
		return nil, fmt.Errorf("%w of format %d: it has %d", ErrOutcome, Format, o.Format)
	}
	return &o, nil
}
