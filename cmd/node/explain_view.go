package main

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"rollcall/gateway/explain"
	"rollcall/presence"
)

const (
	timelineRows  = 15
	timelineWidth = 60
)

// explanationView writes a report for a terminal.
type explanationView struct {
	strings.Builder
	report *explain.Report
	now    time.Time
}

func drawExplanation(r *explain.Report, zone *time.Location, all bool) string {
	v := &explanationView{report: r, now: r.Now.In(zone)}
	v.line(r.Summary)
	if r.Viewer != nil && !strings.Contains(r.Summary, r.Viewer.Reason) {
		v.line(r.Viewer.Reason)
	}
	switch {
	case r.Next != nil:
		v.line(fmt.Sprintf("Next: %s at %s, when %s.", explain.StatusText(r.Next.Availability, r.Next.Activity), v.clock(r.Next.At), r.Next.Cause))
	case r.At.Equal(r.Now):
		v.line("It will not change by itself.")
	}
	for _, warning := range r.Warnings {
		v.line("! " + warning)
	}
	v.sources()
	v.timeline(all)
	v.line("")
	v.line(fmt.Sprintf("%s, answered by %s; times are %s", r.User, r.Node, v.now.Format("MST")))
	return trimmed(v.String())
}

func (v *explanationView) line(text string) { v.WriteString(plain(text) + "\n") }

func (v *explanationView) clock(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return explain.ClockText(t, v.now, time.TimeOnly)
}

func (v *explanationView) sources() {
	if len(v.report.Sources) == 0 {
		return
	}
	v.line("")
	w := tabwriter.NewWriter(v, 0, 0, 2, ' ', 0)
	writeRow(w, "SOURCE", "SAID", "AT", "UNTIL", "NODE", "OUTCOME")
	for _, s := range v.report.Sources {
		const longest = 40
		if said := []rune(s.Said); len(said) > longest {
			s.Said = string(said[:longest-1]) + "…"
		}
		writeRow(w, s.Name, s.Said, v.clock(s.SaidAt), v.clock(s.Until), s.Node, s.Outcome+": "+s.Reason)
	}
	_ = w.Flush() // into memory
}

// timeline marks the last change before the moment in question.
func (v *explanationView) timeline(all bool) {
	entries := v.report.History.Entries
	v.line("")
	switch {
	case v.report.History.Retention == presence.FormatDuration(0):
		v.line("The tenant's policy turns the history off.")
		return
	case len(entries) == 0:
		v.line("No change is recorded.")
		return
	}
	v.strip(entries)
	marked, from, to := lastBefore(entries, v.report.At), 0, len(entries)
	if !all {
		from = max(min(marked+timelineRows/3, to)-timelineRows, 0)
		to = min(from+timelineRows, to)
	}
	w := tabwriter.NewWriter(v, 0, 0, 2, ' ', 0)
	for i := from; i < to; i++ {
		c, mark := entries[i], " "
		if c.Gap {
			writeRow(w, " ", "...", " ", "changes are missing")
		}
		if i == marked {
			mark = ">"
		}
		writeRow(w, mark, v.clock(c.At), explain.StatusText(c.Availability, c.Activity), c.Cause)
	}
	_ = w.Flush() // into memory
	if to-from < len(entries) {
		v.line(fmt.Sprintf("%d of %d changes; --all shows the rest", to-from, len(entries)))
	}
}

func lastBefore(entries []explain.Change, t time.Time) int {
	i := len(entries) - 1
	for i >= 0 && entries[i].At.After(t) {
		i--
	}
	return i
}

var stripMarks = map[string]string{
	"Available": "█", "Busy": "▒", "BusyIdle": "▒", "DoNotDisturb": "▒",
	"AvailableIdle": "▄", "BeRightBack": "▄", "Away": "▄", "Offline": "_", "PresenceUnknown": " ",
}

// strip draws the whole history in one line.
func (v *explanationView) strip(entries []explain.Change) {
	var marks strings.Builder
	first := entries[0].At
	for i := range time.Duration(timelineWidth) {
		at := first.Add(v.now.Sub(first) * i / (timelineWidth - 1))
		marks.WriteString(stripMarks[entries[max(lastBefore(entries, at), 0)].Availability])
	}
	v.line(v.clock(first) + " " + marks.String() + " now")
	v.line(strings.Repeat(" ", len(v.clock(first))) + " █ available  ▒ busy  ▄ idle or away  _ offline")
	v.line("")
}
