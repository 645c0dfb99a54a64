package commands

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"rollcall/internal/files"
	"rollcall/load/identity"
	"rollcall/load/report"
	"rollcall/load/scenario"
)

// List is the command loadtest list, which has no flags.
type List struct{}

// Run prints a line for each scenario.
func (*List) Run(out io.Writer) error {
	for _, name := range scenario.Shipped() {
		s, err := scenario.Load(name)
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(out, "%-16s %4s  %s\n", s.Name, s.Duration, s.About); err != nil {
			return err
		}
	}
	return nil
}

// Show holds the flags of loadtest show.
type Show struct {
	Name string `arg:"" help:"Name of a scenario, as printed by list."`
}

// Run prints the scenario's file.
func (s *Show) Run(out io.Writer) error {
	if _, err := scenario.Load(s.Name); err != nil {
		return err
	}
	text, _ := scenario.Text(s.Name) // cannot fail: the scenario was loaded above
	_, err := out.Write(text)
	return err
}

// load reads a scenario from a file if name contains a dot or a slash. Otherwise it loads the shipped scenario.
func load(name string) (*scenario.Scenario, error) {
	if !strings.ContainsAny(name, "./"+string(filepath.Separator)) {
		return scenario.Load(name)
	}
	text, err := files.ReadText(name)
	if err != nil {
		return nil, err
	}
	return scenario.Parse(name, text)
}

// Table holds the flags of loadtest table.
type Table struct {
	Files []string `arg:"" help:"JSON files of tests. Those of one scenario become one row of medians."`
}

// Run prints the table.
func (t *Table) Run(out io.Writer) error {
	tests, err := readOutcomes(t.Files...)
	if err != nil {
		return err
	}
	return report.Table(out, tests)
}

// Issuer holds the flags of loadtest issuer.
type Issuer struct {
	Listen   string `default:"127.0.0.1:9400" help:"Address to listen on. Nodes take http issuers on loopback addresses only."`
	Key      string `default:"loadtest.key" help:"File with the signing key; made when it is missing. Whoever has it can be anybody."`
	Audience string `default:"api://rollcall-loadtest" help:"The nodes' --audience, for the commands that are printed."`
}

// Run serves until it is interrupted.
func (i *Issuer) Run(ctx context.Context, out io.Writer) error {
	key, err := identity.LoadKey(i.Key, true)
	if err != nil {
		return err
	}
	s, err := identity.ServeKey(i.Listen, key)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "nodes    rollcall serve --issuer %[1]s --audience %[2]s ...\nload     rollcall loadtest run NAME --target URL --issuer %[1]s --issuer-key %[3]s --audience %[2]s\n",
		s.URL, i.Audience, i.Key)
	if err == nil {
		<-ctx.Done()
	}
	if closing := s.Close(); err == nil {
		err = closing
	}
	return err
}
