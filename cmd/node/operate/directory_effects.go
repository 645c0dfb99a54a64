package operate

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"rollcall/cmd/cli"
	"rollcall/directory/csvfile"
	"rollcall/node/admin"
)

// effectHeadings has the kinds of effect in the order in which they are printed: the most important ones last, where a
// terminal shows them.
var effectHeadings = []struct{ kind, heading, at string }{
	{kind: csvfile.TeamAdded, heading: "New teams"},
	{kind: csvfile.TeamRenamed, heading: "Renamed teams"},
	{kind: csvfile.TeamRemoved, heading: "Removed teams"},
	{kind: csvfile.Added, heading: "Added"},
	{kind: csvfile.Updated, heading: "Updated"},
	{csvfile.AddedInactive, "Added as inactive, so neither shown nor let in", "leaving date"},
	{csvfile.KeptOut, "Still deactivated", "leaving date"},
	{csvfile.Stays, "No longer leaving", "would have been signed out at"},
	{csvfile.Leaves, "Signed out later", "at"},
	{kind: csvfile.Renamed, heading: "Renamed, with another user id from now on"},
	{csvfile.LetIn, "! Reactivated, and can sign in again", "until"},
	{kind: csvfile.Removed, heading: "Removed and signed out, because they are not in the file"},
	{csvfile.LockedOut, "Deactivated and signed out", "leaving date"},
	{kind: csvfile.Refused, heading: "! Refused, and left as they are"},
}

func drawEffects(w io.Writer, r *admin.ImportReport) {
	for _, h := range effectHeadings {
		effects := slices.DeleteFunc(slices.Clone(r.Effects), func(e csvfile.Effect) bool { return e.Kind != h.kind })
		switch {
		case len(effects) == 0:
		case h.kind == csvfile.Added || h.kind == csvfile.Updated: // the summary has their numbers
			cli.Line(w, "%s:", h.heading)
		default:
			cli.Line(w, "%s: %d", h.heading, len(effects))
		}
		for i := range effects {
			cli.Line(w, "- %s", describeEffect(&effects[i], h.at))
		}
		if h.kind == csvfile.Updated && r.Unlisted > 0 {
			cli.Line(w, "Added or updated, and not listed here: %d more.", r.Unlisted)
		}
	}
}

// describeEffect returns a line about an effect. at holds the words before its time.
func describeEffect(e *csvfile.Effect, at string) string {
	parts := []string{e.Name}
	if e.Address != "" {
		parts[0] += " (" + e.Address + ")"
	}
	if e.Was != "" {
		parts = append(parts, "was "+e.Was)
	}
	if !e.At.IsZero() {
		parts = append(parts, at+" "+e.At.Format("2006-01-02 15:04 -07:00"))
	}
	if e.Kind == csvfile.Updated {
		for _, f := range e.Fields {
			parts = append(parts, fmt.Sprintf("%s %q to %q", f.Field, f.From, f.To))
		}
	}
	if e.Reason != "" {
		parts = append(parts, e.Reason)
	}
	return strings.Join(parts, ", ")
}

func refusedRows(r *admin.ImportReport) error {
	first := r.Effects[slices.IndexFunc(r.Effects, func(e csvfile.Effect) bool { return e.Kind == csvfile.Refused })]
	outcome := "the other rows were imported"
	if r.DryRun {
		outcome = "the other rows would be imported"
	}
	return fmt.Errorf("refused %s, and %s: %s: %s", cli.Quantity(r.Refused, "row"), outcome,
		cli.Plain(first.Name), first.Reason)
}
