package commands

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"rollcall/load/measure"
	"rollcall/load/report"
	"rollcall/load/run"
)

// The view shows a running load test as a live table in a terminal, or as plain lines elsewhere, and prints the
// verdict at the end.
//
// It only formats output. The run calls it once a second, and it never queries or delays the run.

// liveView shows a running test as a table in the terminal.
type liveView struct {
	program *tea.Program
	done    chan struct{}
}

// showLive takes over the terminal until End is called. It calls interrupt when the user asks to stop.
func showLive(ctx context.Context, title string, interrupt func()) *liveView {
	l := &liveView{
		program: tea.NewProgram(table{title: title, interrupt: interrupt, width: plainWidth}, tea.WithContext(ctx), tea.WithoutSignalHandler()),
		done:    make(chan struct{}),
	}
	go func() { // End waits for it
		defer close(l.done)
		_, err := l.program.Run()
		if err != nil && !errors.Is(err, tea.ErrProgramKilled) {
			interrupt() // without the terminal, the user could not stop the test
		}
	}()
	return l
}

// Progress updates the table.
func (l *liveView) Progress(p run.Progress) { l.program.Send(p) }

// End leaves the last table on the screen and releases the terminal.
func (l *liveView) End() {
	l.program.Send(over{})
	<-l.done
}

type over struct{}

const plainWidth = 80

// table is the tea.Model of the live view.
type table struct {
	title     string
	interrupt func()
	width     int
	p         run.Progress
	sum       map[string]int64
	rates     []float64 // recent delivery rates, oldest first
	stopping  bool
}

// Init implements tea.Model.
func (t table) Init() tea.Cmd { return nil }

// Update implements tea.Model.
func (t table) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch m := msg.(type) {
	case tea.KeyPressMsg:
		switch m.String() {
		case "q", "esc", "ctrl+c":
			if t.stopping { // on the second request, release the terminal so that Ctrl-C sends a signal again
				return t, tea.Quit
			}
			t.stopping = true
			t.interrupt()
		}
	case tea.WindowSizeMsg:
		t.width = m.Width
	case run.Progress:
		return t.progress(m), nil
	case over:
		return t, tea.Quit
	}
	return t, nil
}

// history is the number of seconds that the sparkline shows.
const history = 40

func (t table) progress(p run.Progress) table {
	sum := make(map[string]int64, len(p.Counts))
	for name, n := range p.Counts {
		sum[name] = t.sum[name] + n
	}
	if p.Phase != t.p.Phase && p.Phase == run.Load {
		for _, name := range []string{"published", "answered", "delivered", "batches", "coalesced"} {
			sum[name] = p.Counts[name] // discard the counts from before the load
		}
	}
	t.sum, t.p = sum, p
	t.rates = append(t.rates[max(0, len(t.rates)-history+1):len(t.rates):len(t.rates)], float64(p.Counts["delivered"])/max(p.Seconds, 1e-3))
	return t
}

// problems lists the error counters that are not zero.
func (t table) problems() string {
	var all []string
	for _, name := range []string{"denied", "reordered", "duplicated", "unsent", "failed_connects", "disconnected"} {
		if n := t.sum[name]; n > 0 {
			all = append(all, fmt.Sprintf("%s %d", strings.ReplaceAll(name, "_", " "), n))
		}
	}
	if all == nil {
		return "none"
	}
	return strings.Join(all, "  ")
}

// View implements tea.Model. The output fits into 23 lines, for a terminal of 24.
func (t table) View() tea.View {
	var b strings.Builder
	p := t.p
	row := func(format string, args ...any) {
		b.WriteString(ansi.Truncate(fmt.Sprintf(format, args...), t.width, "…") + "\n")
	}
	row("%s", t.title)
	row("%-11s %s %s of about %s", p.Phase, bar(p.Elapsed, p.Length, min(max(t.width-34, 5), 30)), clock(p.Elapsed), clock(p.Length))
	row("%-11s %d of %d devices", "connected", p.Connected, p.Devices)
	row("")
	row("%-11s %12s %12s", "", "a second", "in all")
	for _, name := range []string{"published", "answered", "delivered", "coalesced", "resumes"} {
		row("%-11s %12s %12d", name, rate(p, name), t.sum[name])
	}
	row("%-11s %s", "", spark(t.rates))
	row("")
	row("%-11s %10s %10s %10s %10s", "latency", "p50", "p99", "p99.9", "max")
	for _, l := range []measure.Latency{measure.Acked, measure.Received, measure.Ready, measure.Resumed, measure.Staleness, measure.Lag} {
		if q, ok := p.Latencies[l.String()]; ok {
			row("%-11s %10s %10s %10s %10s", l, formatTime(q.P50), formatTime(q.P99), formatTime(q.P999), formatTime(q.Max))
		} else {
			row("%-11s %10s", l, "·")
		}
	}
	row("%-11s %s", "problems", t.problems())
	usage := "the load tester " + report.NotMeasured
	if p.OwnCPU > 0 {
		usage = fmt.Sprintf("the load tester %.2f CPU", p.OwnCPU)
	}
	if p.Server != nil {
		usage = fmt.Sprintf("nodes %.2f CPU  %s  %.0f sockets   %s", p.Server.CPU, formatMemory(p.Server.Memory), p.Server.Sockets, usage)
	} else if p.Unread {
		usage = fmt.Sprintf("nodes %s   %s", report.NotMeasured, usage)
	}
	row("%-11s %s", "uses", usage)
	if n := len(p.Faults); n > 0 {
		row("fault %-5d %s", n, p.Faults[n-1])
	}
	switch {
	case t.stopping:
		row("stopping: what was measured is still reported")
	case p.Phase == run.Quiet:
		row("nothing is published any more; %d pairs do not know the newest yet", p.Behind)
	default:
		row("q stops")
	}
	return tea.NewView(b.String())
}

func bar(done, of time.Duration, width int) string {
	n := 0
	if of > 0 {
		n = min(int(float64(width)*float64(done)/float64(of)), width)
	}
	return strings.Repeat("█", n) + strings.Repeat("░", width-n)
}

// spark draws the values as a one-line bar chart.
func spark(values []float64) string {
	const steps = "▁▂▃▄▅▆▇█"
	most := 1e-9
	for _, v := range values {
		most = max(most, v)
	}
	var b strings.Builder
	for _, v := range values {
		b.WriteRune([]rune(steps)[min(int(v/most*8), 7)])
	}
	return b.String()
}
