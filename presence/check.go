package presence

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Limits on the contents of a record.
const (
	MaxEntries    = 256   // the maximum number of entries in a calendar
	MaxParties    = 10000 // the maximum number of participants in one call
	MaxTargets    = 1000  // the maximum number of users that one endpoint watches
	MaxPlaceID    = 128   // the maximum length of a place's id, in bytes
	MaxSessionID  = 128   // the maximum length of the id of a session, call or endpoint, in bytes
	MaxData       = 256   // the maximum length of an app's data on a note or a room's member, in bytes
	maxReplyBytes = 1120  // the maximum length of an automatic reply; the same as a note's, since both go to every watcher
)

// checked validates a Put and returns its element. It fills in a missing time of activity, makes a note's expiry equal
// to the element's, and sorts calendar entries.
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
			return e, fmt.Errorf("a session needs an expiry: %w", ErrDuration)
		}
		e.Value = v
	case Note:
		if e.Expires == 0 {
			e.Expires = v.Expiry
		}
		if v.Expiry != 0 && v.Expiry != e.Expires {
			return e, fmt.Errorf("the note's expiry differs from its element's: %w", ErrValue)
		}
		v.Expiry = e.Expires
		e.Value = v
	case KeyedCalendar:
		if m.Expires == 0 {
			return e, fmt.Errorf("a calendar with a key needs an expiry: %w", ErrDuration)
		}
		if m.Key.Leave() && (len(v.Entries) != 1 || v.Entries[0].Kind != OutOfOffice) {
			return e, fmt.Errorf("the key of this calendar is reserved for leave: %w", ErrBadID)
		}
	case Plan:
		if e.Expires <= v.Start {
			return e, fmt.Errorf("a plan must end after its start: %w", ErrDuration)
		}
	}
	if e.Expires != 0 && e.Expires <= ms {
		return e, fmt.Errorf("%s expires in the past: %w", m.Key, ErrDuration)
	}
	err := checkValue(e.Value)
	switch c := e.Value.(type) {
	case Calendar:
		e.Value = c.sorted()
	case KeyedCalendar:
		e.Value = KeyedCalendar{c.sorted(), c.Application}
	}
	return e, err
}

// Check validates an element that was received from another node. It accepts the elements that [Record.Apply] can
// produce, and those with an activity of a newer release. Its errors wrap the same values as Apply's.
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
	case Plan:
		if id, ok := k.PlanID(); ok {
			return CheckPlanID(id)
		}
	case KeyedCalendar:
		if id, ok := k.CalendarID(); ok {
			return CheckCalendarKey(id)
		}
	case WorkingHours:
		if k == WorkingHoursKey {
			return nil
		}
	case Watch:
		want = KindWatch
	}
	if kind != want {
		return fmt.Errorf("%T under a key of kind %q: %w", v, kind, ErrValue)
	}
	return checkID(k, kind, id)
}

func checkID(k Key, kind, id string) error {
	var ok bool
	switch kind {
	case KindSession, KindCall, KindWatch:
		if id == "" || len(id) > MaxSessionID || !isIDText(id) {
			return fmt.Errorf("the id of a %s must have 1 to %d ASCII letters, digits or :._@+-: %w", kind, MaxSessionID, ErrBadID)
		}
		return nil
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
		return fmt.Errorf("the id of a %s is not valid: %w", kind, ErrBadID)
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
		return cmp.Or(CheckNote(v.Content), CheckData(v.Data))
	case Plan:
		return v.check()
	case WorkingHours:
		return v.check()
	case KeyedCalendar:
		return v.check()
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

// pairIn returns the availability and activity of a Session or Preferred, and the kind of source that set them. For
// other values it returns zeros.
func pairIn(v Value) (pair, setter) {
	switch v := v.(type) {
	case Session:
		if v.App {
			return pair{v.Availability, v.Activity}, byAppSource
		}
		return pair{v.Availability, v.Activity}, byClient
	case Preferred:
		return pair{v.Availability, v.Activity}, byPreference
	}
	return pair{}, 0
}

// checkStoredPair validates a stored availability and activity. It also accepts an activity that this release does not
// know, unless the availability is invalid: refusing it would fail a newer node's commits in a rolling upgrade.
func checkStoredPair(p pair, by setter) error {
	if !p.activity.known() && p.availability >= Available && p.availability <= Offline {
		return nil
	}
	return by.check(p)
}

// checkUnknownActivity refuses a new value v whose activity this release does not know, unless v repeats the stored
// availability and activity. Any other combination might be illegal, and newer replicas would refuse the commit.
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

// later returns ms plus d, limited to the largest int64. Elements from other nodes may hold any time, so the sum could
// overflow.
func later(ms int64, d time.Duration) int64 {
	step := max(d.Milliseconds(), 0)
	if ms > math.MaxInt64-step {
		return math.MaxInt64
	}
	return ms + step
}

// Limits on notes and durations. The limits of app sessions and the two default durations of a preferred presence are
// taken from Microsoft Graph.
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

// AppDuration returns the lifetime of an app session that was requested for d. A d of 0 means 5 minutes. It returns
// [ErrDuration] unless d is between [MinAppSession] and [MaxAppSession].
func AppDuration(d time.Duration) (time.Duration, error) {
	if d == 0 {
		return MinAppSession, nil
	}
	if d < MinAppSession || d > MaxAppSession {
		return 0, fmt.Errorf("session lasts PT5M to PT4H: %w", ErrDuration)
	}
	return d, nil
}

// PreferredDuration returns the lifetime of a preferred presence that was requested for d. A d of 0 means one day for
// Busy and DoNotDisturb, and seven days otherwise. It returns [ErrDuration] if d is negative or exceeds [MaxPreferred].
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

// Text from users is kept exactly as it was sent. The functions below validate it, and encode it for the store.

// CheckNote validates the text of a note. It returns [ErrNote] if s has more than [MaxNoteRunes] code points, is not
// UTF-8, or has control characters other than line breaks and tabs.
func CheckNote(s string) error {
	if n := utf8.RuneCountInString(s); n > MaxNoteRunes {
		return fmt.Errorf("has %d characters, at most %d fit: %w", n, MaxNoteRunes, ErrNote)
	}
	if problem := noteBreaks.problem(s); problem != "" {
		return fmt.Errorf("%s: %w", problem, ErrNote)
	}
	return nil
}

// CheckData validates an app's own data. It returns [ErrValue] unless s is empty, or a JSON value on one line of at most
// [MaxData] bytes. Gateways copy it into their answers as it is.
func CheckData(s string) error {
	switch {
	case len(s) > MaxData:
		return fmt.Errorf("data: has %d bytes as JSON, want at most %d: %w", len(s), MaxData, ErrValue)
	case s != "" && (!utf8.ValidString(s) || !json.Valid([]byte(s)) || strings.ContainsAny(s, "\r\n")):
		return fmt.Errorf("data: want a JSON value on one line: %w", ErrValue)
	}
	return nil
}

// CheckReply validates an automatic reply. It returns [ErrValue] if s takes more than 1,120 bytes, is not UTF-8, or has
// control characters other than line breaks and tabs.
func CheckReply(s string) error {
	if n := len(WrittenReply(s)); n > maxReplyBytes {
		return fmt.Errorf("has %d bytes, at most %d fit: %w", n, maxReplyBytes, ErrValue)
	}
	if problem := replyBreaks.problem(s); problem != "" {
		return fmt.Errorf("%s: %w", problem, ErrValue)
	}
	return nil
}

// checkPlace validates the id or name of a place, which must be a single line of text.
func checkPlace(s string) error {
	problem := breaks{}.problem(s)
	switch at := strings.IndexFunc(s, isBreak); {
	case len(s) > MaxPlaceID:
		problem = fmt.Sprintf("has %d bytes, at most %d fit", len(s), MaxPlaceID)
	case problem == "" && at >= 0:
		problem = fmt.Sprintf("character %d is a line break or tab, but a place must be one line", utf8.RuneCountInString(s[:at])+1)
	}
	if problem != "" {
		return fmt.Errorf("placeId: %s: %w", problem, ErrValue)
	}
	return nil
}

// isBreak reports whether c is a tab or any kind of line break.
func isBreak(c rune) bool {
	return c >= '\t' && c <= '\r' || c == 0x85 || c == 0x2028 || c == 0x2029
}

// breaks encodes line breaks and tabs in users' text. The format has no control characters in text:
// on disk and between nodes, each is replaced by a Unicode noncharacter. That keeps the
// number of characters the same, and users' text may not contain these noncharacters.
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
	if !strings.Contains(s, "\xef\xb7") { // the first two bytes of every reserved character
		return s
	}
	return b.read.Replace(s)
}

// WrittenNote escapes the line breaks and tabs in a note, for storage and for other nodes.
func WrittenNote(s string) string { return noteBreaks.write(s) }

// ReadNote is the inverse of [WrittenNote].
func ReadNote(s string) string { return noteBreaks.back(s) }

// WrittenReply escapes unusual line breaks in an automatic reply, for storage and for other nodes.
func WrittenReply(s string) string { return replyBreaks.write(s) }

// ReadReply is the inverse of [WrittenReply].
func ReadReply(s string) string { return replyBreaks.back(s) }

// problem describes why s is not acceptable, or returns "" if it is. It refuses invalid UTF-8, control characters,
// reserved characters, and the bidirectional controls that could reorder surrounding text. The description never quotes
// s.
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
		return fmt.Sprintf("character %d is %U, a control or text-direction character: remove it", utf8.RuneCountInString(s[:at])+1, c)
	}
	return ""
}
