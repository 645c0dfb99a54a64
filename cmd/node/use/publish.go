package use

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"rollcall/client"
	"rollcall/cmd/cli"
	"rollcall/internal/parse"
	"rollcall/presence"
)

// Publish holds the flags of the publish command.
type Publish struct {
	Access        `embed:""`
	Availability  string   `help:"Available, Busy, DoNotDisturb, BeRightBack, Away or Offline."`
	Activity      string   `help:"Activity, such as InACall. Optional if the availability has a default activity."`
	Note          string   `help:"Status note, up to 280 characters. An empty one clears the note."`
	NoteData      string   `name:"note-data" placeholder:"JSON" help:"The app's own data on the note, as '{\"emoji\":\":palm:\"}'. Up to 256 bytes. It needs no --note."`
	Pinned        bool     `help:"Show the note to those who write to the user."`
	Duration      string   `help:"How long, as 30m or PT30M. Default: 1h for a state, for ever for a note, the working day for a location."`
	Source        string   `enum:"auto,client,app,preferred,note,calendar,location,leave" default:"auto" help:"Source of the state: client (while this runs), app, preferred (shows while signed in somewhere), note, calendar, location, leave. auto: whichever sources show the state without a sign-in."`
	Key           string   `default:"node-publish" help:"Session id of an app source, or the key of one of the user's calendars or periods of leave. By default a calendar has no key, and leave has its first day."`
	Entry         []string `sep:"none" placeholder:"KIND,START,END" help:"Entry of a calendar, as 'meeting,9:00,9:30' or 'outOfOffice,2030-07-01,2030-07-14,On leave'. The kinds are meeting, focus and outOfOffice. Repeat it: the entries replace the calendar."`
	Location      string   `help:"Work location: office, remote or timeOff."`
	Leave         string   `placeholder:"FIRST,LAST" help:"Leave, as 2030-07-01,2030-07-14 or a single day. --note is its message."`
	WithoutDevice bool     `help:"Show the chosen state until its end, even if the user is signed in nowhere."`
	Clear         bool     `help:"Clear the source. With auto: clear the state; with --note the note; with --note and --availability both."`
	JSON          bool     `name:"json" help:"Print the result as JSON, one value per line."`

	emptyNote bool // --note was given without a text
	keyGiven  bool
}

// AfterApply is called by kong. It distinguishes an empty --note from an absent one, and likewise a --key
// with the default value.
func (p *Publish) AfterApply(k *kong.Context) error {
	given := func(name string) bool {
		return slices.ContainsFunc(k.Path, func(x *kong.Path) bool { return x.Flag != nil && x.Flag.Name == name })
	}
	p.emptyNote, p.keyGiven = p.Note == "" && given("note"), given("key")
	switch {
	case p.Source != "auto":
	case len(p.Entry) > 0:
		p.Source = "calendar"
	case p.Leave != "":
		p.Source = "leave"
	case p.Location != "":
		p.Source = "location"
	case p.WithoutDevice:
		p.Source = "preferred"
	}
	return nil
}

// aboutNote reports whether the command publishes or clears the note. An empty --note together with a new state does
// neither, since it may come from an unset shell variable.
func (p *Publish) aboutNote() bool {
	return p.hasNote() || p.Source == "note" || p.emptyNote && (p.Clear || p.Availability == "")
}

// hasNote reports whether the flags give the note a text or data.
func (p *Publish) hasNote() bool { return p.Note != "" || p.NoteData != "" }

// Run publishes the state or note and prints the result.
func (p *Publish) Run(ctx context.Context, out io.Writer) error {
	said, err := p.parse()
	if err != nil {
		return err
	}
	p.warnOfUnused(os.Stderr)
	cfg, err := p.config()
	if err == nil {
		p.named, err = p.lookUp(ctx, p.User)
	}
	if err != nil {
		return err
	}
	if p.Source == "client" {
		return p.hold(ctx, cfg, said, out)
	}
	for _, s := range said.sources(p) {
		warnings := leaveWarnings(ctx, cfg, s)
		v, err := client.Post(ctx, cfg, p.onBehalf(s))
		if err != nil {
			return advice(err, p.node())
		}
		cli.Warnings(os.Stderr, warnings)
		if err := p.report(out, s, v, ""); err != nil {
			return err
		}
	}
	return nil
}

// report prints that a source was stored.
func (p *Publish) report(out io.Writer, s client.Source, v presence.Version, suffix string) error {
	source, said, _ := strings.Cut(describe(s), ": ")
	result := map[string]string{"source": source, "said": said, "version": v.String()}
	return cli.Result(out, p.JSON, result, fmt.Sprintf("%s, version %s%s", describe(s), v, suffix))
}

// publication holds the parsed values of the publish flags.
type publication struct {
	availability presence.Availability
	activity     presence.Activity
	duration     time.Duration
	only         client.Source // a calendar, leave or location, which is published by itself
}

// The minimum and maximum duration of an app session.
const (
	shortSession = presence.MinAppSession
	longSession  = presence.MaxAppSession
)

// settableActivities returns the names that --activity accepts, separated by commas.
func settableActivities() string {
	var names []string
	for _, a := range presence.Activities() {
		if a.Settable() {
			names = append(names, a.String())
		}
	}
	return strings.Join(names, ", ")
}

// parseCalendar returns the calendar that --key and --entry describe. Times without an offset are in now's time zone.
func (p *Publish) parseCalendar(now time.Time) (c client.Calendar, err error) {
	if p.keyGiven {
		if c.Key = presence.PlainID(p.Key); presence.CheckCalendarKey(c.Key) != nil {
			return c, fmt.Errorf("--key %q: use 1 to %d letters, digits and :._@+-", p.Key, presence.MaxCalendarKey)
		}
	}
	if len(p.Entry) == 0 && !p.Clear {
		return c, errors.New("--source calendar needs --entry, or --clear")
	}
	for _, text := range p.Entry {
		e, err := parseEntry(text, now)
		if err != nil {
			return c, fmt.Errorf("--entry %q: %w", text, err)
		}
		c.Entries = append(c.Entries, e)
	}
	return c, nil
}

// parseEntry parses a calendar entry of the form KIND,START,END[,MESSAGE].
func parseEntry(text string, now time.Time) (e client.Entry, err error) {
	parts := strings.SplitN(text, ",", 4)
	if len(parts) < 3 {
		return e, errors.New("write the kind, the start and the end, as meeting,9:00,9:30")
	}
	if e.Kind, err = presence.ParseEntryKind(strings.TrimSpace(parts[0])); err != nil {
		return e, errors.New("the kind is meeting, focus or outOfOffice")
	}
	e.Message = strings.TrimSpace(strings.Join(parts[3:], ""))
	e.Start, e.End, err = parsePeriod(parts[1], parts[2], now)
	return e, err
}

// parsePeriod parses a start and an end. A time of day means today, and an end that is a date includes that day.
func parsePeriod(from, to string, now time.Time) (start, end time.Time, err error) {
	if start, _, err = entryTime(from, now); err != nil {
		return start, end, fmt.Errorf("start: %w", err)
	}
	end, wholeDay, err := entryTime(to, now)
	if err != nil {
		return start, end, fmt.Errorf("end: %w", err)
	}
	if wholeDay {
		end = end.AddDate(0, 0, 1)
	}
	if !end.After(start) {
		err = errors.New("it does not end after its start")
	}
	return start, end, err
}

// parseLeave returns the leave that --leave, --key and --note describe.
func (p *Publish) parseLeave(now time.Time) (l client.Leave, err error) {
	l = client.Leave{Key: p.Key, Note: p.Note}
	switch {
	case p.Clear && p.keyGiven:
		return l, nil
	case p.Leave == "":
		return l, errors.New("--source leave needs --leave, or --key with --clear")
	}
	first, last, _ := strings.Cut(p.Leave, ",")
	if l.Start, l.End, err = parsePeriod(first, cmp.Or(last, first), now); err != nil {
		return l, fmt.Errorf("--leave %q: %w; write the first and the last day, as 2030-07-01,2030-07-14", p.Leave, err)
	}
	if _, wholeDay, _ := entryTime(first, now); wholeDay {
		l.FirstDay = presence.DateOf(l.Start)
	}
	if day, wholeDay, _ := entryTime(cmp.Or(last, first), now); wholeDay {
		l.LastDay = presence.DateOf(day)
	}
	if !p.keyGiven {
		l.Key = l.Start.Format(time.DateOnly)
	}
	return l, nil
}

// parseLocation returns the location that --location and --duration describe. Without a duration it ends with the
// user's working day, or else at midnight in now's time zone.
func (p *Publish) parseLocation(now time.Time) (l client.Location, err error) {
	if l.Type, err = presence.ParseLocationType(p.Location); err != nil && !p.Clear {
		return l, fmt.Errorf("--location %q: use office, remote or timeOff", p.Location)
	}
	if l.Duration, err = parseDuration(p.Duration); l.Duration == 0 {
		l.Duration, l.EndsWithDay = presence.NextMidnight(now).Sub(now), true
	}
	return l, err
}

// entryTime parses the start or end of a calendar entry, and reports whether text is a date without a time of day.
func entryTime(text string, now time.Time) (t time.Time, wholeDay bool, err error) {
	in := parse.Reference{Now: now, Zone: now.Location()}
	if t, err = in.Time(text); err == nil {
		return t, false, nil
	}
	if midnight, dateErr := in.Time(text + " 00:00"); dateErr == nil {
		return midnight, true, nil
	}
	return t, false, err
}

func (p *Publish) parse() (s publication, err error) {
	switch p.Source {
	case "calendar":
		s.only, err = p.parseCalendar(time.Now())
	case "leave":
		s.only, err = p.parseLeave(time.Now())
	case "location":
		s.only, err = p.parseLocation(time.Now())
	}
	if s.only != nil {
		return s, err
	}
	if p.Availability != "" {
		if s.availability, err = presence.ParseAvailability(p.Availability); err != nil {
			return s, fmt.Errorf("--availability %s: use Available, Busy, DoNotDisturb, BeRightBack, Away or Offline", p.Availability)
		}
	}
	if p.Activity != "" {
		if s.activity, err = presence.ParseActivity(p.Activity); err != nil {
			return s, fmt.Errorf("--activity %s: use one of %s", p.Activity, settableActivities())
		}
	}
	if s.duration, err = parseDuration(p.Duration); err != nil {
		return s, err
	}
	needs := p.Source != "note" && (p.Source != "auto" || !p.aboutNote())
	switch {
	case p.Clear && p.Source == "client":
		err = errors.New("--clear does not work with --source client: end the command that holds the state")
	case p.Clear:
	case needs && p.Availability == "":
		err = errors.New("say what to publish: --availability Busy, or --note \"back at 3\", or --clear")
	case p.Source == "note" && !p.hasNote() && !p.emptyNote:
		err = errors.New("--source note needs --note, or --clear")
	case p.NoteData != "" && !json.Valid([]byte(p.NoteData)):
		err = fmt.Errorf(`--note-data %s: use a JSON value in single quotation marks, as '{"emoji":":palm:"}'`, p.NoteData)
	}
	return s, err
}

const defaultKey = "node-publish"

// warnOfUnused warns of flags that have no effect in combination with the others.
func (p *Publish) warnOfUnused(stderr io.Writer) {
	const withClear = "with --clear"
	withSource := "with --source " + p.Source
	is := func(sources ...string) bool { return slices.Contains(sources, p.Source) }
	for _, f := range []struct {
		unused     bool
		flag, when string
	}{
		{is("client", "calendar", "location") && p.Note != "", "--note", withSource},
		{is("client", "calendar", "location", "leave") && p.NoteData != "", "--note-data", withSource},
		{is("note", "calendar", "location", "leave") && p.Availability != "", "--availability", withSource},
		{is("calendar", "leave") && p.Duration != "", "--duration", withSource},
		{!is("location") && p.Location != "", "--location", withSource},
		{!is("leave") && p.Leave != "", "--leave", withSource},
		{!is("preferred") && p.WithoutDevice, "--without-device", withSource},
		{p.Source != "calendar" && len(p.Entry) > 0, "--entry", withSource},
		{p.Source == "calendar" && len(p.Entry) > 0 && p.Clear, "--entry", withClear},
		{!is("app", "auto", "calendar", "leave") && p.Key != "" && p.Key != defaultKey, "--key", withSource},
		{p.Clear && p.Availability != "" && (p.Source != "auto" || !p.aboutNote()), "--availability", withClear},
		{p.emptyNote && !p.aboutNote(), "An empty --note", "beside --availability"},
		{p.Clear && p.Duration != "", "--duration", withClear},
		{p.Activity != "" && p.Availability == "", "--activity", "without --availability"},
		{p.Pinned && (!p.hasNote() || p.Clear), "--pinned", "without a note to publish"},
	} {
		if f.unused {
			cli.UnusedFlag(stderr, f.flag, f.when)
		}
	}
}

// parseDuration parses --duration, such as 30m or PT30M. It returns 0 for an empty text.
func parseDuration(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := parse.PositiveDuration(text)
	if err != nil {
		return 0, fmt.Errorf("--duration %s: use a time such as 30m, 2h or PT30M", text)
	}
	return d, nil
}

// sources returns the sources to publish, in order.
func (s publication) sources(p *Publish) []client.Source {
	note := client.Note{Text: p.Note, Data: p.NoteData, Pinned: p.Pinned, Duration: s.duration}
	d := s.duration
	if d == 0 {
		d = time.Hour
	}
	app := client.App{Key: p.Key, Availability: s.availability, Activity: s.activity, Duration: d}
	preferred := client.Preferred{Availability: s.availability, Activity: s.activity, Duration: d, WithoutDevice: p.WithoutDevice}
	var list []client.Source
	switch p.Source {
	case "app":
		list = []client.Source{app}
	case "preferred":
		list = []client.Source{preferred}
	case "auto":
		list = s.auto(p, app, preferred)
	case "calendar", "leave", "location":
		list = []client.Source{s.only}
	}
	switch {
	case !p.aboutNote() || s.only != nil:
	case !p.hasNote() && !p.Clear:
		list = append(list, client.Cleared{Source: note})
	default:
		list = append(list, note)
	}
	if p.Clear {
		for i := range list {
			list[i] = client.Cleared{Source: list[i]}
		}
	}
	return list
}

// auto returns sources that show the state even if the user is not signed in. A state that apps may set becomes an app
// session. Any other becomes the preferred state, with an app session that keeps the user online.
func (s publication) auto(p *Publish, app client.App, preferred client.Preferred) []client.Source {
	switch {
	case p.Clear && (p.Availability != "" || !p.aboutNote()):
		return []client.Source{app, preferred}
	case p.Availability == "":
		return nil
	case s.activity != presence.ActPresenceUnknown && presence.CheckAppSession(s.availability, s.activity) == nil:
		return []client.Source{app, client.Cleared{Source: preferred}} // a preferred state would hide the app's
	}
	app.Availability, app.Activity = presence.Available, presence.ActAvailable
	app.Duration = min(max(app.Duration, shortSession), longSession)
	if s.availability == presence.Offline {
		return []client.Source{preferred}
	}
	return []client.Source{preferred, app} // in the other order, watchers would briefly see Available
}

// onBehalf wraps s so that an application's token publishes it for --user. Without both flags it returns s.
func (p *Publish) onBehalf(s client.Source) client.Source {
	if p.Token == "" || p.User == "" {
		return s
	}
	return client.For{User: p.person(p.User).id, Source: s}
}

// hold connects as a device and publishes the state, which lasts until the command ends.
func (p *Publish) hold(ctx context.Context, cfg client.Config, s publication, out io.Writer) error {
	c, err := client.Dial(ctx, cfg)
	if err != nil {
		return advice(err, p.node())
	}
	device := client.Device{Availability: s.availability, Activity: s.activity}
	v, err := c.Publish(ctx, device)
	if err == nil {
		err = p.report(out, device, v, ", until this ends (Ctrl-C)")
	}
	if s.duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.duration)
		defer cancel()
	}
	if err == nil {
		select {
		case <-ctx.Done():
		case <-c.Changes(): // nobody is watched, so the client has ended
			err = c.State().Err
		}
	}
	if ctx.Err() != nil {
		err = nil // an interrupt or the end of --duration is no error
	}
	return errors.Join(advice(err, p.node()), leave(c))
}

func describe(s client.Source) string {
	switch s := s.(type) {
	case client.Cleared:
		name, _, _ := strings.Cut(describe(s.Source), ": ")
		return name + ": cleared"
	case client.Device:
		return "client: " + state(s.Availability, s.Activity)
	case client.App:
		return "app: " + state(s.Availability, s.Activity) + " for " + s.Duration.String()
	case client.Preferred:
		text := "preferred: " + state(s.Availability, s.Activity) + " for " + s.Duration.String()
		if s.WithoutDevice {
			text += ", also without a device"
		}
		return text
	case client.Calendar:
		return strings.TrimSpace("calendar "+s.Key) + ": " + cli.Quantity(len(s.Entries), "event")
	case client.Leave:
		if s.FirstDay != 0 && s.LastDay != 0 {
			return fmt.Sprintf("leave %s: from %v through %v", s.Key, s.FirstDay, s.LastDay)
		}
		const layout = "2006-01-02 15:04"
		return "leave " + s.Key + ": from " + s.Start.Format(layout) + " until " + s.End.Format(layout)
	case client.Location:
		if s.EndsWithDay {
			return "location: " + s.Type.String() + " until the end of the day"
		}
		return "location: " + s.Type.String() + " for " + s.Duration.String()
	case client.Note:
		if s.Data != "" {
			return fmt.Sprintf("note: %q with the data %s", s.Text, s.Data)
		}
		return fmt.Sprintf("note: %q", s.Text)
	}
	return fmt.Sprintf("%T", s)
}

func state(a presence.Availability, act presence.Activity) string {
	if act == presence.ActPresenceUnknown {
		return a.String()
	}
	return a.String() + "/" + act.String()
}

// advice adds a suggested fix to an error from the node.
func advice(err error, server string) error {
	var e *client.Error
	switch {
	case !errors.As(err, &e):
	case strings.HasPrefix(e.Code, "token_"):
		return fmt.Errorf("%w; get a token with: rollcall token --server %s --user alice", err, server)
	case e.Code == "bad_state":
		return fmt.Errorf("%w; docs/protocol.md lists what each source may say", err)
	case e.RetryAfter > 0:
		return fmt.Errorf("%w; try again in %s", err, e.RetryAfter)
	}
	return err
}
