package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"rollcall/test/nodetest"
	"rollcall/test/testkit"
)

// The transcripts of these pages are one session with three nodes. That of setup is checked in its own package.
func TestManualShowsWhatTheCommandsPrint(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	one := joined(t, dir, "n1", "--name=n1", "--gossip-listen=127.0.0.1:0")
	settled(t, one, joined(t, dir, "n2", "--name=n2", "--join="+one.Gossip), joined(t, dir, "n3", "--name=n3", "--join="+one.Gossip))
	noon := fmt.Sprintf("TZ=Etc/GMT%+d", time.Now().UTC().Hour()-12) // around midnight, times have dates
	for _, page := range []string{"README.md", "docs/backup.md", "docs/monitoring.md", "docs/cluster.md"} {
		for _, step := range testkit.ReadTranscript(t, page) {
			args := strings.Fields(strings.TrimPrefix(strings.TrimPrefix(step.Command, "sudo "), "rollcall "))
			switch args[0] {
			case "publish":
				args = append(args, "--server="+one.URL)
			case "explain", "backup", "health", "drain":
				tool(t, "health", "--wait=1m", "--admin="+one.Admin)
			}
			command := nodetest.Command(t, args...)
			command.Dir, command.Env = dir, append(os.Environ(), noon, "ROLLCALL_ADMIN="+one.Admin)
			output, _ := command.CombinedOutput() // a failure shows in the output
			step.Check(t, string(output))
		}
	}
}
