package main

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"rollcall/cmd/node/internal/adminapi"
	"rollcall/cmd/node/internal/display"
	"rollcall/gateway"
)

// Inquiry are the flags of the commands that have one node ask all others.
type Inquiry struct {
	adminapi.Client `embed:""`
	Tenant          *string `help:"The tenant's GUID or name. Needed with a user where there are several."`
	JSON            bool    `name:"json" help:"Print the result as JSON, one value a line."`

	out io.Writer // nil: the standard output
}

// parameters are flags by their names in a query. Nil is a flag that was not given; an empty one,
// as from a shell variable that is not set, is sent and refused.
type parameters map[string]*string

// inquire prints a node's answer; draw writes its lines, with tabs between columns.
func inquire[R any](ctx context.Context, q *Inquiry, method, route string, p parameters, draw func(io.Writer, *R)) (*R, error) {
	p["tenant"] = q.Tenant
	if limit := p["limit"]; limit != nil && *limit == "0" { // as in every command: the default
		delete(p, "limit")
	}
	query := url.Values{}
	for name, value := range p {
		if value != nil {
			query.Set(name, *value)
		}
	}
	report := new(R)
	if err := q.DoJSON(ctx, method, "/admin/v1/"+route+"?"+query.Encode(), report); err != nil {
		return nil, err
	}
	out := q.out
	if out == nil {
		out = os.Stdout
	}
	if q.JSON {
		return report, display.JSON(out, report)
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	draw(w, report)
	return report, w.Flush()
}

func writeLeftOut(w io.Writer, shown, total int) {
	if shown < total {
		display.Line(w, "%d of %d are shown: see --limit", shown, total)
	}
}

// shortUser is a user without the tenant, as commands take it.
func shortUser(id string) string {
	_, mri, _ := strings.Cut(id, "/")
	return strings.TrimPrefix(mri, "8:orgid:")
}

func lagCell(ms int64) string {
	if ms == 0 {
		return ""
	}
	return (time.Duration(ms) * time.Millisecond).String()
}

// writeWarnings marks the lines as explain does.
func writeWarnings(w io.Writer, warnings []string) {
	for _, warning := range warnings {
		display.Line(w, "! %s", warning)
	}
}

// printMissing names the nodes whose part is not in an answer.
func printMissing(w io.Writer, missing []gateway.MissingNode) {
	for _, m := range missing {
		_, _ = fmt.Fprintf(w, "without node %s: %s\n", memberLabel(m.Name, m.ID), display.Plain(m.Reason)) // as the answer before it
	}
}
