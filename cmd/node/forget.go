package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"

	"rollcall/gateway"
)

// Forget are the flags of node forget.
type Forget struct {
	AdminClient `embed:""`
	Member      string `arg:"" help:"Name or id of a member that is dead or has left."`
	JSON        bool   `name:"json" help:"Print the result as JSON, one value a line."`
}

// Run fails if a live member could not be told.
func (f *Forget) Run(ctx context.Context) error {
	var r gateway.ForgetReport
	if err := f.askJSON(ctx, http.MethodPost, "/admin/v1/forget?member="+url.QueryEscape(f.Member), &r); err != nil {
		return err
	}
	var lines []string
	for _, m := range r.Forgotten {
		lines = append(lines, "forgotten: "+memberLabel(m.Name, m.ID))
	}
	untold := []error{writeResult(os.Stdout, f.JSON, r, lines...)}
	for _, m := range r.Untold {
		untold = append(untold, fmt.Errorf("%s was not reached: run the command with its --admin too", memberLabel(m.Name, m.ID)))
	}
	return errors.Join(untold...)
}
