package settings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

const prefix = "ROLLCALL_"

// ofCommands are variables of other commands than a node's.
var ofCommands = []string{"ROLLCALL_ADMIN", "ROLLCALL_ADMIN_TOKEN", "ROLLCALL_NODE", "ROLLCALL_TOKEN"}

func variable(flag string) string {
	return prefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// readEnviron takes the variables that are named after a flag. An empty one is not set: that is
// what a template leaves of a value which nobody gave.
func readEnviron(environ []string, flags []*kong.Flag) map[string]entry {
	entries := map[string]entry{}
	for _, f := range flags {
		name := variable(f.Name)
		for _, line := range environ {
			if text, ok := strings.CutPrefix(line, name+"="); ok {
				texts := items(f, strings.TrimSpace(text))
				entries[f.Name] = entry{source: name, texts: texts, blank: blank(texts)}
			}
		}
	}
	return entries
}

func blank(texts []string) bool { return strings.TrimSpace(strings.Join(texts, "")) == "" }

// Typos has a sentence for each variable whose name is nearly a setting's. Unknown variables are
// never an error: Kubernetes sets ROLLCALL_PORT and others for a service of that name.
func (all Settings) Typos(environ []string) (warnings []string) {
	var known []string
	for _, s := range all {
		known = append(known, s.Name)
	}
	for _, line := range environ {
		name, _, _ := strings.Cut(line, "=")
		rest, ours := strings.CutPrefix(strings.ToUpper(strings.TrimPrefix(strings.Trim(name, " \t\ufeff"), "export ")), prefix)
		if !ours || slices.Contains(ofCommands, name) {
			continue
		}
		if meant := cmp.Or(nearest(normal(rest), known), respelled(normal(rest), known)); meant != "" && variable(meant) != name {
			warnings = append(warnings, fmt.Sprintf("%s is no setting and is ignored: did you mean %s?", name, variable(meant)))
		}
	}
	return warnings
}
