package explain

import (
	"strings"
	"time"

	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/presence"
)

// ParseMoment parses a time as people type it, in the time zone of now. It returns the zero time for "now" and for an
// empty string.
//
// A time of day without a date means its most recent occurrence. The result is the end of the given minute or second,
// so that asking for a time that the timeline shows includes the change at that time.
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

// ParseZone parses the name of a time zone or a UTC offset. An empty string means UTC.
func ParseZone(text string) (*time.Location, error) {
	zone, err := parse.Zone(text)
	if err != nil {
		return nil, messages.ErrBadRequest.With("tz: " + err.Error())
	}
	return zone, nil
}

// suppose applies one hypothetical change, an entry of Question.If, to the builder's copy of the state.
func (b *builder) suppose(text string) (err error) {
	word, rest, _ := strings.Cut(strings.Join(strings.Fields(text), " "), " ")
	switch word = strings.ToLower(word); {
	case word == "policy" && rest != "":
		hiddenByUser := b.moment.rules.Unseen && !b.policy.Rules.Unseen
		b.policy, err = b.ChangePolicy(b.policy, rest)
		b.moment.rules = b.policy.Rules
		b.moment.rules.Unseen = b.moment.rules.Unseen || hiddenByUser
		return err
	case word == "without" && rest != "":
		return b.without(rest)
	case word != "blocked" && word != "unblocked" || rest != "":
		return messages.ErrBadRequest.With("if: write policy and settings, as policy privacyMode=true; or without and a source; or blocked; or unblocked")
	case b.Viewer == presence.UserID{}:
		return messages.ErrBadRequest.With("if: " + word + " needs a viewer")
	}
	b.blocked = word == "blocked"
	return nil
}

// without removes the sources whose key, id, kind, name or device type equals source.
func (b *builder) without(source string) error {
	var others []string
	dropped := b.moment.record.Drop(func(e presence.Element) bool {
		kind, id := e.Key.Split()
		if kind == presence.KindBlock || !e.Live(b.moment.at) {
			return false
		}
		s, _ := e.Value.(presence.Session)
		for _, name := range []string{string(e.Key), strings.TrimPrefix(id, "@"), sourceKind(e.Key), sourceName(e), deviceNames[s.Device]} {
			if strings.EqualFold(name, source) {
				return true
			}
		}
		others = append(others, sourceName(e))
		return false
	})
	switch {
	case len(dropped) > 0:
		return nil
	case len(others) == 0:
		return messages.ErrBadRequest.With("if: the user has no source at that moment")
	}
	return messages.ErrBadRequest.With("if: the user has no such source, only: " + strings.Join(others, ", "))
}
