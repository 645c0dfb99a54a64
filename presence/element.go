package presence

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Key names an element of a record. It has the form "kind" or "kind/id".
type Key string

// The kinds of element.
const (
	KindSession   = "session"
	KindPreferred = "preferred"
	KindNote      = "note"
	KindCalendar  = "calendar"
	KindCall      = "call"
	KindLocation  = "location"
	KindBlock     = "block"
	KindWatch     = "watch"
)

// The keys of the kinds that occur only once in a record.
const (
	PreferredKey Key = KindPreferred
	NoteKey      Key = KindNote
	CalendarKey  Key = KindCalendar
)

// SessionKey returns the key of the session with the given id.
func SessionKey(id string) Key { return KindSession + "/" + Key(id) }

// AppSessionKey returns the key of a session whose id an application has chosen. It prefixes the id with "@", which
// client ids cannot contain, so the two never collide. An id of the maximum length would not fit with the prefix, and
// is replaced by its SHA-256 digest.
func AppSessionKey(id string) Key {
	if len(id) == MaxSessionID && isIDText(id) {
		id = fmt.Sprintf("%x", sha256.Sum256([]byte(id)))
	}
	return SessionKey("@" + id)
}

// CallKey returns the key of the call with the given id.
func CallKey(id string) Key { return KindCall + "/" + Key(id) }

// LocationKey returns the key of one layer of the work location.
func LocationKey(layer Layer) Key { return KindLocation + "/" + Key(layer.String()) }

// BlockKey returns the key of the element that blocks u.
func BlockKey(u UserID) Key { return KindBlock + "/" + Key(u.String()) }

// WatchKey returns the key of the list of users that an endpoint watches.
func WatchKey(endpoint string) Key { return KindWatch + "/" + Key(endpoint) }

// Split returns the two parts of k as it is stored: a kind, and an id that is empty for kinds that occur only once. For
// the kind that rules go by, see [Key.Kind].
func (k Key) Split() (kind, rest string) {
	kind, rest, _ = strings.Cut(string(k), "/")
	return kind, rest
}

// Layer identifies one of a user's work locations. A layer with a lower value takes precedence.
type Layer uint8

// The layers in order of precedence.
const (
	Manual Layer = iota
	Automatic
	Scheduled
)

var layers = [...]struct {
	name   string
	source Source
}{{"manual", SourceManual}, {"automatic", SourceAutomatic}, {"scheduled", SourceScheduled}}

// String returns the layer's name in lower case. The name is part of the stored key.
func (l Layer) String() string {
	if int(l) < len(layers) {
		return layers[l].name
	}
	return "invalid"
}

// Value is the content of an element. It is one of [Session], [Preferred], [Note], [Calendar], [KeyedCalendar],
// [Call], [Location], [Block], [Watch], [Plan] and [WorkingHours], never a pointer. A value, including its slices, must
// not be modified once it is in a record.
type Value interface{ value() }

// Session is one live client or application of the user.
type Session struct {
	Availability Availability
	Activity     Activity
	Device       Device
	App          bool   // kept by an application, not by one of the user's clients
	Leased       bool   // tied to an endpoint, which keeps it alive
	Application  uint32 // the owner of an app session (see [Application]); 0 for a client, or if unknown
	LastActive   int64  // Unix milliseconds; Apply treats 0 as now
	Known        int64  // the last activity that the device reported, if GraceActivity has raised LastActive; else 0; not stored

	Statement Statement // decides how long a leased session counts; only a node sets it
}

// InBackground reports whether s is what a device has left in place of its connection. Such a session ends at its expiry.
func (s Session) InBackground() bool { return !s.App && !s.Leased }

// Mirrors reports whether s is an application's, with a pair that only [CheckAppSource] allows.
func (s Session) Mirrors() bool {
	return s.App && byAppSource.allows(s.Activity).has(s.Availability) && !byApp.allows(s.Activity).has(s.Availability)
}

// Preferred is the presence that the user has chosen. It overrides sessions, calls and the calendar, but by default is
// shown only while the user has a live session, or in place of a call or meeting under [Rules.WithoutDevice].
type Preferred struct {
	Availability  Availability
	Activity      Activity
	ShowEnd       bool // viewers may learn when the status ends, and so that it was chosen; see [Record.FreeAt]
	WithoutDevice bool // the status is shown until its end, even if the user has no session
}

// Note is the user's status message. Times are in Unix milliseconds. Expiry equals the element's expiry, and 0 means
// never.
type Note struct {
	Content           string
	Data              string // the app's own JSON value, or ""; see [CheckData]
	Pinned            bool
	Published, Expiry int64
}

// Empty reports whether the note has neither text nor data, and so is not shown.
func (n Note) Empty() bool { return n.Content == "" && n.Data == "" }

// Calendar holds the user's calendar entries, at most [MaxEntries].
type Calendar struct{ Entries []Entry }

// Entry is a calendar entry. It runs from Start until just before End, both in Unix milliseconds. Message is the
// automatic reply of an OutOfOffice entry.
type Entry struct {
	Kind    EntryKind
	OpenEnd bool // the absence may last beyond End, so viewers get no [State.BackAt]
	// FirstDay and LastDay are the user's days from Start and until End. They are set only for leave in whole days.
	FirstDay, LastDay Date
	Start, End        int64
	Message           string
}

// Call is a call in progress. Parties includes the user.
type Call struct {
	Parties     int
	Presenting  bool
	Application uint32 // the application that reported the call; see [Application]
}

// Location is where the user works; PlaceID names a building or desk and may
// be empty.
type Location struct {
	Type    LocationType
	PlaceID string
}

// Block makes the record's user appear Offline to the user named in the key.
type Block struct{}

// Watch lists the users that one endpoint watches. Targets is sorted by [UserID.Compare] and has no duplicates.
type Watch struct {
	Targets      []UserID
	Subscription *Subscription // nil unless the changes are delivered by webhook
}

// NewWatch returns a Watch with a sorted copy of targets, without duplicates.
func NewWatch(targets []UserID) Watch {
	t := slices.Clone(targets)
	slices.SortFunc(t, UserID.Compare)
	return Watch{Targets: slices.Compact(t)}
}

func (Session) value()   {}
func (Preferred) value() {}
func (Note) value()      {}
func (Calendar) value()  {}
func (Call) value()      {}
func (Location) value()  {}
func (Block) value()     {}
func (Watch) value()     {}

// Element is the value of one key in a record. A nil Value marks a cleared element. It is kept as a tombstone, so that
// an older copy cannot restore the value, and its Expires is the expiry of the value that was cleared.
type Element struct {
	Key     Key
	Stamp   Stamp
	Expires int64 // Unix milliseconds; 0 means never
	Value   Value
}

// Live reports whether e has a value that has not expired at now.
func (e Element) Live(now time.Time) bool { return e.liveAt(now.UnixMilli()) }

func (e Element) liveAt(ms int64) bool {
	return e.Value != nil && (e.Expires == 0 || ms < e.Expires)
}

// Limits on the fields of a [Subscription], in bytes.
const (
	MaxCallbackURL = 2048
	MaxClientState = 512 // room for 128 characters
	MaxCertificate = 8 << 10
	maxResource    = 64 << 10
)

// Subscription describes a webhook that receives the changes of a [Watch]. It expires with its element.
type Subscription struct {
	Resource      string // the Graph resource, as the subscriber wrote it
	URL           string // receives change notifications
	Lifecycle     string // URL that receives lifecycle notifications; may be empty
	ClientState   string // sent with every notification
	Application   string // client id of the token that created the subscription
	Certificate   string // X.509 in DER; if set, notifications include the state, encrypted for this certificate
	CertificateID string
	Known         []Known // the state that the receiver already has of each target; may be empty

	// LowerCaseMaker is set if the creator's name is an e-mail address with upper-case letters. It is the MRI of that
	// address in lower case, so that revoking another spelling of the address also finds this subscription.
	LowerCaseMaker string
	// TokenIssued is when the creator's token was issued, in Unix milliseconds, or 0 if that is not known.
	TokenIssued int64
}

// Known is the state of one user that a webhook's receiver already has.
type Known struct {
	Version      Version // 0 if the subscriber may not see the user
	Availability Availability
	Activity     Activity
}

// subscriptionMark is the prefix of a subscription's id in its key. Client ids cannot contain it, so no client can
// connect under a subscription's id.
const subscriptionMark = "@"

// SubscriptionKey returns the key of the [Watch] that holds the subscription with the given id.
func SubscriptionKey(id string) Key { return WatchKey(subscriptionMark + id) }

// SubscriptionID is the inverse of [SubscriptionKey]. It reports false for other keys.
func (k Key) SubscriptionID() (string, bool) {
	kind, id := k.Split()
	id, ok := strings.CutPrefix(id, subscriptionMark)
	return id, ok && kind == KindWatch
}

const (
	counterBits = 16
	maxMillis   = 1<<48 - 1
	// MaxAhead is how far another node's clock may be ahead of the local clock before its stamps are refused.
	MaxAhead = 5 * time.Second
)

// Version is a reading of a hybrid logical clock: 48 bits of Unix milliseconds and a 16-bit counter. The versions of
// one user only increase. Clients use the version of the last visible change as an ETag.
type Version uint64

// Millis returns the time part of v in Unix milliseconds.
func (v Version) Millis() int64 { return int64(v >> counterBits) }

// String returns "A" followed by 20 digits, so that versions sort correctly as text.
func (v Version) String() string {
	var room [20]byte
	number := strconv.AppendUint(room[:0], uint64(v), 10)
	return "A00000000000000000000"[:21-len(number)] + string(number)
}

// ParseVersion parses the format of [Version.String]. It returns [ErrValue] for any other text.
func ParseVersion(s string) (Version, error) {
	if len(s) != 21 || s[0] != 'A' || s[1] < '0' || s[1] > '9' {
		return 0, fmt.Errorf("version is not A and 20 digits: %w", ErrValue)
	}
	n, err := strconv.ParseUint(s[1:], 10, 64)
	if err != nil {
		return 0, fmt.Errorf("version is not A and 20 digits: %w", ErrValue)
	}
	return Version(n), nil
}

// Stamp orders changes across nodes: by version, and by node where two nodes
// chose the same version.
type Stamp struct {
	Version Version
	Node    uint64
}

// Compare returns -1, 0 or +1 if s is older than, equal to or newer than o.
func (s Stamp) Compare(o Stamp) int {
	return cmp.Or(cmp.Compare(s.Version, o.Version), cmp.Compare(s.Node, o.Node))
}

// Clock is a hybrid logical clock. The zero value is ready to use. The caller supplies the time. A Clock is not safe
// for concurrent use.
type Clock struct{ last Version }

// Next returns a version greater than any that the clock has returned or observed, even if now has gone backwards. If
// the counter overflows, the version moves on to the next millisecond.
func (c *Clock) Next(now time.Time) Version {
	ms := min(max(now.UnixMilli(), 0), maxMillis)
	c.last = max(c.last+1, Version(ms)<<counterBits)
	return c.last
}

// Last returns the highest version that the clock has returned or observed.
func (c *Clock) Last() Version { return c.last }

// Observe advances the clock to v without validating it. Use it for versions from the node's own store.
func (c *Clock) Observe(v Version) { c.last = max(c.last, v) }

// Accept advances the clock to a version from another node. If v is more than [MaxAhead] after now, Accept returns
// [ErrClockAhead] and leaves the clock unchanged.
func (c *Clock) Accept(v Version, now time.Time) error {
	if ahead := v.Millis() - now.UnixMilli(); ahead > MaxAhead.Milliseconds() {
		return fmt.Errorf("version is %d ms ahead: %w", ahead, ErrClockAhead)
	}
	c.Observe(v)
	return nil
}

// compareElements defines the total order in which Merge keeps the greater element. With equal stamps, a cleared
// element wins, then the later expiry, then the greater value. The expiry matters because a lease is renewed without a
// new stamp.
func compareElements(a, b Element) int {
	if c := a.Stamp.Compare(b.Stamp); c != 0 {
		return c
	}
	return cmp.Or(
		compareBool(a.Value == nil, b.Value == nil),
		cmp.Compare(end(a.Expires), end(b.Expires)),
		compareValues(a.Value, b.Value),
	)
}

// end maps an expiry of 0 (never) to the largest time, so that it sorts last.
func end(expires int64) int64 {
	if expires == 0 {
		return math.MaxInt64
	}
	return expires
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// compareValues orders two values, and returns 0 only if all their stored fields are equal. Of two sessions, the more
// recently active one is greater.
func compareValues(a, b Value) int {
	if c := cmp.Compare(typeRank(a), typeRank(b)); c != 0 {
		return c
	}
	switch a := a.(type) {
	case Session:
		return compareSessions(a, b.(Session))
	case Preferred:
		o := b.(Preferred)
		return cmp.Or(
			cmp.Compare(a.Availability, o.Availability), cmp.Compare(a.Activity, o.Activity),
			compareBool(a.ShowEnd, o.ShowEnd), compareBool(a.WithoutDevice, o.WithoutDevice),
		)
	case Plan:
		return comparePlans(a, b.(Plan))
	case WorkingHours:
		return compareHours(a, b.(WorkingHours))
	case Note:
		return compareNotes(a, b.(Note))
	case Calendar:
		return slices.CompareFunc(a.Entries, b.(Calendar).Entries, compareEntries)
	case KeyedCalendar:
		return compareKeyedCalendars(a, b.(KeyedCalendar))
	case Call:
		o := b.(Call)
		return cmp.Or(
			cmp.Compare(a.Parties, o.Parties), compareBool(a.Presenting, o.Presenting), cmp.Compare(a.Application, o.Application),
		)
	case Location:
		o := b.(Location)
		return cmp.Or(cmp.Compare(a.Type, o.Type), cmp.Compare(a.PlaceID, o.PlaceID))
	case Watch:
		o := b.(Watch)
		return cmp.Or(slices.CompareFunc(a.Targets, o.Targets, UserID.Compare), compareSubscriptions(a.Subscription, o.Subscription))
	}
	return 0
}

func typeRank(v Value) int {
	switch v.(type) {
	case Session:
		return 1
	case Preferred:
		return 2
	case Note:
		return 3
	case Calendar:
		return 4
	case Call:
		return 5
	case Location:
		return 6
	case Block:
		return 7
	case Watch:
		return 8
	case Plan: // above Block, to which a released node reduces it
		return 9
	case WorkingHours:
		return 10
	case KeyedCalendar:
		return 11
	}
	return 0
}

func compareSessions(a, b Session) int {
	return cmp.Or(
		cmp.Compare(a.LastActive, b.LastActive),
		cmp.Compare(a.Availability, b.Availability),
		cmp.Compare(a.Activity, b.Activity),
		cmp.Compare(a.Device, b.Device),
		compareBool(a.App, b.App),
		compareBool(a.Leased, b.Leased),
		cmp.Compare(a.Application, b.Application),
		a.Statement.Compare(b.Statement),
	)
}

func compareNotes(a, b Note) int {
	return cmp.Or(
		cmp.Compare(a.Published, b.Published),
		cmp.Compare(a.Expiry, b.Expiry),
		cmp.Compare(a.Content, b.Content),
		compareBool(a.Pinned, b.Pinned),
		cmp.Compare(a.Data, b.Data), // above the copy of a node that drops it
	)
}

func compareEntries(a, b Entry) int {
	return cmp.Or(
		cmp.Compare(a.Start, b.Start),
		cmp.Compare(a.End, b.End),
		cmp.Compare(a.Kind, b.Kind),
		cmp.Compare(a.Message, b.Message),
		compareBool(a.OpenEnd, b.OpenEnd),
		cmp.Compare(a.FirstDay, b.FirstDay),
		cmp.Compare(a.LastDay, b.LastDay),
	)
}

// compareSubscriptions returns 0 only if all fields are equal. nil sorts first.
func compareSubscriptions(a, b *Subscription) int {
	if a == nil || b == nil {
		return compareBool(a != nil, b != nil)
	}
	return cmp.Or(
		cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.URL, b.URL), cmp.Compare(a.Lifecycle, b.Lifecycle),
		cmp.Compare(a.ClientState, b.ClientState), cmp.Compare(a.Application, b.Application),
		cmp.Compare(a.Certificate, b.Certificate), cmp.Compare(a.CertificateID, b.CertificateID), cmp.Compare(a.LowerCaseMaker, b.LowerCaseMaker),
		cmp.Compare(a.TokenIssued, b.TokenIssued),
		slices.CompareFunc(a.Known, b.Known, func(a, b Known) int {
			return cmp.Or(cmp.Compare(a.Version, b.Version), cmp.Compare(a.Availability, b.Availability), cmp.Compare(a.Activity, b.Activity))
		}),
	)
}
