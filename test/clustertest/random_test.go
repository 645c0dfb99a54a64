package clustertest

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rollcall/test/clustertest/calls"
)

// rehearsal plays plans, each with nodes of its own.
type rehearsal struct {
	t       *testing.T
	net     *network
	without *regexp.Regexp // calls that are left out
}

// rehearse plays a plan, and reports a failure with the fewest calls that reproduce it.
func (r *rehearsal) rehearse(seed uint64, plan []calls.Call) {
	flags := []string{fmt.Sprint("-clustertest.seed=", seed)}
	if *anybodyWithout != "" {
		flags = append(flags, "-clustertest.without='"+*anybodyWithout+"'")
		plan = slices.DeleteFunc(plan, func(c calls.Call) bool { return r.without.MatchString(c.Whole()) })
	}
	found := r.play(plan)
	if len(found) == 0 {
		return
	}
	r.t.Errorf("seed %d: %s", seed, found)
	least := r.least(plan, found)
	file, err := keepPlan(least)
	if err != nil {
		r.t.Error(err)
	}
	var text strings.Builder
	for i := range least {
		fmt.Fprintf(&text, "\t%s\n", &least[i])
	}
	r.t.Errorf("%s with %d of %d calls:\n%s\tthese again: %s\n\tall again: %s",
		found.main().kind, len(least), len(plan), &text,
		repeatCommand("TestClusterRandomCalls", "-clustertest.plan="+file), repeatCommand("TestClusterRandomCalls", flags...))
}

// again plays a plan that was kept.
func (r *rehearsal) again(name string) {
	text, err := os.ReadFile(name)
	if err != nil {
		r.t.Fatal(err)
	}
	var plan []calls.Call
	if err := json.Unmarshal(text, &plan); err != nil {
		r.t.Fatalf("%s: %v", name, err)
	}
	if found := r.play(plan); len(found) > 0 {
		r.t.Error(found)
	}
}

// keepPlan writes a plan into a file, a call to a line.
func keepPlan(plan []calls.Call) (string, error) {
	lines := make([]string, len(plan))
	for i := range plan {
		lines[i] = plan[i].Whole()
	}
	f, err := os.CreateTemp(*logsTo, "rollcall-calls-*.json")
	if err != nil {
		return "", err
	}
	_, err = f.WriteString("[" + strings.Join(lines, ",\n") + "]\n")
	return f.Name(), errors.Join(err, f.Close())
}

// play plays a plan with new nodes. A finding that a stalled machine could explain counts only if it occurs twice.
func (r *rehearsal) play(plan []calls.Call) findings {
	s := newStall()
	found := r.once(plan, true)
	if stood := s.close(); stood > tooLong && len(found) > 0 && found.late() {
		progress("the test itself stood still for %s: it is played once more, after %s", short(stood), found)
		found = r.once(plan, true)
	}
	return found
}

// once plays a plan. Without looks it is over with the last answer.
func (r *rehearsal) once(plan []calls.Call, looks bool) findings {
	dir, err := os.MkdirTemp("", "rollcall-anybody-")
	if err != nil {
		r.t.Fatal(err)
	}
	c, err := newCluster(r.net, dir, &script{})
	if err != nil {
		r.t.Fatal(err)
	}
	a := newAnybody(r.t.Context(), c)
	if err := errors.Join(smallDisks(c, plan), c.form(calls.Nodes)); err != nil {
		r.t.Fatal(err)
	}
	a.play(plan)
	progress("answers: %v", a.answers)
	a.leave()
	if looks {
		a.end()
	}
	a.http.CloseIdleConnections()
	if err := errors.Join(c.keepLogs("anybody"), c.close(), os.RemoveAll(dir)); err != nil {
		r.t.Error(err)
	}
	return a.found
}

func encoded(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // texts and numbers cannot fail to encode
	}
	return text
}
