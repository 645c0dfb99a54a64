package commands

import (
	"fmt"
	"io"
	"time"

	"rollcall/load/report"
	"rollcall/load/run"
)

// plainEvery is the interval between progress lines.
const plainEvery = 2 * time.Second

// plainLines returns a progress function that writes a line to w every two seconds and at the start of each phase. Each line
// covers the time since the previous one.
func plainLines(w io.Writer) func(run.Progress) {
	var last run.Progress
	var at time.Duration
	var since []report.Moment
	began, told := false, 0
	return func(p run.Progress) {
		for ; told < len(p.Faults); told++ {
			_, _ = fmt.Fprintf(w, "%-10s %5s  %s\n", "fault", clock(p.Elapsed), p.Faults[told])
		}
		since = append(since, p.Moment)
		// The time of the first phase begins again once the directories are imported.
		if began && !p.Last && p.Phase == last.Phase && p.Elapsed >= at && p.Elapsed-at < plainEvery-plainEvery/10 {
			return
		}
		began, last, at = true, p, p.Elapsed
		p.Moment, since = joined(since), nil
		_, _ = fmt.Fprintln(w, line(p)) // progress output is best effort
	}
}

// joined combines consecutive moments into one.
func joined(moments []report.Moment) report.Moment {
	if len(moments) == 1 {
		return moments[0]
	}
	m, _ := report.Sum(moments) // cannot fail: the histograms come from the recorder, not from a file
	for _, x := range moments {
		m.Seconds, m.Server, m.Waiting = m.Seconds+x.Seconds, x.Server, x.Waiting
		m.Unread = x.Unread
	}
	return m
}

func line(p run.Progress) string {
	text := fmt.Sprintf("%-10s %5s", p.Phase, clock(p.Elapsed))
	text += fmt.Sprintf("  %d/%d connected", p.Connected, p.Devices)
	if p.Waiting > 0 {
		text += fmt.Sprintf("  %d logging in", p.Waiting)
	}
	if p.Phase == run.Quiet {
		text += fmt.Sprintf("  %d pairs not there yet", p.Behind)
	}
	text += fmt.Sprintf("  %s published/s  %s delivered/s", rate(p, "published"), rate(p, "delivered"))
	for _, name := range []string{"acked", "received", "rooms"} {
		if q, ok := p.Latencies[name]; ok {
			text += fmt.Sprintf("  %s %s/%s", name, formatTime(q.P50), formatTime(q.P99))
		}
	}
	if q, ok := p.Latencies["bystanders"]; ok && (len(p.Faults) > 0 || p.Phase == run.Connecting) {
		text += "  bystanders p99 " + formatTime(q.P99)
	}
	if n := p.Counts["denied"] + p.Counts["failed_connects"] + p.Counts["disconnected"]; n > 0 {
		text += fmt.Sprintf("  %d problems", n)
	}
	for _, name := range []string{"false_offline", "false_departures", "wrong_reads"} {
		if n := p.Counts[name]; n > 0 {
			text += fmt.Sprintf("  %d %s", n, name)
		}
	}
	if p.Server != nil {
		text += fmt.Sprintf("  node %.2f CPU %s", p.Server.CPU, formatMemory(p.Server.Memory))
	} else if p.Unread {
		text += "  node " + report.NotMeasured
	}
	return text
}

func clock(d time.Duration) string {
	return fmt.Sprintf("%d:%02d", int(d.Minutes()), int(d.Seconds())%60)
}

func rate(p run.Progress, name string) string {
	return fmt.Sprintf("%.0f", float64(p.Counts[name])/max(p.Seconds, 1e-3))
}

// formatTime formats nanoseconds with three significant digits.
func formatTime(ns float64) string {
	switch {
	case ns < 1e3:
		return fmt.Sprintf("%.0f ns", ns)
	case ns < 1e6:
		return digits(ns/1e3) + " µs"
	case ns < 1e9:
		return digits(ns/1e6) + " ms"
	}
	return digits(ns/1e9) + " s"
}

func digits(v float64) string {
	switch {
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.0f", v)
}

// formatSize formats a number of bytes in KiB, MiB or GiB.
func formatSize(b float64) string {
	switch {
	case b < 1<<20:
		return fmt.Sprintf("%.0f KiB", b/(1<<10))
	case b < 10<<30:
		return fmt.Sprintf("%.0f MiB", b/(1<<20))
	}
	return fmt.Sprintf("%.1f GiB", b/(1<<30))
}
