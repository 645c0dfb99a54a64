package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/alecthomas/kong"

	"rollcall/cmd/internal/display"
	"rollcall/cmd/internal/flagtypes"
	loadtest "rollcall/cmd/loadtest/cli"
	"rollcall/cmd/manual"
	"rollcall/cmd/node/internal/agentcmd"
	"rollcall/cmd/node/internal/calendar"
	"rollcall/cmd/node/internal/checkup"
	"rollcall/cmd/node/internal/connectorcmd"
	"rollcall/cmd/node/internal/policycmd"
	"rollcall/cmd/node/internal/purgecmd"
	"rollcall/cmd/node/internal/rotation"
	"rollcall/cmd/serve"
)

// commands lists the program's commands for kong. serve is the default.
type commands struct {
	Version serve.VersionFlag `help:"Print the version and exit."`

	Serve serve.Flags `cmd:"" default:"withargs" help:"Run a node. This is what the program does without a command."`
	Token Token       `cmd:"" help:"Print an access token from a node in development mode; token explain shows why a node accepts or refuses one."`

	Explain Explain          `cmd:"" help:"Explain a user's presence, now or at a past time."`
	Erase   Erase            `cmd:"" help:"Delete users' stored data and history on all nodes."`
	Purge   purgecmd.Command `cmd:"" help:"Remove what was erased from the disks of all nodes, while they keep serving."`

	Publish Publish `cmd:"" help:"Publish a user's state, note or calendar."`
	Watch   Watch   `cmd:"" help:"Watch users in a live table, or as lines if the output is not a terminal."`

	Agent agentcmd.Command `cmd:"" help:"Set your presence from this computer: active, idle, locked, asleep and, if you opt in, in a call."`

	Health checkup.Health `cmd:"" help:"Judge the whole cluster, and say whether a node may be taken down. The exit status is 0 for well, 1 for degraded, and 2 for down or no answer."`

	Ready   Ready   `cmd:"" help:"Check that a node is ready; if not, print the reason and fail."`
	Members Members `cmd:"" help:"Show the members of a cluster, as one of them sees it."`
	Shards  Shards  `cmd:"" help:"Show which member has how many shards, and what is being handed over."`
	Drain   Drain   `cmd:"" help:"Hand a node's users and clients over to the others and stop it."`
	Forget  Forget  `cmd:"" help:"Drop a member that will not come back from every node's list."`

	Top         Top         `cmd:"" help:"Show the busiest users, tenants, applications and addresses of the last minutes."`
	Diagnose    Diagnose    `cmd:"" help:"Write an archive of all nodes' state for a bug report, without people's data."`
	Delivery    Delivery    `cmd:"" help:"Show which devices have acknowledged a user's change, which lag, and which do not receive it."`
	Devices     Devices     `cmd:"" help:"Show the states last sent to a user's devices, and those still queued."`
	Connections Connections `cmd:"" help:"List the connections of all nodes."`
	Disconnect  Disconnect  `cmd:"" help:"Close one connection, or those of a user or an application."`
	Revoke      Revoke      `cmd:"" help:"Refuse a user's or an application's tokens on all nodes; list or lift such revocations."`

	Directory Directory         `cmd:"" help:"Turn on, fill and inspect a tenant's directory of people and groups."`
	Policy    policycmd.Command `cmd:"" help:"Show or change a tenant's policy: who is shown to whom, and when."`
	Keys      Keys              `cmd:"" help:"Create, list and revoke API keys: fixed secrets for scripts, displays and SCIM."`

	Calendar   calendar.Command     `cmd:"" help:"Show how the events of a calendar file count for presence."`
	Connectors connectorcmd.Command `cmd:"" help:"Run the connectors that read calendars and phones, or show their status."`

	Config Config `cmd:"" help:"Check or show a node's settings."`
	Reload Reload `cmd:"" help:"Make a node reload its configuration, as SIGHUP does, and list the changes that need a restart."`

	Backup  Backup  `cmd:"" help:"Back up a node or a whole cluster; backup verify checks a backup without restoring it."`
	Restore Restore `cmd:"" help:"Make a new data directory from backups."`
	Check   Check   `cmd:"" help:"Verify a data directory or the stores of running nodes."`

	Certs           Certs            `cmd:"" help:"Create nodes' certificates and gossip keys, and a certificate authority if there is none."`
	RotateGossipKey rotation.Command `cmd:"" help:"Replace the gossip key of a running cluster. Each run takes one step and says what to do next."`

	Loadtest   struct{}   `cmd:"" help:"Load-test a node or a cluster with simulated users."` // see runUnparsed
	Completion Completion `cmd:"" help:"Print a shell's completion for rollcall."`
	Man        Man        `cmd:"" hidden:"" help:"Print the man page."`
}

func newParser(c *commands) *kong.Kong {
	return kong.Must(c, flagtypes.Option(), kong.Name(serve.Program()),
		kong.Description("Rollcall, a presence service. Without arguments: a node for development on this machine."))
}

func main() {
	if runUnparsed(os.Args[1:]) {
		return
	}
	parser := newParser(&commands{})
	k, err := parser.Parse(helpAsFlag(os.Args[1:]))
	if err != nil && len(os.Args) > 3 && slices.Equal(os.Args[1:3], checkCommand) {
		err = withOtherMistakes(err, os.Args[3:])
	}
	if err != nil && serve.LogUnparsed(os.Args[1:], err) {
		parser.Stderr = io.Discard
	}
	parser.FatalIfErrorf(err)
	k.BindTo(serve.Signalled(), (*context.Context)(nil))
	if err := k.Run(); err != nil {
		if status, ok := errors.AsType[checkup.Status](err); ok {
			os.Exit(int(status))
		}
		if !errors.Is(err, serve.ErrLogged) {
			fmt.Fprintln(os.Stderr, serve.Program()+":", display.PlainLines(err.Error()))
		}
		os.Exit(1)
	}
}

// Completion is the command that prints a shell's completion.
type Completion struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
}

func (c *Completion) Run() error {
	_, err := fmt.Print(manual.Script(c.Shell))
	return err
}

// Man is the command that prints the man page.
type Man struct{}

func (Man) Run() error {
	_, err := fmt.Print(manual.Page(allCommands(), serve.Build().Version))
	return err
}

// allCommands returns the command tree, including the load tester's subcommands.
func allCommands() *kong.Node {
	root := kong.Must(&commands{}).Model.Node
	for _, command := range root.Children {
		if command.Name == loadtest.Command {
			command.Children = loadtest.Parser(command.Name).Model.Children
		}
	}
	return root
}

// helpAsFlag turns "help COMMAND" into "COMMAND --help".
func helpAsFlag(args []string) []string {
	if len(args) == 0 || args[0] != "help" {
		return args
	}
	return append(slices.Clone(args[1:]), "--help")
}

// runUnparsed runs the commands that parse their own arguments, and reports whether args named one of them.
func runUnparsed(args []string) bool {
	if len(args) == 0 {
		return false
	}
	switch args[0] {
	case loadtest.Command:
		loadtest.Main(serve.Program() + " " + loadtest.Command)
	case manual.Request:
		for _, word := range manual.Complete(allCommands(), args[1:]) {
			fmt.Println(word)
		}
	default:
		return false
	}
	return true
}
