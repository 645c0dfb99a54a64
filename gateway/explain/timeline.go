package explain

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"rollcall/actors/online"
	"rollcall/gateway/front"
	"rollcall/presence"
	"rollcall/presence/policysetting"
)

// cause is one reason for a change. Its text is in the present tense, so that it fits both past and future changes.
type cause struct {
	kind, text string
	ending     online.Cause // why a device went offline, if kind is "lost"
}

func newChange(s *snapshot, causes []cause) Change {
	c := Change{At: timeOf(s.at.UnixMilli()), Availability: s.state.Availability.String(), Activity: s.state.Activity.OrPlain(s.state.Availability).String()}
	var texts []string
	for _, one := range causes {
		c.Ending = cmp.Or(c.Ending, one.ending.String())
		if !slices.Contains(texts, one.text) {
			c.Kind, texts = causes[0].kind, append(texts, one.text)
		}
	}
	c.Cause = strings.Join(texts, "; ")
	return c
}

func (b *builder) timeline() []Change {
	list := make([]Change, 0, len(b.history))
	for i, s := range b.history {
		if causes := b.causes(i); len(causes) > 0 {
			c := newChange(s, causes)
			c.Node, c.Gap = b.NodeName(s.message.Node), b.gapBefore(i)
			if c.At.Before(b.start) {
				c.At = b.start
			}
			list = append(list, c)
		}
	}
	return b.withPolicies(list)
}

// causes returns the causes of history entry i. It returns none if the entry only repeats the previous one.
func (b *builder) causes(i int) (list []cause) {
	was, is := &snapshot{}, b.history[i]
	if is.at.Before(b.start) {
		return []cause{{kind: "start", text: "the history begins"}}
	}
	if i > 0 {
		was = b.history[i-1]
	}
	for _, e := range is.changed {
		if !renews(e, was, is) {
			list = append(list, b.causeOf(e, was, i))
		}
	}
	switch {
	case len(list) > 0:
		return list
	case i == 0 || b.gapBefore(i):
		return []cause{{kind: "merge", text: "what came before is not recorded"}}
	case was.rules != is.rules:
		list = []cause{{kind: "policy", text: "the tenant's new policy applies"}}
	}
	if list = append(list, b.causesByTime(was, is, i)...); len(list) == 0 && !sameStatus(was.state, is.state) {
		return []cause{{kind: "merge", text: "what another node knew is merged"}}
	}
	return list
}

// renews reports whether the changed element e only extends a running call or application session. Connectors do that
// every half minute.
func renews(e presence.Element, was, is *snapshot) bool {
	old, _ := was.record.Get(e.Key)
	if !old.Live(is.at) || !sameStatus(was.state, is.state) {
		return false
	}
	switch v := e.Value.(type) {
	case presence.Call:
		return old.Value == v
	case presence.Session:
		before, _ := old.Value.(presence.Session)
		before.LastActive, before.Known = v.LastActive, v.Known
		return v.App && before == v
	}
	return false
}

// causeOf describes an element that changed between the snapshot was and history entry i.
func (b *builder) causeOf(e presence.Element, was *snapshot, i int) cause {
	is := b.history[i]
	if !isSource(e.Key) {
		return b.causeOfChoice(e)
	}
	old, _ := was.record.Get(e.Key)
	old.Key = e.Key
	before, _ := old.Value.(presence.Session)
	s, isSession := e.Value.(presence.Session)
	switch {
	case e.Value == nil && leaseEnded(e), b.lockedOut(e, is, i):
		return b.lostCause(old, is, i, func(node string) string { return "loses its connection" + toNode(node) + " and does not come back" })
	case e.Value == nil && sourceKind(e.Key) == "device":
		return cause{kind: "publish", text: sourceName(old) + " signs out"}
	case e.Value == nil, e.Key.Kind() == presence.KindPlan && !e.Live(is.at):
		return cause{kind: "publish", text: sourceName(old) + " is cleared"}
	case isSession && e.Said(is.rules.IdleAfter) != e.Stamp.Version.Millis():
		return idleCause(e, s, is)
	case isSession && s.Leased && isIdle(before, was) && s.Availability == presence.Available && !isIdle(s, is):
		return cause{kind: "publish", text: sourceName(e) + " is used again"}
	case isSession:
		return cause{kind: "publish", text: sourceName(e) + " says " + saidText(e.Value)}
	case e.Key == presence.NoteKey || sourceKind(e.Key) == presence.KindCalendar:
		return cause{kind: "publish", text: sourceName(e) + " is set"}
	}
	return cause{kind: "publish", text: sourceName(e) + " is set: " + saidText(e.Value)}
}

// leaseEnded reports whether a cleared element is a device whose lease ran out, as opposed to one that signed out.
func leaseEnded(cleared presence.Element) bool {
	return sourceKind(cleared.Key) == "device" && online.EndedByOwner(cleared)
}

func toNode(name string) string {
	if name == "" {
		return ""
	}
	return " to " + name
}

func isIdle(s presence.Session, at *snapshot) bool {
	return s.Availability == presence.Available && at.at.Sub(timeOf(s.LastActive)) >= at.rules.IdleAfter
}

func idleCause(e presence.Element, s presence.Session, at *snapshot) cause {
	return cause{kind: "fade", text: sourceName(e) + " is idle for " + spanText(at.at.Sub(timeOf(s.LastActive)))}
}

func (b *builder) causeOfChoice(e presence.Element) cause {
	_, who := e.Key.Split()
	if u, err := presence.ParseTarget(who, b.User.Tenant); err == nil {
		who = front.Name(u, b.User.Tenant)
	}
	switch {
	case e.Key == presence.ErasedKey:
		return cause{kind: "erase", text: "the user's data is erased"}
	case e.Key == presence.LastSeenKey:
		return cause{kind: "block", text: "the user sets lastSeen to " + strconv.FormatBool(e.Value == nil)}
	case e.Key == presence.AgreedKey:
		return cause{kind: "block", text: "the user sets agreed to " + strconv.FormatBool(e.Value != nil)}
	case e.Key == presence.WorkingHoursKey:
		return cause{kind: "publish", text: "the user changes the working hours"}
	case e.Value == nil:
		return cause{kind: "block", text: "the user unblocks " + who}
	}
	return cause{kind: "block", text: "the user blocks " + who}
}

// causesByTime returns the causes that need no publish: sources that expired, began or became idle between two
// snapshots. n history entries precede the snapshot is.
func (b *builder) causesByTime(was, is *snapshot, n int) (list []cause) {
	for _, old := range was.record.Elements() {
		e, _ := is.record.Get(old.Key)
		switch s, _ := old.Value.(presence.Session); {
		case !old.Live(was.at) || old.Live(is.at) || e.Live(is.at):
		case sourceKind(old.Key) == presence.KindCalendar: // calendarCauses names the entry with which it ends
		case s.Leased:
			list = append(list, b.lostCause(old, is, n, func(string) string { return "does not come back" }))
		default:
			list = append(list, cause{kind: "expiry", text: sourceName(old) + " expires"})
		}
	}
	list = slices.Concat(list, calendarCauses(was, is), scheduleCauses(was, is))
	if x := is.explain(); len(list) == 0 && was.state.Visible(is.state) {
		for _, in := range x.Inputs {
			if s, ok := in.Value.(presence.Session); ok && in.Live(is.at) && isIdle(s, is) {
				list = append(list, idleCause(in.Element, s, is))
			}
		}
	}
	return list
}

// scheduleCauses returns the plans that began between two snapshots, and the boundary of the working hours.
func scheduleCauses(was, is *snapshot) (list []cause) {
	for _, e := range is.record.Settings() {
		if p, ok := e.Value.(presence.Plan); ok && p.Start > was.at.UnixMilli() && p.Start <= is.at.UnixMilli() {
			list = append(list, cause{kind: "calendar", text: "a plan begins"})
		}
	}
	switch {
	case is.state.OutsideHours && !was.state.OutsideHours:
		list = append(list, cause{kind: "calendar", text: "the working hours end"})
	case was.state.OutsideHours && !is.state.OutsideHours:
		list = append(list, cause{kind: "calendar", text: "the working hours begin"})
	case was.state.Location != is.state.Location && was.state.OutOfOffice == is.state.OutOfOffice &&
		cmp.Or(was.state.LocationSource, is.state.LocationSource) == presence.SourceScheduled:
		list = append(list, cause{kind: "calendar", text: "the scheduled location changes"})
	}
	return list
}

func calendarCauses(was, is *snapshot) (list []cause) {
	for name, e := range was.runningEntries {
		if e.End <= is.at.UnixMilli() {
			list = append(list, cause{kind: "calendar", text: name + " ends"})
		}
	}
	for name, e := range is.runningEntries {
		if e.Start > was.at.UnixMilli() {
			list = append(list, cause{kind: "calendar", text: name + " begins"})
		}
	}
	return list
}

// runningEntries yields the entries of all calendars that are running at s.at, each with a phrase that names it.
func (s *snapshot) runningEntries(yield func(string, presence.Entry) bool) {
	for _, calendar := range s.record.Elements() {
		c, _ := presence.CalendarOf(calendar.Value)
		for _, e := range c.Entries {
			if e.Start > s.at.UnixMilli() || e.End <= s.at.UnixMilli() {
				continue
			}
			name := entryNames[e.Kind]
			if calendar.Key != presence.CalendarKey {
				name += " in " + sourceName(calendar)
			}
			if !yield(name, e) {
				return
			}
		}
	}
}

// withPolicies inserts into list the changes of the user's tenant's policy that affect the visible presence.
func (b *builder) withPolicies(recorded []Change) []Change {
	list := slices.Clone(recorded)
	was, first := presence.DefaultPolicy(b.User.Tenant), b.stateBeforeHistory()
	for _, p := range b.policies[b.User.Tenant] {
		at, fields := timeOf(p.Version.Millis()), changedFields(&was, &p)
		was = p
		if len(fields) == 0 || !at.After(b.start) || b.present.withheld() && !p.Rules.OptIn { // the last is in the hidden past
			continue
		}
		c := newChange(&snapshot{at: at, state: first}, []cause{{kind: "policy", text: "the tenant's policy changes: " + strings.Join(fields, ", ")}})
		if p.Rules.OptIn && !b.hadAgreed(at) {
			c.Availability, c.Activity = presence.PresenceUnknown.String(), presence.PresenceUnknown.String()
		} else if n := countBefore(recorded, at); n > 0 {
			c.Availability, c.Activity = recorded[n-1].Availability, recorded[n-1].Activity
		}
		list = slices.Insert(list, countBefore(list, at), c)
	}
	return list
}

// countBefore returns the number of changes at the start of list that are earlier than at.
func countBefore(list []Change, at time.Time) (n int) {
	for n < len(list) && list[n].At.Before(at) {
		n++
	}
	return n
}

// hadAgreed reports whether the user's present consent had been given at a time. An earlier one is part of the hidden past.
func (b *builder) hadAgreed(at time.Time) bool {
	consent, _ := b.present.record.Get(presence.AgreedKey)
	return consent.Value != nil && consent.Stamp.Version.Millis() <= at.UnixMilli()
}

// stateBeforeHistory returns the user's state before the first recorded change, or the zero state if it is not known.
func (b *builder) stateBeforeHistory() presence.State {
	if len(b.history) == 0 && b.present.version != 0 {
		return b.present.state
	}
	if len(b.history) == 0 || b.history[0].previous == 0 {
		return presence.State{Availability: presence.Offline, Activity: presence.ActOffline}
	}
	return presence.State{}
}

// changedFields returns the names of the policy fields that differ. It omits the values, because only administrators
// may read a policy.
func changedFields(a, b *presence.Policy) []string {
	names := policysetting.Names(func(s policysetting.Setting) bool { return s.Shapes && s.Differs(a, b) })
	slices.Sort(names)
	return names
}
