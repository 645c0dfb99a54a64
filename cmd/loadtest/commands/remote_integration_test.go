//go:build integration

package commands

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"rollcall/load/report"
	"rollcall/test/testkit"
)

func TestPagesOnARunningNode(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n, file := stand(t), scenarioFile(t, strings.NewReplacer("calendars: 0.05", "pages: 0.5", ", sse: 0.2", "").Replace(small))
	for want, flags := range map[string][]string{
		"give --admin":     nil,
		"::1 cannot reach": {"--admin", n.Admin, "--sources", "::1"},
	} {
		if _, err := loadtest(t, n.args("run", file, flags...)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for range 2 { // the second run finds the people of the first
		if out, err := loadtest(t, n.args("run", file, "--admin", n.Admin, "--report=")...); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
}

func TestTwoPartsMergeIntoOneReport(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n, dir := stand(t), t.TempDir()
	file := scenarioFile(t, strings.NewReplacer("30s", "3s", "calendars: 0.05, ", "", "[lost == 0, ", "[").Replace(small))
	for lead := 3 * time.Second; ; lead *= 3 { // a busy machine needs longer for the logins
		start := time.Now().Add(lead).Format(time.RFC3339Nano)
		var errs [2]error
		var parts sync.WaitGroup
		for i := range errs {
			parts.Go(func() {
				_, errs[i] = loadtest(t, n.args("run", file, "--part", fmt.Sprint(i+1, "/2"), "--start-at", start, "--report", dir+"/{scenario}")...)
			})
		}
		parts.Wait()
		if err := errors.Join(errs[:]...); err == nil || !strings.Contains(err.Error(), "--start-at") {
			testkit.Must(t, err)
			break
		}
	}
	out, err := loadtest(t, "merge", dir, "--report", dir+"/all")
	testkit.Must(t, err)
	o, err := report.Read(dir + "/all.json")
	testkit.Must(t, err)
	if timed := float64(o.Latencies["received"].Count); o.Values["connected"] != 20 || timed == 0 || o.Values["delivered"] <= timed {
		t.Errorf("%g deliveries were timed, and those between the parts are to come on top:\n%s", timed, out)
	}
}
