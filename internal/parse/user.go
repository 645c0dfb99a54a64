package parse

import (
	"fmt"
	"strings"

	"rollcall/presence"
)

// ErrNoNames is the error for a user's name where the identity provider has only GUIDs.
var ErrNoNames = fmt.Errorf("the issuer's tokens have GUIDs, not names: give the user's GUID: %w", presence.ErrBadID)

// User reads a GUID, an MRI or, if names is true, the name in a user's tokens. Each may follow a
// tenant's GUID and a slash; otherwise the user belongs to home. name is empty unless the id was
// derived from it. Errors wrap presence.ErrBadID.
func User(text string, home presence.TenantID, names bool) (u presence.UserID, name string, err error) {
	u, name, err = presence.ParseNamed(text, home)
	if err == nil && name != "" && !names {
		return presence.UserID{}, "", ErrNoNames
	}
	return u, name, err
}

// Namesake reads text, which is an id, as a user claim instead, and returns the user who signs in with it. It reports false
// unless that is another user of home. An id with the prefix "8:orgid:" has no namesake, so clients can always be exact.
func Namesake(text string, home presence.TenantID) (presence.UserID, bool) {
	if strings.Contains(text, "8:orgid:") || presence.IsOwnGUID(home) {
		return presence.UserID{}, false
	}
	u, name, err := presence.ParseNamed(text, home)
	if err != nil || name != "" || u.Tenant != home || strings.Contains(text, "/") {
		return presence.UserID{}, false
	}
	other, err := ClaimedUser(home, strings.TrimSpace(text), true)
	return other, err == nil && other != u
}

// LowerCaseAddress returns the user whose name is the given e-mail address in lower case. It
// reports false if name is not an address or is in lower case already.
//
// Ids are derived from exact names, but people treat addresses as case-insensitive. All spellings
// of an address share this id.
func LowerCaseAddress(tenant presence.TenantID, name string) (presence.UserID, bool) {
	lower := strings.ToLower(name)
	if lower == name || !strings.Contains(name, "@") {
		return presence.UserID{}, false
	}
	u, err := presence.NamedUser(tenant, lower)
	return u, err == nil
}

// Application reads the id of an application in the forms that commands print: alone or as the MRI
// 28:id, each with or without a tenant's GUID and a slash in front. Without one the tenant is home.
func Application(text string, home presence.TenantID) (id string, tenant presence.TenantID) {
	id = strings.TrimFunc(text, func(c rune) bool { return Empty(string(c)) })
	if head, rest, ok := strings.Cut(id, "/"); ok {
		if t, err := presence.ParseTenant(head); err == nil {
			home, id = t, rest
		}
	}
	return strings.TrimPrefix(id, "28:"), home
}

// ExactGUID parses a GUID in the canonical form that issuers use. It refuses the looser forms that presence.ParseTenant
// accepts from people.
func ExactGUID(s string) (presence.TenantID, bool) {
	// Every other form that ParseTenant accepts has another length, or no hyphen here.
	if len(s) != 36 || s[8] != '-' {
		return presence.TenantID{}, false
	}
	id, err := presence.ParseTenant(s)
	return id, err == nil
}

// ClaimedGUID returns the GUID in a user claim, or false if the value must be treated as a name. names reports whether
// the issuer identifies users by name. A name-derived GUID is then treated as a name, because otherwise a user could
// choose another user's GUID as their name and become that user.
func ClaimedGUID(value string, names bool) (presence.TenantID, bool) {
	guid, ok := ExactGUID(value)
	return guid, ok && !(names && presence.IsNameGUID(guid))
}

// ClaimedUser returns the user who signs in with value in the user claim of their token. See ClaimedGUID for names. In
// the tenant of own tokens the derived GUIDs have a mark, so all other GUIDs stand for themselves.
func ClaimedUser(tenant presence.TenantID, value string, names bool) (presence.UserID, error) {
	guid, ok := ClaimedGUID(value, names && !presence.IsOwnGUID(tenant))
	if ok && !(presence.IsOwnGUID(tenant) && presence.IsOwnGUID(guid)) {
		return presence.UserID{Tenant: tenant, MRI: presence.OrgMRI(guid)}, nil
	}
	return presence.NamedUser(tenant, value)
}
