package auth

import (
	"strings"

	"rollcall/presence"
)

// FindTenant reads a tenant as an operator names it: by GUID, by the name in a Mapping or in a
// tenant claim, or not at all where the issuers have only one. It is false unless exactly one fits.
func (v *Verifier) FindTenant(name string) (presence.TenantID, bool) {
	if id, err := presence.ParseTenant(name); err == nil {
		return id, true
	}
	var last presence.TenantID
	found := map[presence.TenantID]bool{}
	for _, i := range v.trusted.Load().issuers {
		switch {
		case name != "" && strings.EqualFold(i.Tenant, name):
			return i.pinned, true
		case name != "" && i.TenantClaim != "":
			last = i.namedTenant(name)
		case name != "":
			continue
		case i.TenantClaim != "":
			last = noTenant
		default:
			last = i.pinned
		}
		found[last] = true
	}
	if len(found) != 1 {
		return noTenant, false
	}
	return last, last != noTenant
}

// HasNames reports whether an issuer may derive the ids of a tenant's users from their names.
func (v *Verifier) HasNames(t presence.TenantID) bool {
	for _, i := range v.trusted.Load().issuers {
		if i.mapped() && (i.pinned == t || i.pinned == noTenant || i.TenantClaim != "") {
			return true
		}
	}
	return false
}

func (i *issuer) namedTenant(name string) presence.TenantID {
	return presence.NameGUID(presence.NameGUID(urlNamespace, i.url), name)
}
