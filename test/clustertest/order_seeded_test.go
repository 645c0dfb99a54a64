package clustertest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// tried is an attempt that takes 100 ms.
func tried(o outcome, value, node string, ms int) attempt {
	return attempt{what: "write", value: value, node: node, sent: at(ms), ended: at(ms + 100), outcome: o}
}

func TestUndoneWriteIsFound(t *testing.T) {
	acked := func(value string) attempt { return tried(acknowledgedWrite, value, "n1", 0) }
	open := func(value string) attempt { return tried(unansweredWrite, value, "n2", 0) }
	refused := func(value string) attempt { return tried(refusedWrite, value, "n2", 0) }
	for name, tt := range map[string]struct {
		history []attempt
		reads   string
		want    valueVerdict
	}{
		"the last acknowledged write":      {[]attempt{acked("a"), open("x"), acked("y")}, "y y y", rightValue},
		"an earlier acknowledged write":    {[]attempt{acked("a"), acked("y")}, "a a a", wrongValue},
		"an unanswered write before it":    {[]attempt{acked("a"), open("x"), acked("y")}, "x x x", wrongValue},
		"a copy of a repeated write":       {[]attempt{open("x"), acked("x"), acked("y")}, "x x x", wrongValue},
		"after a write that changed none":  {[]attempt{acked("a"), open("x"), acked("a")}, "x x x", wrongValue},
		"an unanswered write after it":     {[]attempt{acked("a"), open("x"), open("y")}, "x x x", rightValue},
		"unanswered writes that were lost": {[]attempt{acked("a"), open("x"), open("y")}, "a a a", rightValue},
		"the same value before and after":  {[]attempt{open("x"), acked("y"), open("x")}, "x x x", rightValue},
		"a refused write after it":         {[]attempt{acked("a"), refused("x")}, "x x x", wrongValue},
		"a value that nobody wrote":        {[]attempt{acked("a"), open("x")}, "z z z", wrongValue},
		"one node is behind":               {[]attempt{acked("a"), acked("y")}, "y y a", wrongValue},
		"nodes differ in allowed values":   {[]attempt{acked("a"), open("x")}, "a x a", wrongValue},
	} {
		if got := (orderJudge{}).verdictOfAll(tt.history, strings.Fields(tt.reads)); got != tt.want {
			t.Errorf("%s: verdict %d, want %d", name, got, tt.want)
		}
	}
}

func TestOnlySkewAcrossACutIsTolerated(t *testing.T) {
	skewed := map[string]time.Duration{"n1": 2 * time.Second}
	x := tried(acknowledgedWrite, "x", "n1", 1000)
	y := func(node string, ms int) attempt { return tried(acknowledgedWrite, "y", node, ms) }
	for name, tt := range map[string]struct {
		fault   orderFault
		skews   map[string]time.Duration
		history []attempt
		want    valueVerdict
	}{
		"closer than the skew":  {orderFault{kind: cutFault, node: "n1"}, skewed, []attempt{x, y("n2", 3000)}, toleratedValue},
		"as far as the skew":    {orderFault{kind: cutFault, node: "n1"}, skewed, []attempt{x, y("n2", 3100)}, wrongValue},
		"without skew":          {orderFault{kind: cutFault, node: "n1"}, nil, []attempt{x, y("n2", 1100)}, wrongValue},
		"on one side":           {orderFault{kind: cutFault, node: "n3"}, skewed, []attempt{x, y("n2", 1200)}, wrongValue},
		"one write on its side": {orderFault{kind: cutFault, node: "n1"}, skewed, []attempt{x, y("n1", 1200), y("n2", 1400)}, wrongValue},
		"a pause is no cut":     {orderFault{kind: pauseFault, node: "n1"}, skewed, []attempt{x, y("n2", 1200)}, wrongValue},
		"before the cut": {
			orderFault{kind: cutFault, node: "n1"}, skewed, []attempt{tried(acknowledgedWrite, "x", "n1", 0), y("n2", 200)}, wrongValue,
		},
		"after the cut": {
			orderFault{kind: cutFault, node: "n1"}, skewed, []attempt{tried(acknowledgedWrite, "x", "n1", 6000), y("n2", 6200)}, wrongValue,
		},
	} {
		j := orderJudge{faults: []faultRecord{{tt.fault, at(500), at(4000), at(5000)}}, skews: tt.skews}
		if got := j.verdict(tt.history, "x"); got != tt.want {
			t.Errorf("%s: verdict %d, want %d", name, got, tt.want)
		}
		if got := j.lastMayLose(tt.history[:2]); got != (tt.want == toleratedValue) {
			t.Errorf("%s: the second connection may lose: %v", name, got)
		}
		if j.rule = finalRule; j.verdict(tt.history, "x") != wrongValue {
			t.Errorf("%s: a final write may be undone", name)
		}
	}
}

func TestFieldsAreJudgedByThemselves(t *testing.T) {
	history := []attempt{
		tried(acknowledgedWrite, "title=a, active=true", "n1", 0), tried(acknowledgedWrite, "active=false", "n1", 1000),
		tried(acknowledgedWrite, "title=b", "n2", 1000), tried(acknowledgedWrite, "", "n2", 2000),
	}
	for read, want := range map[string]valueVerdict{
		"title=b, active=false": rightValue, "title=b, active=true": wrongValue, "title=a, active=false": wrongValue,
		"title=b, active=false, phone=1": wrongValue,
	} {
		if got := (orderJudge{rule: anyNodeRule}).verdict(history, read); got != want {
			t.Errorf("%s: verdict %d, want %d", read, got, want)
		}
	}
}

func TestRulesAllowOnlyTheirExceptions(t *testing.T) {
	acked := func(value, node string, ms int) attempt { return tried(acknowledgedWrite, value, node, ms) }
	first, x, open := acked("a", "n1", 0), acked("x", "n1", 1000), tried(unansweredWrite, "x", "n1", 1000)
	delayed := x
	delayed.delay = 90 * time.Millisecond
	cut := []faultRecord{{orderFault{kind: cutFault, node: "n3"}, at(500), at(4000), at(5000)}}
	for name, tt := range map[string]struct {
		history []attempt
		allowX  []orderRule
	}{
		"concurrent":                          {[]attempt{first, x, acked("y", "n2", 1249)}, []orderRule{anyNodeRule, importRule}},
		"too late to be concurrent":           {[]attempt{first, x, acked("y", "n2", 1250)}, nil},
		"concurrent after a delay":            {[]attempt{first, delayed, acked("y", "n2", 1339)}, []orderRule{anyNodeRule, importRule}},
		"too late despite a delay":            {[]attempt{first, delayed, acked("y", "n2", 1340)}, nil},
		"at one node":                         {[]attempt{first, x, acked("y", "n1", 1100)}, nil},
		"no change after an unanswered one":   {[]attempt{first, open, acked("a", "n2", 2000)}, []orderRule{importRule, conditionalRule}},
		"a change after an unanswered one":    {[]attempt{first, open, acked("y", "n2", 2000)}, nil},
		"the old value after an answered one": {[]attempt{first, x, acked("a", "n2", 2000)}, nil},
		"no change across a cut":              {[]attempt{first, x, acked("a", "n3", 2000)}, []orderRule{conditionalRule}},
		"a change across a cut":               {[]attempt{first, x, acked("y", "n3", 2000)}, nil},
	} {
		for _, rule := range []orderRule{ownerRule, anyNodeRule, importRule, conditionalRule, finalRule} {
			if got := (orderJudge{faults: cut, rule: rule}).verdict(tt.history, "x"); (got == rightValue) != slices.Contains(tt.allowX, rule) {
				t.Errorf("%s: verdict %d under rule %d", name, got, rule)
			}
		}
	}
}

func TestTwoWinnersOfARaceAreFound(t *testing.T) {
	won, lost := tried(acknowledgedWrite, "1", "n1", 0), tried(refusedWrite, "2", "n2", 0)
	slow := won
	slow.ended = slow.sent.Add(failoverTime)
	for want, race := range map[valueVerdict][]attempt{
		rightValue: {lost, won, lost}, wrongValue: {won, lost, won}, toleratedValue: {won, lost, slow},
	} {
		if got := judgeRace(race); got != want {
			t.Errorf("verdict %d, want %d", got, want)
		}
	}
}

func TestOutcomeOfAnError(t *testing.T) {
	for err, want := range map[error]outcome{
		nil: acknowledgedWrite, context.DeadlineExceeded: unansweredWrite, errors.New("reset"): unansweredWrite,
		&refusal{status: 503}: unansweredWrite, &refusal{status: 412}: refusedWrite, notSent(context.DeadlineExceeded): refusedWrite,
	} {
		if got := outcomeOf(err); got != want {
			t.Errorf("%v: %s, want %s", err, got, want)
		}
	}
}

func TestReportOfAFailedSeed(t *testing.T) {
	r := &orderRun{plan: newOrderPlan(7), began: at(0)}
	r.faults = []faultRecord{{orderFault{pauseFault, "n1", 2 * time.Second}, at(900), at(2900), at(3500)}}
	w := &orderWriter{kind: &valueKind{name: "note"}, round: pauseFault, user: 5, superseded: []supersession{{text: "at n2"}}}
	w.history = []attempt{tried(unansweredWrite, "x", "n1", 1000), tried(acknowledgedWrite, "y", "n2", 2000)}
	r.count(w, wrongValue, `user 5 reads "x"`)
	report := r.report(nil)
	for _, want := range []string{
		"-run '^TestClusterOrder$' ./test/clustertest -clustertest.seed=7 -clustertest.seeds=1",
		`note [pause] (1 found): user 5 reads "x"`, "user 5 was closed with 4409 at n2",
		"0.900 to   2.900  FAULT pause n1 for 2.0 s; settled at 3.500\n      1.000 to   1.100  n1  write \"x\": unanswered\n",
	} {
		if !strings.Contains(report, want) {
			t.Errorf("the report lacks %q:\n%s", want, report)
		}
	}
	if want := (orderCounts{values: 1, wrong: 1, acknowledged: 1, unanswered: 1}); !reflect.DeepEqual(r.counts, want) {
		t.Errorf("counted %s, want %s", r.counts, want)
	}
}

func TestHundredSeedsHaveEveryFault(t *testing.T) {
	seen := map[string]int{}
	for seed := uint64(1); seed <= 100; seed++ {
		p := newOrderPlan(seed)
		if !reflect.DeepEqual(p, newOrderPlan(seed)) {
			t.Fatalf("seed %d has two plans", seed)
		}
		for _, f := range p.faults {
			seen[string(f.kind)]++
			seen[fmt.Sprint(f.kind, " shorter than a second: ", f.length < time.Second)]++
			seen[fmt.Sprint(f.kind, " with skew: ", len(p.skews) > 0)]++
			seen[f.length.String()]++
		}
	}
	wanted := []string{"1m0s", "pause shorter than a second: true", "pause with skew: true", "cut with skew: true", "cut with skew: false"}
	for _, kind := range slices.Concat(faultDeck, memberFaults) {
		wanted = append(wanted, string(kind))
	}
	for _, want := range wanted {
		if seen[want] == 0 {
			t.Errorf("no seed has %q", want)
		}
	}
}

func TestConsecutiveSeedsHaveTheRegularFaults(t *testing.T) {
	for first := uint64(1); first <= 100; first++ {
		seen := map[orderFaultKind]bool{}
		fullGateways := 0
		for seed := first; seed < first+2*turnCount; seed++ {
			p := newOrderPlan(seed)
			for _, f := range p.faults {
				if seed < first+turnCount && (f.length >= regularLength || !slices.Contains(slices.Concat(faultDeck, memberFaults), f.kind)) {
					seen[f.kind] = true
				}
				if f.kind == fullDiskFault && f.node == p.gateway {
					fullGateways++
				}
			}
		}
		if len(seen) != turnCount || fullGateways != 1 {
			t.Errorf("the seeds from %d have %v, and %d gateways with a full disk", first, sorted(seen), fullGateways)
		}
	}
}

func TestNodeWithAFullDiskMayMissOnlyWhatGrants(t *testing.T) {
	for _, tt := range []struct {
		before, after string
		want          valueVerdict
	}{
		{activeFields(true), activeFields(false), wrongValue}, {activeFields(false), activeFields(true), rightValue},
		{field("link", stored), field("link", absent), wrongValue}, {notRevoked, "revoked", wrongValue}, {"title=a", "title=b", rightValue},
	} {
		history := []attempt{tried(acknowledgedWrite, tt.before, "n1", 0), tried(acknowledgedWrite, tt.after, "n1", 1000)}
		if got := (orderJudge{}).grantVerdict(history, tt.before); got != tt.want {
			t.Errorf("%q after a write of %q: verdict %d, want %d", tt.before, tt.after, got, tt.want)
		}
	}
}

func TestBackupMustHaveWhatWasAcknowledgedBeforeIt(t *testing.T) {
	cut := []faultRecord{{orderFault{kind: cutFault, node: "n2"}, at(500), at(4000), at(5000)}}
	acked := func(value, node string, ms int) attempt { return tried(acknowledgedWrite, value, node, ms) }
	for name, tt := range map[string]struct {
		second     attempt
		said, read string
		want       valueVerdict
	}{
		"lacks an earlier write":            {acked("f=y", "n1", 1000), "", "f=x", wrongValue},
		"lacks a write during it":           {acked("f=y", "n1", 1950), "", "f=x", rightValue},
		"has a write during it":             {acked("f=y", "n1", 2500), "", "f=y", rightValue},
		"has a write after it":              {acked("f=y", "n1", 3500), "", "f=y", wrongValue},
		"lacks a later field":               {acked("g=y", "n1", 2500), "", "f=x, g=none", rightValue},
		"lacks an earlier field":            {acked("g=y", "n1", 1000), "", "f=x, g=none", wrongValue},
		"lacks a lone node's write":         {acked("f=y", "n2", 1000), completeWords, "f=x", wrongValue},
		"lacks that write and says so":      {acked("f=y", "n2", 1000), aloneWords, "f=x", rightValue},
		"says so and lacks another's write": {acked("f=y", "n1", 1000), aloneWords, "f=x", wrongValue},
	} {
		b := &orderBackup{began: at(2000), ended: at(3000), said: tt.said}
		if got := (orderJudge{}).restoredVerdict(b.covered([]attempt{acked("f=x", "n1", 0), tt.second}, cut), tt.read); got != tt.want {
			t.Errorf("a backup that %s: verdict %d, want %d", name, got, tt.want)
		}
	}
}

func TestLossOfTheLastCompleteBackupIsFound(t *testing.T) {
	first := &orderBackup{succeeded: true, newest: "a", file: "0"}
	for second, want := range map[*orderBackup]int{
		{succeeded: true, newest: "b", file: "1"}: 0, {newest: "a"}: 0,
		{}: 1, {succeeded: true, newest: "a"}: 1, {said: completeWords, newest: "a"}: 1,
	} {
		if got := retentionFindings([]*orderBackup{first, second}); len(got) != want {
			t.Errorf("after %+v: %v, want %d findings", *second, got, want)
		}
	}
}

func TestScriptsUseOnlyTheWritesThatAKindAllows(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, k := range valueKinds {
		for range 200 {
			_, steps := k.script(random)
			for i, s := range steps {
				if s.value > k.values || s.value == cleared && (k.noClear || k.clearEnds && i < len(steps)-1) {
					t.Fatalf("%s: step %d of %v", k.name, i, steps)
				}
			}
		}
	}
}
