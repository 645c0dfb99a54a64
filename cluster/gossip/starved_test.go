//go:build integration

package gossip

import (
	"flag"
	"os"
	"os/exec"
	"testing"
	"time"
)

var starveFlag = flag.Duration("gossip.starve", 2*time.Second, "how long TestStarvedMembersComeBack takes the processor away")

// starve starts two busy loops per core, in other processes.
func starve(t testing.TB) {
	t.Helper()
	for range 2 {
		c := exec.Command(os.Args[0])
		c.Env = append(os.Environ(), spinVariable+"=1")
		in, err := c.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = in.Close()
			_ = c.Wait()
		})
	}
}

// With two busy loops for each core, the test reports how many live members are declared dead and checks that they
// return.
func TestStarvedMembersComeBack(t *testing.T) {
	for _, members := range []int{3, many} {
		all := startProcesses(t, members)
		var late time.Duration
		t.Run("busy", func(t *testing.T) {
			starve(t)
			late = lateness(*starveFlag)
		})
		names(t, all, ids(0, members))
		dead, suspicions := 0.0, 0.0
		for _, p := range all {
			d, s := p.ended(t)
			dead, suspicions = dead+d, suspicions+s
		}
		t.Logf("%d members, two busy loops per core for %v: %v suspicions, %v false deaths; timers were up to %v late",
			members, *starveFlag, suspicions, dead, late.Round(time.Millisecond))
	}
}

// lateness returns the worst delay of a 10 ms timer.
func lateness(within time.Duration) (worst time.Duration) {
	for end := time.Now().Add(within); time.Now().Before(end); {
		began := time.Now()
		time.Sleep(10 * time.Millisecond) // how long this takes is what is measured
		worst = max(worst, time.Since(began)-10*time.Millisecond)
	}
	return worst
}
