package messages

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"rollcall/presence"
)

// FromUser converts u to a message.
func FromUser(u presence.UserID) *User {
	m := &struct {
		User
		tenant presence.TenantID
	}{tenant: u.Tenant}
	m.Tenant, m.Mri = m.tenant[:], u.MRI
	return &m.User
}

// ToUser converts a message to a user id. It returns [presence.ErrBadID] if the tenant or the MRI is invalid.
func ToUser(m *User) (presence.UserID, error) {
	if len(m.GetTenant()) != len(presence.TenantID{}) {
		return presence.UserID{}, fmt.Errorf("%w: tenant of %d bytes", presence.ErrBadID, len(m.GetTenant()))
	}
	mri, err := presence.ParseMRI(m.Mri)
	if err != nil {
		return presence.UserID{}, err
	}
	return presence.UserID{Tenant: presence.TenantID(m.Tenant), MRI: mri}, nil
}

// FromElement converts e to a message. An empty value still gets a submessage, because a missing one means that the
// element is cleared.
func FromElement(e presence.Element) *Element {
	m := &Element{Key: string(e.Key), Version: uint64(e.Stamp.Version), Node: e.Stamp.Node, Expires: e.Expires}
	switch v := e.Value.(type) {
	case presence.Session:
		m.Value = &Element_Session{&Session{
			Availability: uint32(v.Availability), Activity: storedActivity(v), Device: uint32(v.Device),
			App: v.App, Leased: v.Leased, LastActive: v.LastActive, Application: v.Application, Statement: FromStatement(v.Statement),
		}}
	case presence.Preferred:
		m.Value = &Element_Preferred{fromPreferred(v)}
	case presence.Note:
		v.Content = presence.WrittenNote(v.Content)
		m.Value = &Element_Note{noteOf(v)}
	case presence.Calendar:
		m.Value = &Element_Calendar{FromCalendar(v)}
	case presence.Call:
		m.Value = &Element_Call{&Call{Parties: uint32(v.Parties), Presenting: v.Presenting, Application: v.Application}}
	case presence.Location:
		m.Value = &Element_Location{locationOf(v)}
	case presence.Block:
		m.Value = &Element_Block{&Block{}}
	case presence.Plan:
		m.Value = &Element_Block{&Block{Plan: &Plan{Start: v.Start, Status: fromPreferred(v.Status), Note: v.Note}}}
	case presence.KeyedCalendar:
		m.Value = &Element_Block{&Block{Calendar: &KeyedCalendar{Entries: FromCalendar(v.Calendar).Entries, Application: v.Application}}}
	case presence.WorkingHours:
		m.Value = &Element_Block{&Block{WorkingHours: fromWorkingHours(v)}}
	case presence.Watch:
		m.Value = &Element_Watch{&Watch{Targets: FromUsers(v.Targets), Subscription: fromSubscription(v.Subscription)}}
	}
	return m
}

// ToElement converts a message to an element. A value of an unknown kind is an error, and is never mistaken for a
// cleared element. A location without type and place is treated as cleared, so that it hides no other layer.
func ToElement(m *Element) (presence.Element, error) {
	e := presence.Element{
		Key:     presence.Key(m.GetKey()),
		Stamp:   presence.Stamp{Version: presence.Version(m.GetVersion()), Node: m.GetNode()},
		Expires: m.GetExpires(),
	}
	switch v := m.GetValue().(type) {
	case nil:
		if len(m.ProtoReflect().GetUnknown()) > 0 {
			return e, fmt.Errorf("%w: element %q has a value of an unknown kind", presence.ErrValue, m.GetKey())
		}
	case *Element_Session:
		e.Value = toSession(v.Session)
	case *Element_Preferred:
		e.Value = toPreferred(v.Preferred)
	case *Element_Note:
		e.Value = ToNote(v.Note)
	case *Element_Calendar:
		e.Value = ToCalendar(v.Calendar)
	case *Element_Call:
		e.Value = presence.Call{
			Parties: int(v.Call.GetParties()), Presenting: v.Call.GetPresenting(), Application: v.Call.GetApplication(),
		}
	case *Element_Location:
		if l := ToLocation(v.Location); l != (presence.Location{}) {
			e.Value = l
		}
	case *Element_Block:
		e.Value = toBlock(v.Block)
	case *Element_Watch:
		targets, err := ToUsers(v.Watch.GetTargets())
		if err != nil {
			return e, err
		}
		e.Value = presence.Watch{Targets: targets, Subscription: toSubscription(v.Watch.Subscription)}
	}
	return e, nil
}

// mirrored marks a mirrored status in a store and on the wire: it is added to the activity of an application's session for
// which [presence.Session.Mirrors] is true.
const mirrored = 128

func storedActivity(s presence.Session) uint32 {
	if s.Mirrors() {
		return uint32(s.Activity) + mirrored
	}
	return uint32(s.Activity)
}

func toSession(s *Session) presence.Session {
	v := presence.Session{
		Availability: presence.Availability(s.GetAvailability()), Activity: presence.Activity(s.GetActivity()),
		Device: presence.Device(s.GetDevice()), App: s.GetApp(), Leased: s.GetLeased(), LastActive: s.GetLastActive(),
		Application: s.GetApplication(), Statement: ToStatement(s.GetStatement()),
	}
	plain := v
	if plain.Activity -= mirrored; v.Activity >= mirrored && plain.Mirrors() {
		return plain
	}
	return v
}

// FromStatement converts s to a message. It returns nil for the zero statement.
func FromStatement(s presence.Statement) *Statement {
	if s == (presence.Statement{}) {
		return nil
	}
	return &Statement{Gateway: s.Gateway, Opened: s.Opened, At: s.At, Until: s.Until, Heard: s.Heard, Cause: uint32(s.Cause), Quiet: s.Quiet}
}

// ToStatement is the inverse of FromStatement.
func ToStatement(m *Statement) presence.Statement {
	return presence.Statement{
		Gateway: m.GetGateway(), Opened: m.GetOpened(), At: m.GetAt(), Until: m.GetUntil(), Heard: m.GetHeard(),
		Cause: uint8(m.GetCause()), Quiet: m.GetQuiet(),
	}
}

// FromNote converts n to a message. It returns nil for the zero note.
func FromNote(n presence.Note) *Note {
	if n == (presence.Note{}) {
		return nil
	}
	return noteOf(n)
}

func noteOf(n presence.Note) *Note {
	return &Note{Content: n.Content, Data: n.Data, Pinned: n.Pinned, Published: n.Published, Expiry: n.Expiry}
}

// ToNote converts a message to a note. It returns the zero note for nil.
func ToNote(n *Note) presence.Note {
	return presence.Note{
		Content: presence.ReadNote(n.GetContent()), Data: n.GetData(), Pinned: n.GetPinned(), Published: n.GetPublished(), Expiry: n.GetExpiry(),
	}
}

// FromCalendar converts c to a message.
func FromCalendar(c presence.Calendar) *Calendar {
	m := &Calendar{}
	for _, e := range c.Entries {
		m.Entries = append(m.Entries, &CalendarEntry{
			Kind: uint32(e.Kind), Start: e.Start, End: e.End, OpenEnd: e.OpenEnd, Message: presence.WrittenReply(e.Message),
			FirstDay: uint32(e.FirstDay), LastDay: uint32(e.LastDay),
		})
	}
	return m
}

// ToCalendar converts a message to a calendar.
func ToCalendar(m *Calendar) presence.Calendar {
	var c presence.Calendar
	for _, e := range m.GetEntries() {
		c.Entries = append(c.Entries, presence.Entry{
			Kind: presence.EntryKind(e.GetKind()), Start: e.GetStart(), End: e.GetEnd(), OpenEnd: e.GetOpenEnd(),
			Message: presence.ReadReply(e.GetMessage()), FirstDay: presence.Date(e.GetFirstDay()), LastDay: presence.Date(e.GetLastDay()),
		})
	}
	return c
}

// FromLocation converts l to a message. It returns nil for the zero location.
func FromLocation(l presence.Location) *Location {
	if l == (presence.Location{}) {
		return nil
	}
	return locationOf(l)
}

func locationOf(l presence.Location) *Location {
	return &Location{Type: uint32(l.Type), PlaceId: l.PlaceID}
}

// ToLocation converts a message to a location.
func ToLocation(l *Location) presence.Location {
	return presence.Location{Type: presence.LocationType(l.GetType()), PlaceID: l.GetPlaceId()}
}

// FromState converts s to a message.
func FromState(s presence.State) *State {
	m := new(State)
	m.set(&s)
	return m
}

func (m *State) set(s *presence.State) {
	*m = State{
		Availability: uint32(s.Availability), Activity: uint32(s.Activity), Device: uint32(s.Device),
		LastActive: s.LastActive, OutOfOffice: s.OutOfOffice, OutOfOfficeMessage: s.OutOfOfficeMessage,
		Note: FromNote(s.Note), Location: FromLocation(s.Location), LocationSource: uint32(s.LocationSource),
		Forced: s.Forced, ForcedUntil: s.ForcedUntil, WithoutDevice: s.WithoutDevice, BackAt: s.BackAt, BackOn: uint32(s.BackOn),
		Since: s.Since, OutsideHours: s.OutsideHours, Agreed: s.Agreed, Hiding: s.Hiding,
		KnownErasure: uint64(s.Basis.Erasure), AgreedAt: uint64(s.Basis.Agreement),
	}
}

// ToState converts a message to a state.
func ToState(m *State) presence.State {
	return presence.State{
		Availability: presence.Availability(m.GetAvailability()), Activity: presence.Activity(m.GetActivity()),
		Device: presence.Device(m.GetDevice()), LastActive: m.GetLastActive(),
		OutOfOffice: m.GetOutOfOffice(), OutOfOfficeMessage: presence.ReadReply(m.GetOutOfOfficeMessage()),
		Note: ToNote(m.GetNote()), Location: ToLocation(m.GetLocation()),
		LocationSource: presence.Source(m.GetLocationSource()),
		Forced:         m.GetForced(), ForcedUntil: m.GetForcedUntil(), WithoutDevice: m.GetWithoutDevice(), BackAt: m.GetBackAt(),
		BackOn: presence.Date(m.GetBackOn()),
		Since:  m.GetSince(), OutsideHours: m.GetOutsideHours(), Agreed: m.GetAgreed(), Hiding: m.GetHiding(),
		Basis: presence.Basis{Erasure: presence.Version(m.GetKnownErasure()), Agreement: presence.Version(m.GetAgreedAt())},
	}
}

// FromMutation converts m to a message. IdleAfter is not included.
func FromMutation(m presence.Mutation) *Mutation {
	return &Mutation{
		Op: uint32(m.Op), MustExist: m.MustExist, Repeat: m.Repeat, EndsWithDay: m.EndsWithDay,
		Element: FromElement(presence.Element{Key: m.Key, Expires: m.Expires, Value: m.Value}),
	}
}

// ToMutation converts a message to a mutation.
func ToMutation(m *Mutation) (presence.Mutation, error) {
	e, err := ToElement(m.GetElement())
	return presence.Mutation{
		Op: presence.Op(m.GetOp()), Key: e.Key, Value: e.Value, Expires: e.Expires, MustExist: m.GetMustExist(), Repeat: m.GetRepeat(),
		EndsWithDay: m.GetEndsWithDay(),
	}, err
}

// FromPolicy converts p to a message.
func FromPolicy(p presence.Policy) (*Policy, error) {
	quotas, err := json.Marshal(p.Quotas)
	if err != nil {
		return nil, fmt.Errorf("messages: encode quotas: %w", err)
	}
	m := &Policy{
		Tenant: append([]byte(nil), p.Tenant[:]...), Version: uint64(p.Version), Org: p.Org,
		Privacy:     p.Privacy,
		IdleAfterMs: p.Rules.IdleAfter.Milliseconds(), AwayAfterMs: p.Rules.AwayAfter.Milliseconds(),
		GraceMs: p.Grace.Milliseconds(), ChangeIntervalMs: p.ChangeInterval.Milliseconds(), QuotasJson: quotas,
		Unseen: p.Rules.Unseen, OptIn: p.Rules.OptIn, Mutual: p.Rules.Mutual, WithoutDevice: p.Rules.WithoutDevice,
	}
	if p.History != presence.DefaultHistory {
		m.HistoryMs = new(p.History.Milliseconds())
	}
	if p.Background != presence.MaxBackground {
		m.BackgroundMs = new(p.Background.Milliseconds())
	}
	for _, t := range p.List {
		m.List = append(m.List, append([]byte(nil), t[:]...))
	}
	switch p.Federation {
	case presence.Unchosen:
	case presence.Open:
		m.List = append(m.List, slices.Clone(everyTenant[:]))
	default:
		m.Federation = uint32(p.Federation)
	}
	return m, nil
}

// everyTenant ends the list of an open policy. Without it, the federation 0 is presence.Unchosen. Both are open at a node
// of 1.1.0, which keeps the list when it stores a policy, whereas it would drop a field of its own.
var everyTenant = presence.TenantID(bytes.Repeat([]byte{0xff}, idSize))

// ToPolicy converts a message to a policy. Use [presence.Policy.Check] to validate the result.
func ToPolicy(m *Policy) (presence.Policy, error) {
	ms := func(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
	p := presence.Policy{
		Version: presence.Version(m.GetVersion()), Org: m.GetOrg(), Federation: presence.Federation(m.GetFederation()),
		Privacy: m.GetPrivacy(), Rules: presence.Rules{IdleAfter: ms(m.GetIdleAfterMs()), AwayAfter: ms(m.GetAwayAfterMs()), Unseen: m.GetUnseen()},
		Grace: ms(m.GetGraceMs()), ChangeInterval: ms(m.GetChangeIntervalMs()), History: presence.DefaultHistory,
		Background: presence.MaxBackground,
	}
	p.Rules.OptIn, p.Rules.Mutual, p.Rules.WithoutDevice = m.GetOptIn(), m.GetMutual(), m.GetWithoutDevice()
	if m != nil && m.HistoryMs != nil {
		p.History = ms(*m.HistoryMs)
	}
	if m != nil && m.BackgroundMs != nil {
		p.Background = ms(*m.BackgroundMs)
	}
	for i, t := range append([][]byte{m.GetTenant()}, m.GetList()...) {
		if len(t) != len(presence.TenantID{}) {
			return p, fmt.Errorf("%w: tenant of %d bytes", presence.ErrBadID, len(t))
		}
		if i == 0 {
			p.Tenant = presence.TenantID(t)
			continue
		}
		p.List = append(p.List, presence.TenantID(t))
	}
	if p.Federation == presence.Open {
		if last := len(p.List) - 1; last >= 0 && p.List[last] == everyTenant {
			p.List = append([]presence.TenantID(nil), p.List[:last]...)
		} else {
			p.Federation = presence.Unchosen
		}
	}
	if err := json.Unmarshal(m.GetQuotasJson(), &p.Quotas); err != nil {
		return p, fmt.Errorf("%w: quotas: %w", presence.ErrValue, err)
	}
	return p, nil
}

const idSize = 16 // bytes in a UUID

// FromUsers converts a list of users to messages, keeping their order. A user whose MRI holds a UUID takes 16 bytes.
func FromUsers(us []presence.UserID) []*UserRun {
	var (
		runs []*UserRun
		last presence.TenantID
	)
	for i, u := range us {
		id, named := presence.OrgID(u.MRI)
		if i == 0 || u.Tenant != last || !named || len(runs[len(runs)-1].Orgids) == 0 {
			run := &UserRun{}
			if i == 0 || u.Tenant != last {
				last = u.Tenant
				run.Tenant = slices.Clone(last[:])
			}
			if !named {
				run.Mri = u.MRI
			}
			runs = append(runs, run)
		}
		if named {
			run := runs[len(runs)-1]
			if run.Orgids == nil {
				run.Orgids = make([]byte, 0, idSize*(len(us)-i))
			}
			run.Orgids = append(run.Orgids, id[:]...)
		}
	}
	return runs
}

// ToUsers converts messages to a list of users. It returns [presence.ErrBadID] if any user is invalid. The MRIs share
// one allocation, so clone an MRI that is kept for long.
func ToUsers(runs []*UserRun) ([]presence.UserID, error) {
	n := 0
	for _, r := range runs {
		n += max(1, len(r.GetOrgids())/idSize)
	}
	out := make([]presence.UserID, 0, n)
	var tenant presence.TenantID
	for i, r := range runs {
		switch size := len(r.GetTenant()); {
		case size == len(tenant):
			tenant = presence.TenantID(r.Tenant)
		case size != 0 || i == 0:
			return nil, fmt.Errorf("%w: tenant of %d bytes", presence.ErrBadID, size)
		}
		switch size := len(r.GetOrgids()); {
		case size%idSize != 0 || size > 0 && r.Mri != "":
			return nil, fmt.Errorf("%w: UUIDs of %d bytes with MRI %q", presence.ErrBadID, size, r.Mri)
		case size == 0:
			mri, err := presence.ParseMRI(r.GetMri())
			if err != nil {
				return nil, err
			}
			out = append(out, presence.UserID{Tenant: tenant, MRI: mri})
		}
		out = presence.AppendOrgUsers(out, tenant, r.GetOrgids())
	}
	return out, nil
}

func fromSubscription(s *presence.Subscription) *Subscription {
	if s == nil {
		return nil
	}
	m := &Subscription{
		Resource: s.Resource, Url: s.URL, LifecycleUrl: s.Lifecycle, ClientState: s.ClientState, Application: s.Application,
		CertificateId: s.CertificateID, Certificate: []byte(s.Certificate), LowerCaseMaker: s.LowerCaseMaker, TokenIssued: s.TokenIssued,
	}
	m.setKnown(s.Known)
	return m
}

// FromKnown returns a Subscription that holds only the states that its receiver already has.
func FromKnown(known []presence.Known) *Subscription {
	m := &Subscription{}
	m.setKnown(known)
	return m
}

func (m *Subscription) setKnown(known []presence.Known) {
	for _, k := range known {
		m.Known = append(m.Known, uint64(k.Version))
		m.States = append(m.States, byte(k.Availability), byte(k.Activity))
	}
}

func toSubscription(m *Subscription) *presence.Subscription {
	if m == nil {
		return nil
	}
	return &presence.Subscription{
		Resource: m.Resource, URL: m.Url, Lifecycle: m.LifecycleUrl, ClientState: m.ClientState, Application: m.Application,
		CertificateID: m.CertificateId, Certificate: string(m.Certificate), Known: ToKnown(m), LowerCaseMaker: m.LowerCaseMaker,
		TokenIssued: m.TokenIssued,
	}
}

// ToKnown returns the states that a subscription's receiver already has. It returns nil if m has none or is
// inconsistent; the receiver is then notified of all states again.
func ToKnown(m *Subscription) (known []presence.Known) {
	if len(m.GetStates()) != 2*len(m.GetKnown()) {
		return nil
	}
	for i, v := range m.GetKnown() {
		known = append(known, presence.Known{
			Version: presence.Version(v), Availability: presence.Availability(m.States[2*i]), Activity: presence.Activity(m.States[2*i+1]),
		})
	}
	return known
}

// StoredUser is a user's main entry in the store. Blocks and watches are stored under separate keys.
type StoredUser struct {
	Record  presence.Record
	State   presence.State
	Version presence.Version
	Wake    time.Time // the next time at which the state changes without a write; zero if never
	Blocks  bool      // the user has block elements
}

// EncodeStored returns the stored form of u. It leaves out blocks and watches, and records whether blocks exist. It
// neither modifies nor retains u.
func EncodeStored(u *StoredUser) ([]byte, error) {
	m := &Stored{State: FromState(u.State), Version: uint64(u.Version), Blocks: u.Blocks}
	if !u.Wake.IsZero() {
		m.Wake = u.Wake.UnixMilli()
	}
	for _, e := range u.Record.Elements() {
		switch kind, _ := e.Key.Split(); kind {
		case "block":
			m.Blocks = true
		case "watch":
		default:
			m.Elements = append(m.Elements, FromElement(e))
		}
	}
	return m.MarshalVT()
}

// DecodeStored decodes the result of [EncodeStored]. It fails if an element cannot be converted.
func DecodeStored(b []byte) (*StoredUser, error) {
	var m Stored
	if err := m.UnmarshalVT(b); err != nil {
		return nil, fmt.Errorf("messages: stored user: %w", err)
	}
	u := &StoredUser{State: ToState(m.State), Version: presence.Version(m.Version), Blocks: m.Blocks}
	if m.Wake != 0 {
		u.Wake = time.UnixMilli(m.Wake)
	}
	for _, e := range m.Elements {
		el, err := ToElement(e)
		if err != nil {
			return nil, fmt.Errorf("messages: stored user: %w", err)
		}
		u.Record.Merge(el)
	}
	return u, nil
}

// EncodeElement returns the stored form of a block or watch element.
func EncodeElement(e presence.Element) ([]byte, error) { return FromElement(e).MarshalVT() }

// DecodeElement decodes the result of [EncodeElement].
func DecodeElement(b []byte) (presence.Element, error) {
	var m Element
	if err := m.UnmarshalVT(b); err != nil {
		return presence.Element{}, fmt.Errorf("messages: stored element: %w", err)
	}
	return ToElement(&m)
}
