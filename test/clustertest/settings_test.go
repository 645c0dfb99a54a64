package clustertest

import (
	"flag"
	"fmt"
	"strings"
	"time"
)

var (
	nearOnly = flag.Bool("clustertest.loopback", false, "use loopback addresses even where namespaces can be made")
	tableTo  = flag.String("clustertest.table", "", "file to which the table of figures is written")
	logsTo   = flag.String("clustertest.logs", "", "directory in which the nodes' logs are kept")
	program  = flag.String("clustertest.node", "", "program to run instead of one built from cmd/node")
	clocked  = flag.String("clustertest.clocked", "", "the same for nodes whose clocks are set; see settable")

	anybodyFor     = flag.Duration("clustertest.for", 0, "play anybody's calls, or who sees what, with one seed after the other for so long; in the long tier the calls take 10m")
	anybodySeed    = flag.Uint64("clustertest.seed", 0, "the first of these seeds")
	anybodyPlan    = flag.String("clustertest.plan", "", "file with calls that are to be made again instead")
	anybodyWithout = flag.String("clustertest.without", "", "leave out calls that match this regular expression")

	orderSeeds    = flag.Int("clustertest.seeds", 0, "run the test of the order of writes with so many seeds, from -clustertest.seed on")
	orderParallel = flag.Int("clustertest.parallel", 3, "how many of these seeds run at the same time")

	soakFor = flag.Duration("clustertest.soak", 0, "run the soak for so long, with -clustertest.seed; in the long tier 90m")
)

// The tiers, of which the build tags choose one.
const (
	ordinaryTier = iota
	integrationTier
	longTier
)

// orInLongTier returns the value of a flag. In the long tier it returns long instead, unless the flag was given.
func orInLongTier[T any](name string, value *T, long T) T {
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	if tier == longTier && !given {
		return long
	}
	return *value
}

// repeatCommand returns the command that runs a test again with the given flags, and with the same programs.
func repeatCommand(test string, flags ...string) string {
	if *program != "" {
		flags = append(flags, "-clustertest.node="+*program)
	}
	if *clocked != "" {
		flags = append(flags, "-clustertest.clocked="+*clocked)
	}
	return fmt.Sprintf("go test -tags integration -count=1 -timeout=0 -v -run '^%s$' ./test/clustertest %s", test, strings.Join(flags, " "))
}

// Bounds of waits that are no measurement of their own.
const (
	maxWait     = 30 * time.Second       // for a node to be ready, a client to connect, a list to agree
	pollEvery   = 100 * time.Millisecond // of retries and samples
	publishTime = time.Minute            // for one publish, with all its attempts
)

// How the simulated users behave.
const (
	watchesEach = 10
	publishGap  = 3 * time.Second // least time between two publishes of a user: above the policy's interval between changes
	publishVary = 4 * time.Second // added evenly
	kickWithin  = time.Second     // after a fault every user that is not still publishes within this
	overHTTP    = 12              // every so manieth user has no socket
	still       = 3               // every so manieth publishes nothing after the first fault
)

// usual is the lag that a watcher may have without a fault, because pacing holds changes back for up to two seconds.
const usual = 2500 * time.Millisecond
