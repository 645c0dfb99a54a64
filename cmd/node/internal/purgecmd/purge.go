// Package purgecmd is the command "rollcall purge". It owns the command's output and exit status. The nodes do the
// work, and it opens no data directory itself.
package purgecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"

	"rollcall/cmd/internal/display"
	"rollcall/cmd/node/internal/adminapi"
	"rollcall/internal/admin"
)

// Command holds the flags of the purge command.
type Command struct {
	adminapi.Client `embed:""`
	JSON            bool `name:"json" help:"Print the result as JSON, one value per line."`
}

// Run purges all nodes. It fails if any node may still have erased data on its disk.
func (c *Command) Run(ctx context.Context) error {
	var r admin.PurgeReport
	if err := c.Send(ctx, http.MethodPost, "/admin/v1/purge", nil, &r); err != nil {
		return err
	}
	if err := display.Result(os.Stdout, c.JSON, r, describe(r)...); err != nil || len(r.Missing) == 0 {
		return err
	}
	return errors.New("erased data may remain on the nodes that were not purged: run the command again when the cause is gone")
}

// describe returns a line for each node, and one about the copies that a purge does not reach.
func describe(r admin.PurgeReport) (lines []string) {
	for _, name := range r.Purged {
		lines = append(lines, "purged: "+name)
	}
	for _, m := range r.Missing {
		lines = append(lines, fmt.Sprintf("not purged: %s: %s", cmp.Or(m.Name, m.ID), m.Reason))
	}
	return append(lines, "Earlier backups are not purged, nor are data directories that were moved aside, such as DIR.broken-TIME and DIR.before-TIME.")
}
