package front

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"rollcall/actors/online"
	"rollcall/actors/write"
	"rollcall/cluster/topology"
	"rollcall/gateway/auth"
	"rollcall/gateway/lenientjson"
	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/presence"
)

// Source is the JSON form of a publish request.
type Source struct {
	lenientjson.Names
	Source       string  `json:"source"`
	Key          string  `json:"key"`
	Clear        bool    `json:"clear"`
	Availability string  `json:"availability"`
	Activity     string  `json:"activity"`
	Duration     string  `json:"duration"`
	ShowEnd      bool    `json:"showEnd"`
	Note         string  `json:"note"`
	Pinned       bool    `json:"pinned"`
	Entries      []Entry `json:"entries"`
	Parties      int     `json:"parties"`
	Presenting   bool    `json:"presenting"`
	LocationType string  `json:"locationType"`
	PlaceID      string  `json:"placeId"`
	User         string  `json:"user"`
	IdleMS       *int64  `json:"idleMs"`

	WithoutDevice bool   `json:"withoutDevice"`
	EndsWithDay   bool   `json:"endsWithDay"`
	Start         string `json:"start"`
	End           string `json:"end"`
	FirstDay      string `json:"firstDay"`
	LastDay       string `json:"lastDay"`

	// Data is the app's own value on a note. The frame enterRoom uses the field too.
	Data json.RawMessage `json:"data" lenient:"opaque"`

	// Refused lists the parts that Publication left out, each with the reason. The rest of the source is published.
	Refused []string `json:"-"`

	// Lasting is used instead of Duration by clients that send the duration as a number.
	Lasting time.Duration `json:"-"`

	// Warnings describe effects of the publish that the caller may not have intended. Publication sets them.
	Warnings []string `json:"-"`

	noteOmitted bool // the source is a note, and its JSON has no "note" field at all
}

// findOmitted sets s.noteOmitted from text, the JSON that s was decoded from.
func (s *Source) findOmitted(text []byte) {
	if s.Note != "" || s.Clear || !strings.EqualFold(presence.PlainID(s.Source), "note") {
		return
	}
	var fields struct{ Note json.RawMessage }
	s.noteOmitted = json.Unmarshal(text, &fields) == nil && fields.Note == nil
}

// Origin identifies the endpoint and the device that a publish comes from. A "client" source sets that endpoint's
// session.
type Origin struct {
	Endpoint string // if empty, a "client" source is refused
	Device   presence.Device
}

// maxLasting is the longest duration that can be given for a note or a location.
const maxLasting = presence.MaxPreferred

// source describes how one kind of source is parsed and who may publish it.
type source struct {
	app    auth.Scope // an application needs one of these scopes; 0 if only users may publish the source
	read   func(*reading) (presence.Mutation, error)
	fields string // the JSON fields that this kind uses, in addition to the common ones
}

var sources = map[string]source{
	"client":    {0, (*reading).client, "availability activity endpoint device idleMs"},
	"app":       {auth.PresenceReadWriteAll | auth.SourcesWriteAll, (*reading).app, "key availability activity duration idleMs"},
	"preferred": {auth.PresenceReadWriteAll, (*reading).preferred, "availability activity duration showEnd withoutDevice"},
	"note":      {auth.PresenceReadWriteAll, (*reading).note, "note data pinned duration"},
	"calendar":  {auth.SourcesWriteAll, (*reading).calendar, "key entries"},
	"call":      {auth.SourcesWriteAll, (*reading).call, "key parties presenting duration"},
	"location":  {auth.PresenceReadWriteAll | auth.SourcesWriteAll, (*reading).location, "key locationType placeId duration endsWithDay"},
	"leave":     {auth.PresenceReadWriteAll | auth.SourcesWriteAll, (*reading).leave, "key start end firstDay lastDay note"},

	// It is a "calendar" whose key is required.
	"keyedCalendar": {auth.SourcesWriteAll, (*reading).keyedCalendar, "key entries"},
}

// kind normalizes s.Source and looks up its description, ignoring letter case.
func (s *Source) kind() (source, bool) {
	s.Source = strings.ToLower(presence.PlainID(s.Source))
	if s.Source == "keyedcalendar" {
		s.Source = "keyedCalendar"
	}
	kind, ok := sources[s.Source]
	return kind, ok
}

// Fields returns the names of the JSON fields that apply to this kind of source.
func (s *Source) Fields() []string {
	kind, _ := s.kind()
	own := kind.fields
	if s.Clear {
		own = "key endpoint"
	}
	return append(strings.Fields(own), "source", "user", "clear")
}

// Publication converts a source to a publish request, and returns it with the user whose presence it changes. It checks
// the token's scopes, the syntax of every field and the tenant's publish budget. Most values are validated later, when
// package presence applies them.
func (f *Front) Publication(id *auth.Identity, s *Source, o Origin) (presence.UserID, write.Publish, error) {
	kind, ok := s.kind()
	if !ok {
		return presence.UserID{}, write.Publish{}, messages.ErrBadRequest.With(
			"source must be one of client, app, preferred, note, calendar, keyedCalendar, call, location, leave")
	}
	user, err := publisher(id, s.User, kind.app)
	if err != nil {
		return user, write.Publish{}, messages.ErrorOf(err)
	}
	now := f.Now()
	r := &reading{Source: s, origin: o, by: presence.Application(id.App), now: now}
	if s.Source == "leave" {
		r.zone = f.Directory.Of(user.Tenant).Zone(user)
	}
	m, err := r.mutation(kind)
	if err != nil {
		return user, write.Publish{}, messages.ErrorOf(err)
	}
	if n, _ := m.Value.(presence.Note); n.Data != "" {
		if err := f.Actors.Data.Table.Require(topology.NoteDataProtocol, "would drop the data of a note"); err != nil {
			return user, write.Publish{}, err
		}
	}
	if m.EndsWithDay && m.Expires == 0 {
		m.Expires = f.dayEnd(user, now).UnixMilli()
	}
	if err := f.takePublish(user, now); err != nil {
		return user, write.Publish{}, err
	}
	if m.Op == presence.Put && id.Scopes.Has(auth.ConnectorsWrite) && f.StillErased(user) {
		return user, write.Publish{}, errErased
	}
	f.storeNames(id, user, s.User)
	if id.Application {
		s.Warnings = append(s.Warnings, ListsAsNames(s.User)...)
	}
	return user, write.Publish{Device: device(id, o), Mutations: []presence.Mutation{m}, Received: now}, nil
}

// dayEnd returns the end of the day for a user without working hours: midnight in the time zone that the directory has
// for the user, or else the same time tomorrow.
func (f *Front) dayEnd(u presence.UserID, now time.Time) time.Time {
	if zone := f.Directory.Of(u.Tenant).Zone(u); zone != nil {
		return presence.NextMidnight(now.In(zone))
	}
	return now.Add(day)
}

// publisher returns the user whose presence a publish changes. A user may publish only for themselves, and an
// application for any user of its tenant.
func publisher(id *auth.Identity, named string, app auth.Scope) (presence.UserID, error) {
	if !id.Application {
		if err := Require(id, auth.PresenceReadWrite); err != nil {
			return presence.UserID{}, err
		}
		if named == "" {
			return id.User, nil
		}
		u, err := ParseUser(id, named)
		if err == nil && u != id.User {
			return u, messages.ErrForbidden.With("a user's token publishes for that user only")
		}
		return u, err
	}
	if app == 0 {
		return presence.UserID{}, messages.ErrForbidden.With("this source is published by users only")
	}
	if err := Require(id, app); err != nil {
		return presence.UserID{}, err
	}
	u, err := ParseUser(id, named)
	if err != nil {
		return u, messages.ErrBadID.With("user must be the id of the user for whom the application publishes")
	}
	if u.Tenant != id.Tenant || !u.Tracked() {
		return u, messages.ErrForbidden.With("an application publishes for users of its own tenant only")
	}
	return u, nil
}

// device returns the key under which a publish counts against the per-device rate limit.
func device(id *auth.Identity, o Origin) string {
	switch {
	case id.Application:
		return "app:" + id.App
	case o.Endpoint != "":
		return o.Endpoint
	}
	return "http:" + id.App
}

// reading holds the state for converting one Source to a mutation.
type reading struct {
	*Source
	origin Origin
	by     uint32 // the application that publishes, see presence.Application
	now    time.Time
	zone   *time.Location // the user's, for leave; may be nil
}

func (r *reading) mutation(kind source) (presence.Mutation, error) {
	r.Key = presence.PlainID(r.Key)
	m, err := kind.read(r)
	if err != nil {
		return m, err
	}
	if r.Clear {
		return presence.Mutation{Op: presence.Clear, Key: m.Key}, nil
	}
	m.Op = presence.Put
	return m, nil
}

// lasting returns the requested duration, or 0 if there is none.
func (r *reading) lasting() (time.Duration, error) {
	if r.Duration == "" {
		return r.Lasting, nil
	}
	d, err := parse.PositiveDuration(r.Duration)
	if err != nil {
		return 0, fmt.Errorf("duration: %w", err)
	}
	return d, nil
}

// until returns the expiry time of the source in Unix milliseconds, or 0 if it does not expire. The arguments are the
// default duration and the maximum duration.
func (r *reading) until(usual, longest time.Duration) (int64, error) {
	d, err := r.lasting()
	if err != nil {
		return 0, err
	}
	if d == 0 {
		d = usual
	}
	if d > longest {
		return 0, fmt.Errorf("%s lasts at most %s: %w", r.Source.Source, presence.FormatDuration(longest), presence.ErrDuration)
	}
	if d == 0 {
		return 0, nil
	}
	return r.now.Add(d).UnixMilli(), nil
}

// pair parses availability and activity. An omitted activity defaults to the one with the availability's name. If a
// name is unknown, the error lists the combinations that the function legal accepts.
func (r *reading) pair(legal func(presence.Availability, presence.Activity) error) (presence.Availability, presence.Activity, error) {
	field := "availability"
	a, err := presence.ParseAvailability(r.Availability)
	var act presence.Activity
	if err == nil {
		field = "activity"
		act, err = presence.ParseActivity(cmp.Or(r.Activity, a.String()))
	}
	if err != nil {
		return 0, 0, messages.ErrBadPair.With(field + ": is missing or unknown; " + parse.LegalPairs(legal))
	}
	return a, act, nil
}

func (r *reading) client() (presence.Mutation, error) {
	m := presence.Mutation{Key: presence.SessionKey(r.origin.Endpoint)}
	if r.origin.Endpoint == "" {
		return m, messages.ErrBadRequest.With("a client source needs an endpoint id")
	}
	if r.Clear {
		return m, nil
	}
	a, act, err := r.pair(presence.CheckClient)
	m.Value = presence.Session{Availability: a, Activity: act, Device: r.origin.Device, Leased: true, LastActive: r.used()}
	m.Expires = r.now.Add(online.StoredLease).UnixMilli()
	return m, err
}

// used returns the time of the device's last use in Unix milliseconds, or 0 if the client did not report it. Clients
// send an idle duration instead of a time, because their clocks may be wrong.
func (r *reading) used() int64 {
	if r.IdleMS == nil {
		return 0
	}
	now := r.now.UnixMilli()
	return now - min(max(*r.IdleMS, 0), now-1)
}

func (r *reading) app() (presence.Mutation, error) {
	m := presence.Mutation{Key: presence.AppSessionKey(r.Key)}
	if r.Key == "" {
		return m, messages.ErrBadID.With("an app source needs a key, the application's session id")
	}
	if r.Clear {
		return m, nil
	}
	a, act, err := r.pair(presence.CheckAppSource)
	if err != nil {
		return m, err
	}
	d, err := r.lasting()
	if err == nil {
		d, err = presence.AppDuration(d)
	}
	m.Value = presence.Session{Availability: a, Activity: act, Device: presence.App, App: true, Application: r.by, LastActive: r.used()}
	m.Repeat = a != presence.Available && a != presence.Busy && a != presence.DoNotDisturb // renewing an absence is no activity
	m.Expires = r.now.Add(d).UnixMilli()
	return m, err
}

func (r *reading) preferred() (presence.Mutation, error) {
	m := presence.Mutation{Key: presence.PreferredKey}
	if r.Clear {
		return m, nil
	}
	if r.Activity == "" && strings.EqualFold(presence.PlainID(r.Availability), "Offline") {
		r.Activity = "OffWork" // Offline/OffWork is the only legal preferred pair with Offline
	}
	a, act, err := r.pair(presence.CheckPreferred)
	if err != nil {
		return m, err
	}
	d, err := r.lasting()
	if err == nil {
		d, err = presence.PreferredDuration(a, d)
	}
	m.Value = presence.Preferred{Availability: a, Activity: act, ShowEnd: r.ShowEnd, WithoutDevice: r.WithoutDevice && a != presence.Offline}
	m.Expires = r.now.Add(d).UnixMilli()
	return m, err
}

// note sets the user's note. An empty text without data removes the note.
func (r *reading) note() (presence.Mutation, error) {
	m := presence.Mutation{Key: presence.NoteKey}
	if r.Clear {
		return m, nil
	}
	data, err := CompactData(r.Data)
	if err != nil {
		return m, err
	}
	note := presence.Note{Content: parse.PastedText(r.Note), Data: data, Pinned: r.Pinned, Published: r.now.UnixMilli()}
	if note.Content == "" {
		if err := r.Lost("note"); err != nil {
			return m, err
		}
	}
	if note.Empty() {
		r.Clear = true
		return m, r.checkOmittedNote()
	}
	if err := presence.CheckNote(note.Content); err != nil {
		return m, fmt.Errorf("note: %w", err)
	}
	if err := presence.CheckData(note.Data); err != nil {
		return m, err
	}
	note.Expiry, err = r.until(0, maxLasting)
	m.Value, m.Expires = note, note.Expiry
	return m, err
}

// CompactData returns an app's data without white space. It is "" for none and for null.
func CompactData(data []byte) (string, error) {
	var b bytes.Buffer
	if len(data) > 0 && (!utf8.Valid(data) || json.Compact(&b, data) != nil) {
		return "", messages.ErrBadRequest.With("data: want a JSON value")
	}
	if b.String() == "null" {
		return "", nil
	}
	return b.String(), nil
}

// checkOmittedNote handles a request without a "note" field. It refuses one that sets pinned or duration, because the
// caller did not mean to remove the note.
func (r *reading) checkOmittedNote() error {
	switch {
	case !r.noteOmitted:
	case r.Pinned || r.Duration != "":
		return messages.ErrBadRequest.With(`note: is missing; send the text again, or remove the note with "clear":true`)
	default:
		r.Warnings = append(r.Warnings, `The note was removed, because the request has no field "note".`)
	}
	return nil
}

// maxCall is the longest time that a call stays in effect without being published again.
const maxCall = 4 * time.Hour

func (r *reading) call() (presence.Mutation, error) {
	m := presence.Mutation{Key: presence.CallKey(r.Key)}
	if r.Key == "" {
		return m, messages.ErrBadID.With("a call needs a key, the call's id")
	}
	until, err := r.until(maxCall, maxCall)
	m.Value = presence.Call{Parties: r.Parties, Presenting: r.Presenting, Application: r.by}
	m.Expires = until
	return m, err
}

// location sets the manual, automatic or scheduled work location. The type "unspecified" without a place removes that
// location, because Graph uses this type to mean "no location".
func (r *reading) location() (presence.Mutation, error) {
	layers := map[string]presence.Layer{
		"": presence.Manual, "manual": presence.Manual, "automatic": presence.Automatic, "scheduled": presence.Scheduled,
	}
	layer, ok := layers[strings.ToLower(r.Key)]
	m := presence.Mutation{Key: presence.LocationKey(layer)}
	if !ok {
		return m, messages.ErrBadID.With("key of a location must be manual, automatic or scheduled")
	}
	if r.Clear {
		return m, nil
	}
	kind, err := presence.ParseLocationType(r.LocationType)
	if err != nil {
		return m, messages.ErrBadRequest.With("locationType must be unspecified, office, remote or timeOff")
	}
	if r.Clear = kind == presence.LocationUnspecified && r.PlaceID == ""; r.Clear {
		return m, r.Lost("placeId")
	}
	until, err := r.until(0, maxLasting)
	m.Value = presence.Location{Type: kind, PlaceID: parse.PastedText(r.PlaceID)}
	m.Expires, m.EndsWithDay = until, r.EndsWithDay
	return m, err
}
