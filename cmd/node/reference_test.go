package main

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"rollcall/cmd/cli"
	"rollcall/test/testkit"
)

var rewrite = flag.Bool("rewrite", false, "write the pages of settings and commands in docs/reference")

func TestReferenceOfSettings(t *testing.T) {
	var b strings.Builder
	b.WriteString("# Settings\n\nEach is a key of the [configuration file](../configuration.md#settings), a flag of `rollcall serve`, and a variable: " +
		"`public-url`, `--public-url`, `ROLLCALL_PUBLIC_URL`.\n")
	var headings []string
	groups := map[string][]*kong.Flag{}
	for _, f := range allCommands().DefaultCmd.Flags {
		heading := "General"
		if f.Group != nil {
			heading = strings.TrimSuffix(f.Group.Title, ":")
		}
		if groups[heading] = append(groups[heading], f); len(groups[heading]) == 1 {
			headings = append(headings, heading)
		}
	}
	for _, heading := range headings {
		fmt.Fprintf(&b, "\n## %s\n\n| setting | default | meaning |\n|---|---|---|\n", heading)
		for _, f := range groups[heading] {
			writeFlag(&b, f.Name, f)
		}
	}
	testkit.ReferencePage(t, "settings.md", b.String(), *rewrite)
}

func TestReferenceOfCommands(t *testing.T) {
	var b strings.Builder
	b.WriteString("# Commands\n\n`rollcall help COMMAND` prints the same.\n")
	root := allCommands()
	for _, command := range root.Children {
		writeManEntry(&b, "rollcall", command, root.DefaultCmd)
	}
	testkit.ReferencePage(t, "commands.md", b.String(), *rewrite)
}

func writeManEntry(b *strings.Builder, parent string, command, serve *kong.Node) {
	if command.Hidden {
		return
	}
	path := parent + " " + command.Name
	fmt.Fprintf(b, "\n## %s\n\n%s\n", path, testkit.Markdown(cli.Description(command)))
	if examples := cli.Examples(cli.Program(path), command); len(examples) > 0 {
		fmt.Fprintf(b, "\n```sh\n%s\n```\n", strings.Join(examples, "\n"))
	}
	flags := command.Flags
	if len(flags) >= len(serve.Flags) {
		b.WriteString("\nIt takes all [settings](settings.md) as flags.\n")
		flags = slices.DeleteFunc(slices.Clone(flags), func(f *kong.Flag) bool {
			return slices.ContainsFunc(serve.Flags, func(setting *kong.Flag) bool { return setting.Name == f.Name })
		})
	}
	if len(command.Positional)+len(flags) > 0 {
		b.WriteString("\n| argument or flag | default | meaning |\n|---|---|---|\n")
	}
	for _, argument := range command.Positional {
		fmt.Fprintf(b, "| `%s` | %s | %s |\n", argument.Summary(), testkit.Markdown(argument.Default), testkit.Markdown(argument.Help))
	}
	for _, f := range flags {
		writeFlag(b, "--"+f.Name, f)
	}
	for _, child := range command.Children {
		writeManEntry(b, path, child, serve)
	}
}

func writeFlag(b *strings.Builder, name string, f *kong.Flag) {
	if !f.Hidden {
		fmt.Fprintf(b, "| `%s` | %s | %s |\n", name, testkit.Markdown(f.Default), testkit.Markdown(kong.DefaultHelpValueFormatter(f.Value)))
	}
}
