package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"rollcall/test/nodetest"
	"rollcall/test/testkit"
)

// Every command pays for the initialisers of all packages. lazy.Regexp and sync.OnceValue put such work off.
func TestInitialisersAllocateLittle(t *testing.T) {
	testkit.Slow(t)
	const (
		maxPackage = 256 << 10
		maxTotal   = 2560 << 10 // with the parser, it must stay below the 4 MiB at which the collector first runs
	)
	c := nodetest.Command(t, "--version")
	c.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := c.CombinedOutput()
	testkit.Must(t, err)
	total := 0
	for line := range strings.Lines(string(trace)) {
		var name, start, clock string
		var bytes int
		if _, err := fmt.Sscanf(line, "init %s %s ms, %s ms clock, %d bytes", &name, &start, &clock, &bytes); err != nil {
			continue
		}
		total += bytes
		if bytes > maxPackage {
			t.Errorf("%s allocates %d bytes at the start, want at most %d", name, bytes, maxPackage)
		}
	}
	if total == 0 || total > maxTotal {
		t.Errorf("the initialisers allocate %d bytes, want at most %d:\n%s", total, maxTotal, trace)
	}
}

// outcome returns what a parser makes of a command line, without running the command.
func outcome(parser *kong.Kong, args []string) string {
	var out strings.Builder
	parser.Stdout, parser.Stderr = &out, &out
	parser.Exit = func(status int) { fmt.Fprintln(&out, "exit", status) }
	_, err := parser.Parse(args)
	return fmt.Sprint(&out, err)
}

func TestOnlyTheNamedCommandIsRead(t *testing.T) {
	testkit.NoRace(t)
	all := newParser(&commands{})
	for _, command := range all.Model.Children {
		for _, flag := range []string{"--help", "--admn"} {
			args := []string{command.Name, flag}
			parser := newParser(commandsFor(args))
			if n := len(parser.Model.Children); n != 1 {
				t.Errorf("the parser for %s has %d commands", args, n)
			}
			if got, want := outcome(parser, args), outcome(all, args); got != want {
				t.Errorf("%s gives\n%s\nwant\n%s", args, got, want)
			}
		}
	}
	if n := len(newParser(commandsFor([]string{"--version"})).Model.Children); n != 0 {
		t.Errorf("the parser for --version has %d commands", n)
	}
}

// BenchmarkStart reports the CPU time of a process that reads no command, a small one, the largest one, and all of them.
func BenchmarkStart(b *testing.B) {
	program, err := nodetest.Program()
	testkit.Must(b, err)
	for _, line := range []string{"--version", "health --help", "serve --help", "--help"} {
		b.Run(line, func(b *testing.B) {
			var used time.Duration
			for b.Loop() {
				c := exec.CommandContext(b.Context(), program, strings.Fields(line)...)
				testkit.Must(b, c.Run())
				used += c.ProcessState.UserTime() + c.ProcessState.SystemTime()
			}
			b.ReportMetric(used.Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
}
