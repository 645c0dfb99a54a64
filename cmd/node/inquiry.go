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
)

// Inquiry are the flags of the commands that have one node ask all others.
type Inquiry struct {
	AdminClient `embed:""`
	Tenant      *string `help:"The tenant's GUID or name. Needed with a user where there are several."`
	JSON        bool    `name:"json" help:"Print the result as JSON, one value a line."`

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
	if err := q.askJSON(ctx, method, "/admin/v1/"+route+"?"+query.Encode(), report); err != nil {
		return nil, err
	}
	out := q.out
	if out == nil {
		out = os.Stdout
	}
	if q.JSON {
		return report, writeJSON(out, report)
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	draw(w, report)
	return report, w.Flush()
}

// writeLine writes a sentence, which may hold other people's words.
func writeLine(w io.Writer, format string, args ...any) { writeRow(w, fmt.Sprintf(format, args...)) }

func writeLeftOut(w io.Writer, shown, total int) {
	if shown < total {
		writeLine(w, "%d of %d are shown: see --limit", shown, total)
	}
}

func quantity(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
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

// timeCell has the offset, so that it is unambiguous when the clocks go back, and flags accept it.
func timeCell(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format(time.DateTime + " -07:00")
}
