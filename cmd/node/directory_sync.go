package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"

	"rollcall/cmd/internal/display"
	"rollcall/internal/ldapsync"
)

// DirectorySync holds the flags of the directory sync command.
type DirectorySync struct {
	Inquiry       `embed:""`
	DryRun        bool `help:"Show what would change, and change nothing."`
	RemoveMissing bool `help:"Delete the people and groups that LDAP no longer lists, however many. The people stay signed out."`
}

// Run makes the node read its LDAP server now.
func (c *DirectorySync) Run(ctx context.Context) error {
	if c.Tenant != nil {
		return errors.New("--tenant does not apply: the node's setting ldap-tenant names the tenant")
	}
	ctx, cancel := context.WithTimeout(ctx, directoryTimeout)
	defer cancel()
	options := parameters{"dryRun": new(strconv.FormatBool(c.DryRun)), "removeMissing": new(strconv.FormatBool(c.RemoveMissing))}
	var report ldapsync.Report
	if err := c.Send(ctx, http.MethodPost, c.path("directory/sync", options), nil, &report); err != nil {
		return err
	}
	return printReport(&c.Inquiry, &report, c.draw)
}

func (c *DirectorySync) draw(w io.Writer, r *ldapsync.Report) {
	display.Line(w, "LDAP lists %s and %s.", display.People(r.People), display.Quantity(r.Groups, "group"))
	display.Line(w, "People: %d added, %d updated, %d deleted. Memberships: %d added, %d removed.", r.Added, r.Updated, r.Deleted, r.Joined, r.Left)
	drawReactivated(w, r.Reactivated)
	for _, warning := range r.Warnings {
		display.Line(w, "Warning: %s", warning)
	}
	if more := r.Problems - len(r.Warnings); more > 0 {
		display.Line(w, "And %s.", display.Quantity(more, "more warning"))
	}
	switch {
	case r.HeldBack:
		display.Line(w, "Too many people or groups are missing (%s), so all were kept. If they have left, use --remove-missing.", display.People(r.Missing))
	case r.Missing > 0 && !c.RemoveMissing:
		display.Line(w, "No longer listed, and deactivated: %d. --remove-missing deletes their details.", r.Missing)
	case r.Missing > 0:
		display.Line(w, "The deleted people stay signed out until LDAP lists them again.")
	}
	if c.DryRun {
		display.Line(w, "This was a dry run: nothing has changed.")
	}
}
