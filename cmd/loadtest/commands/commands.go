package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/alecthomas/kong"

	"rollcall/cmd/cli"
	"rollcall/cmd/serve"
)

// commands lists the load tester's commands for kong.
type commands struct {
	Smoke   Smoke       `cmd:"" help:"Run the ten-second smoke scenario, to see that everything works." example:"smoke"`
	Run     Run         `cmd:"" help:"Run a scenario." example:"run chaos --report results"`
	List    List        `cmd:"" help:"List the scenarios that come with the program." example:"list"`
	Show    Show        `cmd:"" help:"Print a scenario's file, as a template for your own." example:"show smoke"`
	Compare Compare     `cmd:"" help:"Compare two tests, or several runs of each." example:"compare before.json after.json"`
	Merge   Merge       `cmd:"" help:"Merge the parts of a test into one report." example:"merge part1.json part2.json"`
	Worker  workerFlags `cmd:"" help:"Play a part of a test that another machine has started with --workers." example:"worker load1.example.com:9401"`
	Clean   Clean       `cmd:"" help:"Remove the data that a killed test has left on running nodes." example:"clean smoke --target https://presence.example.com --token-command ./token.sh"`
	Table   Table       `cmd:"" help:"Print the medians of tests as a Markdown table." example:"table a.json b.json"`
	Figures Figures     `cmd:"" help:"Measure the table of docs/performance.md on this machine. Takes 12 minutes." example:"figures --runs 3"`
	Growth  Growth      `cmd:"" help:"Plot CPU time and memory against the number of connections and of stored users." example:"growth"`
	Sizing  sizingFlags `cmd:"" help:"List the machines that a scenario needs for a number of people. Takes half an hour on an idle machine." example:"sizing product --people 600000"`
	Issuer  Issuer      `cmd:"" help:"Run a token issuer for the nodes of a cluster under test." example:"issuer --listen 127.0.0.1:9000"`

	Floor Floor       `cmd:"" hidden:"" help:"Run the minimal fan-out server that --floor starts."`
	Serve serve.Flags `cmd:"" hidden:"" help:"Run a node, as a test without --target does."`
}

// Exit codes other than 0.
const (
	exitFailed = 1 // an objective was not met
	exitError  = 2 // there is no valid result
)

// errFailed is returned when an objective was not met. The verdict has already been printed.
var errFailed = errors.New("an objective does not hold")

// errInvalid is returned when the measurements are invalid as a measure of the nodes. The reason has already been
// printed.
var errInvalid = errors.New("the test is not valid")

// Command is the subcommand under which another program embeds the load tester.
const Command = "loadtest"

// prefix returns the arguments between the program name and the load tester's own: Command if it is embedded, otherwise
// none.
func prefix() []string {
	if len(os.Args) > 1 && os.Args[1] == Command {
		return []string{Command}
	}
	return nil
}

// self returns the command line that starts this load tester again.
func self() ([]string, error) {
	program, err := os.Executable()
	return append([]string{program}, prefix()...), err
}

// Parser returns the parser of the load tester's command line. name is the program name shown in the help.
func Parser(name string) *kong.Kong {
	return kong.Must(&commands{}, append(cli.HelpOptions(), kong.Name(name), kong.UsageOnError(), cli.FlagTypes(),
		kong.Description("Load-tests Rollcall with simulated users. Start with: "+name+" smoke"))...)
}

// Main runs the command in os.Args. It returns on success and exits the process otherwise.
func Main(name string) {
	parser := Parser(name)
	args := os.Args[1+len(prefix()):]
	k, err := parser.Parse(args)
	if err != nil {
		cli.ExitOnUnknownCommand(parser, args)
	}
	parser.FatalIfErrorf(err)
	signals := signalled
	if k.Command() == "serve" { // a node reloads on SIGHUP
		signals = serve.Signalled
	}
	k.BindTo(signals(), (*context.Context)(nil))
	k.BindTo(os.Stdout, (*io.Writer)(nil))
	switch err := k.Run(); {
	case errors.Is(err, errFailed):
		os.Exit(exitFailed)
	case err != nil:
		fmt.Fprintln(os.Stderr, name+":", plainError(err))
		os.Exit(exitError)
	}
}
