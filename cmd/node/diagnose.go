package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"time"

	"rollcall/gateway"
)

// Diagnose are the flags of node diagnose.
type Diagnose struct {
	Admin      []string `default:"http://127.0.0.1:8081" env:"ROLLCALL_ADMIN" help:"URL of a node's administration, which asks the others. Repeat it for nodes that may be down or cut off."`
	AdminToken `embed:""`
	Output     string        `short:"o" placeholder:"FILE" help:"The archive, or - for the standard output. Default: rollcall-diagnose-TIME.tar.gz."`
	CPU        time.Duration `name:"cpu" default:"5s" help:"Length of the CPU profiles, up to 30s; 0: none."`
	User       string        `help:"Add this user's explanation and history, in the clear."`
}

const (
	diagnoseTime = 30 * time.Second // beside the profile's
	maxDiagnosis = 256 << 20
)

// Run writes the archive if any node answers. A missing part is named, and is no failure.
func (d *Diagnose) Run(ctx context.Context) error {
	if d.CPU < 0 || d.CPU > 30*time.Second {
		return errors.New("--cpu must be from 0 to 30s")
	}
	if d.Output == "-" {
		if terminal(os.Stdout) {
			return errors.New("an archive is not written to a terminal: redirect the output, or name a file with -o")
		}
		return d.write(ctx, os.Stdout)
	}
	name := cmp.Or(d.Output, time.Now().UTC().Format("rollcall-diagnose-20060102-150405.tar.gz"))
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("%w: name another file with -o", err)
	}
	if err := errors.Join(d.write(ctx, f), f.Close()); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	_, err = fmt.Println(name)
	return err
}

func (d *Diagnose) write(ctx context.Context, out io.Writer) error {
	var b bundle
	for _, admin := range d.Admin {
		if err := d.gather(ctx, &AdminClient{admin, d.AdminToken}, &b); err != nil {
			b.problems = append(b.problems, err)
		}
	}
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	if len(b.nodes) == 0 {
		printMissing(os.Stderr, b.missing)
		return errors.Join(append(b.problems, errors.New("no node gave a report: name another with --admin"))...)
	}
	b.missing = slices.DeleteFunc(b.missing, func(m gateway.MissingNode) bool { return b.has(m.ID) })
	printMissing(os.Stderr, b.missing)
	for _, err := range b.problems {
		fmt.Fprintln(os.Stderr, "warning:", err)
	}
	if b.explanation != nil {
		fmt.Fprintln(os.Stderr, explanationWarning)
	}
	return b.write(out)
}

// gather adds what a node and those in its reach can tell, unless another has reached it.
func (d *Diagnose) gather(ctx context.Context, node *AdminClient, b *bundle) error {
	var view gateway.ClusterReport
	if err := node.askJSON(ctx, http.MethodGet, "/admin/v1/cluster", &view); err != nil || b.has(view.Self) {
		return err
	}
	if view.Self == "" {
		return fmt.Errorf("%s did not answer with a cluster: is it a node's --admin-listen?", node.Admin)
	}
	report, err := d.fetch(ctx, node)
	if err != nil {
		return err
	}
	b.add(report)
	if d.User != "" && b.explanation == nil {
		if b.explanation, err = node.ask(ctx, http.MethodGet, "/admin/v1/explain?user="+url.QueryEscape(d.User)); err != nil {
			fmt.Fprintln(os.Stderr, "warning: --user is left out:", err) // not in the archive: it may name the user
		}
	}
	if b.top != nil {
		return nil
	}
	return node.askJSON(ctx, http.MethodGet, "/admin/v1/top?minutes=15&limit=10", &b.top)
}

func (d *Diagnose) fetch(ctx context.Context, node *AdminClient) (r gateway.DiagnosisReport, err error) {
	ctx, cancel := context.WithTimeout(ctx, d.CPU+diagnoseTime)
	defer cancel()
	seconds := (d.CPU + time.Second - 1) / time.Second
	body, err := node.open(ctx, http.MethodGet, fmt.Sprintf("/admin/v1/diagnose?seconds=%d", seconds), nil)
	if err != nil {
		return r, err
	}
	defer func() { _ = body.Close() }() // it was read
	if err := json.NewDecoder(io.LimitReader(body, maxDiagnosis)).Decode(&r); err != nil {
		return r, fmt.Errorf("answer of %s: %w", node.Admin, err)
	}
	return r, nil
}
