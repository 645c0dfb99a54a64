package reapply

import (
	"cmp"

	"rollcall/internal/base/order"
	"rollcall/internal/replicated/connectorstore"
	"rollcall/persistence"
	"rollcall/presence"
)

// shows reports whether an element reveals something while it exists: the user's consent, or the calendar of a link.
func shows(k presence.Key) bool {
	id, _ := k.CalendarID()
	return k == presence.AgreedKey || connectorstore.IsLinkID(id)
}

// hides reports whether an element conceals something while it exists: a block, or the choice to hide the last presence.
func hides(k presence.Key) bool {
	return k.Kind() == presence.KindBlock || k.Kind() == presence.KindLastSeen
}

func (l *Ledger) addChoices(c persistence.Commit) {
	r := l.choices[c.User]
	for _, e := range c.Elements {
		if !shows(e.Key) && !hides(e.Key) {
			continue
		}
		if r == nil {
			r = &presence.Record{}
		}
		r.Merge(e)
	}
	l.choices[c.User] = r
}

// choicesSince returns the elements that make a backup with the ledger old conceal all that l conceals.
func (l *Ledger) choicesSince(old *Ledger, erased map[presence.UserID]presence.Element, count *Count) map[presence.UserID][]presence.Element {
	changes := map[presence.UserID][]presence.Element{}
	for u, now := range l.choices {
		now, before := cmp.Or(now, &presence.Record{}), cmp.Or(old.choices[u], &presence.Record{})
		erasedAt := max(l.erasures[u].Stamp.Version, old.erasures[u].Stamp.Version)
		for _, e := range now.Elements() {
			if e.Stamp.Version <= erasedAt { // from a node that has missed the erasure
				continue
			}
			if was, _ := before.Get(e.Key); hides(e.Key) && e.Value != nil && was.Value == nil && e.Stamp.Compare(was.Stamp) > 0 {
				changes[u] = append(changes[u], e)
				count.Blocks++
			}
		}
		if _, gone := erased[u]; gone {
			continue
		}
		for _, was := range before.Elements() {
			e, found := now.Get(was.Key)
			if !found { // its tombstone has been dropped since
				e = presence.Element{Key: was.Key, Stamp: order.Successor(was.Stamp)}
			}
			if !shows(was.Key) || was.Value == nil || e.Value != nil || e.Stamp.Compare(was.Stamp) <= 0 {
				continue
			}
			if changes[u] = append(changes[u], e); e.Key == presence.AgreedKey {
				count.Withdrawals++
			}
		}
	}
	return changes
}
