package presence

import "time"

// Rule identifies the step of [Aggregate] that decided an availability.
type Rule uint8

// The values of Rule.
const (
	RuleNoSession Rule = iota // the user has no live session and is Offline
	RulePreferred             // the preferred presence overrides all other sources
	RuleCall
	RuleFocus
	RuleMeeting
	RuleSession   // the highest-ranked session is shown as published
	RuleIdle      // the highest-ranked session is shown as idle or away after inactivity
	RuleNotAgreed // the tenant shows only users who have agreed, and this one has not
)

var ruleNames = []string{"noSession", "preferred", "call", "focus", "meeting", "session", "idle", "notAgreed"}

// String returns the name that is used on the wire.
func (r Rule) String() string { return name(ruleNames, uint8(r)) }

// Outcome is the effect that an [Input] has on the state.
type Outcome uint8

// The values of Outcome.
const (
	OutcomeWon   Outcome = iota // the input decides the availability
	OutcomeLost                 // the input is live, but hidden by another
	OutcomeShown                // the input is shown in addition to the availability, as a note is
	OutcomeUpcoming
	OutcomeEnded
)

var outcomeNames = []string{"won", "lost", "shown", "upcoming", "ended"}

// String returns the name that is used on the wire.
func (o Outcome) String() string { return name(outcomeNames, uint8(o)) }

// Input is one source of a presence: an element, or one entry of a calendar.
type Input struct {
	Element
	Entry        Entry
	Availability Availability // the availability that the input would show, or PresenceUnknown if it has none
	Activity     Activity
	Outcome      Outcome
}

// Explanation is a state together with the effect of each source on it. Exactly one input has [OutcomeWon], unless Rule
// is [RuleNoSession] or [RuleNotAgreed].
type Explanation struct {
	State  State
	Rule   Rule
	Inputs []Input
}

// Explain returns the same state as [AggregateAfter], with the reasons for it. It runs the same code, so the two cannot
// disagree.
func Explain(r *Record, now time.Time, rules Rules, last State) Explanation {
	var v view
	v.read(r, now, rules, last)
	x := Explanation{State: v.state()}
	if x.Rule = v.rule; x.Rule == RuleNotAgreed {
		return x
	}
	for _, e := range r.Elements() {
		_, planned := e.Value.(Plan)
		c, ok := CalendarOf(e.Value)
		if kind := e.Key.Kind(); e.Key.Choice() && !planned || kind == KindKeyedCalendar && !ok || kind == KindWatch {
			continue
		}
		if !ok || !e.liveAt(v.ms) {
			x.add(v.input(e, &x.State))
			continue
		}
		for _, entry := range c.Around(now).Entries {
			x.add(v.entryInput(e, entry))
		}
	}
	if in, ok := v.placeInput(r, &x.State); ok {
		x.add(in)
	}
	if w := x.Winner(); x.Rule == RuleSession && w.Availability != w.Value.(Session).Availability {
		x.Rule = RuleIdle
	}
	return x
}

// Winner returns the input that decides the availability, or nil if there is none.
func (x *Explanation) Winner() *Input {
	for i := range x.Inputs {
		if x.Inputs[i].Outcome == OutcomeWon {
			return &x.Inputs[i]
		}
	}
	return nil
}

// add appends an input and keeps the winner unique. Of several equal winners it keeps the most recently used session,
// or else the first.
func (x *Explanation) add(in Input) {
	if w := x.Winner(); w != nil && in.Outcome == OutcomeWon {
		if s, ok := in.Value.(Session); ok && s.LastActive > w.Value.(Session).LastActive {
			w.Outcome = OutcomeLost
		} else {
			in.Outcome = OutcomeLost
		}
	}
	x.Inputs = append(x.Inputs, in)
}

func (in *Input) offers(s pair, won bool) {
	in.Availability, in.Activity = s.availability, s.activity
	if won {
		in.Outcome = OutcomeWon
	}
}

func (v *view) input(e Element, state *State) Input {
	if !e.liveAt(v.ms) {
		return Input{Element: e, Outcome: OutcomeEnded}
	}
	in := Input{Element: e, Outcome: OutcomeLost}
	_, chosen := v.chosen()
	_, note := v.currentNote()
	is := func(o *Element) bool { return o != nil && o.Key == e.Key }
	switch value := e.Value.(type) {
	case Session:
		g := v.sessionView(&value, end(e.Expires))
		in.offers(g.pair, v.rule == RuleSession && g.pair == v.devices.pair && g.device == v.devices.device)
	case Preferred:
		in.offers(pair{value.Availability, value.Activity}, v.rule == RulePreferred && is(chosen))
	case Plan:
		if value.Start > v.ms {
			in.Outcome = OutcomeUpcoming
		} else if is(note) {
			in.Outcome = OutcomeShown
		}
		in.offers(pair{value.Status.Availability, value.Status.Activity}, v.rule == RulePreferred && is(chosen))
	case Call:
		in.offers(value.pair(), v.rule == RuleCall && value.pair() == v.call.pair)
	case Note:
		if is(note) {
			in.Outcome = OutcomeShown
		}
	case Location:
		for i, layer := range layers {
			if layer.source == state.LocationSource && e.Key == LocationKey(Layer(i)) {
				in.Outcome = OutcomeShown
			}
		}
	}
	return in
}

// placeInput returns the work location that the working hours name for v.ms, as a [Location] under [WorkingHoursKey].
func (v *view) placeInput(r *Record, state *State) (in Input, ok bool) {
	if v.hours.Location == nil {
		return in, false
	}
	place, _ := v.hours.place(v.ms)
	in.Element, _ = r.Get(WorkingHoursKey)
	in.Value, in.Outcome = Location{Type: place}, OutcomeLost
	if published, _ := r.Get(LocationKey(Scheduled)); state.LocationSource == SourceScheduled && !published.liveAt(v.ms) {
		in.Outcome = OutcomeShown
	}
	return in, place != LocationUnspecified
}

func (v *view) entryInput(calendar Element, e Entry) Input {
	in := Input{Element: calendar, Entry: e, Outcome: OutcomeLost}
	switch {
	case e.Start > v.ms:
		in.Outcome = OutcomeUpcoming
	case e.Kind == Meeting:
		in.offers(v.devices.inMeeting(), v.rule == RuleMeeting)
	case e.Kind == Focus:
		in.offers(focusing, v.rule == RuleFocus)
	case !v.appearsOffline():
		in.Outcome = OutcomeShown
	}
	return in
}

// Around returns the entries that are relevant at now. For each kind, these are the running entry that ends last and
// the next entry to begin.
func (c Calendar) Around(now time.Time) (near Calendar) {
	ms := now.UnixMilli()
	for kind := Meeting; kind <= OutOfOffice; kind++ {
		var running, next *Entry
		for i := range c.Entries {
			switch e := &c.Entries[i]; {
			case e.Kind != kind || e.End <= ms:
			case e.Start <= ms && (running == nil || e.End > running.End):
				running = e
			case e.Start > ms && (next == nil || e.Start < next.Start):
				next = e
			}
		}
		for _, e := range [...]*Entry{running, next} {
			if e != nil {
				near.Entries = append(near.Entries, *e)
			}
		}
	}
	return near
}
