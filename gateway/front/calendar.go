package front

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/presence"
)

// Entry is one entry of a published calendar.
type Entry struct {
	Kind    Word   `json:"kind"`
	Start   Moment `json:"start"`
	End     Moment `json:"end"`
	Message Word   `json:"message"`
}

// Word is a text. One entry with something else in its place must not keep the
// others from being read: what was there instead is the text.
type Word string

// UnmarshalJSON never fails.
func (w *Word) UnmarshalJSON(b []byte) error {
	if json.Unmarshal(b, (*string)(w)) != nil {
		*w = Word(b)
	}
	return nil
}

// Moment is a time as it was written. Its zero value is a time that is missing.
type Moment struct {
	ms   int64 // unix; 0: see text
	text Word
}

// At is a moment in unix ms.
func At(ms int64) Moment { return Moment{ms: ms} }

// UnmarshalJSON never fails either.
func (m *Moment) UnmarshalJSON(b []byte) error { return m.text.UnmarshalJSON(b) }

// read returns the moment in unix ms.
func (m Moment) read(now time.Time) (int64, error) {
	switch {
	case m.ms != 0:
		return m.ms, nil
	case m.text == "":
		return 0, errors.New("is missing")
	}
	t, err := parse.Reference{Now: now}.Time(string(m.text))
	return t.UnixMilli(), err
}

// maxRefused bounds the entries that an answer names.
const maxRefused = 20

// calendar takes every entry that can be used and remembers the others for the
// answer. The stored calendar is replaced even if no entry is left, because its
// meetings may have been cancelled.
func (r *reading) calendar() (presence.Mutation, error) {
	m := presence.Mutation{Key: presence.CalendarKey}
	if r.Clear {
		return m, nil
	}
	if r.Entries == nil {
		if err := r.Lost("entries"); err != nil {
			return m, err
		}
		// It is not refused, because the Go SDK leaves out an empty list.
		r.Warnings = append(r.Warnings, `The calendar was emptied, because the request has no field "entries".`)
	}
	c := presence.Calendar{Entries: []presence.Entry{}}
	left := 0
	for i := range r.Entries {
		e, used, problem := r.Entries[i].read(r.now)
		if used {
			c.Entries = append(c.Entries, e)
		}
		if problem == "" {
			continue
		}
		if left++; left <= maxRefused {
			r.Refused = append(r.Refused, fmt.Sprintf("entries[%d]%s", i, problem))
		}
	}
	if left > maxRefused {
		r.Refused = append(r.Refused, fmt.Sprintf("and %d more", left-maxRefused))
	}
	m.Value = c
	return m, nil
}

// read gives the entry, whether it can be used, and what of it cannot.
func (e *Entry) read(now time.Time) (out presence.Entry, used bool, problem string) {
	kind, err := presence.ParseEntryKind(string(e.Kind))
	start, startErr := e.Start.read(now)
	end, endErr := e.End.read(now)
	switch {
	case err != nil:
		return out, false, ".kind: must be meeting, focus or outOfOffice"
	case startErr != nil:
		return out, false, ".start: " + startErr.Error()
	case endErr != nil:
		return out, false, ".end: " + endErr.Error()
	case start == end:
		return out, false, ": has no length"
	case start > end:
		return out, false, ": ends before it begins"
	}
	out = presence.Entry{Kind: kind, Start: start, End: end, Message: string(e.Message)}
	if err := presence.CheckReply(out.Message); err != nil {
		out.Message, problem = "", ".message: left out, "+Refusal(err).Text
	}
	return out, true, problem
}

// ParseTime reads a time of the years 1 to 9999. Without an offset of its own it is
// one of zone, and an error where that is nil.
func ParseTime(text string, zone *time.Location) (time.Time, error) {
	t, err := parse.Reference{Zone: zone}.Time(text)
	if err != nil {
		return time.Time{}, messages.ErrBadRequest.With(err.Error())
	}
	return t, nil
}
