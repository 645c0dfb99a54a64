package clustertest

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"rollcall/test/clustertest/calls"
)

// finding is something that must not be.
type finding struct {
	kind  breach
	cause string // by which it is known again among its kind, if it has one
	text  string
}

// breach is a kind of finding. The most severe come first, because the others may follow from them.
type breach int

// The kinds.
const (
	nothing breach = iota
	nodeEnded
	hiddenShown
	ackedMissing
	unrestored
	unbounded
	unhealed
	disagree
	showDiffer
	unsound
	wrongAnswer // the first that answers alone show
	internalError
	noAnswer
	needless5xx
	refusedLegal
)

var breaches = [...]string{
	nothing:       "nothing",
	nodeEnded:     "a node ends",
	hiddenShown:   "somebody is not hidden",
	ackedMissing:  "something acknowledged is missing",
	unrestored:    "a backup does not restore",
	unbounded:     "somebody has sessions without a bound",
	unhealed:      "a fault does not heal",
	disagree:      "the nodes do not agree",
	showDiffer:    "the nodes show different things",
	unsound:       "node check finds something",
	wrongAnswer:   "a wrong answer",
	internalError: "an internal error",
	noAnswer:      "a call is not answered",
	needless5xx:   "5xx without a fault behind it",
	refusedLegal:  "a legal call is refused",
}

func (k breach) String() string { return breaches[k] }

type findings []finding

// String shows the first ones of each kind, the severest first. After a node's end
// the others follow from it.
func (f findings) String() string {
	const show = 4
	var text, count strings.Builder
	for k := range breaches {
		n := 0
		for _, one := range f {
			if one.kind != breach(k) {
				continue
			}
			if n++; n <= show && (one.kind == nodeEnded || !f.has(nodeEnded)) {
				fmt.Fprintf(&text, "%s: %s\n", one.kind, one.text)
			}
		}
		if n > 0 {
			fmt.Fprintf(&count, "%s: %d times\n", breach(k), n)
		}
	}
	return text.String() + count.String()
}

func (f findings) has(k breach) bool {
	return slices.ContainsFunc(f, func(one finding) bool { return one.kind == k })
}

// same reports whether the finding has occurred again, or a more severe one.
func (f findings) same(as finding) bool {
	return slices.ContainsFunc(f, func(one finding) bool {
		return one.kind < as.kind || one.kind == as.kind && alike(one.cause) == alike(as.cause)
	})
}

var particular = regexp.MustCompile(`[0-9a-f-]*[0-9].*`)

// alike returns the beginning of a cause, without the parts that differ between runs.
func alike(cause string) string {
	parts := strings.Split(particular.ReplaceAllString(cause, ""), ": ")
	return strings.Join(parts[:min(4, len(parts))], ": ")
}

// main returns the finding from which the others may follow.
func (f findings) main() finding {
	return slices.MinFunc(f, func(p, q finding) int { return int(p.kind - q.kind) })
}

// late reports whether a lack of CPU time could explain all findings.
func (f findings) late() bool {
	return !slices.ContainsFunc(f, func(one finding) bool {
		return !slices.Contains([]breach{unhealed, noAnswer, needless5xx}, one.kind)
	})
}

const shrinkTime = 2 * time.Minute

// least finds few calls after which the same is found.
func (r *rehearsal) least(plan []calls.Call, f findings) []calls.Call {
	was := f.main()
	until := time.Now().Add(shrinkTime)
	again := func(some []calls.Call) bool {
		if time.Now().After(until) || r.t.Context().Err() != nil {
			return false
		}
		progress("%s: looking for it with %d calls", was.kind, len(some))
		return r.once(some, was.kind < wrongAnswer).same(was)
	}
	for _, some := range suspects(plan, f) {
		if again(some) {
			plan = some
			break
		}
	}
	plan = shrink(plan, again)
	for i := range plan {
		if len(plan[i].Batch) < 2 {
			continue
		}
		plan[i].Batch = shrink(plan[i].Batch, func(some []calls.Call) bool {
			one := slices.Clone(plan)
			one[i].Batch = some
			return again(one)
		})
	}
	return plan
}

// suspects returns the parts of a plan that probably cause the main finding: the calls about the users whom its cause,
// its text or an internal error names, and the loads. Each is tried first without faults. A user's owner differs between
// runs, so each call is made at every node.
func suspects(plan []calls.Call, f findings) (parts [][]calls.Call) {
	was, internal := f.main(), ""
	for _, one := range f {
		if one.kind == internalError {
			internal += one.text
		}
	}
	load := func(c *calls.Call) bool { return c.Times > 1 }
	for _, wanted := range []func(*calls.Call) bool{naming(was.cause), naming(internal), load, naming(was.text)} {
		some := slices.DeleteFunc(slices.Clone(plan), func(c calls.Call) bool { return !wanted(&c) })
		if len(some) == 0 {
			continue
		}
		parts = append(parts, everywhere(some))
		hit := slices.DeleteFunc(slices.Clone(plan), func(c calls.Call) bool { return c.Transport != calls.Fault && !wanted(&c) })
		if len(hit) > len(some) && len(hit) < len(plan) {
			parts = append(parts, everywhere(hit))
		}
	}
	return parts
}

// everywhere are calls of which each single one is made at every node in turn.
func everywhere(some []calls.Call) []calls.Call {
	for i := range some {
		if c := &some[i]; c.Transport == calls.HTTP && c.Times == 0 {
			c.Times, c.Spread, c.AtOnce = calls.Nodes, calls.Places, 1
		}
	}
	return some
}

var userNames = regexp.MustCompile(`dddddddd-bbbb-4ccc-8ddd-([0-9a-f]{12})|user ([0-9]+)`)

// naming reports whether a call concerns a user whom the text names.
func naming(text string) func(*calls.Call) bool {
	named := map[int64]bool{}
	for _, m := range userNames.FindAllStringSubmatch(text, -1) {
		n, err := strconv.ParseInt(m[1], 16, 64)
		if m[2] != "" {
			n, err = strconv.ParseInt(m[2], 10, 64)
		}
		named[n] = err == nil
	}
	return func(c *calls.Call) bool { return c.Transport != calls.Fault && named[int64(c.User)] }
}

// shrink removes ever smaller parts of a list for as long as the failure remains.
func shrink[T any](list []T, still func([]T) bool) []T {
	for size := (len(list) + 1) / 2; size > 0 && len(list) > 1; {
		smaller := false
		for at := 0; at < len(list); {
			rest := slices.Concat(list[:at], list[min(at+size, len(list)):])
			if len(rest) > 0 && still(rest) {
				list, smaller = rest, true
			} else {
				at += size
			}
		}
		if size == 1 && !smaller {
			break
		}
		size = max(1, size/2)
		if size == 1 && len(list) == 1 {
			break
		}
	}
	return list
}

func TestShrinkFindsTheShortestFailingList(t *testing.T) {
	list := make([]int, 300)
	for i := range list {
		list[i] = i
	}
	tries := 0
	got := shrink(list, func(some []int) bool {
		tries++
		return slices.Contains(some, 17) && slices.Contains(some, 201)
	})
	if !slices.Equal(got, []int{17, 201}) {
		t.Errorf("%v", got)
	}
	if tries > 60 {
		t.Errorf("%d tries", tries)
	}
}

func TestFindingIdentifiesTheSuspectCalls(t *testing.T) {
	plan := []calls.Call{
		{Transport: calls.HTTP, User: 7}, {Transport: calls.Fault, Path: calls.Kill}, {Transport: calls.HTTP, User: 8},
		{Transport: calls.HTTP, User: 9, Times: 300}, {Transport: calls.HTTP, User: 10},
	}
	f := findings{
		{internalError, "internal", "node 1, http, user 10: POST"},
		{nodeEnded, "node: the store has failed: presence of " + calls.MRI(7) + ": illegal tag 0", "last calls: " + calls.MRI(8)},
	}
	was := f.main()
	if was.kind != nodeEnded {
		t.Errorf("the main one is %s", was.kind)
	}
	if !f.same(finding{kind: nodeEnded, cause: "node: the store has failed: presence of " + calls.MRI(3) + ": invalid field 3"}) {
		t.Error("the same about another user is another finding")
	}
	if f.same(finding{kind: nodeEnded, cause: "node: the store has failed: prepare: too big"}) {
		t.Error("another cause is the same finding")
	}
	var got []string
	for _, part := range suspects(plan, f) {
		text := ""
		for _, c := range part {
			text += fmt.Sprintf("%d%s ", c.User, c.Path)
		}
		got = append(got, text)
	}
	want := []string{"7 ", "7 0kill ", "10 ", "0kill 10 ", "9 ", "0kill 9 ", "8 ", "0kill 8 "}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
