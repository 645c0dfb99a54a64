package run

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"rollcall/load/measure"
	"rollcall/load/report"
	"rollcall/load/scenario"
)

// Merge combines the outcomes of all parts of a test into one, and evaluates the objectives again.
func Merge(parts []*report.Outcome) (*report.Outcome, error) {
	if err := checkParts(parts); err != nil {
		return nil, err
	}
	return merge(parts, nil, true)
}

// merge combines parts, and a coordinator's measurements of the nodes unless those are nil. whole is false if parts are
// missing.
func merge(parts []*report.Outcome, nodes *report.Outcome, whole bool) (*report.Outcome, error) {
	first := parts[0]
	o := &report.Outcome{
		Format: report.Format, Scenario: first.Scenario, About: first.About, Source: first.Source, Seed: first.Seed, Began: first.Began,
		Environment: first.Environment, Population: first.Population, Values: map[string]float64{}, Codes: map[string]int64{},
	}
	o.Population.Devices, o.Population.Endpoints, o.Population.Pairs = 0, 0, 0
	o.Environment.Machine = fmt.Sprintf("%d parts, of which part %s: %s", len(parts), first.Part, first.Environment.Machine)
	var histograms []measure.Histograms
	for _, p := range parts {
		addPart(o, p)
		histograms = append(histograms, p.Part.Histograms)
	}
	timed := parts
	if nodes != nil {
		addPart(o, nodes)
		timed = append(slices.Clip(parts), nodes)
	}
	sum, err := measure.Sum(histograms...)
	if err = errors.Join(err, addLostBetween(o, parts, whole), mergeSeries(o, timed)); err != nil {
		return nil, err
	}
	setLatencies(o, sum)
	for _, name := range ofEveryPart {
		if slices.ContainsFunc(parts, func(p *report.Outcome) bool { return !p.Has(name) }) {
			delete(o.Values, name)
		}
	}
	if whole { // otherwise the nodes have also worked for a part whose work is not known
		setCosts(o)
	}
	if first.Part.Views { // as in a test that is not split
		delete(o.Values, "server.cpu_per_delivery")
		delete(o.Values, "tester.cpu_per_delivery")
	}
	worstMoments(o)
	if _, measured := first.Values["ready.worst_share"]; measured {
		loginRates(o)
	}
	trends(o)
	objectives := make([]scenario.Objective, len(first.Verdicts))
	for i, v := range first.Verdicts {
		if objectives[i], err = scenario.ParseObjective(v.Objective); err != nil {
			return nil, err
		}
	}
	verdicts(o, objectives)
	o.Conclude()
	return o, nil
}

// checkParts returns an error unless parts holds each part of a single test exactly once.
func checkParts(parts []*report.Outcome) error {
	if len(parts) == 0 {
		return errors.New("there is nothing to merge")
	}
	first, seen := parts[0], map[int]bool{}
	for _, p := range parts {
		switch {
		case p.Part == nil || !p.Part.Valid():
			return fmt.Errorf("the test of %s of %s is not a part: it ran without --part, or is merged already", p.Scenario, p.Began.Format(time.DateTime))
		case !p.Part.StartAt.Equal(first.Part.StartAt):
			return fmt.Errorf("parts %s and %s did not run together: --start-at was %s and %s",
				first.Part, p.Part, first.Part.StartAt.Format(time.RFC3339), p.Part.StartAt.Format(time.RFC3339))
		case !p.SameLoad(first) || !slices.Equal(strings.Fields(p.Source), strings.Fields(first.Source)) || p.Seed != first.Seed ||
			p.Part.Of != first.Part.Of || p.Part.Duration != first.Part.Duration:
			return fmt.Errorf("parts %s and %s are of different tests: scenario, seed, users, duration and number of parts must be the same", first.Part, p.Part)
		case seen[p.Part.Number]:
			return fmt.Errorf("part %s is there twice", p.Part)
		}
		seen[p.Part.Number] = true
	}
	for n := 1; n <= first.Part.Of; n++ {
		if !seen[n] {
			return fmt.Errorf("part %d/%d is missing", n, first.Part.Of)
		}
	}
	return nil
}

// summed lists the metrics that are added up across parts.
var summed = append(measure.Counters(),
	"lost", "unanswered", "published.rate", "answered.rate", "delivered.rate", "ready.rate", "tester.cpu", "tester.memory")

// ofEveryPart lists the summed metrics that are unknown, and not 0, in a part that lacks them.
var ofEveryPart = []string{"unanswered", "tester.cpu", "tester.memory"}

// common lists the nodes' metrics that are not added up, because every part with --admin measures the same values.
var common = []string{"server.cpu", "server.memory", "server.memory_per_socket", "server.store_batch"}

func addPart(o, p *report.Outcome) {
	o.Load = max(o.Load, p.Load)
	o.Population.Devices += p.Population.Devices
	o.Population.Endpoints += p.Population.Endpoints
	o.Population.Pairs += p.Population.Pairs
	for name, v := range p.Values {
		if slices.Contains(summed, name) {
			o.Values[name] += v
		} else if slices.Contains(common, name) {
			o.Values[name] = max(o.Values[name], v)
		}
	}
	if o.Members == nil || measured(p.Members) > measured(o.Members) {
		o.Members = p.Members
	}
	for code, n := range p.Codes {
		o.Codes[code] += n
	}
	for _, url := range p.Environment.Targets {
		if !slices.Contains(o.Environment.Targets, url) {
			o.Environment.Targets = append(slices.Clip(o.Environment.Targets), url)
		}
	}
	for _, note := range p.Notes {
		o.Notes = append(o.Notes, fmt.Sprintf("Part %s: %s", p.Part, note))
	}
	for _, reason := range p.Invalid {
		o.Invalid = append(o.Invalid, fmt.Sprintf("Part %s: %s", p.Part, reason))
	}
	if b := p.Bottleneck; b != nil && (o.Bottleneck == nil || o.Bottleneck.Kind == report.LimitUnknown || b.Kind == report.LimitTester) {
		o.Bottleneck = &report.Bottleneck{Kind: b.Kind, Evidence: fmt.Sprintf("Part %s: %s", p.Part, b.Evidence)}
	}
}

func measured(members []report.Member) (n int) {
	for _, m := range members {
		if m.Measured {
			n++
		}
	}
	return n
}

// setCosts divides CPU time by the work of all parts.
func setCosts(o *report.Outcome) {
	for cost, of := range map[string][2]string{
		"server.cpu_per_delivery": {"server.cpu", "delivered.rate"},
		"server.cpu_per_publish":  {"server.cpu", "answered.rate"},
		"tester.cpu_per_delivery": {"tester.cpu", "delivered.rate"},
	} {
		if cpu, rate := o.Values[of[0]], o.Values[of[1]]; cpu > 0 && rate > 0 {
			o.Values[cost] = cpu / rate * float64(time.Second)
		}
	}
}

// addLostBetween adds the losses that no part can see by itself, and names the first of all.
func addLostBetween(o *report.Outcome, parts []*report.Outcome, whole bool) (err error) {
	endings := make([]*ending, len(parts))
	for i, p := range parts {
		if _, finished := p.Values["lost"]; !finished || !whole {
			delete(o.Values, "lost")
			return nil
		}
		if endings[i], err = unpackEnding(p.Part.Ending); err != nil {
			return err
		}
	}
	lost, err := lostBetween(endings)
	for _, p := range parts {
		for _, loss := range p.Losses {
			lost.keep(loss)
		}
	}
	o.Values["lost"] += float64(lost.count)
	o.Losses = lost.first
	return err
}

// mergeSeries combines the parts' samples whose midpoints fall in the same second. A stalled part has no sample for
// that second, and its devices still count as connected.
func mergeSeries(o *report.Outcome, parts []*report.Outcome) error {
	length := momentLength(parts[0].Part.Duration).Seconds()
	seconds, arrivals := map[int][]report.Moment{}, map[int]int{}
	for _, p := range parts {
		before := 0
		for _, m := range p.Series {
			n := int(math.Floor((m.T - m.Seconds/2) / length))
			seconds[n] = append(seconds[n], m)
			arrivals[n] += m.Connected - before
			before = m.Connected
		}
	}
	connected := 0
	for _, n := range slices.Sorted(maps.Keys(seconds)) {
		m, err := report.Sum(seconds[n])
		if err != nil {
			return err
		}
		connected += arrivals[n]
		m.T, m.Seconds, m.Connected, m.Histograms = float64(n+1)*length, length, connected, nil
		for _, x := range seconds[n] {
			m.Phase, m.Server = cmp.Or(m.Phase, x.Phase), cmp.Or(m.Server, x.Server)
			m.Unread = m.Server == nil && (m.Unread || x.Unread)
			m.Waiting += x.Waiting
			m.OwnCPU += x.OwnCPU * x.Seconds / length
		}
		o.Series = append(o.Series, m)
	}
	return nil
}
