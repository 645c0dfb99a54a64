package report

import (
	"fmt"
	"strings"
	"time"

	"rollcall/load/measure"
	"rollcall/load/population"
)

// The results of a test.
const (
	Held    = "held"
	Broken  = "broken"  // an objective does not hold
	Invalid = "invalid" // it was not carried out, or measured the load tester
)

// Conclude sets the result by the verdicts and the reasons against them.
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

// Missed are the objectives that do not hold, each with what was measured.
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
		return "not measured"
	}
	metric, _, _ := strings.Cut(v.Objective, " ")
	return value(metric, v.Value)
}

// Bottleneck is what was at its limit.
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
	Rate   float64            `json:"rate"` // publishes a second that were asked for
	Values map[string]float64 `json:"values"`
	Missed []string           `json:"missed,omitempty"` // none: it held
}

// Limit says what a ramp has found; it is empty for other tests.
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

// Part is what a merge needs of one machine's share of a test.
type Part struct {
	population.Part
	StartAt    time.Time          `json:"startAt"`
	Duration   time.Duration      `json:"duration"`
	Histograms measure.Histograms `json:"histograms"`
	Stored     []byte             `json:"stored"` // varints: user and newest answered version, for each of its people
	Seen       []byte             `json:"seen"`   // varints: user, version, and devices that ended with it, for people of other parts
}
