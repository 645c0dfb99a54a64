package clustercmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/charmbracelet/x/term"

	"rollcall/cmd/internal/display"
	"rollcall/cmd/node/internal/adminapi"
	"rollcall/internal/admin"
	"rollcall/internal/admin/health"
)

// precaution holds the flags of the drain command that decide what happens if the drain is not safe.
type precaution struct {
	IfSafe bool `xor:"precaution" help:"Refuse if too few members or a single copy would remain, shards are unsettled, another node is draining, or the node could not start again. Default: warn, and ask first on a terminal."`
	Yes    bool `xor:"precaution" help:"Do not ask on a terminal if the drain is not safe."`
}

// Check returns nil if the drain of the node may be requested. With IfSafe, the request must have the parameter ifSafe:
// only the node itself can keep two drains from beginning at once.
func (p *precaution) Check(ctx context.Context, node *adminapi.Client) error {
	var keyboard io.Reader
	// A script that redirects any of the three has nobody who would see the question and answer it.
	if term.IsTerminal(os.Stdin.Fd()) && term.IsTerminal(os.Stdout.Fd()) && term.IsTerminal(os.Stderr.Fd()) {
		keyboard = os.Stdin
	}
	return p.check(ctx, node, keyboard, os.Stderr)
}

// check is Check with the terminal's input, which is nil if nobody can be asked.
func (p *precaution) check(ctx context.Context, node *adminapi.Client, keyboard io.Reader, stderr io.Writer) error {
	report, err := fetchHealth(ctx, node)
	older := errors.Is(err, adminapi.ErrNoRoute)
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		// The node is of an older release, or the caller may drain it but not read its health report.
		report, err = judgeView(ctx, node)
	}
	switch {
	case err != nil && p.IfSafe:
		return fmt.Errorf("the node was not drained, because it is not known whether that is safe: %w", err)
	case err != nil:
		return nil // the request for the drain gives its own error, or succeeds as it does in earlier releases
	}
	self := report.Node(report.Self)
	if self.Figures != nil && self.Figures.Draining {
		return nil // the command only follows the drain that is under way
	}
	if p.IfSafe && !self.SafeToDrain {
		return errors.New("the node was not drained, because that is not safe now:\n  " + strings.Join(self.DrainRisks, "\n  "))
	}
	if p.IfSafe && older {
		display.Line(stderr, "! %s is of an older release, so only its own view was checked. Drain no other node meanwhile.", self.Label())
	}
	for _, risk := range self.DrainRisks {
		display.Line(stderr, "! %s", risk)
	}
	if self.SafeToDrain || p.Yes || keyboard == nil {
		return nil
	}
	return confirm(ctx, keyboard, stderr, self.Label())
}

// confirm asks whether to drain the node, and returns an error unless the answer is yes.
func confirm(ctx context.Context, keyboard io.Reader, stderr io.Writer, name string) error {
	_, _ = fmt.Fprintf(stderr, "Drain %s anyway? [y/N] ", display.Plain(name)) // without the question, the answer is no
	answer := make(chan string, 1)
	go func() { // a read of a terminal cannot be cancelled, so after an interrupt this goroutine ends with the process
		line, _ := bufio.NewReader(keyboard).ReadString('\n')
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case word := <-answer:
		if word == "y" || word == "yes" {
			return nil
		}
	case <-ctx.Done():
	}
	return errors.New("the node was not drained")
}

func fetchView(ctx context.Context, node *adminapi.Client) (*admin.ClusterReport, error) {
	var view admin.ClusterReport
	if err := node.DoJSON(ctx, http.MethodGet, "/admin/v1/cluster", &view); err != nil {
		return nil, err
	}
	if view.Self == "" {
		return nil, fmt.Errorf("%s did not answer with a cluster: is it a node's --admin-listen?", node.Admin)
	}
	return &view, nil
}

// judgeView judges the cluster by one node's view alone, which every release shows to every caller. Only the risks of
// a drain are meaningful in the result.
func judgeView(ctx context.Context, node *adminapi.Client) (*health.Report, error) {
	view, err := fetchView(ctx, node)
	if err != nil {
		return nil, err
	}
	v := health.View{Self: view.Self}
	for i, m := range view.HealthMembers() {
		n := health.Node{Member: m}
		if m.ID == view.Self {
			n.Figures = new(view.CompleteFigures(health.Figures{}))
		} else if m.State != health.Alive || !view.Members[i].Admitted {
			n.Silent = "the node does not reach it"
		}
		v.Nodes = append(v.Nodes, n)
	}
	report := health.Judge(v)
	return &report, nil
}
