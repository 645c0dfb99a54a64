package explain

import (
	"fmt"
	"slices"

	"rollcall/presence"
)

// summary is the sentence that comes first. It sets the report's Since.
func (b *builder) summary(x *presence.Explanation) string {
	public := x.State.Public()
	text := b.tense("Shown", "At "+b.clock(b.At)+" shown", "Would be shown") + " as " + stateText(public.Availability, public.Activity)
	if len(b.If) == 0 {
		first, exact := b.since(x.State)
		switch {
		case first >= 0:
			b.report.Since = b.history[first].at
		case sameStatus(b.moment.state, x.State):
			b.report.Since, exact = timeOf(b.moment.version.Millis()), false
		}
		if !b.report.Since.IsZero() {
			text += " since " + b.clock(b.report.Since)
			if !exact {
				text += " or earlier"
			}
		}
	}
	return text + " because " + b.because(x) + "."
}

func (b *builder) tense(present, past, supposed string) string {
	switch {
	case len(b.If) > 0:
		return supposed
	case b.At.IsZero():
		return present
	}
	return past
}

func (b *builder) because(x *presence.Explanation) string {
	w, is, has := x.Winner(), b.tense("is", "was", "is"), b.tense("has", "had", "has")
	switch x.Rule {
	case presence.RuleNoSession:
		return b.whyNoSession()
	case presence.RulePreferred:
		text := "the user chose that status at " + b.clock(timeOf(w.Stamp.Version.Millis()))
		if w.Expires != 0 {
			text += ", until " + b.clock(timeOf(w.Expires))
		}
		return text
	case presence.RuleCall:
		return "a call " + is + " in progress (" + saidText(w.Value) + ")"
	case presence.RuleFocus, presence.RuleMeeting:
		text := "the calendar " + has + " " + entryNames[w.Entry.Kind] + " until " + b.clock(timeOf(w.Entry.End))
		if w.Availability == presence.BusyIdle {
			text += ", and no device " + is + " in use"
		}
		return text
	case presence.RuleIdle:
		return subject(x) + " " + has + " been idle for " + spanText(b.moment.at.Sub(timeOf(w.Value.(presence.Session).LastActive)))
	}
	return subject(x) + b.tense(" says ", " said ", " says ") + saidText(w.Value)
}

// subject names the session that has won among the others.
func subject(x *presence.Explanation) string {
	live := 0
	for _, in := range x.Inputs {
		if _, ok := in.Value.(presence.Session); ok && in.Outcome != presence.OutcomeEnded {
			live++
		}
	}
	w := x.Winner()
	s := w.Value.(presence.Session)
	name, known := deviceNames[s.Device]
	if name = "a " + name; s.App || !known {
		name = sourceName(w.Element)
	}
	switch {
	case live > 1:
		return fmt.Sprintf("%s, which ranks highest of %d sessions,", name, live)
	case s.App || !known:
		return "the only session, " + name + ","
	}
	return "the only device, " + name + ","
}

func (b *builder) whyNoSession() string {
	text := "no device or application " + b.tense("is", "was", "would be") + " signed in"
	switch last, ok := b.lastSession(); {
	case len(b.If) > 0:
	case ok:
		said, _ := b.lastWord(last)
		return text + ": the last one, " + sourceName(said) + ", " + endText(last)
	case b.present.record.Erased() != 0:
		return text + ", and the user's data was erased"
	case b.present.version == 0:
		return "nothing was ever published for this user"
	}
	return text
}

// lastSession is the one that has ended last before the moment.
func (b *builder) lastSession() (last presence.Element, found bool) {
	for _, s := range slices.Backward(append(slices.Clip(b.history[:b.before]), b.moment)) {
		for _, e := range s.record.Kind(presence.KindSession) {
			if b.endedOfLate(e) && (!found || endOf(e) > endOf(last)) {
				last, found = e, true
			}
		}
		if found {
			break
		}
	}
	return last, found
}
