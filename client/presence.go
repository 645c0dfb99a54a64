package client

import (
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// Presence is the state of a user as the token's user sees it. A user whom the viewer may not see is PresenceUnknown,
// and a user who has blocked the viewer is Offline.
type Presence struct {
	User         string // the user's id: an MRI, or <tenant>/<mri> for another tenant
	Version      presence.Version
	Availability presence.Availability
	Activity     presence.Activity
	Device       presence.Device
	LastActive   time.Time // zero if unknown or hidden
	OutOfOffice  *OutOfOffice
	Note         *NoteShown
	Location     *LocationShown
	Received     time.Time // when this client received the state
	UserName     string    // the identity provider's name, if the user was requested by name
	Unknown      bool      // set by API.Read for a name of which the cluster has never seen a presence
	Stale        bool      // set by Client.Presence while disconnected; the state may be out of date

	OutsideWorkingHours bool          // the user has set [WorkingHours], and the time is outside them
	BackAt              time.Time     // when the user is expected back at work; zero if unknown or hidden
	BackOn              presence.Date // the user's day that begins then, after leave in whole days; otherwise 0
}

// OutOfOffice is set in a [Presence] while the user is out of office. Message may be empty.
type OutOfOffice struct{ Message string }

// NoteShown is a user's status note. Published and Expiry are set only for the viewer's own note.
type NoteShown struct {
	Text              string
	Pinned            bool
	Published, Expiry time.Time
	Data              string // the app's own JSON value, or empty. It comes from the user's client. With it, Text may be empty.
}

// LocationShown is a work location and the layer that it comes from.
type LocationShown struct {
	Type    presence.LocationType
	Source  string // Manual, Automatic or Scheduled
	PlaceID string
}

// shown converts an item to a Presence. Unknown availabilities and activities become PresenceUnknown, so that a newer
// node does not break an older client.
func shown(it *messages.PresenceItem, now time.Time) Presence {
	p := Presence{
		User: it.User, UserName: it.UserName, Version: presence.Version(it.Version),
		LastActive: fromMillis(it.LastActive), Received: now, OutsideWorkingHours: it.OutsideWorkingHours, BackAt: fromMillis(it.BackAt),
	}
	p.BackOn, _ = presence.ParseDate(it.BackOn) // BackAt serves for a form that is not known
	p.Availability, _ = presence.ParseAvailability(it.Availability)
	p.Activity, _ = presence.ParseActivity(it.Activity)
	p.Device, _ = presence.ParseDevice(it.Device)
	if it.OutOfOffice {
		p.OutOfOffice = &OutOfOffice{it.OutOfOfficeMessage}
	}
	if n := it.Note; n.GetContent() != "" || n.GetData() != "" {
		p.Note = &NoteShown{n.Content, n.Pinned, fromMillis(n.Published), fromMillis(n.Expiry), n.Data}
	}
	if it.LocationSource != "" {
		p.Location = &LocationShown{Source: it.LocationSource, PlaceID: it.PlaceId}
		p.Location.Type, _ = presence.ParseLocationType(it.LocationType)
	}
	return p
}

func presenceOf(j *messages.ItemJSON) (Presence, error) {
	it, err := itemOf(j)
	if err != nil {
		return Presence{}, err
	}
	return shown(it, time.Now()), nil
}

func fromMillis(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

func toMillis(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}
