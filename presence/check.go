package presence

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Bounds of what a record takes.
const (
	MaxEntries    = 256   // calendar entries
	MaxParties    = 10000 // of one call
	MaxTargets    = 1000  // watched by one endpoint
	MaxPlaceID    = 128   // bytes
	MaxSessionID  = 128   // bytes; also of calls and endpoints
	maxReplyBytes = 1120  // an automatic reply travels to every watcher, as a note does
)

// checked turns a Put into an element, or says why not. It fills in an absent
// activity time, brings a note's two expiries together and a calendar's entries in
// order.
func checked(m Mutation, ms int64) (Element, error) {
	e := Element{Key: m.Key, Expires: m.Expires, Value: m.Value}
	if err := checkKey(m.Key, m.Value); err != nil {
		return e, err
	}
	switch v := m.Value.(type) {
	case Session:
		if v.LastActive == 0 || v.LastActive > ms {
			v.LastActive = ms
		}
		if m.Expires == 0 {
			return e, fmt.Errorf("session without an end: %w", ErrDuration)
		}
		e.Value = v
	case Note:
		if e.Expires == 0 {
			e.Expires = v.Expiry
		}
		if v.Expiry != 0 && v.Expiry != e.Expires {
			return e, fmt.Errorf("note with two ends: %w", ErrValue)
		}
		v.Expiry = e.Expires
		e.Value = v
	}
	if e.Expires != 0 && e.Expires <= ms {
		return e, fmt.Errorf("%s ends before it starts: %w", m.Key, ErrDuration)
	}
	err := checkValue(e.Value)
	if c, ok := e.Value.(Calendar); ok {
		e.Value = c.sorted()
	}
	return e, err
}

// Check says whether an element that came from elsewhere is one that Apply
// could have made: ErrBadID, ErrValue or the error of its kind if it is not.
func (e Element) Check() error {
	if e.Value != nil {
		if err := checkKey(e.Key, e.Value); err != nil {
			return err
		}
		return checkValue(e.Value)
	}
	kind, id := e.Key.Split()
	switch kind {
	case KindSession, KindPreferred, KindNote, KindCalendar, KindCall, KindLocation, KindBlock, KindWatch:
		return checkID(e.Key, kind, id)
	}
	return fmt.Errorf("element of kind %q: %w", kind, ErrValue)
}

func checkKey(k Key, v Value) error {
	kind, id := k.Split()
	want := ""
	switch v.(type) {
	case Session:
		want = KindSession
	case Preferred:
		want = KindPreferred
	case Note:
		want = KindNote
	case Calendar:
		want = KindCalendar
	case Call:
		want = KindCall
	case Location:
		want = KindLocation
	case Block:
		want = KindBlock
	case Watch:
		want = KindWatch
	}
	if kind != want {
		return fmt.Errorf("%T under a key of kind %q: %w", v, kind, ErrValue)
	}
	return checkID(k, kind, id)
}

func checkID(k Key, kind, id string) error {
	ok := false
	switch kind {
	case KindSession, KindCall, KindWatch:
		ok = id != "" && len(id) <= MaxSessionID && isIDText(id)
	case KindLocation:
		ok = slices.ContainsFunc([]Layer{Manual, Automatic, Scheduled},
			func(l Layer) bool { return k == LocationKey(l) })
	case KindBlock:
		u, err := ParseTarget(id, TenantID{})
		ok = err == nil && k == BlockKey(u)
	default:
		ok = string(k) == kind
	}
	if !ok {
		return fmt.Errorf("id of a %s: %w", kind, ErrBadID)
	}
	return nil
}

func checkValue(value Value) error {
	switch v := value.(type) {
	case Session:
		if v.Device > App {
			return fmt.Errorf("device %d: %w", v.Device, ErrValue)
		}
		return checkStoredPair(pairIn(value))
	case Preferred:
		return checkStoredPair(pairIn(value))
	case Note:
		return CheckNote(v.Content)
	case Calendar:
		return checkEntries(v.Entries)
	case Call:
		if v.Parties < 0 || v.Parties > MaxParties {
			return fmt.Errorf("call of %d parties: %w", v.Parties, ErrValue)
		}
	case Location:
		if v.Type > LocationTimeOff {
			return fmt.Errorf("location of type %d: %w", v.Type, ErrValue)
		}
		return checkPlace(v.PlaceID)
	case Watch:
		if v.Subscription != nil {
			if err := checkSubscription(v.Subscription, len(v.Targets)); err != nil {
				return err
			}
		}
		return checkTargets(v.Targets)
	}
	return nil
}

// pairIn returns the pair of a Session or Preferred, and the kind of source that set it. For other values it returns zeros.
func pairIn(v Value) (pair, setter) {
	switch v := v.(type) {
	case Session:
		if v.App {
			return pair{v.Availability, v.Activity}, byApp
		}
		return pair{v.Availability, v.Activity}, byClient
	case Preferred:
		return pair{v.Availability, v.Activity}, byPreference
	}
	return pair{}, 0
}

// checkStoredPair accepts the legal pairs, and an unknown activity with any real availability. Such an activity comes
// from a newer release, and refusing it would fail that node's commits during a rolling upgrade.
func checkStoredPair(p pair, by setter) error {
	if !p.activity.known() && p.availability >= Available && p.availability <= Offline {
		return nil
	}
	return by.check(p)
}

// checkUnknownActivity lets a Put carry an unknown activity only if it repeats the stored pair, as a device does after
// its user has moved to this node. Any other pair might be illegal, and newer replicas would then refuse the commit.
func checkUnknownActivity(v, stored Value) error {
	p, by := pairIn(v)
	if p.activity.known() {
		return nil
	}
	if old, oldBy := pairIn(stored); old == p && oldBy == by {
		return nil
	}
	return by.check(p)
}

func checkEntries(entries []Entry) error {
	if len(entries) > MaxEntries {
		return fmt.Errorf("%d calendar entries, at most %d: %w", len(entries), MaxEntries, ErrValue)
	}
	for i, e := range entries {
		if e.Kind < Meeting || e.Kind > OutOfOffice || e.Start >= e.End {
			return fmt.Errorf("calendar entry %d: %w", i, ErrValue)
		}
		if err := CheckReply(e.Message); err != nil {
			return fmt.Errorf("message of calendar entry %d: %w", i, err)
		}
	}
	return nil
}

func checkTargets(targets []UserID) error {
	if len(targets) > MaxTargets {
		return fmt.Errorf("%d watched users, at most %d: %w", len(targets), MaxTargets, ErrValue)
	}
	for i, u := range targets {
		if i > 0 && targets[i-1].Compare(u) >= 0 {
			return fmt.Errorf("watched users are not sorted and unique: %w", ErrValue)
		}
		if !u.Valid() {
			return fmt.Errorf("watched user %d: %w", i, ErrBadID)
		}
	}
	return nil
}

// later adds without wrapping: copies from elsewhere may hold any time.
func later(ms int64, d time.Duration) int64 {
	step := max(d.Milliseconds(), 0)
	if ms > math.MaxInt64-step {
		return math.MaxInt64
	}
	return ms + step
}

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

func checkSubscription(s *Subscription, targets int) error {
	for _, f := range []struct {
		name  string
		value string
		most  int
	}{
		{"resource", s.Resource, maxResource},
		{"URL", s.URL, MaxCallbackURL},
		{"lifecycle URL", s.Lifecycle, MaxCallbackURL},
		{"client state", s.ClientState, MaxClientState},
		{"application", s.Application, MaxSessionID},
		{"maker", s.LowerCaseMaker, MaxSessionID},
		{"certificate", s.Certificate, MaxCertificate},
		{"certificate id", s.CertificateID, MaxClientState},
	} {
		if len(f.value) > f.most {
			return fmt.Errorf("%s of a subscription has %d bytes, at most %d: %w", f.name, len(f.value), f.most, ErrValue)
		}
	}
	if len(s.Known) != 0 && len(s.Known) != targets {
		return fmt.Errorf("subscription to %d users with %d states: %w", targets, len(s.Known), ErrValue)
	}
	return nil
}

// People's text is kept as it was sent, to the last blank. This file alone says what
// it may be, and how it is written where the first release reads it too.

// CheckNote allows up to 280 code points of text, in several lines if need be. All
// else is ErrNote.
func CheckNote(s string) error {
	if n := utf8.RuneCountInString(s); n > MaxNoteRunes {
		return fmt.Errorf("has %d characters, at most %d fit: %w", n, MaxNoteRunes, ErrNote)
	}
	if problem := noteBreaks.problem(s); problem != "" {
		return fmt.Errorf("%s: %w", problem, ErrNote)
	}
	return nil
}

// CheckReply allows an automatic reply, a text of up to 1,120 bytes with lines. All
// else is ErrValue.
func CheckReply(s string) error {
	if n := len(WrittenReply(s)); n > maxReplyBytes {
		return fmt.Errorf("has %d bytes, at most %d fit: %w", n, maxReplyBytes, ErrValue)
	}
	if problem := replyBreaks.problem(s); problem != "" {
		return fmt.Errorf("%s: %w", problem, ErrValue)
	}
	return nil
}

// checkPlace allows the id or the name of a place: a text of one line.
func checkPlace(s string) error {
	problem := breaks{}.problem(s)
	switch at := strings.IndexFunc(s, isBreak); {
	case len(s) > MaxPlaceID:
		problem = fmt.Sprintf("has %d bytes, at most %d fit", len(s), MaxPlaceID)
	case problem == "" && at >= 0:
		problem = fmt.Sprintf("character %d begins another line or column, a place has one line", utf8.RuneCountInString(s[:at])+1)
	}
	if problem != "" {
		return fmt.Errorf("placeId: %s: %w", problem, ErrValue)
	}
	return nil
}

// isBreak finds line breaks of any system, and tabs.
func isBreak(c rune) bool {
	return c >= '\t' && c <= '\r' || c == 0x85 || c == 0x2028 || c == 0x2029
}

// breaks are the line breaks and tabs that the first release refuses in a text, and
// with it all else that another node sends at once. So between nodes and on disks
// each is written as a character that Unicode leaves to programs: as many characters,
// and never part of anybody's text.
type breaks struct {
	written, read *strings.Replacer
	reserved      string
}

var (
	replyBreaks = newBreaks("\v\f\u0085\u2028\u2029")
	noteBreaks  = newBreaks("\v\f\u0085\u2028\u2029\t\n\r")
)

func newBreaks(list string) (b breaks) {
	var there, back []string
	for i, c := range []rune(list) {
		stands := string(rune(0xfdd0 + i))
		there, back = append(there, string(c), stands), append(back, stands, string(c))
		b.reserved += stands
	}
	b.written, b.read = strings.NewReplacer(there...), strings.NewReplacer(back...)
	return b
}

func (b breaks) write(s string) string {
	if strings.IndexFunc(s, isBreak) < 0 {
		return s
	}
	return b.written.Replace(s)
}

func (b breaks) back(s string) string {
	if !strings.Contains(s, "\xef\xb7") { // all that is reserved begins so
		return s
	}
	return b.read.Replace(s)
}

// WrittenNote is a note's text as nodes and disks have it; ReadNote gives it back.
func WrittenNote(s string) string { return noteBreaks.write(s) }

// ReadNote is the opposite of WrittenNote.
func ReadNote(s string) string { return noteBreaks.back(s) }

// WrittenReply is an automatic reply as nodes and disks have it; ReadReply gives it
// back.
func WrittenReply(s string) string { return replyBreaks.write(s) }

// ReadReply is the opposite of WrittenReply.
func ReadReply(s string) string { return replyBreaks.back(s) }

// problem names what in a text could hide or reorder the text around it, or is no
// text: controls, and bidirectional embeddings, overrides and isolates. It never
// repeats the text.
func (b breaks) problem(s string) string {
	unsafe := func(c rune) bool {
		return unicode.IsControl(c) && !isBreak(c) || c >= 0x202a && c <= 0x202e || c >= 0x2066 && c <= 0x2069 ||
			strings.ContainsRune(b.reserved, c)
	}
	if !utf8.ValidString(s) {
		return "is not UTF-8"
	}
	if at := strings.IndexFunc(s, unsafe); at >= 0 {
		c, _ := utf8.DecodeRuneInString(s[at:])
		return fmt.Sprintf("character %d is %U, which controls or turns text: leave it out", utf8.RuneCountInString(s[:at])+1, c)
	}
	return ""
}
