package presence

import (
	"encoding/binary"
	"fmt"
	"time"

	"rollcall/shard"
)

// Federation says which other tenants a tenant trusts. Its numbers are stored.
type Federation uint8

// Open trusts everyone, AllowList only those on the list, BlockList everyone
// else.
const (
	Open Federation = iota
	AllowList
	BlockList
)

var federationNames = []string{"Open", "AllowList", "BlockList"}

// String is the PascalCase name.
func (f Federation) String() string { return name(federationNames, uint8(f)) }

// ParseFederation reads a name in any case; others are ErrValue.
func ParseFederation(s string) (Federation, error) {
	n, err := parse(federationNames, s, "federation")
	return Federation(n), err
}

// Bounds of a policy.
const (
	MaxFederation = 1000 // tenants on the list
	MaxOrg        = 64   // bytes
	MaxHistory    = 7 * day
)

// DefaultHistory is how long the causes of changes are kept unless a policy says otherwise.
const DefaultHistory = day

// Rate is a token bucket: refilled by PerMinute, holding up to Burst.
type Rate struct{ PerMinute, Burst int }

// Quotas bound what a tenant's users may ask for. A policy can only lower them.
type Quotas struct {
	Endpoints               int // of one user
	WatchesPerEndpoint      int
	Watchers                int // of one user: more are refused
	CoalesceAt              int // watchers of one user beyond which fan-out is slowed
	DevicePublish           Rate
	UserPublish             Rate
	TenantPublishPerUser    int // per minute, times the users of the tenant
	TargetsHour, TargetsDay int // distinct users that one user may ask for
}

// DefaultQuotas are also the highest that a policy may set.
var DefaultQuotas = Quotas{
	Endpoints: 20, WatchesPerEndpoint: MaxTargets, Watchers: 100_000, CoalesceAt: 10_000,
	DevicePublish: Rate{PerMinute: 60, Burst: 5}, UserPublish: Rate{PerMinute: 300, Burst: 20},
	TenantPublishPerUser: 20, TargetsHour: 5000, TargetsDay: 20_000,
}

// Policy is what a tenant's administrator decides. List is read by the
// federation mode and ignored when Open.
type Policy struct {
	Tenant         TenantID
	Version        Version
	Org            string // name for endpoint addresses, [A-Za-z0-9.-], may be empty
	Federation     Federation
	List           []TenantID
	Privacy        bool // people outside the tenant see nothing
	Rules          Rules
	Grace          time.Duration // from the last session's loss to Offline
	ChangeInterval time.Duration // least time between two announced changes
	Quotas         Quotas
	History        time.Duration // for which the causes of changes are kept; 0: not at all
}

// DefaultPolicy is open and private to nobody: how a tenant starts.
func DefaultPolicy(t TenantID) Policy {
	return Policy{
		Tenant: t, Federation: Open, Rules: DefaultRules,
		Grace: 15 * time.Second, ChangeInterval: 2 * time.Second, Quotas: DefaultQuotas, History: DefaultHistory,
	}
}

// Check returns ErrPolicy with the field and its bounds for the first field out
// of bounds.
func (p *Policy) Check() error {
	if p.Tenant == (TenantID{}) {
		return fmt.Errorf("tenant is missing: %w", ErrPolicy)
	}
	if len(p.Org) > MaxOrg || !isOrg(p.Org) {
		return fmt.Errorf("org is not up to %d bytes of [A-Za-z0-9.-]: %w", MaxOrg, ErrPolicy)
	}
	if err := p.checkFederation(); err != nil {
		return err
	}
	times := []struct {
		name        string
		d, min, max time.Duration
	}{
		{"idle time", p.Rules.IdleAfter, time.Second, 24 * time.Hour},
		{"away time", p.Rules.AwayAfter, p.Rules.IdleAfter + time.Second, 24 * time.Hour},
		{"grace", p.Grace, 5 * time.Second, 2 * time.Minute},
		{"change interval", p.ChangeInterval, 0, time.Minute},
		{"history", p.History, 0, MaxHistory},
	}
	for _, t := range times {
		if t.d < t.min || t.d > t.max {
			return fmt.Errorf("%s is %s, want %s to %s: %w", t.name, t.d, t.min, t.max, ErrPolicy)
		}
	}
	return p.Quotas.check()
}

func (p *Policy) checkFederation() error {
	if p.Federation > BlockList {
		return fmt.Errorf("federation %d is unknown: %w", p.Federation, ErrPolicy)
	}
	if len(p.List) > MaxFederation {
		return fmt.Errorf("%d tenants on the list, at most %d: %w", len(p.List), MaxFederation, ErrPolicy)
	}
	for i, t := range p.List {
		if t == (TenantID{}) {
			return fmt.Errorf("tenant %d of the list is zero: %w", i, ErrPolicy)
		}
	}
	return nil
}

func (q *Quotas) check() error {
	top := &DefaultQuotas
	for _, f := range []struct {
		name     string
		got, max int
	}{
		{"endpoints", q.Endpoints, top.Endpoints},
		{"watches per endpoint", q.WatchesPerEndpoint, top.WatchesPerEndpoint},
		{"watchers", q.Watchers, top.Watchers},
		{"coalescing watchers", q.CoalesceAt, top.CoalesceAt},
		{"device publishes per minute", q.DevicePublish.PerMinute, top.DevicePublish.PerMinute},
		{"device publish burst", q.DevicePublish.Burst, top.DevicePublish.Burst},
		{"user publishes per minute", q.UserPublish.PerMinute, top.UserPublish.PerMinute},
		{"user publish burst", q.UserPublish.Burst, top.UserPublish.Burst},
		{"tenant publishes per user and minute", q.TenantPublishPerUser, top.TenantPublishPerUser},
		{"targets per hour", q.TargetsHour, top.TargetsHour},
		{"targets per day", q.TargetsDay, top.TargetsDay},
	} {
		if f.got < 1 || f.got > f.max {
			return fmt.Errorf("%s is %d, want 1 to %d: %w", f.name, f.got, f.max, ErrPolicy)
		}
	}
	return nil
}

func isOrg(s string) bool {
	for i := range len(s) {
		c := s[i]
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '.' && c != '-' {
			return false
		}
	}
	return true
}

// View is how much of a user's presence a viewer gets. The zero value shows
// nothing.
type View uint8

// Unknown shows PresenceUnknown, Full everything that others may see, Hidden
// Offline.
const (
	Unknown View = iota
	Full
	Hidden
)

var viewNames = []string{"Unknown", "Full", "Hidden"}

// String is the PascalCase name.
func (v View) String() string { return name(viewNames, uint8(v)) }

// Trust is a policy compiled for deciding. It is immutable and may be shared.
type Trust struct {
	tenant     TenantID
	federation Federation
	privacy    bool
	listed     []tenantKey // open addressing, power of two, zero = empty
}

type tenantKey struct{ hi, lo uint64 }

func keyOf(t TenantID) tenantKey {
	return tenantKey{binary.BigEndian.Uint64(t[:8]), binary.BigEndian.Uint64(t[8:])}
}

func (k tenantKey) slot() uint64 { return shard.Mix(k.hi ^ k.lo) }

// Compile copies what Decide needs out of a policy that passed Check.
func Compile(p *Policy) *Trust {
	t := &Trust{tenant: p.Tenant, federation: p.Federation, privacy: p.Privacy}
	size := 1
	for size < 2*len(p.List)+1 {
		size *= 2
	}
	t.listed = make([]tenantKey, size)
	for _, id := range p.List {
		k := keyOf(id)
		i, found := t.find(k)
		if !found && k != (tenantKey{}) {
			t.listed[i] = k
		}
	}
	return t
}

// find ends because the table always has an empty slot.
func (t *Trust) find(k tenantKey) (slot uint64, found bool) {
	mask := uint64(len(t.listed) - 1)
	for i := k.slot() & mask; ; i = (i + 1) & mask {
		switch t.listed[i] {
		case k:
			return i, true
		case tenantKey{}:
			return i, false
		}
	}
}

func (t *Trust) trusts(o TenantID) bool {
	switch t.federation {
	case Open:
		return true
	case AllowList:
		return t.lists(o)
	case BlockList:
		return !t.lists(o)
	}
	return false
}

func (t *Trust) lists(o TenantID) bool {
	_, found := t.find(keyOf(o))
	return found
}

// Decide says what viewer gets of publisher: vt and pt are the trusts of their
// tenants, blocked tells that publisher has blocked viewer. Between tenants
// both must trust each other and the publisher's must not be private; where
// that fails the answer is Unknown whether blocked or not, so that it tells an
// outsider nothing. A block is of a person: an application reads for many. A
// missing trust, or one of another tenant, trusts nobody; a user without a tenant
// sees nobody.
func Decide(viewer, publisher UserID, vt, pt *Trust, blocked bool) View {
	return DecideAccess(viewer, publisher, vt, pt, blocked).View()
}

// Access is the rule that decides what a viewer gets.
type Access uint8

// The rules of Decide.
const (
	AccessUnknown          Access = iota // a tenant or its policy is missing
	AccessPrivacy                        // the publisher's tenant is private
	AccessFederation                     // it does not trust the viewer's
	AccessViewerFederation               // the viewer's does not trust it
	AccessBlock
	AccessSameTenant
	AccessFederated
)

var accessNames = []string{"unknown", "privacy", "federation", "viewerFederation", "block", "sameTenant", "federated"}

// String is the name used on the wire.
func (a Access) String() string { return name(accessNames, uint8(a)) }

// View is what a viewer gets under the rule.
func (a Access) View() View {
	switch a {
	case AccessSameTenant, AccessFederated:
		return Full
	case AccessBlock:
		return Hidden
	}
	return Unknown
}

// DecideAccess is Decide with the reason.
func DecideAccess(viewer, publisher UserID, vt, pt *Trust, blocked bool) Access {
	access := AccessSameTenant
	if viewer.Tenant != publisher.Tenant {
		if access = betweenTenants(viewer.Tenant, publisher.Tenant, vt, pt); access != AccessFederated {
			return access
		}
	} else if viewer.Tenant == (TenantID{}) {
		return AccessUnknown
	}
	if blocked && viewer != publisher && !viewer.Application() {
		return AccessBlock
	}
	return access
}

func betweenTenants(viewer, publisher TenantID, vt, pt *Trust) Access {
	switch {
	case vt == nil || pt == nil || vt.tenant != viewer || pt.tenant != publisher:
		return AccessUnknown
	case pt.privacy:
		return AccessPrivacy
	case !pt.trusts(viewer):
		return AccessFederation
	case !vt.trusts(publisher):
		return AccessViewerFederation
	}
	return AccessFederated
}
