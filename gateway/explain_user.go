package gateway

import (
	"rollcall/gateway/auth/devissuer"
	"rollcall/presence"
)

// operatorUser reads a user as operators type it: a GUID or name with the tenant's GUID, or a demo user's name.
func operatorUser(user, tenant string) (presence.UserID, error) {
	home, err := presence.ParseTenant(tenant)
	if err != nil && tenant != "" {
		return presence.UserID{}, err
	}
	if p, ok := devissuer.Find(user); ok && (tenant == "" || home == p.Tenant || home == devissuer.HomeTenant) {
		return presence.OrgUser(p.Tenant, p.ID)
	}
	u, _, err := presence.ParseNamed(user, home)
	return u, err
}
