package presence

import (
	"fmt"
	"strings"
	"time"
)

// Bounds of user text and durations. Those of app sessions, and both defaults
// of the preferred presence, are Microsoft Graph's; the rest are ours.
const (
	MaxNoteRunes = 280
	MaxNoteBytes = 1120

	MinAppSession   = 5 * time.Minute
	MaxAppSession   = 4 * time.Hour
	MaxPreferred    = 366 * day
	day             = 24 * time.Hour
	busyPreferred   = day
	normalPreferred = 7 * day
)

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

// AppDuration is how long an app session lasts: 5 minutes when d is 0, else d,
// which must lie in 5 minutes to 4 hours (Microsoft Graph's bounds), or ErrDuration.
func AppDuration(d time.Duration) (time.Duration, error) {
	if d == 0 {
		return MinAppSession, nil
	}
	if d < MinAppSession || d > MaxAppSession {
		return 0, fmt.Errorf("session lasts PT5M to PT4H: %w", ErrDuration)
	}
	return d, nil
}

// PreferredDuration is how long a preferred presence lasts. When d is 0: one
// day for Busy and DoNotDisturb, seven for the others (Microsoft Graph's
// defaults). At most 366 days, or ErrDuration.
func PreferredDuration(a Availability, d time.Duration) (time.Duration, error) {
	switch {
	case d < 0 || d > MaxPreferred:
		return 0, fmt.Errorf("preferred presence lasts up to P366D: %w", ErrDuration)
	case d > 0:
		return d, nil
	case a == Busy || a == DoNotDisturb:
		return busyPreferred, nil
	}
	return normalPreferred, nil
}
