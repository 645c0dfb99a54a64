package main

import (
	"fmt"
	"slices"

	"github.com/alecthomas/kong"

	loadtest "rollcall/cmd/loadtest/cli"
	"rollcall/cmd/manual"
	"rollcall/cmd/serve"
)

// Completion is the command that prints a shell's completion.
type Completion struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
}

// Run prints the script.
func (c *Completion) Run() error {
	_, err := fmt.Print(manual.Script(c.Shell))
	return err
}

// Man is the command that prints the man page.
type Man struct{}

// Run prints the page.
func (Man) Run() error {
	_, err := fmt.Print(manual.Page(allCommands(), serve.Build().Version))
	return err
}

// allCommands are the program's, with those of the load tester in their place.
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

// runUnparsed carries out the commands that read their arguments themselves, and
// reports whether args were one.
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
