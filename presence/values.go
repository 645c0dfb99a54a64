package presence

import (
	"fmt"
	"slices"
	"strings"
)

// Availability is the base state. Its numbers are stored and must not change.
type Availability uint8

// The availabilities of Microsoft Graph's presence resource, and PresenceUnknown as
// the zero value: a state that was never set reveals nothing.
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

// String is the PascalCase name used on the wire.
func (a Availability) String() string { return name(availabilityNames, uint8(a)) }

// ParseAvailability reads a name in any case; others are ErrValue.
func ParseAvailability(s string) (Availability, error) {
	n, err := parse(availabilityNames, s, "availability")
	return Availability(n), err
}

// Activity is the detail shown beside an availability. Its numbers are stored
// and must not change.
type Activity uint8

// The activities of Microsoft Graph's presence resource.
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

var activityNames = []string{"PresenceUnknown", "Available", "Away", "BeRightBack", "Busy", "DoNotDisturb",
	"InACall", "InAConferenceCall", "Inactive", "InAMeeting", "Offline", "OffWork", "OutOfOffice",
	"Presenting", "UrgentInterruptionsOnly", "Focusing"}

// String is the PascalCase name used on the wire.
func (a Activity) String() string { return name(activityNames, uint8(a)) }

// ParseActivity reads a name in any case; others are ErrValue.
func ParseActivity(s string) (Activity, error) {
	n, err := parse(activityNames, s, "activity")
	return Activity(n), err
}

// Device is the kind of client behind a session. Its numbers are stored.
type Device uint8

// The devices; App is a session that an application keeps for a user.
const (
	DeviceUnknown Device = iota
	Desktop
	Web
	Mobile
	App
)

var deviceNames = []string{"Unknown", "Desktop", "Web", "Mobile", "App"}

// String is the PascalCase name used on the wire.
func (d Device) String() string { return name(deviceNames, uint8(d)) }

// ParseDevice reads a name in any case; others are ErrValue.
func ParseDevice(s string) (Device, error) {
	n, err := parse(deviceNames, s, "device")
	return Device(n), err
}

// LocationType says where somebody works. Its numbers are stored.
type LocationType uint8

// The work location types of Microsoft Graph's userWorkLocation.
const (
	LocationUnspecified LocationType = iota
	LocationOffice
	LocationRemote
	LocationTimeOff
)

var locationNames = []string{"Unspecified", "Office", "Remote", "TimeOff"}

// String is the PascalCase name.
func (l LocationType) String() string { return name(locationNames, uint8(l)) }

// ParseLocationType reads a name in any case; others are ErrValue.
func ParseLocationType(s string) (LocationType, error) {
	n, err := parse(locationNames, s, "location type")
	return LocationType(n), err
}

// Source says which layer the shown work location came from.
type Source uint8

// The sources of Microsoft Graph's userWorkLocation.
const (
	SourceNone Source = iota
	SourceManual
	SourceScheduled
	SourceAutomatic
)

var sourceNames = []string{"None", "Manual", "Scheduled", "Automatic"}

// String is the PascalCase name.
func (s Source) String() string { return name(sourceNames, uint8(s)) }

// EntryKind is what a calendar entry means for presence. Its numbers are stored.
type EntryKind uint8

// The calendar entries that count; a zero kind is invalid.
const (
	Meeting EntryKind = iota + 1
	Focus
	OutOfOffice
)

var entryNames = []string{"Invalid", "Meeting", "Focus", "OutOfOffice"}

// String is the PascalCase name.
func (k EntryKind) String() string { return name(entryNames, uint8(k)) }

// ParseEntryKind reads a name in any case; others are ErrValue.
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

// parse reads a name as it is shown to people, too: "Do not disturb". It compares
// lengths: EqualFold alone would take non-ASCII look-alikes.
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

type pair struct {
	availability Availability
	activity     Activity
}

// Microsoft Graph's list for setPresence, DoNotDisturb from its beta page.
var appPairs = []pair{
	{Available, ActAvailable}, {Busy, ActInACall}, {Busy, ActInAConferenceCall},
	{Away, ActAway}, {DoNotDisturb, ActPresenting},
}

// Microsoft Graph's list for setUserPreferredPresence.
var preferredPairs = []pair{
	{Available, ActAvailable}, {Busy, ActBusy}, {DoNotDisturb, ActDoNotDisturb},
	{BeRightBack, ActBeRightBack}, {Away, ActAway}, {Offline, ActOffWork},
}

// clientPairs are the states that a device can know. Meetings, focus time and out of
// office come from the calendar; appearing offline is a preferred presence.
var clientPairs = []pair{
	{Available, ActAvailable}, {AvailableIdle, ActInactive},
	{Busy, ActBusy}, {Busy, ActInACall}, {Busy, ActInAConferenceCall},
	{BusyIdle, ActBusy}, {BusyIdle, ActInACall}, {BusyIdle, ActInAConferenceCall},
	{DoNotDisturb, ActDoNotDisturb}, {DoNotDisturb, ActPresenting}, {DoNotDisturb, ActUrgentInterruptionsOnly},
	{BeRightBack, ActBeRightBack}, {Away, ActAway},
}

// CheckAppSession allows what Microsoft Graph's setPresence does; all else is ErrPair.
func CheckAppSession(a Availability, act Activity) error { return checkPair(appPairs, a, act) }

// CheckPreferred allows what Microsoft Graph's setUserPreferredPresence does;
// all else is ErrPair.
func CheckPreferred(a Availability, act Activity) error { return checkPair(preferredPairs, a, act) }

// CheckClient allows what a client may publish about itself; all else is ErrPair.
func CheckClient(a Availability, act Activity) error { return checkPair(clientPairs, a, act) }

func checkPair(legal []pair, a Availability, act Activity) error {
	for _, p := range legal {
		if p == (pair{a, act}) {
			return nil
		}
	}
	names := make([]string, len(legal))
	for i, p := range legal {
		names[i] = p.availability.String() + "/" + p.activity.String()
	}
	return fmt.Errorf("availability %s with activity %s cannot be set here; the legal pairs are %s: %w", a, act, strings.Join(names, ", "), ErrPair)
}
