package client

import (
	"encoding/json"
	"fmt"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// Source is one input to a user's presence: a [Device], [App], [Preferred], [Note], [Calendar], [Call], [Location] or
// [Leave], possibly wrapped in [Cleared] or [For]. The node combines all live sources into one presence.
type Source interface {
	// frame converts the source to its protocol message.
	frame() *messages.SourcePublish
}

// Device is the state of this client's device. It lasts while the client is connected, and is republished automatically
// after a long disconnection. Publishing it counts as activity, like [Client.Active], unless Idle is set.
//
// Activity may be omitted if it has the same name as the availability. That also applies to [App] and [Preferred].
type Device struct {
	Availability presence.Availability
	Activity     presence.Activity
	Idle         time.Duration // time since the user's last input; Available fades that much sooner
}

// App is a state that an application sets for a user. It expires after Duration unless it is published again with the
// same Key. Duration must be between 5 minutes and 4 hours; 0 means 5 minutes.
type App struct {
	Key          string
	Availability presence.Availability
	Activity     presence.Activity
	Duration     time.Duration
	Idle         time.Duration // time since the user's last input, if the application knows it
}

// Preferred is the state that the user chooses to show, overriding all devices. By default it is shown only while a
// [Device] or [App] is live. A Duration of 0 means one day for Busy and DoNotDisturb, and a week otherwise.
type Preferred struct {
	Availability  presence.Availability
	Activity      presence.Activity
	Duration      time.Duration
	ShowEnd       bool // viewers get the end as [Times.FreeAt], and so learn that the status was chosen
	WithoutDevice bool // the status is shown until its end, even if no device is connected
}

// Note is a status note of up to 280 characters. A Duration of 0 keeps it until it is replaced.
type Note struct {
	Text     string
	Pinned   bool
	Duration time.Duration
	// Data is the app's own JSON value, such as {"emoji":"🌴"}, of up to [presence.MaxData] bytes. Text may then be empty.
	Data string
}

// Calendar replaces the entries of one of the user's calendars, and leaves the others as they are. It has at most
// [presence.MaxEntries] entries.
//
// A user has one calendar without a Key, and up to [presence.MaxCalendars] with one; see [presence.CheckCalendarKey].
// Those are removed when their last entry has ended.
type Calendar struct {
	Entries []Entry
	Key     string
}

// Entry is a calendar entry from Start until just before End. Message is the automatic reply of an OutOfOffice entry.
type Entry struct {
	Kind       presence.EntryKind
	Start, End time.Time
	Message    string
	OpenEnd    bool // the absence may last beyond End, so viewers get no [Presence.BackAt]
}

// Call is a call that the user takes part in. It ends after Duration, or when it is [Cleared]. A Duration of 0 means 4
// hours, which is also the maximum.
type Call struct {
	Key        string
	Parties    int // number of participants, including the user
	Presenting bool
	Duration   time.Duration
}

// Location is the place where the user works. The Manual layer takes precedence over Automatic, and Automatic over
// Scheduled. A Duration of 0 keeps it until it is replaced.
type Location struct {
	Layer    presence.Layer
	Type     presence.LocationType
	PlaceID  string
	Duration time.Duration

	// EndsWithDay ends the location with the user's working day. For a user without [WorkingHours], Duration applies; 0
	// then means midnight in the user's time zone, or 24 hours if the directory has none.
	EndsWithDay bool
}

// Leave shows the user as out of office from Start until End, with the time of the return. It needs no device, and
// replaces the leave with the same Key. A user has up to [presence.MaxLeave], which [API.Leave] lists.
type Leave struct {
	Key        string    // chosen by the caller: 1 to 40 characters of a-z, 0-9 and -
	Start, End time.Time // a zero Start means now
	Note       string    // shown as the message of [OutOfOffice]

	// FirstDay and LastDay make it leave in whole days of the user. Start and End then count only if the directory has no
	// time zone for the user.
	FirstDay, LastDay presence.Date
}

// Cleared removes a published source. Only the source's type is used, together with the Key of an [App], [Call],
// [Calendar] or [Leave], or the Layer of a [Location].
type Cleared struct{ Source Source }

// For names the user for whom an application publishes a source. A user's token can publish only for that user.
type For struct {
	User   string
	Source Source
}

func (s Device) frame() *messages.SourcePublish {
	f := &messages.SourcePublish{Source: "client", Availability: availability(s.Availability), Activity: activity(s.Activity)}
	if s.Idle > 0 {
		f.IdleMs = new(s.Idle.Milliseconds())
	}
	return f
}

func (s App) frame() *messages.SourcePublish {
	f := Device{Availability: s.Availability, Activity: s.Activity, Idle: s.Idle}.frame()
	f.Source, f.Key, f.DurationMs = "app", s.Key, s.Duration.Milliseconds()
	return f
}

func (s Preferred) frame() *messages.SourcePublish {
	return &messages.SourcePublish{
		Source: "preferred", DurationMs: s.Duration.Milliseconds(), ShowEnd: s.ShowEnd, WithoutDevice: s.WithoutDevice,
		Availability: availability(s.Availability), Activity: activity(s.Activity),
	}
}

func (s Note) frame() *messages.SourcePublish {
	return &messages.SourcePublish{
		Source: "note", DurationMs: s.Duration.Milliseconds(),
		Note: &messages.Note{Content: s.Text, Pinned: s.Pinned, Data: s.Data},
	}
}

func (s Calendar) frame() *messages.SourcePublish {
	c := &messages.Calendar{}
	for _, e := range s.Entries {
		c.Entries = append(c.Entries, &messages.CalendarEntry{
			Kind: uint32(e.Kind), Start: e.Start.UnixMilli(), End: e.End.UnixMilli(), OpenEnd: e.OpenEnd, Message: e.Message,
		})
	}
	if s.Key != "" {
		return &messages.SourcePublish{Source: keyedCalendar, Key: s.Key, Calendar: c}
	}
	return &messages.SourcePublish{Source: "calendar", Calendar: c}
}

// keyedCalendar is the name under which a calendar with a key is sent.
const keyedCalendar = "keyedCalendar"

func (s Call) frame() *messages.SourcePublish {
	return &messages.SourcePublish{
		Source: "call", Key: s.Key, DurationMs: s.Duration.Milliseconds(),
		Call: &messages.Call{Parties: uint32(max(s.Parties, 0)), Presenting: s.Presenting},
	}
}

func (s Location) frame() *messages.SourcePublish {
	return &messages.SourcePublish{
		Source: "location", Key: s.Layer.String(), DurationMs: s.Duration.Milliseconds(),
		LocationType: s.Type.String(), PlaceId: s.PlaceID, EndsWithDay: s.EndsWithDay,
	}
}

func (s Leave) frame() *messages.SourcePublish {
	return &messages.SourcePublish{
		Source: "leave", Key: s.Key, Start: toMillis(s.Start), End: toMillis(s.End), Note: &messages.Note{Content: s.Note},
		FirstDay: s.FirstDay.String(), LastDay: s.LastDay.String(),
	}
}

func (s Cleared) frame() *messages.SourcePublish {
	if s.Source == nil {
		return &messages.SourcePublish{Clear: true}
	}
	f := s.Source.frame()
	return &messages.SourcePublish{Source: f.Source, Key: f.Key, User: f.User, Clear: true}
}

func (s For) frame() *messages.SourcePublish {
	if s.Source == nil {
		return &messages.SourcePublish{User: s.User}
	}
	f := s.Source.frame()
	f.User = s.User
	return f
}

func availability(a presence.Availability) string {
	if a == presence.PresenceUnknown {
		return ""
	}
	return a.String()
}

func activity(a presence.Activity) string {
	if a == presence.ActPresenceUnknown {
		return ""
	}
	return a.String()
}

// checkedFrame converts a source to its protocol message. It refuses data that no JSON frame could hold.
func checkedFrame(s Source) (*messages.SourcePublish, error) {
	f := s.frame()
	if data := f.GetNote().GetData(); data != "" && !json.Valid([]byte(data)) {
		return nil, fmt.Errorf("publish %s: %w", f.Source, messages.ErrBadRequest.With("data: want a JSON value"))
	}
	return f, nil
}
