package commands

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"rollcall/load/report"
	"rollcall/load/scenario"
)

// formatValue formats a metric's value with its unit.
func formatValue(metric string, v float64) string {
	switch scenario.UnitOf(metric) {
	case scenario.Time:
		return formatTime(v)
	case scenario.Bytes:
		return formatSize(v)
	case scenario.PerSecond:
		return fmt.Sprintf("%.0f/s", v)
	case scenario.Growth:
		return fmt.Sprintf("%.1f %%/h", v)
	}
	if v != float64(int64(v)) {
		return fmt.Sprintf("%.2f", v)
	}
	return fmt.Sprintf("%.0f", v)
}

// crowd describes the population in one line.
func crowd(p *report.Population) string {
	text := fmt.Sprintf("%d users, %d devices, %d watched pairs", p.Users, p.Devices, p.Pairs)
	if p.Scale != 0 {
		text += fmt.Sprintf(", %.3g times the scenario", p.Scale)
	}
	if p.Stored > p.Users {
		text += fmt.Sprintf(", %d people stored", p.Stored)
	}
	if p.Virtual > 0 {
		text += fmt.Sprintf(", %d users virtual", p.Virtual)
	}
	return text
}

// printVerdict writes the main figures of a test and the result of each objective.
func printVerdict(w io.Writer, o *report.Outcome) {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s, seed %d: %s, %.0f s of load\n\n", o.Scenario, o.Seed, crowd(&o.Population), o.Load)
	for _, row := range [][]string{
		{"published", "published.rate"},
		{"acknowledged", "acked.p50", "acked.p99", "acked.max"},
		{"received", "received.p50", "received.p99", "received.max"},
		{"held", "held.p50", "held.p99", "held.max"},
		{"bystanders", "bystanders.p99"},
		{"  worst p99", "bystanders.worst", "bystanders.logins", "bystanders.fault", "bystanders.return"},
		{"rooms", "rooms.p50", "rooms.p99", "rooms.max"},
		{"staleness", "staleness.p50", "staleness.p99", "staleness.max"},
		{"connected", "ready.p50", "ready.p99", "ready.max", "ready.peak_rate", "ready.worst_share"},
		{"resumed", "resumed.p50", "resumed.p99", "resumed.max"},
		{"returned", "returned.p50", "returned.p99", "returned.max"},
		{"read", "read.p50", "read.p99", "read.max"},
		{"posted", "posted.p50", "posted.p99", "posted.max"},
		{"feed", "feed.p50", "feed.p99", "feed.max"},
		{"delivered", "delivered", "delivered.rate", "late", "coalesced", "replaced", "unchanged"},
		{"wrong", "lost", "duplicated", "reordered", "denied", "unanswered", "unsent", "false_offline", "false_departures", "wrong_reads"},
		{"again", "failed_connects", "repeated", "publish_errors", "moves", "outdated"},
		{"faults", "faults", "unrecovered", "recovery.fault", "recovery.return", "recovery.clients"},
		{"normal after", "recovery.surge"},
		{"growth", "server.private.growth", "server.heap.growth", "server.goroutines.growth", "server.descriptors.growth", "server.store.growth"},
		{"node", "server.cpu", "server.cpu_per_delivery", "server.memory", "server.store_batch"},
	} {
		var cells []string
		worth := row[0] != "again" // the row "again" appears only if one of its counts is not zero
		for _, metric := range row[1:] {
			if v, ok := o.Values[metric]; ok {
				worth = worth || v > 0
				name := shortName(metric)
				cells = append(cells, fmt.Sprintf("%s %s", strings.ReplaceAll(name, "_", " "), formatValue(metric, v)))
			}
		}
		if len(cells) > 0 && worth {
			fmt.Fprintf(&b, "  %-13s %s\n", row[0], strings.Join(cells, "   "))
		}
	}
	if o.NodesUnread() {
		fmt.Fprintf(&b, "  %-13s %s\n", "node", report.NotMeasured)
	}
	members(&b, o.Members)
	b.WriteString("\n")
	for _, v := range o.Verdicts {
		fmt.Fprintf(&b, "  %s %-28s %s\n", mark(o, v), v.Objective, measured(v))
	}
	if len(o.Losses) > 0 {
		b.WriteString("\n  The first losses:\n")
	}
	for _, l := range o.Losses {
		fmt.Fprintf(&b, "    %s\n      %s\n", l.Viewer(), l.Lack())
	}
	for _, n := range o.Notes {
		fmt.Fprintf(&b, "\n  %s", n)
	}
	if len(o.Notes) > 0 {
		b.WriteString("\n")
	}
	conclusion(&b, o)
	_, _ = io.WriteString(w, b.String()) // best effort: the report files hold the same results
}

// formatMemory writes a dash for the memory of nodes that report none.
func formatMemory(bytes float64) string {
	if bytes == 0 {
		return "-"
	}
	return formatSize(bytes)
}

// members writes a line for each node of a cluster.
func members(b *strings.Builder, all []report.Member) {
	for _, m := range all {
		switch {
		case len(all) == 1:
		case m.Measured:
			fmt.Fprintf(b, "    %-11s sockets %.0f   cpu %.2f   memory at the end %s   watched %.0f   from other nodes %.0f messages/s, %s/s\n",
				m.Name, m.Sockets, m.CPU, formatMemory(m.Memory), m.Watched, m.Messages, formatSize(m.PeerBytes))
		default:
			fmt.Fprintf(b, "    %-11s %s: %s\n", m.Name, report.NotMeasured, cmp.Or(m.Problem, "the load has not begun"))
		}
	}
}

// conclusion writes the steps of a ramp, the bottleneck, and why a run is not valid.
func conclusion(b *strings.Builder, o *report.Outcome) {
	for _, s := range o.Steps {
		result := "held"
		if len(s.Missed) > 0 {
			result = "broke: " + strings.Join(s.Missed, ", ")
		}
		fmt.Fprintf(b, "\n  %6.0f published/s %8.0f delivered/s   %s", s.Rate, s.Values["delivered.rate"], result)
	}
	if limit := o.Limit(); limit != "" {
		fmt.Fprintf(b, "\n\n  %s\n", limit)
	}
	if o.Bottleneck != nil {
		fmt.Fprintf(b, "\n  At its limit: %s. %s\n", o.Bottleneck.Kind, o.Bottleneck.Evidence)
	}
	for _, reason := range o.Invalid {
		fmt.Fprintf(b, "\n  NOT VALID. %s\n", reason)
	}
}

// shortName returns the last component of a metric's name, ignoring a ".growth" suffix.
func shortName(metric string) string {
	metric = strings.TrimSuffix(metric, ".growth")
	return metric[strings.LastIndexByte(metric, '.')+1:]
}

func mark(o *report.Outcome, v report.Verdict) string {
	if len(o.Invalid) > 0 && (v.Held || !v.Measured) {
		return "?"
	}
	if v.Held {
		return "✓"
	}
	return "✗"
}

func measured(v report.Verdict) string {
	if !v.Measured {
		return report.NotMeasured
	}
	return report.Rounded(v.Objective, v.Value, formatValue)
}
