package main

import (
	"context"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/alecthomas/kong"

	"rollcall/cmd/cli"
	"rollcall/test/nodetest"
)

// execute runs a command line in this process, which saves the CPU time that the program takes to start. out
// gets only what the command prints to a writer that can be replaced. For anything else, run the program: see node.
func execute(ctx context.Context, out io.Writer, args ...string) error {
	return executeWithInput(ctx, "", out, args...)
}

func executeWithInput(ctx context.Context, input string, out io.Writer, args ...string) error {
	k, err := kong.Must(commandsFor(args), cli.FlagTypes()).Parse(args)
	if err != nil {
		return err
	}
	k.Stdout, k.Stderr = out, out
	return run(ctx, k, strings.NewReader(input), out, out)
}

// tool runs a command with execute, and returns its output. The command must succeed.
func tool(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	if err := execute(t.Context(), &out, args...); err != nil {
		t.Fatalf("%s: %v\n%s", args, err, &out)
	}
	return out.String()
}

// watching runs the watch command until stop is called or the test ends, and returns its output.
func watching(t *testing.T, args ...string) (out *nodetest.Log, stop func() error) {
	ctx, cancel := context.WithCancel(t.Context())
	out, done := nodetest.NewLog(t), make(chan error, 1)
	go func() { done <- execute(ctx, out, append([]string{"watch"}, args...)...) }()
	stop = sync.OnceValue(func() error { cancel(); return <-done })
	t.Cleanup(func() { _ = stop() })
	return out, stop
}
