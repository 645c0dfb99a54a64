package presence

import (
	"errors"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A failure names its seed, for -rapid.seed.
func TestExplainAgreesWithAggregate(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		r, rules := genRecord(t, "record"), genRules(t)
		var last State
		for minute := -21; minute <= 21; minute++ {
			now := t0.Add(time.Duration(minute) * time.Minute)
			x := Explain(r, now, rules, last)
			want, _ := AggregateAfter(r, now, rules, last)
			if x.State != want {
				t.Fatalf("explained %+v, shown %+v", x.State, want)
			}
			checkWinner(t, &x)
			if got, _ := AggregateAfter(withoutLosers(&x), now, rules, last); got.Availability != want.Availability || got.Activity != want.Activity || got.Location != want.Location {
				t.Fatalf("without the losers %+v, with them %+v", got, want)
			}
			last = want
		}
	})
}

func checkWinner(t *rapid.T, x *Explanation) {
	w := x.Winner()
	if (w == nil) != (x.Rule == RuleNoSession) {
		t.Fatalf("rule %s with winner %+v", x.Rule, w)
	}
	if w == nil {
		return
	}
	if w.Availability != x.State.Availability || w.Activity != x.State.Activity && x.State.Activity != ActOutOfOffice {
		t.Fatalf("winner %+v of %+v", w, x.State)
	}
	for i, in := range x.Inputs {
		higher := x.Rule != RulePreferred && (pair{in.Availability, in.Activity}).compare(pair{w.Availability, w.Activity}) > 0
		if higher || in.Outcome == OutcomeWon && &x.Inputs[i] != w {
			t.Fatalf("%+v beside the winner %+v", in, w)
		}
	}
}

// withoutLosers removes the inputs that lost, except the sessions without which a call, meeting or preferred presence
// would not be shown.
func withoutLosers(x *Explanation) *Record {
	var r Record
	var calendar Calendar
	for _, in := range x.Inputs {
		_, session := in.Value.(Session)
		switch {
		case in.Outcome != OutcomeWon && in.Outcome != OutcomeShown && (!session || x.Rule >= RuleSession):
		case in.Entry.Kind != 0:
			calendar.Entries = append(calendar.Entries, in.Entry)
		default:
			r.Merge(in.Element)
		}
	}
	r.Merge(Element{Key: CalendarKey, Value: calendar})
	return &r
}

func TestNoOlderCopyUndoesAnErasure(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		r, older := genRecord(t, "record"), genRecord(t, "older")
		r.Erase(Stamp{Version: max(r.Newest(), older.Newest()) + 1})
		r.Compact(t0.Add(30*day), day)
		r.Join(older)
		r.ClearErased()
		for _, e := range r.Elements() {
			if e.Value != nil {
				t.Fatalf("%+v is back", e)
			}
		}
	})
}

func TestMutationsCannotWriteTheErasureMarker(t *testing.T) {
	var r Record
	if _, err := r.Apply([]Mutation{{Op: Clear, Key: ErasedKey}}, Stamp{Version: 1}, t0); !errors.Is(err, ErrBadID) {
		t.Errorf("unblocking the marker: %v", err)
	}
}
