package calls

import (
	"strings"
	"time"

	"rollcall/presence"
)

// source generates the native JSON of one kind of publish, and the values that must be stored after it.
type source func(*maker) (says object, keeps map[string]string)

var sources = map[string]source{
	"client": func(m *maker) (object, map[string]string) {
		s := m.state(presence.CheckClient)
		m.maybe(s, "idleMs", m.size(0, int(24*time.Hour/time.Millisecond)))
		return s, nil
	},
	"app": func(m *maker) (object, map[string]string) {
		s := m.state(presence.CheckAppSession)
		s["key"] = m.id(presence.MaxSessionID, idText)
		m.duration(s, presence.MinAppSession, presence.MaxAppSession)
		return s, nil
	},
	"preferred": func(m *maker) (object, map[string]string) {
		s := m.state(presence.CheckPreferred)
		m.duration(s, time.Hour, presence.MaxPreferred)
		m.maybe(s, "showEnd", m.often(7))
		m.maybe(s, "withoutDevice", m.often(7))
		return s, hides(s)
	},
	"note": func(m *maker) (object, map[string]string) {
		text := ""
		if !m.often(1) {
			text = m.text(presence.MaxNoteRunes, presence.MaxNoteBytes, legalNote)
		}
		s := object{"note": text}
		m.maybe(s, "data", object{"emoji": m.text(20, 40, legalNote)})
		m.maybe(s, "pinned", m.often(5))
		m.duration(s, time.Hour, presence.MaxPreferred)
		return s, map[string]string{Note: text}
	},
	"calendar": func(m *maker) (object, map[string]string) { return object{"entries": m.entries()}, nil },
	"keyedCalendar": func(m *maker) (object, map[string]string) {
		entries, bytes := m.entries(), 0
		for _, e := range entries { // the messages of a keyed calendar have a limit together
			if bytes += len(encode(e)); bytes > 4<<10 {
				delete(e, "message")
			}
		}
		return object{"key": pick(m, []string{"work", "Leave.2", strings.Repeat("k", presence.MaxCalendarKey)}), "entries": entries}, nil
	},
	"leave": func(m *maker) (object, map[string]string) {
		s := object{"key": pick(m, []string{"trip", "2030-07-01"}), "end": "P3D"}
		m.maybe(s, "start", "P2D")
		if m.often(5) {
			day := func(ahead int) string { return time.Now().AddDate(0, 0, ahead).Format(time.DateOnly) }
			s["firstDay"], s["lastDay"] = day(2), day(3)
		}
		m.maybe(s, "note", m.text(presence.MaxNoteRunes, presence.MaxNoteBytes, legalNote))
		if s["start"] == nil && s["firstDay"] == nil { // it runs, and so hides the work location
			return s, map[string]string{Timed: "true"}
		}
		return s, nil
	},
	"call": func(m *maker) (object, map[string]string) {
		s := object{"key": m.id(presence.MaxSessionID, idText)}
		m.maybe(s, "parties", m.size(0, presence.MaxParties))
		m.maybe(s, "presenting", m.often(5))
		m.duration(s, time.Minute, 4*time.Hour)
		return s, nil
	},
	"location": func(m *maker) (object, map[string]string) {
		layer := pick(m, names[presence.Layer]())
		s, keeps := m.location(layer)
		s["key"] = m.word(layer)
		if m.often(3) {
			s["endsWithDay"], keeps[Timed] = true, "true"
		}
		m.duration(s, time.Hour, presence.MaxPreferred)
		return s, keeps
	},
}

// Keys of Call.Keeps.
const (
	Note     = "note"
	Location = "location/" // followed by the layer
	Block    = "block/"    // followed by the blocked user; the value is true or false
	Hides    = "hides"     // true while the user has chosen to appear offline
	Timed    = "timed"     // present once the user's location may depend on the time of day, or on leave
)

// hides returns the expected value of Hides after a preferred presence is published.
func hides(says object) map[string]string {
	if a, _ := says["availability"].(string); strings.EqualFold(a, presence.Offline.String()) {
		return map[string]string{Hides: "true"}
	}
	return map[string]string{Hides: ""}
}

// source generates a publish that sets or clears a source of the given kind.
func (m *maker) source(kind string) (says object, keeps map[string]string) {
	says, keeps = sources[kind](m)
	if m.often(2) {
		for name := range says {
			if name != "key" {
				delete(says, name)
			}
		}
		says["clear"] = true
		for name := range keeps {
			keeps[name] = ""
		}
	}
	says["source"] = kind
	return says, keeps
}

// maybe sets a member of o with a probability of 70 %.
func (m *maker) maybe(o object, name string, value any) {
	if m.often(7) {
		o[name] = value
	}
}

func (m *maker) duration(o object, least, most time.Duration) {
	m.maybe(o, "duration", m.lasting(least, most))
}

// state returns a valid pair of availability and activity. The activity may be omitted if it has the same name as the
// availability.
func (m *maker) state(legal func(presence.Availability, presence.Activity) error) object {
	p := pick(m, pairs(legal))
	o := object{"availability": m.word(p.availability), "activity": m.word(p.activity)}
	if p.availability == p.activity && m.often(3) {
		delete(o, "activity")
	}
	return o
}

// location generates the native JSON of a work location in the given layer.
func (m *maker) location(layer string) (says object, keeps map[string]string) {
	kind := pick(m, names[presence.LocationType]())
	says = object{"locationType": m.word(kind)}
	id := ""
	if m.often(5) {
		id = m.text(presence.MaxPlaceID, presence.MaxPlaceID, legalPlace)
		says["placeId"] = id
	}
	value := kind + " " + id
	if kind == presence.LocationUnspecified.String() && id == "" {
		value = "" // this publish clears the layer
	}
	return says, map[string]string{Location + layer: value}
}

// entries returns random calendar entries that fit in one message.
func (m *maker) entries() []object {
	list := []object{}
	kinds := names[presence.EntryKind]()
	bytes := m.room
	for range m.size(0, presence.MaxEntries) {
		e := object{"kind": m.word(pick(m, kinds)), "start": pick(m, past), "end": pick(m, future)}
		switch m.IntN(3) {
		case 0:
			e["start"] = "2090-01-01T00:00:00Z"
			e["end"] = "2090-01-01T00:00:01Z"
		case 1:
			e["start"] = "0001-01-01T00:00:00Z"
			e["end"] = "0001-01-01T00:00:00.001Z"
		}
		m.maybe(e, "openEnd", m.often(2))
		if m.often(3) {
			e["message"] = m.text(presence.MaxNoteRunes, presence.MaxNoteBytes-1, legalNote) + "\n"
		}
		if bytes -= len(encode(e)); bytes < 0 {
			break
		}
		list = append(list, e)
	}
	return list
}
