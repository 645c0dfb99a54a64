package explain

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"rollcall/presence"
)

var (
	deviceNames = map[presence.Device]string{presence.Desktop: "desktop", presence.Web: "browser", presence.Mobile: "phone"}
	entryNames  = map[presence.EntryKind]string{presence.Meeting: "a meeting", presence.Focus: "focus time", presence.OutOfOffice: "out of office"}
)

func sourceKind(k presence.Key) string {
	switch kind, id := k.Split(); {
	case kind != presence.KindSession:
		return kind
	case strings.HasPrefix(id, "@"):
		return "app"
	}
	return "device"
}

func sourceName(e presence.Element) string {
	_, id := e.Key.Split()
	switch kind := sourceKind(e.Key); kind {
	case "device":
		s, _ := e.Value.(presence.Session)
		return cmp.Or(deviceNames[s.Device], kind) + " " + id
	case "app":
		return "application " + id[1:]
	case presence.KindPreferred:
		return "preferred status"
	case presence.KindLocation:
		return id + " location"
	default:
		return strings.TrimSpace(kind + " " + id)
	}
}

func saidText(v presence.Value) string {
	switch v := v.(type) {
	case presence.Session:
		return stateText(v.Availability, v.Activity)
	case presence.Preferred:
		return stateText(v.Availability, v.Activity)
	case presence.Call:
		switch {
		case v.Presenting:
			return "presenting"
		case v.Parties > 2:
			return fmt.Sprintf("%d people", v.Parties)
		}
		return "one to one"
	case presence.Location:
		return strings.TrimSpace(v.Type.String() + " " + v.PlaceID)
	case presence.Note:
		return cmp.Or(v.Content, "(its text is not kept)")
	}
	return ""
}

func stateText(a presence.Availability, act presence.Activity) string {
	return StatusText(a.String(), act.OrPlain(a).String())
}

// StatusText adds the activity to an availability where it says more.
func StatusText(availability, activity string) string {
	if activity == availability || activity == presence.ActInactive.String() {
		return availability
	}
	return availability + " (" + activity + ")"
}

func spanText(d time.Duration) string {
	unit, name := time.Second, "second"
	switch {
	case d >= 48*time.Hour:
		unit, name = 24*time.Hour, "day"
	case d >= 2*time.Hour:
		unit, name = time.Hour, "hour"
	case d >= time.Minute:
		unit, name = time.Minute, "minute"
	}
	if d/unit != 1 {
		name += "s"
	}
	return fmt.Sprintf("%d %s", d/unit, name)
}

func (b *builder) clock(t time.Time) string { return ClockText(t, b.present.at.In(b.Zone), "15:04") }

// ClockText writes a time of day in the zone of now, with as much of the date as differs. If
// the clocks have changed between the two times, it adds the offset.
func ClockText(t, now time.Time, layout string) string {
	switch t = t.In(now.Location()); {
	case t.Year() != now.Year():
		layout = "2 Jan 2006 " + layout
	case t.YearDay() != now.YearDay():
		layout = "2 Jan " + layout
	}
	if t.Format("-0700") != now.Format("-0700") {
		layout += " -07:00"
	}
	return t.Format(layout)
}

func lowerFirst(s string) string { return strings.ToLower(s[:1]) + s[1:] }
