package presence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Availability is the main state of a user, such as Busy. Its numeric values are stored and must not change.
type Availability uint8

// The availabilities of Microsoft Graph's presence resource. PresenceUnknown is the zero value, so that a state that
// was never set reveals nothing.
const (
	PresenceUnknown Availability = iota
	Available
	AvailableIdle
	Busy
	BusyIdle
	DoNotDisturb
	BeRightBack
	Away
	Offline
)

var availabilityNames = []string{"PresenceUnknown", "Available", "AvailableIdle", "Busy", "BusyIdle",
	"DoNotDisturb", "BeRightBack", "Away", "Offline"}

// String returns the name that is used on the wire, such as "DoNotDisturb".
func (a Availability) String() string { return name(availabilityNames, uint8(a)) }

// ParseAvailability parses the name of an availability in any letter case. It returns [ErrValue] for an unknown name.
func ParseAvailability(s string) (Availability, error) {
	n, err := parse(availabilityNames, s, "availability")
	return Availability(n), err
}

// Activity is the detail that is shown with an availability, such as InACall. Its numeric values are stored and must
// not change.
type Activity uint8

// The activities of Microsoft Graph's presence resource. Add a new one at the end, and give it a row in the table
// below.
const (
	ActPresenceUnknown Activity = iota
	ActAvailable
	ActAway
	ActBeRightBack
	ActBusy
	ActDoNotDisturb
	ActInACall
	ActInAConferenceCall
	ActInactive
	ActInAMeeting
	ActOffline
	ActOffWork
	ActOutOfOffice
	ActPresenting
	ActUrgentInterruptionsOnly
	ActFocusing
)

// activities describes every activity. Names, legal pairs and the order of states all come from this table.
//
// Among states with the same availability, the one with the higher rank is shown. client, app and preferred list the
// availabilities with which each source may set the activity. The last two columns follow Microsoft Graph's setPresence
// and setUserPreferredPresence. An activity without any is only derived, for example from the calendar, or mirrored from
// another system: see [CheckAppSource].
var activities = [...]struct {
	name                   string
	rank                   uint8
	client, app, preferred availabilitySet
}{
	ActPresenceUnknown:         {name: "PresenceUnknown"},
	ActAvailable:               {name: "Available", client: setOf(Available), app: setOf(Available), preferred: setOf(Available)},
	ActAway:                    {name: "Away", client: setOf(Away), app: setOf(Away), preferred: setOf(Away)},
	ActBeRightBack:             {name: "BeRightBack", client: setOf(BeRightBack), preferred: setOf(BeRightBack)},
	ActBusy:                    {name: "Busy", rank: 10, client: setOf(Busy, BusyIdle), preferred: setOf(Busy)},
	ActDoNotDisturb:            {name: "DoNotDisturb", rank: 10, client: setOf(DoNotDisturb), preferred: setOf(DoNotDisturb)},
	ActInACall:                 {name: "InACall", rank: 30, client: setOf(Busy, BusyIdle), app: setOf(Busy)},
	ActInAConferenceCall:       {name: "InAConferenceCall", rank: 40, client: setOf(Busy, BusyIdle), app: setOf(Busy)},
	ActInactive:                {name: "Inactive", client: setOf(AvailableIdle)},
	ActInAMeeting:              {name: "InAMeeting", rank: 20},
	ActOffline:                 {name: "Offline"},
	ActOffWork:                 {name: "OffWork", preferred: setOf(Offline)},
	ActOutOfOffice:             {name: "OutOfOffice"},
	ActPresenting:              {name: "Presenting", rank: 40, client: setOf(DoNotDisturb), app: setOf(DoNotDisturb)},
	ActUrgentInterruptionsOnly: {name: "UrgentInterruptionsOnly", rank: 20, client: setOf(DoNotDisturb)},
	ActFocusing:                {name: "Focusing", rank: 30},
}

var activityNames = func() (names []string) {
	for _, row := range activities {
		names = append(names, row.name)
	}
	return names
}()

// Activities returns all activities in the order of their numbers.
func Activities() []Activity {
	all := make([]Activity, len(activities))
	for i := range all {
		all[i] = Activity(i)
	}
	return all
}

// String returns the name that is used on the wire, such as "InACall".
func (a Activity) String() string { return name(activityNames, uint8(a)) }

// ParseActivity parses the name of an activity in any letter case. It returns [ErrValue] for an unknown name.
func ParseActivity(s string) (Activity, error) {
	n, err := parse(activityNames, s, "activity")
	return Activity(n), err
}

// known reports whether this release defines a. Elements and states from a newer node may have other activities.
func (a Activity) known() bool { return int(a) < len(activities) }

// Settable reports whether a client, an application or a preferred presence can set a.
func (a Activity) Settable() bool {
	return byClient.allows(a)|byApp.allows(a)|byPreference.allows(a) != 0
}

// OrPlain returns a if this release knows it. For an activity of a newer release it returns the plain activity of the
// given availability, such as ActBusy for Busy. Use it only for display: the original value must be stored and
// forwarded, so that all replicas stay equal.
func (a Activity) OrPlain(availability Availability) Activity {
	switch {
	case a.known():
		return a
	case int(availability) < len(plainActivities):
		return plainActivities[availability]
	}
	return ActPresenceUnknown
}

var plainActivities = [...]Activity{
	Available: ActAvailable, AvailableIdle: ActInactive, Busy: ActBusy, BusyIdle: ActBusy,
	DoNotDisturb: ActDoNotDisturb, BeRightBack: ActBeRightBack, Away: ActAway, Offline: ActOffline,
}

// availabilitySet is a set of availabilities, with one bit for each.
type availabilitySet uint16

func setOf(members ...Availability) (set availabilitySet) {
	for _, a := range members {
		set |= 1 << a
	}
	return set
}

func (s availabilitySet) has(a Availability) bool { return s>>a&1 != 0 }

// pair is an availability with its activity.
type pair struct {
	availability Availability
	activity     Activity
}

// availabilityRank orders the availabilities; the highest is shown. It extends the order that Microsoft Graph documents
// (DoNotDisturb, Busy, Available, Away) to all values.
var availabilityRank = [...]uint8{
	DoNotDisturb: 8, Busy: 7, BusyIdle: 6, Available: 5, AvailableIdle: 4,
	BeRightBack: 3, Away: 2, Offline: 1, PresenceUnknown: 0,
}

func (p pair) compare(o pair) int { return cmp.Compare(p.order(), o.order()) }

// order returns a sort key: the availability's rank, then the activity's rank, then the activity's number.
func (p pair) order() int {
	key := int(p.activity)
	if p.activity.known() {
		key |= int(activities[p.activity].rank) << 8
	}
	if int(p.availability) < len(availabilityRank) {
		key |= int(availabilityRank[p.availability]) << 16
	}
	return key
}

// setter is a kind of source that sets an availability and activity. It selects a column of the activities table.
type setter uint8

const (
	byClient setter = iota + 1
	byApp
	byPreference
	byAppSource // the native source app, which can mirror another system
)

// allows returns the availabilities with which s may set the activity a.
func (s setter) allows(a Activity) availabilitySet {
	switch {
	case !a.known():
		return 0
	case s == byAppSource && a == ActInAMeeting:
		return setOf(Busy, BusyIdle)
	case s == byAppSource && a == ActFocusing:
		return setOf(DoNotDisturb)
	case s == byClient, s == byAppSource:
		return activities[a].client
	case s == byApp:
		return activities[a].app
	}
	return activities[a].preferred
}

// pairs returns all combinations of availability and activity that s may set.
func (s setter) pairs() (legal []pair) {
	for a := range Availability(len(availabilityNames)) {
		for act := range Activity(len(activities)) {
			if s.allows(act).has(a) {
				legal = append(legal, pair{a, act})
			}
		}
	}
	return legal
}

// check returns ErrPair, with a list of the legal pairs, unless s may set p.
func (s setter) check(p pair) error {
	if s.allows(p.activity).has(p.availability) {
		return nil
	}
	var names []string
	for _, legal := range s.pairs() {
		names = append(names, legal.availability.String()+"/"+legal.activity.String())
	}
	return fmt.Errorf("availability %s with activity %s cannot be set here; the legal pairs are %s: %w",
		p.availability, p.activity, strings.Join(names, ", "), ErrPair)
}

// CheckClient returns [ErrPair] unless a client may publish the pair for its own device.
func CheckClient(a Availability, act Activity) error { return byClient.check(pair{a, act}) }

// CheckAppSource returns [ErrPair] unless an application may set the pair through the native protocol. That allows what a
// client may publish, and a meeting and focus time.
func CheckAppSource(a Availability, act Activity) error { return byAppSource.check(pair{a, act}) }

// CheckAppSession returns [ErrPair] unless the pair is one of the five that Microsoft Graph's setPresence allows.
func CheckAppSession(a Availability, act Activity) error { return byApp.check(pair{a, act}) }

// CheckPreferred returns [ErrPair] unless a user may choose the pair as preferred presence.
func CheckPreferred(a Availability, act Activity) error { return byPreference.check(pair{a, act}) }

// Device is the kind of client that owns a session. Its numeric values are stored and must not change.
type Device uint8

// The kinds of device. App marks a session that an application keeps for a user.
const (
	DeviceUnknown Device = iota
	Desktop
	Web
	Mobile
	App
)

var deviceNames = []string{"Unknown", "Desktop", "Web", "Mobile", "App"}

// String returns the name that is used on the wire, such as "Desktop".
func (d Device) String() string { return name(deviceNames, uint8(d)) }

// ParseDevice parses the name of a device in any letter case. It returns [ErrValue] for an unknown name.
func ParseDevice(s string) (Device, error) {
	n, err := parse(deviceNames, s, "device")
	return Device(n), err
}

// LocationType is the kind of place where a user works. Its numeric values are stored and must not change.
type LocationType uint8

// The work location types of Microsoft Graph's userWorkLocation.
const (
	LocationUnspecified LocationType = iota
	LocationOffice
	LocationRemote
	LocationTimeOff
)

var locationNames = []string{"Unspecified", "Office", "Remote", "TimeOff"}

// String returns the name that is used on the wire, such as "Office".
func (l LocationType) String() string { return name(locationNames, uint8(l)) }

// ParseLocationType parses the name of a location type in any letter case. It returns [ErrValue] for an unknown name.
func ParseLocationType(s string) (LocationType, error) {
	n, err := parse(locationNames, s, "location type")
	return LocationType(n), err
}

// Source identifies the layer that supplied the work location of a [State].
type Source uint8

// The sources of Microsoft Graph's userWorkLocation.
const (
	SourceNone Source = iota
	SourceManual
	SourceScheduled
	SourceAutomatic
)

var sourceNames = []string{"None", "Manual", "Scheduled", "Automatic"}

// String returns the name that is used on the wire, such as "Manual".
func (s Source) String() string { return name(sourceNames, uint8(s)) }

// EntryKind is the type of a calendar entry. Its numeric values are stored and must not change.
type EntryKind uint8

// The kinds of calendar entry that affect presence. The zero EntryKind is invalid.
const (
	Meeting EntryKind = iota + 1
	Focus
	OutOfOffice
)

var entryNames = []string{"Invalid", "Meeting", "Focus", "OutOfOffice"}

// String returns the name that is used on the wire, such as "Meeting".
func (k EntryKind) String() string { return name(entryNames, uint8(k)) }

// ParseEntryKind parses the name of an entry kind in any letter case. It returns [ErrValue] for an unknown name.
func ParseEntryKind(s string) (EntryKind, error) {
	n, err := parse(entryNames, s, "calendar entry")
	if err == nil && n == 0 {
		return 0, fmt.Errorf("calendar entry: %w", ErrValue)
	}
	return EntryKind(n), err
}

func name(names []string, n uint8) string {
	if int(n) < len(names) {
		return names[n]
	}
	return fmt.Sprintf("Invalid(%d)", n)
}

var gaps = strings.NewReplacer(" ", "", "-", "", "_", "", "\u00a0", "")

// parse returns the index of s in names. It ignores letter case and separators, so "Do not disturb" is accepted. It
// also compares lengths, because EqualFold alone would accept non-ASCII look-alikes.
func parse(names []string, s, what string) (uint8, error) {
	if i := slices.Index(names, s); i >= 0 {
		return uint8(i), nil
	}
	s = gaps.Replace(PlainID(s))
	for i, n := range names {
		if len(n) == len(s) && strings.EqualFold(n, s) {
			return uint8(i), nil
		}
	}
	return 0, fmt.Errorf("unknown %s: %w", what, ErrValue)
}
