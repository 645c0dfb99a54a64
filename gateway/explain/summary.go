package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"rollcall/actors/online"
	"rollcall/presence"
)

// summary returns the report's one-sentence summary. It also sets Report.Since.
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
	text += " because " + b.because(x)
	if public.BackAt != 0 {
		text += "; back at " + b.clock(time.Unix(int64(public.BackAt), 0))
	}
	return text + "."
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
	case presence.RuleNotAgreed:
		return "the organisation shows only people who have agreed, and the user " + has + " not"
	case presence.RulePreferred:
		text := "the user chose that status at " + b.clock(timeOf(w.Stamp.Version.Millis()))
		if w.Expires != 0 {
			text += ", until " + b.clock(timeOf(w.Expires))
		}
		if x.State.WithoutDevice {
			text += ", also without a device"
		}
		return text
	case presence.RuleCall:
		return "a call " + is + " in progress (" + saidText(w.Value) + "; " + sourceName(w.Element) + b.byText(w.Value) + ")"
	case presence.RuleFocus, presence.RuleMeeting:
		text := "the " + sourceName(w.Element) + b.byText(w.Value) + " " + has + " " + entryNames[w.Entry.Kind] + " until " + b.clock(timeOf(w.Entry.End))
		if w.Availability == presence.BusyIdle {
			text += ", and no device " + is + " in use"
		}
		return text
	case presence.RuleIdle:
		return subject(x) + " " + has + " been idle for " + spanText(b.moment.at.Sub(timeOf(w.Value.(presence.Session).LastActive)))
	}
	return subject(x) + b.tense(" says ", " said ", " says ") + saidText(w.Value) + b.byText(w.Value)
}

// by returns the name of the API key with which v was published, or "" if there is none.
func (b *builder) by(v presence.Value) string {
	var application uint32
	switch v := v.(type) {
	case presence.Session:
		application = v.Application
	case presence.Call:
		application = v.Application
	case presence.KeyedCalendar:
		application = v.Application
	}
	if application == 0 || b.KeyName == nil {
		return ""
	}
	return b.KeyName(application)
}

// byText returns a phrase that names the API key with which v was published, or "" if there is none.
func (b *builder) byText(v presence.Value) string {
	if name := b.by(v); name != "" {
		return ` by API key "` + name + `"`
	}
	return ""
}

// subject returns a phrase that names the winning session, such as "the only device, a phone,".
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
		end, _ := b.endText(last)
		return text + ": the last one, " + sourceName(said) + ", " + end
	case b.present.record.Erased() != 0:
		return text + ", and the user's data was erased"
	case b.present.version == 0:
		return "nothing was ever published for this user"
	}
	return text
}

// lastSession returns the session that ended most recently before the requested time.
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

var (
	deviceNames = map[presence.Device]string{presence.Desktop: "desktop", presence.Web: "browser", presence.Mobile: "phone"}
	entryNames  = map[presence.EntryKind]string{presence.Meeting: "a meeting", presence.Focus: "focus time", presence.OutOfOffice: "out of office"}
)

// sourceID returns the key that the publisher has given to a source, or "" if it has none.
func sourceID(k presence.Key) string {
	if id, ok := k.CalendarID(); ok {
		return id
	}
	_, id := k.Split()
	return id
}

func sourceKind(k presence.Key) string {
	_, id := k.Split()
	switch kind := k.Kind(); {
	case kind == presence.KindKeyedCalendar:
		return presence.KindCalendar
	case kind == presence.KindWorkingHours:
		return presence.KindLocation
	case kind != presence.KindSession:
		return kind
	case strings.HasPrefix(id, "@"):
		return "app"
	}
	return "device"
}

func sourceName(e presence.Element) string {
	if id, ok := e.Key.LeaveID(); ok {
		return "leave " + id
	}
	if e.Key == presence.WorkingHoursKey {
		return "usual location"
	}
	id := sourceID(e.Key)
	switch kind := sourceKind(e.Key); kind {
	case "device":
		s, _ := e.Value.(presence.Session)
		return cmp.Or(deviceNames[s.Device], kind) + " " + id
	case "app":
		return "application " + id[1:]
	case presence.KindPreferred:
		return "preferred status"
	case "plan":
		return "plan"
	case presence.KindLocation:
		return id + " location"
	default:
		return strings.TrimSpace(kind + " " + id)
	}
}

func saidText(v presence.Value) string {
	switch v := v.(type) {
	case presence.Session:
		return stateText(v.Availability, v.Activity)
	case presence.Preferred:
		return stateText(v.Availability, v.Activity)
	case presence.Plan:
		if v.Status == (presence.Preferred{}) {
			return v.Note
		}
		return saidText(v.Status)
	case presence.Call:
		switch {
		case v.Presenting:
			return "presenting"
		case v.Parties > 2:
			return fmt.Sprintf("%d people", v.Parties)
		}
		return "one to one"
	case presence.Location:
		return strings.TrimSpace(v.Type.String() + " " + v.PlaceID)
	case presence.Note:
		if v.Content == "" && v.Data != "" {
			return "(only an app's data)"
		}
		return cmp.Or(v.Content, "(its text is not kept)")
	}
	return ""
}

func stateText(a presence.Availability, act presence.Activity) string {
	return StatusText(a.String(), act.OrPlain(a).String())
}

// StatusText returns the availability, followed by the activity in parentheses if that adds information.
func StatusText(availability, activity string) string {
	if activity == availability || activity == presence.ActInactive.String() {
		return availability
	}
	return availability + " (" + activity + ")"
}

func spanText(d time.Duration) string {
	unit, name := time.Second, "second"
	switch {
	case d >= 48*time.Hour:
		unit, name = 24*time.Hour, "day"
	case d >= 2*time.Hour:
		unit, name = time.Hour, "hour"
	case d >= time.Minute:
		unit, name = time.Minute, "minute"
	}
	if d/unit != 1 {
		name += "s"
	}
	return fmt.Sprintf("%d %s", d/unit, name)
}

func (b *builder) clock(t time.Time) string { return ClockText(t, b.present.at.In(b.Zone), "15:04") }

// ClockText formats t with layout in the time zone of now. It adds the day and the year if they differ from now's, and
// the UTC offset if that differs.
func ClockText(t, now time.Time, layout string) string {
	switch t = t.In(now.Location()); {
	case t.Year() != now.Year():
		layout = "2 Jan 2006 " + layout
	case t.YearDay() != now.YearDay():
		layout = "2 Jan " + layout
	}
	if t.Format("-0700") != now.Format("-0700") {
		layout += " -07:00"
	}
	return t.Format(layout)
}

func lowerFirst(s string) string { return strings.ToLower(s[:1]) + s[1:] }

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
		Node: b.nodeOf(e, from), Outcome: in.Outcome.String(), By: b.by(e.Value),
	}
	var why online.Cause
	if in.Outcome == presence.OutcomeEnded {
		s.Reason, why = b.endText(in.Element)
	} else {
		s.Reason = reason(in, x, b.moment.rules)
	}
	if id, ok := e.Key.CalendarID(); ok {
		s.Key = presence.KindCalendar + "/" + id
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
		if absent := b.absence(e); absent.cause != online.UnknownCause {
			s.Reason, why = s.Reason+"; in its grace period "+absent.text(), absent.cause
		} else if session.Leased && !b.connected(e) {
			s.Reason += "; its connection is lost"
		} else if session.InBackground() {
			s.Reason += "; it is in the background until " + b.clock(timeOf(e.Expires))
		}
	}
	s.Ending = why.String()
	return s
}

// nodeOf returns the name of the node at which a device is connected or a source was sent, or "" if that is unknown.
// The stamp of a device that has ended or become idle names the user's owner, which may be another node.
func (b *builder) nodeOf(e presence.Element, from *snapshot) string {
	if sourceKind(e.Key) == "device" {
		byOwner := leaseEnded(e) && e.Value == nil || e.Said(from.rules.IdleAfter) != e.Stamp.Version.Millis()
		if node := b.deviceEnd(e.Key, b.moment, b.before).node; node != "" || byOwner {
			return node
		}
	}
	return b.NodeName("n" + strconv.FormatUint(e.Stamp.Node, 36))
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

// reason says why a source that has not ended has its outcome.
func reason(in presence.Input, x *presence.Explanation, rules presence.Rules) string {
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
	}
	noLocation := sourceKind(in.Key) == presence.KindLocation && x.State.LocationSource == presence.SourceNone
	switch w := x.Winner(); {
	case in.Key == presence.WorkingHoursKey && x.State.OutOfOffice:
		return "does not count during out of office"
	case noLocation && x.State.OutOfOffice:
		return "hidden during leave"
	case noLocation, in.Entry.Kind == presence.OutOfOffice:
		return "hidden while the user appears offline"
	case sourceKind(in.Key) == presence.KindLocation:
		return "the " + lowerFirst(x.State.LocationSource.String()) + " location goes first"
	case in.Availability == presence.PresenceUnknown && (in.Key == presence.NoteKey || in.Key.Kind() == presence.KindPlan):
		return "a later decision about the note goes first"
	case rules.WithoutDevice && in.Entry.Kind != 0 && x.State.OutOfOffice && !hasSession(x):
		return "does not count during out of office without a device"
	case rules.WithoutDevice && w == nil && (in.Entry.Kind != 0 || sourceKind(in.Key) == presence.KindCall):
		return "hidden by the preferred status"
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

func hasSession(x *presence.Explanation) bool {
	return slices.ContainsFunc(x.Inputs, func(in presence.Input) bool {
		_, ok := in.Value.(presence.Session)
		return ok && in.Outcome != presence.OutcomeEnded
	})
}

// isSource reports whether an element reports or plans a state, unlike a block or a setting.
func isSource(k presence.Key) bool { return !k.Choice() || k.Kind() == presence.KindPlan }
