package main

import (
	"context"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"rollcall/cmd/internal/flagtypes"
)

// parseCommand parses a command line into c. It tells kong only of the command that args[0] names, because a parser of
// all commands takes 20 ms to build.
func parseCommand(c *commands, args ...string) (*kong.Context, error) {
	command := reflect.ValueOf(c).Elem().FieldByNameFunc(func(name string) bool { return strings.EqualFold(name, args[0]) })
	return kong.Must(&struct{}{}, flagtypes.Option(), kong.DynamicCommand(args[0], "", "", command.Addr().Interface())).Parse(args)
}

// execute runs a command line in this process, which saves the 50 ms of CPU time that the program takes to start. out
// gets only what the command prints to a writer that can be replaced. For anything else, run the program: see node.
func execute(ctx context.Context, out io.Writer, args ...string) error {
	var c commands
	k, err := parseCommand(&c, args...)
	if err != nil {
		return err
	}
	switch command := k.Selected().Target.Addr().Interface().(type) {
	case *Explain:
		return command.run(ctx, out, time.Now())
	case interface {
		run(ctx context.Context, out io.Writer) error
	}:
		return command.run(ctx, out)
	case interface {
		run(ctx context.Context, stdout, stderr io.Writer) error
	}:
		return command.run(ctx, out, out)
	}
	c.Connections.out, c.Disconnect.Filter.out, c.Delivery.out, c.Devices.out, c.Revoke.out = out, out, out, out, out
	c.Keys.Create.out, c.Keys.List.out, c.Keys.Revoke.out = out, out, out
	d := &c.Directory
	d.On.out, d.Off.out, d.Status.out, d.Import.out, d.Export.out, d.Show.out, d.Remove.out, d.Sync.out = out, out, out, out, out, out, out, out
	k.Stdout, k.Stderr = out, out
	k.BindTo(ctx, (*context.Context)(nil))
	return k.Run()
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
