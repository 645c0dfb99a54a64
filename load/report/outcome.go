package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"rollcall/load/measure"
	"rollcall/saved"
)

// Outcome is one load test, whole. Times are in ns, memory in bytes, where a
// field's name does not say otherwise.
type Outcome struct {
	Format      int                          `json:"format"` // of this file: Format
	Scenario    string                       `json:"scenario"`
	About       string                       `json:"about,omitempty"`
	Source      string                       `json:"source"` // the scenario's text
	Seed        uint64                       `json:"seed"`
	Began       time.Time                    `json:"began"`
	Load        float64                      `json:"loadSeconds"` // length of what was measured
	Environment Environment                  `json:"environment"`
	Population  Population                   `json:"population"`
	Values      map[string]float64           `json:"values"` // every metric that an objective may name, if it was measured
	Verdicts    []Verdict                    `json:"verdicts"`
	Passed      bool                         `json:"passed"`
	Result      string                       `json:"result,omitempty"`     // Held, Broken or Invalid
	Invalid     []string                     `json:"invalid,omitempty"`    // why the figures say nothing of the nodes
	Bottleneck  *Bottleneck                  `json:"bottleneck,omitempty"` // of a closed loop, or of the step that ended a ramp
	Steps       []Step                       `json:"steps,omitempty"`      // of a ramp
	Part        *Part                        `json:"part,omitempty"`
	Latencies   map[string]measure.Quantiles `json:"latencies"`
	Bars        map[string][]measure.Bar     `json:"bars"`
	Codes       map[string]int64             `json:"codes,omitempty"` // refusals and closed connections
	Notes       []string                     `json:"notes,omitempty"` // what a reader of the figures must know
	Faults      []Fault                      `json:"faults,omitempty"`
	Trends      []Trend                      `json:"trends,omitempty"`
	Series      []Moment                     `json:"series"`
}

// Format is what this version of the program writes and reads.
const Format = 1

// Environment is where it ran.
type Environment struct {
	Machine string   `json:"machine"`
	Targets []string `json:"targets"`
	OwnNode bool     `json:"ownNode"`
	Fsync   bool     `json:"fsync"` // of an own node
	Go      string   `json:"go"`
	Command string   `json:"command"`
}

// Population is who took part.
type Population struct {
	Users     int     `json:"users"`
	Scale     float64 `json:"scale,omitempty"`  // of the scenario's own number of users; 0 is 1
	Stored    int     `json:"stored,omitempty"` // with those who do not come; 0: Users
	Virtual   int     `json:"virtual,omitempty"`
	Devices   int     `json:"devices"`
	Endpoints int     `json:"endpoints,omitempty"` // of the devices, those that are virtual endpoints
	Tenants   int     `json:"tenants"`
	Pairs     int     `json:"pairs"` // of watching device and watched user
	Most      int     `json:"mostWatchers"`
}

// Verdict is whether an objective holds.
type Verdict struct {
	Objective string  `json:"objective"`
	Value     float64 `json:"value"`
	Measured  bool    `json:"measured"`
	Held      bool    `json:"held"`
}

// Fault is something that was done to a node. Times are in seconds since the load
// began.
type Fault struct {
	Text      string  `json:"text"`
	Kind      string  `json:"kind"`
	Node      int     `json:"node"` // from 1
	At        float64 `json:"at"`
	Returning float64 `json:"returning,omitempty"` // when the node was started or resumed; 0: not in the test
	Clients   float64 `json:"clients,omitempty"`   // how long after At the node's last client was back
	Back      float64 `json:"back,omitempty"`      // when the node was there again; 0: not in the test
	Synced    float64 `json:"synced,omitempty"`    // of a wipe: how long after the node's start every node had all that it is to hold
	Felt      Felt    `json:"felt"`                // from At on
	Return    Felt    `json:"return"`              // from Back on
	Error     string  `json:"error,omitempty"`
}

// Away is how long the node was away, in seconds, if it came back.
func (f Fault) Away() float64 { return f.Back - f.At }

// Most is what was wrong at most, after the fault and after the return.
func (f Fault) Most() Felt {
	return Felt{
		Away: max(f.Felt.Away, f.Return.Away), Unanswered: max(f.Felt.Unanswered, f.Return.Unanswered),
		Behind: max(f.Felt.Behind, f.Return.Behind),
	}
}

// Felt is how a moment was felt: until when something was not well, and what at
// the most.
type Felt struct {
	Seconds    float64 `json:"seconds"`
	Over       bool    `json:"over"`                 // all was well before the next fault, or the end
	Away       int     `json:"away,omitempty"`       // devices without a connection
	Unanswered int     `json:"unanswered,omitempty"` // publishes for more than a second
	Behind     int     `json:"behind,omitempty"`     // pairs for more than a second
}

// Trend is how something has grown over the load, after its first quarter.
type Trend struct {
	Metric string  `json:"metric"`
	Level  float64 `json:"level"`
	Slope  float64 `json:"slopePercentPerHour"`
	Growth float64 `json:"growthPercentPerHour"` // what is certain of it
}

// Moment is one interval of a second or so.
type Moment struct {
	T         float64                      `json:"t"` // s since the load began; before it, below zero
	Seconds   float64                      `json:"seconds"`
	Phase     string                       `json:"phase"`
	Counts    map[string]int64             `json:"counts"`
	Latencies map[string]measure.Quantiles `json:"latencies,omitempty"`
	Connected int                          `json:"connected"`
	Waiting   int                          `json:"waiting,omitempty"` // devices whose login has begun and not ended
	Server    *Server                      `json:"server,omitempty"`
	OwnCPU    float64                      `json:"ownCPU"` // of the load tester, in CPUs

	Histograms measure.Histograms `json:"histograms,omitempty"` // in files: of a part alone
}

// Sum has the counts and latencies of all the moments together, and nothing else.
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
	return Moment{Counts: counts, Latencies: sum.Quant}, err
}

// Server is how the nodes were in an interval.
type Server struct {
	CPU        float64 `json:"cpu"` // in CPUs
	Memory     float64 `json:"memory"`
	Heap       float64 `json:"heap"`
	Private    float64 `json:"private,omitempty"` // memory without the files that are mapped
	Goroutines float64 `json:"goroutines"`
	Sockets    float64 `json:"sockets"`
	Deliveries float64 `json:"deliveries"` // a second

	StoreBatch  float64 `json:"storeBatch,omitempty"` // mean time of a write to the disk
	Descriptors float64 `json:"descriptors"`
	Store       float64 `json:"store,omitempty"` // on the disk, of nodes of the load tester's own
}

// WriteJSON writes an outcome.
func (o *Outcome) WriteJSON(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", " ")
	return e.Encode(o)
}

// mostJSON is far above what a day of moments takes, in bytes.
const mostJSON = 256 << 20

// Read reads what WriteJSON has written to a file.
func Read(file string) (*Outcome, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was read
	o, err := parse(io.LimitReader(f, mostJSON))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return o, nil
}

// ErrOutcome says that a file is none of a load test's.
var ErrOutcome = errors.New("not the JSON of a load test")

func parse(r io.Reader) (*Outcome, error) {
	text, err := io.ReadAll(r)
	if err == nil {
		text, err = saved.Text(text)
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
