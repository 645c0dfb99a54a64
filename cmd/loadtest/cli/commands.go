package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/alecthomas/kong"

	"rollcall/cmd/internal/flagtypes"
	"rollcall/cmd/serve"
)

// commands are the program's.
type commands struct {
	Smoke   Smoke       `cmd:"" help:"The scenario smoke: does it work at all? Ten seconds."`
	Run     Run         `cmd:"" help:"Carry out a scenario."`
	List    List        `cmd:"" help:"List the scenarios that come with the program."`
	Show    Show        `cmd:"" help:"Print a scenario's file, to make one of your own from."`
	Compare Compare     `cmd:"" help:"Compare two tests, or several runs of each."`
	Merge   Merge       `cmd:"" help:"Make one report of the parts of a test."`
	Clean   Clean       `cmd:"" help:"Remove what a test that was killed has left at nodes that run."`
	Table   Table       `cmd:"" help:"Print the medians of tests as a Markdown table."`
	Figures Figures     `cmd:"" help:"Measure what this machine does: the table of docs/performance.md, in 12 minutes."`
	Growth  Growth      `cmd:"" help:"Plot time and memory for a person, by connections and by stored people."`
	Sizing  sizingFlags `cmd:"" help:"Measure clusters of 1 to 9 nodes and fit the cost model of docs/sizing.md, in 12 minutes."`
	Issuer  Issuer      `cmd:"" help:"Serve as the issuer of tokens that the nodes of a cluster under test believe."`

	Floor Floor       `cmd:"" hidden:"" help:"Pass states on and do nothing else: what a test with --floor starts."`
	Serve serve.Flags `cmd:"" hidden:"" help:"Be a node: what a test without --target starts."`
}

// Exit codes besides 0.
const (
	exitFailed = 1 // an objective does not hold
	exitError  = 2 // there is no valid result
)

// errFailed says that an objective does not hold; that was told already.
var errFailed = errors.New("an objective does not hold")

// errInvalid says that the figures say nothing of the nodes; why was told already.
var errInvalid = errors.New("the test is not valid")

// Command is the first argument by which another program is the load tester.
const Command = "loadtest"

// prefix is what stands between the program and the load tester's own arguments.
func prefix() []string {
	if len(os.Args) > 1 && os.Args[1] == Command {
		return []string{Command}
	}
	return nil
}

// self is the command line that starts this load tester again.
func self() ([]string, error) {
	program, err := os.Executable()
	return append([]string{program}, prefix()...), err
}

// Parser reads the load tester's command line. name is what its help calls it.
func Parser(name string) *kong.Kong {
	return kong.Must(&commands{}, kong.Name(name), kong.UsageOnError(), flagtypes.Option(),
		kong.Description("Loads Rollcall with people who look real. Start with: "+name+" smoke"))
}

// Main carries out the process's command line. It returns only on success.
func Main(name string) {
	parser := Parser(name)
	k, err := parser.Parse(os.Args[1+len(prefix()):])
	parser.FatalIfErrorf(err)
	k.BindTo(serve.Signalled(), (*context.Context)(nil))
	k.BindTo(os.Stdout, (*io.Writer)(nil))
	switch err := k.Run(); {
	case errors.Is(err, errFailed):
		os.Exit(exitFailed)
	case err != nil:
		fmt.Fprintln(os.Stderr, name+":", err)
		os.Exit(exitError)
	}
}
