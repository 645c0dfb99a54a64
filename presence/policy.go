package presence

import (
	"encoding/binary"
	"fmt"
	"time"

	"rollcall/presence/shard"
)

// Federation selects the other tenants that a tenant trusts: it is shown to them, and may look at them.
type Federation uint8

// The federation modes. Open trusts all tenants, AllowList only the listed ones, and BlockList all but the listed ones.
// Their numeric values are stored and must not change.
const (
	Open Federation = iota
	AllowList
	BlockList
	// Unchosen is the mode with which a tenant begins. It is shown to no other tenant, and may look at each one that
	// is shown to it. The API gives it as an empty allow list.
	Unchosen
)

var federationNames = []string{"Open", "AllowList", "BlockList", "Unchosen"}

// String returns the name of the constant, such as "AllowList".
func (f Federation) String() string { return name(federationNames, uint8(f)) }

// ParseFederation parses the name of a federation mode in any letter case. It returns [ErrValue] for an unknown name.
func ParseFederation(s string) (Federation, error) {
	n, err := parse(federationNames, s, "federation")
	return Federation(n), err
}

// Limits on the fields of a policy.
const (
	MaxFederation = 1000 // the maximum number of tenants in Policy.List
	MaxOrg        = 64   // the maximum length of Policy.Org, in bytes
	MaxHistory    = 7 * day
	MaxBackground = day // also the default of Policy.Background
)

// DefaultHistory is the default for how long the causes of changes are kept.
const DefaultHistory = day

// Rate is a token bucket that gains PerMinute tokens a minute and holds up to Burst.
type Rate struct{ PerMinute, Burst int }

// Quotas limit the resources that a tenant's users may use.
type Quotas struct {
	Endpoints               int // per user
	WatchesPerEndpoint      int
	Watchers                int // per user; further watchers are refused
	CoalesceAt              int // changes of a user with this many watchers are sent less often
	DevicePublish           Rate
	UserPublish             Rate
	TenantPublishPerUser    int // per minute; multiplied by the number of the tenant's users
	TargetsHour, TargetsDay int // distinct users that one user may read or watch
}

// DefaultQuotas are the quotas of a new tenant. A policy may lower them, but not raise them.
var DefaultQuotas = Quotas{
	Endpoints: 20, WatchesPerEndpoint: MaxTargets, Watchers: 100_000, CoalesceAt: 10_000,
	DevicePublish: Rate{PerMinute: 60, Burst: 5}, UserPublish: Rate{PerMinute: 300, Burst: 20},
	TenantPublishPerUser: 20, TargetsHour: 5000, TargetsDay: 20_000,
}

// Policy holds the settings that a tenant's administrator controls. List holds the tenants that Federation allows or
// blocks, and is ignored in the other modes.
type Policy struct {
	Tenant         TenantID
	Version        Version
	Org            string // the name in endpoint URLs, of [A-Za-z0-9.-]; may be empty
	Federation     Federation
	List           []TenantID
	Privacy        bool // hide all users from viewers outside the tenant
	Rules          Rules
	Grace          time.Duration // how long a disconnected device still counts as online
	ChangeInterval time.Duration // minimum time between two announced changes of a user
	Quotas         Quotas
	History        time.Duration // how long the causes of changes are kept; 0 keeps none
	Background     time.Duration // the longest time for which a device in the background is Away
}

// DefaultPolicy returns the policy of a new tenant, which no other tenant sees.
func DefaultPolicy(t TenantID) Policy {
	return Policy{
		Tenant: t, Federation: Unchosen, Rules: DefaultRules,
		Grace: 15 * time.Second, ChangeInterval: 2 * time.Second, Quotas: DefaultQuotas, History: DefaultHistory,
		Background: MaxBackground,
	}
}

// Check validates p. The error wraps [ErrPolicy] and names the first invalid field and its range.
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
		{"background", p.Background, 0, MaxBackground},
	}
	for _, t := range times {
		if t.d < t.min || t.d > t.max {
			return fmt.Errorf("%s is %s, want %s to %s: %w", t.name, t.d, t.min, t.max, ErrPolicy)
		}
	}
	return p.Quotas.check()
}

func (p *Policy) checkFederation() error {
	if p.Federation > Unchosen {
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

// View is the level at which a viewer sees a user's presence. The zero value reveals nothing.
type View uint8

// The views. Unknown shows PresenceUnknown, Full shows the public state, and Hidden shows Offline.
const (
	Unknown View = iota
	Full
	Hidden
)

var viewNames = []string{"Unknown", "Full", "Hidden"}

// String returns the name of the constant, such as "Full".
func (v View) String() string { return name(viewNames, uint8(v)) }

// Trust is the form of a [Policy] that [Decide] uses. It is immutable and safe for concurrent use.
type Trust struct {
	tenant     TenantID
	shared     bool // it stands for any tenant
	federation Federation
	privacy    bool
	listed     []tenantKey // hash set with open addressing; its length is a power of two, and a zero key is a free slot
}

type tenantKey struct{ hi, lo uint64 }

func keyOf(t TenantID) tenantKey {
	return tenantKey{binary.BigEndian.Uint64(t[:8]), binary.BigEndian.Uint64(t[8:])}
}

func (k tenantKey) slot() uint64 { return shard.Mix(k.hi ^ k.lo) }

// Compile returns the Trust for a policy. The policy must have passed [Policy.Check].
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

// CompileShared is like [Compile] for a policy that many tenants have. It ignores p.Tenant.
func CompileShared(p *Policy) *Trust {
	t := Compile(p)
	t.shared = true
	return t
}

func (t *Trust) isOf(tenant TenantID) bool {
	return t != nil && (t.tenant == tenant && !t.shared || t.shared && tenant != TenantID{})
}

// find returns the slot that holds k, or the free slot where it belongs. It terminates because the table always has a
// free slot.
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

// Decide returns the view that viewer has of publisher. vt and pt are the trusts of their tenants, and blocked reports
// whether publisher has blocked viewer.
//
// Across tenants, the publisher's must trust the viewer's and must not be private, and the viewer's must not have chosen
// a list that excludes the publisher's. Otherwise the result is [Unknown], even for a blocked viewer, so that outsiders
// learn nothing. Blocks do not apply to applications, which read on behalf of many people. A nil or mismatched Trust
// trusts nobody, and a viewer without a tenant sees nobody.
func Decide(viewer, publisher UserID, vt, pt *Trust, blocked bool) View {
	return DecideAccess(viewer, publisher, vt, pt, blocked).View()
}

// Access identifies the rule that decided a [View].
type Access uint8

// The rules that [DecideAccess] returns.
const (
	AccessUnknown          Access = iota // a tenant or its policy is missing
	AccessPrivacy                        // the publisher's tenant is private
	AccessFederation                     // the publisher's tenant does not trust the viewer's
	AccessViewerFederation               // the viewer's tenant does not trust the publisher's
	AccessBlock
	AccessSameTenant
	AccessFederated
)

var accessNames = []string{"unknown", "privacy", "federation", "viewerFederation", "block", "sameTenant", "federated"}

// String returns the name that is used on the wire.
func (a Access) String() string { return name(accessNames, uint8(a)) }

// View returns the view that the rule grants.
func (a Access) View() View {
	switch a {
	case AccessSameTenant, AccessFederated:
		return Full
	case AccessBlock:
		return Hidden
	}
	return Unknown
}

// DecideAccess is like [Decide], but returns the rule that applies.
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
	case !vt.isOf(viewer) || !pt.isOf(publisher):
		return AccessUnknown
	case pt.privacy:
		return AccessPrivacy
	case !pt.trusts(viewer):
		return AccessFederation
	case vt.federation != Unchosen && !vt.trusts(publisher):
		return AccessViewerFederation
	}
	return AccessFederated
}
