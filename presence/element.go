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

// Key names an element of a record: a kind, or a kind, "/" and an id.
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

// Keys of the kinds that a record holds once.
const (
	PreferredKey Key = KindPreferred
	NoteKey      Key = KindNote
	CalendarKey  Key = KindCalendar
)

// SessionKey names a client's or an application's session.
func SessionKey(id string) Key { return KindSession + "/" + Key(id) }

// AppSessionKey names the session that an application keeps under an id of its
// own choice. Clients' ids have no @, so the two never meet. With it the longest id
// would not fit into a name: its digest stands for it.
func AppSessionKey(id string) Key {
	if len(id) == MaxSessionID && isIDText(id) {
		id = fmt.Sprintf("%x", sha256.Sum256([]byte(id)))
	}
	return SessionKey("@" + id)
}

// CallKey names a call that the user takes part in.
func CallKey(id string) Key { return KindCall + "/" + Key(id) }

// LocationKey names one layer of the work location.
func LocationKey(layer Layer) Key { return KindLocation + "/" + Key(layer.String()) }

// BlockKey names the block of another user, who then sees Offline.
func BlockKey(u UserID) Key { return KindBlock + "/" + Key(u.String()) }

// LastSeenKey names the setting that keeps from everybody when this user was there last. It
// is a block of somebody who is nobody: nodes of the first release keep and copy it too.
var LastSeenKey = BlockKey(UserID{Tenant: reservedTenant, MRI: "8:lastseen"})

var reservedTenant = TenantID{255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255}

// WatchKey names the list of users that one endpoint of this user watches.
func WatchKey(endpoint string) Key { return KindWatch + "/" + Key(endpoint) }

// Split parts a key into kind and id; the id of a once-only kind is empty.
func (k Key) Split() (kind, rest string) {
	kind, rest, _ = strings.Cut(string(k), "/")
	return kind, rest
}

// Layer is a layer of the work location; a smaller one hides a greater one.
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

// String is the lower-case name, which is part of the stored key.
func (l Layer) String() string {
	if int(l) < len(layers) {
		return layers[l].name
	}
	return "invalid"
}

// Value is the content of an element. The set is closed: Session, Preferred,
// Note, Calendar, Call, Location, Block and Watch, each by value. Values, and
// the slices inside them, are never changed once they are in a record.
type Value interface{ value() }

// Session is one live client or application of the user.
type Session struct {
	Availability Availability
	Activity     Activity
	Device       Device
	App          bool   // kept by an application, not by a client of the user
	Leased       bool   // lives with an endpoint, which renews the expiry
	Application  uint32 // that keeps it, see Application; 0 for a client, or if nobody has said
	LastActive   int64  // unix ms; Apply reads 0 as now
	Known        int64  // unix ms, the last activity that is known where LastActive is assumed; not stored
}

// Preferred is the presence the user has chosen; it hides what sessions,
// calendar and calls say, but shows nothing without a session.
type Preferred struct {
	Availability Availability
	Activity     Activity
}

// Note is the user's status message. Times are unix ms, 0 means never; Expiry
// equals the element's expiry.
type Note struct {
	Content           string
	Pinned            bool
	Published, Expiry int64
}

// Calendar is what the user's mailbox says; at most MaxEntries entries.
type Calendar struct{ Entries []Entry }

// Entry runs from Start until just before End, both unix ms. Message is the
// automatic reply of an OutOfOffice entry.
type Entry struct {
	Kind       EntryKind
	Start, End int64
	Message    string
}

// Call is a call in progress. Parties counts the user too.
type Call struct {
	Parties     int
	Presenting  bool
	Application uint32 // that has said so, as in Session
}

// Location is where the user works; PlaceID names a building or desk and may
// be empty.
type Location struct {
	Type    LocationType
	PlaceID string
}

// Block says that the user named in the key sees this user as Offline.
type Block struct{}

// Watch lists whom one endpoint watches, sorted by UserID.Compare and unique.
type Watch struct {
	Targets      []UserID
	Subscription *Subscription // nil: a client comes for the changes
}

// NewWatch sorts a copy of targets and drops repeats.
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

// Element is one register of a record. A nil Value is a cleared register: it
// stays so that an older copy cannot come back, and its Expires is the end of
// the value that it cleared.
type Element struct {
	Key     Key
	Stamp   Stamp
	Expires int64 // unix ms, 0 never
	Value   Value
}

// Live tells whether e counts at now: not cleared, and now before its expiry.
func (e Element) Live(now time.Time) bool { return e.liveAt(now.UnixMilli()) }

func (e Element) liveAt(ms int64) bool {
	return e.Value != nil && (e.Expires == 0 || ms < e.Expires)
}

// Bounds of a subscription, in bytes.
const (
	MaxCallbackURL = 2048 // of the address that is told
	MaxClientState = 512  // 128 characters
	MaxCertificate = 8 << 10
	maxResource    = 64 << 10
)

// Subscription says where the changes of a list are told by HTTP calls. It ends with the
// element that it is in.
type Subscription struct {
	Resource      string // whose changes, as it was asked for
	URL           string // that is told of changes
	Lifecycle     string // URL that is told of the subscription itself; may be empty
	ClientState   string // goes with every call
	Application   string // client id of the token that made it
	Certificate   string // X.509 in DER; not empty: states go along, encrypted for its key
	CertificateID string
	Known         []Known // what the receiver needs no call for, by target; empty: nothing

	// LowerCaseMaker is set if the maker's name is an e-mail address with capitals. It is the MRI of that
	// address in lower case, by which the revocation of another spelling finds the subscription.
	LowerCaseMaker string
}

// Known is a state that a receiver has, or has seen when it subscribed.
type Known struct {
	Version      Version // 0: it may not see the user
	Availability Availability
	Activity     Activity
}

// subscriptionMark begins the id under which a subscription is kept. Clients' ids have
// no @, so no client can connect as one.
const subscriptionMark = "@"

// SubscriptionKey names the list of a subscription with an id.
func SubscriptionKey(id string) Key { return WatchKey(subscriptionMark + id) }

// SubscriptionID is what SubscriptionKey was given; false for every other key.
func (k Key) SubscriptionID() (string, bool) {
	kind, id := k.Split()
	id, ok := strings.CutPrefix(id, subscriptionMark)
	return id, ok && kind == KindWatch
}

const (
	counterBits = 16
	maxMillis   = 1<<48 - 1
	// MaxAhead is how far another node's clock may run ahead of ours before
	// its stamps are refused.
	MaxAhead = 5 * time.Second
)

// Version is a time of the hybrid logical clock: 48 bits of unix milliseconds
// and a 16-bit counter. Versions of one user only rise; the version of the last
// visible change is the etag on the wire.
type Version uint64

// Millis is the unix time in milliseconds inside v.
func (v Version) Millis() int64 { return int64(v >> counterBits) }

// String is "A" and 20 digits, so that text order is version order.
func (v Version) String() string { return fmt.Sprintf("A%020d", uint64(v)) }

// ParseVersion reads exactly what String writes; all else is ErrValue.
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

// Compare is negative, zero or positive as s is older than, equal to or newer
// than o.
func (s Stamp) Compare(o Stamp) int {
	return cmp.Or(cmp.Compare(s.Version, o.Version), cmp.Compare(s.Node, o.Node))
}

// Clock is a hybrid logical clock. The zero value is ready. It reads no time
// itself and is not safe for concurrent use.
type Clock struct{ last Version }

// Next returns a version greater than anything the clock has returned or
// observed, also when now went back. A counter that overflows borrows from the
// next millisecond.
func (c *Clock) Next(now time.Time) Version {
	ms := min(max(now.UnixMilli(), 0), maxMillis)
	c.last = max(c.last+1, Version(ms)<<counterBits)
	return c.last
}

// Last returns the highest version that the clock has returned or observed.
func (c *Clock) Last() Version { return c.last }

// Observe raises the clock to v without a check: for versions from the node's
// own store.
func (c *Clock) Observe(v Version) { c.last = max(c.last, v) }

// Accept observes a version of another node. One more than MaxAhead after now
// is ErrClockAhead and leaves the clock as it was.
func (c *Clock) Accept(v Version, now time.Time) error {
	if ahead := v.Millis() - now.UnixMilli(); ahead > MaxAhead.Milliseconds() {
		return fmt.Errorf("version is %d ms ahead: %w", ahead, ErrClockAhead)
	}
	c.Observe(v)
	return nil
}

// compareElements is the total order behind Merge: the greater element wins.
// Cleared beats kept and the longer life beats the shorter, so that what a lease
// renewed without a new stamp survives a join.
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

// end makes "never" the latest time.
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

// compareValues is 0 only for equal content. Of two sessions the one active
// later is greater.
func compareValues(a, b Value) int {
	if c := cmp.Compare(typeRank(a), typeRank(b)); c != 0 {
		return c
	}
	switch a := a.(type) {
	case Session:
		return compareSessions(a, b.(Session))
	case Preferred:
		o := b.(Preferred)
		return cmp.Or(cmp.Compare(a.Availability, o.Availability), cmp.Compare(a.Activity, o.Activity))
	case Note:
		return compareNotes(a, b.(Note))
	case Calendar:
		return slices.CompareFunc(a.Entries, b.(Calendar).Entries, compareEntries)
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
	)
}

func compareNotes(a, b Note) int {
	return cmp.Or(
		cmp.Compare(a.Published, b.Published),
		cmp.Compare(a.Expiry, b.Expiry),
		cmp.Compare(a.Content, b.Content),
		compareBool(a.Pinned, b.Pinned),
	)
}

func compareEntries(a, b Entry) int {
	return cmp.Or(
		cmp.Compare(a.Start, b.Start),
		cmp.Compare(a.End, b.End),
		cmp.Compare(a.Kind, b.Kind),
		cmp.Compare(a.Message, b.Message),
	)
}

// compareSubscriptions is 0 only for equal content; having one is greater.
func compareSubscriptions(a, b *Subscription) int {
	if a == nil || b == nil {
		return compareBool(a != nil, b != nil)
	}
	return cmp.Or(
		cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.URL, b.URL), cmp.Compare(a.Lifecycle, b.Lifecycle),
		cmp.Compare(a.ClientState, b.ClientState), cmp.Compare(a.Application, b.Application),
		cmp.Compare(a.Certificate, b.Certificate), cmp.Compare(a.CertificateID, b.CertificateID), cmp.Compare(a.LowerCaseMaker, b.LowerCaseMaker),
		slices.CompareFunc(a.Known, b.Known, func(a, b Known) int {
			return cmp.Or(cmp.Compare(a.Version, b.Version), cmp.Compare(a.Availability, b.Availability), cmp.Compare(a.Activity, b.Activity))
		}),
	)
}
