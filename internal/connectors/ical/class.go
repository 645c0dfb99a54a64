package ical

import (
	"slices"
	"strings"
)

// Class says how an occurrence counts for presence.
type Class string

// The classes that count.
const (
	Meeting     Class = "meeting"
	OutOfOffice Class = "outOfOffice"
	Focus       Class = "focus"
)

// The classes that do not count.
const (
	Free     Class = "free"
	Declined Class = "declined"
	AllDay   Class = "allDay"
	Alone    Class = "alone"   // see Options.NeedGuests
	Instant  Class = "instant" // the event ends when it starts
)

// Counts reports whether an occurrence of the class changes its owner's presence.
func (c Class) Counts() bool { return c == Meeting || c == OutOfOffice || c == Focus }

// Google Calendar and Microsoft Viva mark out-of-office and focus time in a file only by these titles, in the user's
// language. The titles are in lower case.
var (
	outOfOfficeTitles = []string{
		"out of office", "out of the office", "out-of-office", "ooo", "außer haus", "abwesend", "absent du bureau", "absent(e) du bureau",
		"fuera de la oficina", "fuori sede", "fuori ufficio", "fora do escritório", "niet op kantoor",
	}
	focusTitles = []string{
		"focus time", "fokuszeit", "temps de concentration", "moment de concentration", "tiempo de concentración",
		"tempo di concentrazione", "tempo de concentração", "focustijd",
	}
)

// The descriptions that Google Calendar gives its special events begin with these words, whatever their title.
const (
	outOfOfficeDescription = "This is an out-of-office event"
	focusDescription       = "This is a focus time event"
)

// describe returns the fields that all occurrences of an event have in common.
func (r *reader) describe(e *event) Occurrence {
	if e.template == nil {
		title := unescape(parseProperty(e.summary).value)
		who := r.attendanceOf(e)
		o := Occurrence{Line: e.line}
		o.Class, o.Reason = e.classify(title, who)
		if o.Class == Meeting && r.NeedGuests && !who.guests && e.freeBusyType == "" {
			o.Class, o.Reason = Alone, "nobody else is invited"
		}
		o.Tentative = who.tentative || e.status == "TENTATIVE" || e.busyStatus == "TENTATIVE" || e.freeBusyType == "BUSY-TENTATIVE"
		if r.Titles {
			o.Title, o.UID = strings.Clone(title), strings.Clone(unescape(e.uid))
		}
		e.template = &o
	}
	return *e.template
}

// classify returns the class of an event and the reason for it, without regard to the event's length.
func (e *event) classify(title string, who attendance) (Class, string) {
	// Outlook's busy status takes precedence over TRANSP, which cannot express all of its values.
	switch {
	case who.declined:
		return Declined, "the invitation was declined"
	case e.busyStatus == "OOF" || e.busyStatus == "" && e.intendedStatus == "OOF" || e.freeBusyType == "BUSY-UNAVAILABLE":
		return OutOfOffice, "shown as out of office"
	case e.busyStatus == "WORKINGELSEWHERE":
		return Free, "shown as working elsewhere"
	case e.busyStatus == "FREE" || e.busyStatus == "" && e.transparency == "TRANSPARENT" || e.freeBusyType == "FREE":
		return Free, "shown as free"
	}
	description := parseProperty(e.description).value
	title = strings.ToLower(title)
	switch {
	case strings.HasPrefix(description, outOfOfficeDescription):
		return OutOfOffice, "an out-of-office event of Google Calendar"
	case strings.HasPrefix(description, focusDescription):
		return Focus, "a focus time event of Google Calendar"
	case !who.guests && slices.Contains(outOfOfficeTitles, title):
		// The title counts only without guests. An event with guests may announce a colleague's absence.
		return OutOfOffice, "the title says out of office"
	case !who.guests && slices.Contains(focusTitles, title):
		return Focus, "the title says focus time"
	}
	return Meeting, "shown as busy"
}

// withLength applies the rules that depend on the occurrence's length.
func (o Occurrence) withLength() Occurrence {
	switch {
	case !o.Class.Counts():
	case o.AllDay && o.Class == Meeting:
		o.Class, o.Reason = AllDay, "an all-day event is no meeting"
	case o.Start.Equal(o.End):
		o.Class, o.Reason = Instant, "it ends when it starts"
	}
	return o
}

// attendance is the owner's answer to an invitation, and whether any other person takes part.
type attendance struct{ declined, tentative, guests bool }

func (r *reader) attendanceOf(e *event) attendance {
	var a attendance
	var first string // the address of the first person
	for _, line := range e.participants {
		p := parseProperty(line)
		if kind := strings.ToUpper(p.parameter("CUTYPE")); kind == "ROOM" || kind == "RESOURCE" {
			continue
		}
		address := plainAddress(p.value)
		if r.isOwner(e.calendar, address) || r.isOwner(e.calendar, plainAddress(p.parameter("EMAIL"))) {
			answer := strings.ToUpper(p.parameter("PARTSTAT"))
			a.declined = a.declined || answer == "DECLINED" || answer == "DELEGATED"
			a.tentative = a.tentative || answer == "TENTATIVE"
		} else if len(r.Owners) > 0 {
			a.guests = true
		}
		// If the owner's addresses are unknown, two different participants still prove that there is a guest, because
		// at most one of them is the owner.
		if first == "" {
			first = address
		}
		a.guests = a.guests || len(r.Owners) == 0 && !strings.EqualFold(address, first)
	}
	return a
}

func (r *reader) isOwner(c *calendar, address string) bool {
	matches := func(owner string) bool { return strings.EqualFold(plainAddress(owner), address) }
	return address != "" && (strings.EqualFold(c.name, address) || slices.ContainsFunc(r.Owners, matches))
}

// plainAddress removes the scheme mailto from an address.
func plainAddress(address string) string {
	address = strings.TrimSpace(address)
	if scheme, rest, _ := strings.Cut(address, ":"); strings.EqualFold(scheme, "mailto") {
		return rest
	}
	return address
}
