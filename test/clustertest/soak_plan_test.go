package clustertest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// soakFault is a fault and its repair, as steps of a scenario with semicolons between them.
// In the steps, V stands for the victim, O for another node and D for the fault's length.
type soakFault struct {
	name        string
	begin, undo string
	restarts    bool // the victim's process ends
}

var soakFaults = []soakFault{
	{"kill", "kill V; traffic D", "start V", true},
	{"drain", "drain V; traffic D", "start V", true},
	{"wipe", "kill V; wipe V; traffic D", "start V", true},
	{"slow disk", "slow V 300ms; traffic D; kill V", "start V", true},
	{"broken disk", "broken V within 30s; traffic D", "start V", true},
	{"full disk", "fill V 400; traffic D", "free V", false},
	{"pause", "pause V; traffic D", "resume V", false},
	{"partition", "part V; traffic D", "heal", false},
	{"pulled cable", "link V down; traffic D", "link V up", false},
	{"one-way cut", "cut V from O; traffic D", "mend V", false},
	{"packet loss", "loss V 10; traffic D", "mend V", false},
}

// soakRound is one fault of a soak. The cluster is judged after each round.
type soakRound struct {
	name        string
	due         time.Duration // since the soak began
	begin, undo []step
}

// parts reports whether the round has a partition.
func (r soakRound) parts() bool {
	return slices.ContainsFunc(r.begin, func(st step) bool { return st.verb == "part" })
}

// officeLength returns how long the office's load must last, after its logins, to outlast the fault and its repair.
func (r soakRound) officeLength() time.Duration {
	if slices.ContainsFunc(slices.Concat(r.begin, r.undo), func(st step) bool { return st.verb == "program" }) {
		return 270 * time.Second
	}
	return 100 * time.Second
}

// soakPlan holds the faults of one seed.
type soakPlan struct {
	seed   uint64
	length time.Duration
	users  int
	office int // the people of the office, who come beside the users; 0 in the short form
	rounds []soakRound
}

const (
	shortSoak = 28 * time.Second
	maxSoak   = tokenLife - time.Hour
	soakGap   = 3 * time.Minute
)

var soakNodes = []string{"n1", "n2", "n3"}

// newSoakPlan spreads rounds evenly, and uses every kind of fault before it repeats one. In the middle the nodes roll
// back to the last release, and the next round upgrades them. To let leaks show, no fault restarts n1 in the first
// half or n3 in the second, except the power cut that ends each half. The short form has no power cut, and rolls
// back one node.
func newSoakPlan(seed uint64, length time.Duration) (*soakPlan, error) {
	if length > maxSoak {
		return nil, fmt.Errorf("a soak of %s is longer than %s, and would outlast its users' tokens", length, maxSoak)
	}
	plan, rolling, gap, whole := &soakPlan{seed: seed, length: length, users: 30}, soakNodes[:1], shortSoak/4, length > shortSoak
	if whole {
		plan.users, plan.office, rolling, gap = 120, officePeople, soakNodes, soakGap
	}
	count := max(4, int(length/gap))
	random := rand.New(rand.NewPCG(seed, 4))
	var deck []int
	for i, rollback := 0, count/2-1; i < count; i++ {
		var f soakFault
		switch {
		case i == rollback:
			f = soakFault{name: "rollback to " + lastRelease, undo: rollingSteps(rolling, lastRelease)}
		case i == rollback+1:
			f = soakFault{name: "upgrade from " + lastRelease, begin: rollingSteps(rolling, "new")}
		case whole && (i == rollback-1 || i == count-1):
			f = soakFault{name: "power cut", begin: "blackout", undo: "start n3 n1 n2"}
		default:
			if len(deck) == 0 {
				deck = random.Perm(len(soakFaults))
			}
			spared := map[bool]string{true: "n1", false: "n3"}[i < rollback]
			f, deck = soakFaults[deck[0]].aimed(random, spared, gap), deck[1:]
		}
		round, err := f.round(gap*time.Duration(i) + 2*time.Second)
		if err != nil {
			return nil, err
		}
		plan.rounds = append(plan.rounds, round)
	}
	return plan, nil
}

// rollingSteps pauses between the nodes, so that the logins which had to wait are done.
func rollingSteps(nodes []string, program string) string {
	var steps []string
	for _, n := range nodes {
		steps = append(steps, fmt.Sprintf("stop %[1]s; program %[1]s %[2]s; start %[1]s", n, program))
	}
	return strings.Join(steps, "; traffic 1m; ")
}

// aimed returns the fault with a victim and a length.
func (f soakFault) aimed(random *rand.Rand, spared string, gap time.Duration) soakFault {
	nodes := slices.Clone(soakNodes)
	random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	if f.restarts && nodes[0] == spared {
		nodes = nodes[1:]
	}
	length := between(random, time.Second, gap/4).Round(100 * time.Millisecond)
	fill := strings.NewReplacer("V", nodes[0], "O", nodes[1], "D", length.String())
	f.name, f.begin, f.undo = fmt.Sprintf("%s at %s for %s", f.name, nodes[0], length), fill.Replace(f.begin), fill.Replace(f.undo)
	return f
}

func (f soakFault) round(due time.Duration) (r soakRound, err error) {
	r.name, r.due = f.name, due
	if r.begin, err = parseSteps(f.begin); err == nil {
		r.undo, err = parseSteps(f.undo)
	}
	return r, err
}

func parseSteps(text string) (steps []step, err error) {
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ';' }) {
		st, err := parseStep(strings.Fields(line))
		if err != nil {
			return nil, err
		}
		steps = append(steps, st)
	}
	return steps, nil
}

func TestSoakPlanHasEveryFaultAndSparesANode(t *testing.T) {
	for seed := range uint64(20) {
		plan, err := newSoakPlan(seed, 90*time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range append(slices.Clone(soakFaults), soakFault{name: "power cut"}, soakFault{name: "upgrade"}) {
			if !slices.ContainsFunc(plan.rounds, func(r soakRound) bool { return strings.HasPrefix(r.name, f.name) }) {
				t.Errorf("seed %d has no %s", seed, f.name)
			}
		}
		for _, r := range plan.rounds {
			for _, st := range r.undo {
				early, late := r.due < 39*time.Minute, r.due > 45*time.Minute && r.due < 87*time.Minute
				if st.verb == "start" && (early && slices.Contains(st.names, "n1") || late && slices.Contains(st.names, "n3")) {
					t.Errorf("seed %d: %s restarts the spared node after %s", seed, r.name, r.due)
				}
			}
		}
	}
}
