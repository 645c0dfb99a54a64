package presence

import (
	"iter"
	"time"
)

// Has reports whether the element with key k has a value, expired or not.
func (r *Record) Has(k Key) bool {
	e, _ := r.Get(k)
	return e.Value != nil
}

// Withheld reports whether nobody may see the user, because the rules require an agreement that the user has not given.
func (r *Record) Withheld(rules Rules) bool { return rules.OptIn && !r.Has(AgreedKey) }

// Sources yields the elements that decide the state at now or later: the live sources and settings, and the
// cleared ones that may override a plan. It yields none for a user who is withheld.
func (r *Record) Sources(now time.Time, rules Rules) iter.Seq[Element] {
	return func(yield func(Element) bool) {
		if r.Withheld(rules) {
			return
		}
		planned := false
		for _, e := range r.Settings() {
			if e.Live(now) && !yield(e) {
				return
			}
			_, ok := e.Value.(Plan)
			planned = planned || ok
		}
		for _, e := range r.reported() {
			overrides := planned && e.Value == nil && (e.Key == PreferredKey || e.Key == NoteKey)
			if (e.Live(now) || overrides) && !yield(e) {
				return
			}
		}
	}
}
