package settings

import (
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
			if text, ok := strings.CutPrefix(line, name+"="); ok && strings.TrimSpace(text) != "" {
				entries[f.Name] = entry{source: name, texts: items(f, strings.TrimSpace(text))}
			}
		}
	}
	return entries
}

// Typos has a sentence for each variable whose name is nearly a setting's. Unknown variables are
// never an error: Kubernetes sets ROLLCALL_PORT and others for a service of that name.
func (all Settings) Typos(environ []string) (warnings []string) {
	var known []string
	for _, s := range all {
		known = append(known, s.Name)
	}
	for _, line := range environ {
		name, _, _ := strings.Cut(line, "=")
		rest, ours := strings.CutPrefix(strings.ToUpper(name), prefix)
		if !ours || slices.Contains(ofCommands, name) {
			continue
		}
		if meant := nearest(normal(rest), known); meant != "" && variable(meant) != name {
			warnings = append(warnings, fmt.Sprintf("%s is no setting and is ignored: did you mean %s?", name, variable(meant)))
		}
	}
	return warnings
}
