package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"rollcall/gateway"
)

// Forget are the flags of node forget.
type Forget struct {
	AdminClient `embed:""`
	Member      string `arg:"" help:"Name or id of a member that is dead or has left."`
}

// Run fails if a live member could not be told.
func (f *Forget) Run(ctx context.Context) error {
	var r gateway.ForgetReport
	if err := f.askJSON(ctx, http.MethodPost, "/admin/v1/forget?member="+url.QueryEscape(f.Member), &r); err != nil {
		return err
	}
	for _, m := range r.Forgotten {
		fmt.Println("forgotten:", memberLabel(m.Name, m.ID))
	}
	var untold []error
	for _, m := range r.Untold {
		untold = append(untold, fmt.Errorf("%s was not reached: run the command with its --admin too", memberLabel(m.Name, m.ID)))
	}
	return errors.Join(untold...)
}
