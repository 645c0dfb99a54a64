package explain

import (
	"strings"
	"time"

	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/presence"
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

// suppose applies one supposition to the builder's own copies.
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

// without drops the sources with a key, id, kind, name or type of device.
func (b *builder) without(what string) error {
	var others []string
	dropped := b.moment.record.Drop(func(e presence.Element) bool {
		kind, id := e.Key.Split()
		if kind == presence.KindBlock || !e.Live(b.moment.at) {
			return false
		}
		s, _ := e.Value.(presence.Session)
		for _, name := range []string{string(e.Key), strings.TrimPrefix(id, "@"), sourceKind(e.Key), sourceName(e), deviceNames[s.Device]} {
			if strings.EqualFold(name, what) {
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
