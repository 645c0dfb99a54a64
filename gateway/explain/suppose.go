package explain

import (
	"strings"

	"rollcall/messages"
	"rollcall/presence"
)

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
