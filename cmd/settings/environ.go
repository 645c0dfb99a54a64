package settings

import (
	"cmp"
	"fmt"
	"regexp"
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
	for _, name := range all.Misspelled(environ) {
		warnings = append(warnings, fmt.Sprintf("%s is no setting and is ignored: did you mean %s?", name, all.meant(name)))
	}
	return warnings
}

// Misspelled lists the variables whose names are nearly a setting's.
func (all Settings) Misspelled(environ []string) (names []string) {
	for _, line := range environ {
		name, _, _ := strings.Cut(line, "=")
		if meant := all.meant(name); meant != "" && meant != name {
			names = append(names, name)
		}
	}
	return names
}

// ofKubernetes matches the variables that Kubernetes sets for a service.
var ofKubernetes = regexp.MustCompile(`_(SERVICE_HOST|PORT)(_|$)`)

// meant is the variable of the setting that a name stands for, or "".
func (all Settings) meant(name string) string {
	rest, ours := strings.CutPrefix(strings.ToUpper(strings.TrimPrefix(strings.Trim(name, " \t\ufeff"), "export ")), prefix)
	if !ours || slices.Contains(ofCommands, name) || ofKubernetes.MatchString(name) {
		return ""
	}
	var known []string
	for _, s := range all {
		known = append(known, s.Name)
	}
	rest = normal(rest)
	if setting := cmp.Or(nearest(rest, known), respelled(rest, known), contained(rest, known)); setting != "" {
		return variable(setting)
	}
	return ""
}
