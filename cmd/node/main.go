package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/alecthomas/kong"

	"rollcall/cmd/cli"
	loadtest "rollcall/cmd/loadtest/commands"
	"rollcall/cmd/node/adminapi"
	"rollcall/cmd/node/operate"

	"rollcall/cmd/serve"
)

// newParser takes a pointer to commands, or the result of commandsFor.
func newParser(c any) *kong.Kong {
	return kong.Must(c, append(cli.HelpOptions(), cli.FlagTypes(), adminapi.LocalNode(), kong.Name("rollcall"),
		kong.Description("Rollcall is a presence service. Without arguments it runs a development node."))...)
}

func main() {
	os.Args = append(os.Args[:1], helpAsFlag(os.Args[1:])...) // the load tester reads them there
	args := os.Args[1:]
	if runUnparsed(args) {
		return
	}
	parser := newParser(commandsFor(args))
	k, err := parser.Parse(args)
	if err != nil {
		cli.ExitOnUnknownCommand(parser, args)
		err = operate.WithOtherMistakes(err, args)
	}
	if err != nil && serve.LogUnparsed(args, err) {
		parser.Stderr = io.Discard
	}
	parser.FatalIfErrorf(err)
	if err := run(serve.Signalled(), k, os.Stdin, os.Stdout, os.Stderr); err != nil {
		if status, ok := errors.AsType[operate.HealthStatus](err); ok {
			os.Exit(int(status))
		}
		if !errors.Is(err, serve.ErrLogged) {
			fmt.Fprintln(os.Stderr, "rollcall:", cli.PlainLines(err.Error()))
		}
		os.Exit(1)
	}
}

// run runs the command that k has parsed. Its Run method may ask for any of the other arguments.
func run(ctx context.Context, k *kong.Context, stdin io.Reader, stdout io.Writer, stderr cli.Stderr) error {
	k.BindTo(ctx, (*context.Context)(nil))
	k.BindTo(stdin, (*io.Reader)(nil))
	k.BindTo(stdout, (*io.Writer)(nil))
	k.BindTo(stderr, (*cli.Stderr)(nil))
	return k.Run()
}

// helpAsFlag turns "help COMMAND" into "COMMAND --help".
func helpAsFlag(args []string) []string {
	if len(args) == 0 || args[0] != "help" {
		return args
	}
	return append(slices.DeleteFunc(slices.Clone(args), func(word string) bool { return word == "help" }), "--help")
}

// runUnparsed runs the commands that parse their own arguments, and reports whether args named one of them.
func runUnparsed(args []string) bool {
	if len(args) == 0 {
		return false
	}
	switch args[0] {
	case loadtest.Command:
		loadtest.Main("rollcall " + loadtest.Command)
	case completionRequest:
		for _, word := range complete(allCommands(), args[1:]) {
			fmt.Println(word)
		}
	default:
		return false
	}
	return true
}
