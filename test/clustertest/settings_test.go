package clustertest

import (
	"flag"
	"time"
)

var (
	runShort   = flag.Bool("clustertest.short", false, "run the scenarios marked as short, with real processes")
	runFull    = flag.Bool("clustertest.full", false, "run every scenario, with real processes")
	nearOnly   = flag.Bool("clustertest.loopback", false, "use loopback addresses even where namespaces can be made")
	tableTo    = flag.String("clustertest.table", "", "file to which the table of figures is written")
	logsTo     = flag.String("clustertest.logs", "", "directory in which the nodes' logs are kept")
	program    = flag.String("clustertest.node", "", "program to run instead of one built from cmd/node")
	releasesIn = flag.String("clustertest.releases", "", "directory that tools/buildrelease has filled: run the tests with earlier releases")
	clocked    = flag.String("clustertest.clocked", "", "the same for nodes whose clocks are set; see settable")

	anybodyFor     = flag.Duration("clustertest.for", 0, "play anybody's calls, or who sees what, with one seed after the other for so long")
	anybodySeed    = flag.Uint64("clustertest.seed", 0, "the first of these seeds")
	anybodyPlan    = flag.String("clustertest.plan", "", "file with calls that are to be made again instead")
	anybodyWithout = flag.String("clustertest.without", "", "leave out calls that match this regular expression")

	orderSeeds    = flag.Int("clustertest.seeds", 0, "run the test of the order of writes with so many seeds, from -clustertest.seed on")
	orderParallel = flag.Int("clustertest.parallel", 3, "how many of these seeds run at the same time")

	soakFor = flag.Duration("clustertest.soak", 0, "run the soak for so long, with -clustertest.seed, instead of its short form")
)

// Bounds of waits that are no measurement of their own.
const (
	maxWait     = 30 * time.Second       // for a node to be ready, a client to connect, a list to agree
	pollEvery   = 100 * time.Millisecond // of conditions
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

// usual is how late a watcher may be without anything being wrong: the policy
// holds changes back for up to two seconds.
const usual = 2500 * time.Millisecond
