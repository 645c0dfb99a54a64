package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"

	"rollcall/gateway"
)

// Reload are the flags of node reload.
type Reload struct {
	AdminClient `embed:""`
	JSON        bool `name:"json" help:"Print the result as JSON, one value a line."`
}

// Run says what the node has applied and what needs a restart.
func (c *Reload) Run(ctx context.Context) error {
	var r gateway.ReloadReport
	if err := c.askJSON(ctx, http.MethodPost, "/admin/v1/reload", &r); err != nil {
		return err
	}
	if c.JSON {
		return writeJSON(os.Stdout, r)
	}
	text := "applied: " + cmp.Or(plain(strings.Join(r.Applied, ", ")), "nothing new")
	if len(r.NeedsRestart) > 0 {
		text += "\nneeds a restart: " + plain(strings.Join(r.NeedsRestart, ", "))
	}
	_, err := fmt.Println(text)
	return err
}
