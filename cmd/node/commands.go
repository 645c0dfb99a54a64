package main

import (
	"fmt"
	"io"
	"reflect"
	"strings"
	"unicode"

	"github.com/alecthomas/kong"

	loadtest "rollcall/cmd/loadtest/commands"
	"rollcall/cmd/node/backups"
	"rollcall/cmd/node/operate"
	"rollcall/cmd/node/setup"
	"rollcall/cmd/node/use"
	"rollcall/cmd/serve"
)

// commands lists the program's commands for kong, in the order of the help. cmd/cli/help.go describes the tags.
type commands struct {
	Version serve.VersionFlag `help:"Print the version and exit."`

	Setup        setup.Command  `cmd:"" group:"Run" suggest:"init" help:"Set up this machine for your organisation." detail:"It asks for the address and the identity provider, tests a sign-in, and writes the configuration. A product whose backend signs its own tokens needs no provider. Flags answer its questions. A second run keeps your other settings." example:"setup" example:"setup --yes --address presence.example.com --https auto --issuer https://id.example.com/realms/staff --client-id rollcall --client-secret-file secret.txt" example:"setup --yes --address presence.example.com --https auto --provider own --tenant-claim org --origin https://app.example.com"`
	Serve        serve.Flags    `cmd:"" default:"withargs" group:"Run" suggest:"start" help:"Run a node. This is the default command." detail:"Each flag is also a key of the configuration file and a variable. Without --issuer, --token-key or --token-secret-file the node is in development mode." example:"serve" example:"serve --config /etc/rollcall/rollcall.yaml"`
	Config       operate.Config `cmd:"" group:"Run" help:"Check or show a node's settings." example:"config check"`
	Reload       operate.Reload `cmd:"" group:"Run" help:"Make a node read its configuration again." detail:"It does what SIGHUP does, and lists the changes that need a restart." example:"reload"`
	Connectors   use.Connector  `cmd:"" group:"Run" help:"Run the connectors for calendars and phones." example:"connectors run --config connectors.yaml" example:"connectors status"`
	Loadtest     struct{}       `cmd:"" group:"Run" help:"Load-test a node or a cluster with simulated users."` // see runUnparsed
	PrintVersion Version        `cmd:"" name:"version" group:"Run" help:"Print the version." example:"version"`
	Completion   Completion     `cmd:"" group:"Run" help:"Print a shell's completion." detail:"The packages install it. Otherwise load the output in the shell's start-up file." example:"completion bash"`
	Man          Man            `cmd:"" hidden:"" group:"Run" help:"Print the man page."`

	Health          operate.Health          `cmd:"" group:"Cluster" suggest:"status" help:"Judge the whole cluster." detail:"It also says whether a node may be taken down. The exit status is 0 for well, 1 for degraded, and 2 for down or no answer." example:"health" example:"health --wait 2m"`
	Ready           operate.Ready           `cmd:"" group:"Cluster" help:"Check that one node is ready." detail:"If it is not, the command prints the reason and fails." example:"ready --wait 30s"`
	Members         operate.Members         `cmd:"" group:"Cluster" help:"Show the members, as one of them sees them." example:"members --admin http://10.0.0.2:8081"`
	Shards          operate.Shards          `cmd:"" group:"Cluster" help:"Show which member has which shards." detail:"It also shows what is being handed over." example:"shards" example:"shards --of alice"`
	Top             operate.Top             `cmd:"" group:"Cluster" help:"Show the busiest users, tenants and applications." detail:"It covers the last minutes, and has a table of addresses too." example:"top" example:"top users --by publishes --minutes 15"`
	Invite          setup.Invite            `cmd:"" group:"Cluster" help:"Print the command with which another machine joins." detail:"Run it on a member. The invitation works once. The first one turns a single node into a cluster, which takes a restart." example:"invite" example:"invite --address 10.0.0.1 --valid 10m"`
	Join            setup.Join              `cmd:"" group:"Cluster" help:"Make this machine a member, with an invitation." detail:"It checks ports and clocks, fetches the cluster's secrets and settings, writes the configuration, and starts the packaged service." example:"join INVITATION" example:"join INVITATION --public-url https://n2.presence.example.com"`
	Drain           operate.Drain           `cmd:"" group:"Cluster" suggest:"stop" help:"Hand a node's work over to the others and stop it." example:"drain --if-safe"`
	Forget          operate.Forget          `cmd:"" group:"Cluster" help:"Drop a member that will not come back." detail:"It is removed from every node's list." example:"forget n3"`
	Certs           operate.Certs           `cmd:"" group:"Cluster" help:"Create the nodes' certificates and gossip keys." detail:"It creates a certificate authority too, if there is none." example:"certs --dir secrets --cluster prod n1 n2 n3"`
	RotateGossipKey operate.RotateGossipKey `cmd:"" group:"Cluster" help:"Replace the gossip key of a running cluster." detail:"Each run takes one step and says what to do next." example:"rotate-gossip-key --dir secrets"`
	Diagnose        operate.Diagnose        `cmd:"" group:"Cluster" help:"Write an archive for a bug report." detail:"It has the state of all nodes, without people's data." example:"diagnose --output report.tar.gz"`

	Directory operate.Directory `cmd:"" group:"People" help:"Turn on, fill and inspect the directory of people." example:"directory on" example:"directory import people.csv"`
	Policy    operate.Policy    `cmd:"" group:"People" help:"Show or change who is shown to whom, and when." example:"policy show"`
	Keys      operate.Keys      `cmd:"" group:"People" help:"Create, list and revoke API keys." detail:"A key is a fixed secret for a script, a display or SCIM." example:"keys create reception --scope wall"`
	Revoke    operate.Revoke    `cmd:"" group:"People" help:"Refuse a user's or an application's tokens." detail:"It holds on all nodes. The command also lists and lifts revocations." example:"revoke alice --issued-before now" example:"revoke --list"`
	Explain   use.Explain       `cmd:"" group:"People" help:"Explain a user's presence, now or at a past time." example:"explain alice" example:"explain alice --at 10:02 --viewer bob"`
	Calendar  use.Calendar      `cmd:"" group:"People" help:"Show how a calendar file counts for presence." example:"calendar show work.ics"`

	Backup  backups.Backup  `cmd:"" group:"Data" help:"Back up the whole cluster, or verify a backup." example:"backup -o monday.backup" example:"backup --dir /var/backups/rollcall --keep 14"`
	Restore backups.Restore `cmd:"" group:"Data" help:"Make a new data directory from backups." example:"restore --data /var/lib/rollcall/data monday.backup"`
	Check   backups.Check   `cmd:"" group:"Data" help:"Verify a data directory or running nodes' stores." example:"check --data /var/lib/rollcall/data"`
	Erase   operate.Erase   `cmd:"" group:"Data" help:"Delete users' data and history on all nodes." example:"erase alice"`
	Purge   operate.Purge   `cmd:"" group:"Data" help:"Remove what was erased from all nodes' disks." detail:"Each node rewrites its store, which takes from seconds to minutes. The nodes keep serving meanwhile." example:"purge"`

	Token       use.Token           `cmd:"" group:"Clients" help:"Get a development token, sign one, or explain any token." detail:"Only a node in development mode gives tokens." example:"token --user alice"`
	Publish     use.Publish         `cmd:"" group:"Clients" help:"Publish a user's state, note or calendar." example:"publish --user alice --availability Busy --activity InACall"`
	Watch       use.Watch           `cmd:"" group:"Clients" help:"Watch users in a live table." detail:"If the output is not a terminal, it prints a line for each change." example:"watch --user bob alice carol"`
	Agent       use.Agent           `cmd:"" group:"Clients" help:"Set your presence from this computer." detail:"It reports active, idle, locked, asleep and, if you opt in, in a call." example:"agent login presence.example.com" example:"agent install"`
	Connections operate.Connections `cmd:"" group:"Clients" help:"List the connections of all nodes." example:"connections alice"`
	Disconnect  operate.Disconnect  `cmd:"" group:"Clients" help:"Close a user's or an application's connections." detail:"--id closes a single one." example:"disconnect alice --reconnect"`
	Devices     operate.Devices     `cmd:"" group:"Clients" help:"Show what a user's devices were last sent." detail:"It also shows the states that are still queued." example:"devices bob --about alice"`
	Delivery    operate.Delivery    `cmd:"" group:"Clients" help:"Show who has acknowledged a user's change." detail:"It also shows which devices lag, and which do not receive the change." example:"delivery alice"`
}

// commandsFor returns a pointer to a struct with those fields of commands that are needed to parse args. Kong takes
// longer to read the tags of all commands than most commands take to run.
func commandsFor(args []string) any {
	all := reflect.TypeFor[commands]()
	version, _ := all.FieldByName("Version")
	if len(args) == 1 && args[0] == "--version" {
		return reflect.New(reflect.StructOf([]reflect.StructField{version})).Interface()
	}
	for field := range all.Fields() {
		if _, isCommand := field.Tag.Lookup("cmd"); isCommand && len(args) > 0 && args[0] == commandName(field) {
			return reflect.New(reflect.StructOf([]reflect.StructField{version, field})).Interface()
		}
	}
	// The overview and the suggestions for a mistyped command need all of them.
	return &commands{}
}

// commandName returns the name that kong gives to a field of commands.
func commandName(field reflect.StructField) string {
	if name := field.Tag.Get("name"); name != "" {
		return name
	}
	var name strings.Builder
	for i, letter := range field.Name {
		if i > 0 && unicode.IsUpper(letter) {
			name.WriteByte('-')
		}
		name.WriteRune(unicode.ToLower(letter))
	}
	return name.String()
}

// Completion is the command that prints a shell's completion.
type Completion struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
}

func (c *Completion) Run() error {
	_, err := fmt.Print(completionScript(c.Shell))
	return err
}

// Version is the command that prints the version.
type Version struct{}

func (Version) Run(out io.Writer) error {
	_, err := fmt.Fprintln(out, serve.Build())
	return err
}

// Man is the command that prints the man page.
type Man struct{}

func (Man) Run() error {
	_, err := fmt.Print(manPage(allCommands(), serve.Build().Version))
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
