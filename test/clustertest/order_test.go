package clustertest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"rollcall/internal/testkit"
)

// TestClusterOrder looks for acknowledged writes that are undone. A seed is a new cluster and a few faults.
//
// Each fault has values of its own. Each value has one writer, which writes it a few times around the fault and
// then rests, because a later write would hide a stale copy that has won. At the end every value is read at
// every node. It must be the last acknowledged write, or an unanswered one that was sent after it.
//
// A seed fixes the faults and what the writers do, but not the timing of the processes.
func TestClusterOrder(t *testing.T) {
	seeds := wantedOrderSeeds()
	if len(seeds) == 0 {
		t.Skip("real processes run with -clustertest.short or -clustertest.seeds: make cluster-test-short, make order-test") //nolint:forbidigo // CI runs it in make cluster-test-short
	}
	removeLeftovers()
	net := newNetwork()
	t.Cleanup(func() {
		if err := net.close(); err != nil {
			t.Error(err)
		}
	})
	defer interruptible(net)()
	plans := make(chan *orderPlan, len(seeds))
	for _, seed := range seeds {
		plans <- feasiblePlan(t, seed)
	}
	close(plans)
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex
		total orderCounts
	)
	for range min(max(*orderParallel, 1), maxLanes) {
		lane := net.lane()
		wg.Go(func() {
			for plan := range plans {
				t.Run(fmt.Sprintf("seed=%d", plan.seed), func(t *testing.T) {
					counts := runOrderPlan(t, plan, lane)
					mu.Lock()
					defer mu.Unlock()
					total.add(counts)
				})
			}
		})
	}
	wg.Wait()
	progress("order: %d of %d seeds have run, %d failed %v: %s", total.seeds, len(seeds), len(total.failed), total.failed, total)
}

const (
	maxLanes    = 20
	orderTenant = "33333333-2222-4333-8444-888888888888"

	orderRest    = 2 * time.Second  // after the last fault, for stale copies to arrive
	convergeTime = 12 * time.Second // for all nodes to show a value; the docs promise 10 s after a partition
	holdDownWait = 90 * time.Second // for a node that is held down, which lasts a minute
	handBackTime = 4 * time.Second  // for shards to return to their owners
)

// shortOrderSeeds run with the scenarios. They have pauses, a paused join, a kill and a cut. None has skewed clocks,
// whose program takes minutes to build.
var shortOrderSeeds = []uint64{1, 25, 17}

func wantedOrderSeeds() (seeds []uint64) {
	if *orderSeeds == 0 && (*runShort || *runFull) {
		return shortOrderSeeds
	}
	for i := range uint64(max(*orderSeeds, 0)) {
		seeds = append(seeds, *anybodySeed+i)
	}
	return seeds
}

// feasiblePlan returns the plan of a seed, and builds the program that it needs before any cluster runs.
func feasiblePlan(t *testing.T, seed uint64) *orderPlan {
	plan := newOrderPlan(seed)
	if why := settable(); why != "" && len(plan.skews) > 0 {
		t.Run(fmt.Sprintf("skew-of-seed=%d", seed), func(t *testing.T) { testkit.LeaveOut(t, "%s", why) })
		plan.skews = nil
	}
	program := built
	if len(plan.skews) > 0 {
		program = builtClocked
	}
	if _, err := program(); err != nil {
		t.Fatal(err)
	}
	return plan
}

// orderRun is a plan while it is carried out.
type orderRun struct {
	ctx     context.Context // ends the writers
	plan    *orderPlan
	cluster *cluster
	random  *rand.Rand
	began   time.Time
	wg      sync.WaitGroup // of the writers
	writing sync.WaitGroup // of those that have steps left

	lastUser int
	writers  []*orderWriter
	faults   []faultRecord
	counts   orderCounts
	findings []orderFinding
}

func runOrderPlan(t *testing.T, plan *orderPlan, net *network) orderCounts {
	if !net.bridged && (plan.has(cutFault) || plan.has(pausedJoinFault)) {
		testkit.LeaveOut(t, "no network namespaces: %s", net.why)
	}
	c, err := newCluster(net, t.TempDir(), &script{stores: true, clock: len(plan.skews) > 0})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	r := &orderRun{ctx: ctx, plan: plan, cluster: c, random: rand.New(rand.NewPCG(plan.seed, 2)), began: time.Now()}
	err = r.run()
	cancel()
	r.wg.Wait()
	for _, w := range r.writers {
		w.close()
	}
	err = errors.Join(err, few(c.faults()), c.keepLogs(fmt.Sprintf("order-%d", plan.seed)), c.close())
	verdict := "ok"
	r.counts.seeds = 1
	if err != nil || len(r.findings) > 0 {
		verdict, r.counts.failed = "FAILED", []uint64{plan.seed}
		t.Error(r.report(err))
	}
	progress("seed %d: %s in %s: %s: %s", plan.seed, verdict, short(time.Since(r.began)), plan, r.counts)
	return r.counts
}

func (r *orderRun) run() error {
	if err := r.form(); err != nil {
		return err
	}
	if err := r.racePolicies(); err != nil {
		return err
	}
	for _, f := range r.plan.faults {
		if err := r.inflict(f); err != nil {
			return fmt.Errorf("%s: %w", f, err)
		}
	}
	r.writing.Wait()
	pause(r.ctx, orderRest)
	r.judge()
	return r.racePolicies()
}

func (r *orderRun) form() error {
	c := r.cluster
	c.name = fmt.Sprintf("order-%d", r.plan.seed)
	c.env = append(c.env, "ROLLCALL_FSYNC=false", "GOGC=400") // small heaps are collected often, which costs CPU
	var errs []error
	for name, ahead := range r.plan.skews {
		errs = append(errs, c.writeClock(name, ahead, 0))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if err := c.form(orderNodes); err != nil {
		return err
	}
	for _, n := range c.nodes {
		errs = append(errs, n.shows(r.plan.skews[n.name]))
	}
	return errors.Join(errs...)
}

// newUser returns a number that no user or tenant of this run has yet.
func (r *orderRun) newUser() int {
	r.lastUser++
	return int(r.plan.seed%(1<<20))<<20 + r.lastUser
}

// report describes a failed seed. Of similar findings it shows the first.
func (r *orderRun) report(err error) string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: %s\nto run it again: make order-test FIRST=%d SEEDS=1", r.plan.seed, r.plan, r.plan.seed)
	if *program != "" {
		b.WriteString(" NODE=" + *program)
	}
	if *clocked != "" {
		b.WriteString(" CLOCKED=" + *clocked)
	}
	if err != nil {
		fmt.Fprintf(&b, "\n%v", err)
	}
	similar := map[string][]orderFinding{}
	for _, f := range r.findings {
		similar[f.group] = append(similar[f.group], f)
	}
	for _, group := range sorted(similar) {
		fmt.Fprintf(&b, "\n%s (%d found): %s", group, len(similar[group]), similar[group][0].describe(r.began, r.faults))
	}
	return b.String()
}

// orderCounts says how much one or more seeds have done.
type orderCounts struct {
	seeds, values, acknowledged, unanswered, refused int
	wrong, tolerated                                 int // values
	races, failovers                                 int
	failed                                           []uint64 // seeds
}

func (c *orderCounts) add(o orderCounts) {
	c.seeds += o.seeds
	c.values += o.values
	c.acknowledged += o.acknowledged
	c.unanswered += o.unanswered
	c.refused += o.refused
	c.wrong += o.wrong
	c.tolerated += o.tolerated
	c.races += o.races
	c.failovers += o.failovers
	c.failed = append(c.failed, o.failed...)
	slices.Sort(c.failed)
}

func (c orderCounts) String() string {
	return fmt.Sprintf("%d values, %d wrong, %d ordered by skewed clocks across a cut; writes: %d acknowledged, %d unanswered, %d refused; "+
		"%d races with If-Match, %d with two winners in a failover",
		c.values, c.wrong, c.tolerated, c.acknowledged, c.unanswered, c.refused, c.races, c.failovers)
}
