package user

import (
	"fmt"
	"slices"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// maxCalendarKeys bounds the calendar keys of a user. It counts live calendars and those that ended less than
// keepCleared ago.
const maxCalendarKeys = 64

var (
	errCalendars = messages.ErrBadRequest.With(fmt.Sprintf(
		"a user has at most %d calendars with a key: clear one first; explain lists them", presence.MaxCalendars))
	errCalendarKeys = messages.ErrBadRequest.With(fmt.Sprintf(
		"the user's calendars have had %d different keys within a day: publish each calendar under the same key every time", maxCalendarKeys))
)

// admitCalendars returns an error if the mutations would exceed the limits on keyed calendars. A calendar that is live
// can always be replaced or cleared.
func (r *record) admitCalendars(ms []presence.Mutation, now time.Time) error {
	if !slices.ContainsFunc(ms, func(m presence.Mutation) bool { _, ok := m.Key.CalendarID(); return ok }) {
		return nil
	}
	isLive := func(e presence.Element) bool {
		_, ok := e.Value.(presence.KeyedCalendar)
		return ok && e.Live(now)
	}
	live, keys := 0, 0
	for _, e := range r.Settings() {
		if _, ok := e.Key.CalendarID(); ok && !e.Spent(now, keepCleared) {
			keys++
		}
		if isLive(e) {
			live++
		}
	}
	for i := range ms {
		if _, ok := ms[i].Key.CalendarID(); !ok {
			continue
		}
		e, known := r.Get(ms[i].Key)
		if ms[i].Op == presence.Put && !isLive(e) {
			if live++; live > presence.MaxCalendars {
				return errCalendars
			}
		}
		if !known {
			if keys++; keys > maxCalendarKeys {
				return errCalendarKeys
			}
		}
	}
	return nil
}
