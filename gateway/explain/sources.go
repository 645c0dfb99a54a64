package explain

import (
	"cmp"
	"slices"
	"strconv"

	"rollcall/presence"
)

// maxEnded is the maximum number of ended sources in a report.
const maxEnded = 5

// sources returns the report's sources, the winner first. Ended sources are included only within the history's
// retention period.
func (b *builder) sources(x *presence.Explanation) []Source {
	inputs := slices.Clone(x.Inputs)
	slices.SortStableFunc(inputs, func(a, b presence.Input) int {
		return cmp.Or(cmp.Compare(a.Outcome, b.Outcome), b.Stamp.Compare(a.Stamp))
	})
	list, ended := []Source{}, 0
	for _, in := range inputs {
		if in.Outcome == presence.OutcomeEnded {
			if ended == maxEnded || !b.endedOfLate(in.Element) {
				continue
			}
			ended++
		}
		list = append(list, b.source(in, x))
	}
	return list
}

func (b *builder) endedOfLate(e presence.Element) bool {
	return timeOf(endOf(e)).After(b.start) && e.Stamp.Version > b.present.record.Erased()
}

// endOf returns the time at which e expires or was cleared, in Unix milliseconds.
func endOf(e presence.Element) int64 {
	if e.Value == nil && !leaseEnded(e) {
		return e.Stamp.Version.Millis()
	}
	return e.Expires
}

func (b *builder) source(in presence.Input, x *presence.Explanation) Source {
	e, from := b.lastWord(in.Element)
	s := Source{
		Key: string(e.Key), Kind: sourceKind(e.Key), Name: sourceName(e), Said: saidText(e.Value), SaidAt: timeOf(e.Said(from.rules.IdleAfter)),
		Node:    b.NodeName(cmp.Or(from.gateway(e.Key), "n"+strconv.FormatUint(e.Stamp.Node, 36))),
		Outcome: in.Outcome.String(), Reason: reason(in, x),
	}
	if !b.connected(in.Element) {
		s.Until = timeOf(endOf(in.Element))
	}
	if in.Entry.Kind != 0 {
		s.Said, s.Until = entryNames[in.Entry.Kind]+" from "+b.clock(timeOf(in.Entry.Start)), timeOf(in.Entry.End)
	}
	session, ok := e.Value.(presence.Session)
	s.LastActive = timeOf(cmp.Or(session.Known, session.LastActive))
	if ok && in.Outcome != presence.OutcomeEnded {
		if in.Availability != session.Availability {
			s.Reason = "idle for " + spanText(b.moment.at.Sub(s.LastActive)) + ", so " + in.Availability.String() + "; " + s.Reason
		}
		if session.Leased && !b.connected(e) {
			s.Reason += "; its connection is lost"
		}
	}
	return s
}

// lastWord returns the last value of a cleared element and the snapshot that has it. It returns e itself if e is not
// cleared or the history has no earlier value.
func (b *builder) lastWord(e presence.Element) (presence.Element, *snapshot) {
	for i := b.before - 1; i >= 0 && e.Value == nil; i-- {
		if was, _ := b.history[i].record.Get(e.Key); was.Value != nil {
			return was, b.history[i]
		}
	}
	return e, b.moment
}

func reason(in presence.Input, x *presence.Explanation) string {
	switch in.Outcome {
	case presence.OutcomeWon:
		if x.Rule == presence.RulePreferred {
			return "the user's choice goes before all else"
		}
		return "ranks highest"
	case presence.OutcomeShown:
		return "beside the status"
	case presence.OutcomeUpcoming:
		return "has not begun"
	case presence.OutcomeEnded:
		return endText(in.Element)
	}
	switch w := x.Winner(); {
	case sourceKind(in.Key) == presence.KindLocation:
		return "the " + lowerFirst(x.State.LocationSource.String()) + " location goes first"
	case w == nil:
		return "shows nothing without a device or application"
	case x.Rule == presence.RulePreferred:
		return "hidden by the preferred status"
	case w.Availability == in.Availability && w.Activity == in.Activity:
		return "shows the same as " + sourceName(w.Element)
	default:
		return "ranks below " + stateText(w.Availability, w.Activity)
	}
}

func endText(e presence.Element) string {
	switch s, _ := e.Value.(presence.Session); {
	case s.Leased || e.Value == nil && leaseEnded(e):
		return "lost its connection"
	case e.Value != nil:
		return "expired"
	case sourceKind(e.Key) == "device":
		return "signed out"
	}
	return "was cleared"
}
