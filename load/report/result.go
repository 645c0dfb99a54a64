package report

import (
	"fmt"
	"time"

	"rollcall/load/measure"
	"rollcall/load/scenario"
)

// The results of a test.
const (
	Held    = "held"
	Broken  = "broken"  // an objective does not hold
	Invalid = "invalid" // the test did not finish, or the load tester was the limit
)

// NotMeasured stands for a figure that a test does not have.
const NotMeasured = "not measured"

// Has reports whether the test has measured a metric.
func (o *Outcome) Has(metric string) bool {
	_, ok := o.Values[metric]
	return ok
}

// NodesUnread reports whether the nodes' totals are missing although their metrics were asked for.
func (o *Outcome) NodesUnread() bool { return len(o.Members) > 0 && !o.Has("server.cpu") }

// Conclude sets Result and Passed from Invalid and the verdicts.
func (o *Outcome) Conclude() {
	switch {
	case len(o.Invalid) > 0:
		o.Result = Invalid
	case len(o.Missed()) > 0:
		o.Result = Broken
	default:
		o.Result = Held
	}
	o.Passed = o.Result == Held
}

// Missed returns the objectives that were not met, each with the measured value.
func (o *Outcome) Missed() (missed []string) {
	for _, v := range o.Verdicts {
		if !v.Held {
			missed = append(missed, fmt.Sprintf("%s (%s)", v.Objective, v.measured()))
		}
	}
	return missed
}

func (v Verdict) measured() string {
	if !v.Measured {
		return NotMeasured
	}
	return Rounded(v.Objective, v.Value, value)
}

// Bottleneck names the resource that limited a test, with the evidence.
type Bottleneck struct {
	Kind     string `json:"kind"`
	Evidence string `json:"evidence"`
}

// The kinds of bottlenecks.
const (
	LimitTester  = "load tester"
	LimitCPU     = "CPU"
	LimitDisk    = "disk"
	LimitNetwork = "network"
	LimitQuota   = "quota"
	LimitNeither = "neither side"
	LimitUnknown = "unknown"
)

// Step is one rate of a ramp.
type Step struct {
	Rate   float64            `json:"rate"` // requested publishes per second
	Values map[string]float64 `json:"values"`
	Missed []string           `json:"missed,omitempty"` // the objectives that this step missed
}

// Limit describes the result of a ramp in a sentence. It returns "" for other tests.
func (o *Outcome) Limit() string {
	if len(o.Steps) == 0 {
		return ""
	}
	last := o.Steps[len(o.Steps)-1]
	switch {
	case len(last.Missed) == 0:
		return fmt.Sprintf("No limit was found: %.0f publishes a second held. To go on, take more people or a longer duration.", last.Rate)
	case len(o.Steps) == 1:
		return fmt.Sprintf("No rate held: begin below %.0f publishes a second.", last.Rate)
	}
	return fmt.Sprintf("The last rate that held is %.0f publishes a second; the figures are of that step. %.0f did not hold.",
		o.Steps[len(o.Steps)-2].Rate, last.Rate)
}

// Part holds the extra data that one machine reports when a test is split over several, so that they can be merged.
type Part struct {
	scenario.Part
	StartAt    time.Time          `json:"startAt"`
	Duration   time.Duration      `json:"duration"`
	Histograms measure.Histograms `json:"histograms"`
	Views      bool               `json:"hasViews,omitempty"` // the test has pages or rooms
	Ending     []byte             `json:"ending"`             // what its people and their devices have ended with, in a form of package run
}
