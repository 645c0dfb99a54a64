package explain

import (
	"time"

	"rollcall/internal/parse"
	"rollcall/messages"
)

// ParseMoment reads a time as people type it, in the zone of now. "now" and nothing are the zero time.
//
// A time of day alone is the last such time. It means the end of its minute or second, so that
// asking for the time at which a timeline shows a change includes that change.
func ParseMoment(text string, now time.Time) (time.Time, error) {
	if parse.Empty(text) {
		return time.Time{}, nil
	}
	start, length, err := parse.Reference{Now: now, Zone: now.Location(), Past: true}.Period(text)
	end := start.Add(max(length-time.Millisecond, 0))
	switch {
	case err != nil:
		return time.Time{}, messages.ErrBadRequest.With("at: " + err.Error())
	case start.IsZero():
		return time.Time{}, messages.ErrBadRequest.With("at: that is too long ago")
	case !start.After(now) && !end.Before(now):
		return time.Time{}, nil
	}
	return end, nil
}

// ParseZone reads the name of a time zone, or an offset; nothing is UTC.
func ParseZone(text string) (*time.Location, error) {
	zone, err := parse.Zone(text)
	if err != nil {
		return nil, messages.ErrBadRequest.With("tz: " + err.Error())
	}
	return zone, nil
}
