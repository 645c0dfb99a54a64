package presence

import (
	"encoding/binary"

	"rollcall/shard"
)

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
