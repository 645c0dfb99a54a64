package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"

	"rollcall/gateway"
)

// Erase are the flags of node erase.
type Erase struct {
	AdminClient `embed:""`
	Users       []string `arg:"" name:"user" help:"GUID or name of a user."`
	Tenant      string   `help:"GUID or name of the users' tenant, where the node has several."`
}

// Run fails for a user of whom nothing is stored, since the name may be mistyped.
func (e *Erase) Run(ctx context.Context) error { return e.run(ctx, os.Stdout) }

func (e *Erase) run(ctx context.Context, out io.Writer) (failed error) {
	for _, user := range e.Users {
		var r gateway.EraseReport
		if err := e.askJSON(ctx, http.MethodPost, "/admin/v1/erase?"+url.Values{"user": {user}, "tenant": {e.Tenant}}.Encode(), &r); err != nil {
			return errors.Join(failed, fmt.Errorf("stopped at %s: %w", plain(user), err))
		}
		if !r.Found {
			failed = errors.Join(failed, fmt.Errorf("nothing is stored of %s (%s)", plain(user), plain(r.User)))
			continue
		}
		for _, line := range append([]string{"erased: " + user}, r.Warnings...) {
			if _, err := fmt.Fprintln(out, plain(line)); err != nil {
				return err
			}
		}
	}
	return failed
}
