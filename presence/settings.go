package presence

import (
	"iter"
	"strings"
	"time"
)

// A user's settings, plans and keyed calendars are stored as blocks of reserved users. Released nodes refuse elements of any other new
// kind, but they store and replicate these, and can open a data directory that has them.

// The keys of the settings that occur only once.
var (
	// AgreedKey holds a [Block] while the user agrees to be shown; see [Rules.OptIn].
	AgreedKey = settingKey("agreed")
	// WorkingHoursKey holds the user's [WorkingHours].
	WorkingHoursKey = settingKey("workinghours")
)

var settingPrefix, planPrefix = string(settingKey("")), string(PlanKey(""))

func settingKey(name string) Key {
	return BlockKey(UserID{Tenant: reservedTenant, MRI: "8:setting:" + name})
}

// Setting reports whether k names one of these settings, a plan or a keyed calendar. [LastSeenKey] is older, and not among them.
func (k Key) Setting() bool { return strings.HasPrefix(string(k), settingPrefix) }

// Settings returns the part of [Record.Elements] for which [Key.Setting] is true. It does not allocate.
func (r *Record) Settings() []Element {
	if len(r.elements) == 0 || !under(r.elements[0].Key, KindBlock) {
		return nil // blocks sort first, and most users have none
	}
	from, _ := r.find(Key(settingPrefix))
	to := from
	for to < len(r.elements) && r.elements[to].Key.Setting() {
		to++
	}
	return r.elements[from:to]
}

// Has reports whether the element with key k has a value, expired or not.
func (r *Record) Has(k Key) bool {
	e, _ := r.Get(k)
	return e.Value != nil
}

// Withheld reports whether nobody may see the user, because the rules require an agreement that the user has not given.
func (r *Record) Withheld(rules Rules) bool { return rules.OptIn && !r.Has(AgreedKey) }

// Sources yields the elements that decide the state at now or later: the live ones except other blocks than settings, and the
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
		for _, e := range r.elements[len(r.Kind(KindBlock)):] { // blocks sort first
			overrides := planned && e.Value == nil && (e.Key == PreferredKey || e.Key == NoteKey)
			if (e.Live(now) || overrides) && !yield(e) {
				return
			}
		}
	}
}
