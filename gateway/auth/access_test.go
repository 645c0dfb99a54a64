package auth_test

import (
	"crypto"
	"fmt"
	"strings"
	"testing"

	"rollcall/gateway/auth"
)

func TestPeopleAreNotTakenForApplications(t *testing.T) {
	wide := []string{"Presence.ReadWrite.All"}
	forms := map[string]fields{
		"named as the client":        {"sub": "page", "scope": "Presence.Read Presence.ReadWrite.All"},
		"without a subject":          {"sub": nil, "scope": "Presence.Read Presence.ReadWrite.All"},
		"with roles and sub as oid":  {"sub": userID, "oid": userID, "azp": "page", "scope": nil, "roles": wide},
		"with roles and without sub": {"sub": nil, "oid": userID, "azp": "page", "scope": nil, "roles": wide},
	}
	marks := fields{
		"auth_time": start.Unix(), "amr": []string{"pwd"}, "sid": "s", "nonce": "n", "uid": "u", "user_id": "u", "username": "u", "user_name": "u",
		"preferred_username": "u", "unique_name": "u", "upn": "u", "email": "u",
	}
	m := newMapped(t, issuers{"a": {}})
	application := func(change ...fields) bool {
		all := fields{"tid": tenantID}
		for _, c := range change {
			for claim, value := range c {
				all[claim] = value
			}
		}
		id, _ := m.Verify(t.Context(), m.token(all))
		return id.Application
	}
	for name, form := range forms {
		if !application(form) {
			t.Errorf("a token %s is no application's", name)
		}
		for claim, value := range marks {
			if application(form, fields{claim: value}) {
				t.Errorf("a token %s is an application's in spite of %s", name, claim)
			}
		}
	}
	for _, user := range []fields{
		{"oid": userID, "azp": "page", "roles": wide},
		{"oid": userID, "azp": "page", "roles": wide, "scope": nil},
		{"oid": userID, "azp": "page", "roles": wide, "sub": userID},
		{"azp": "page", "roles": wide},
		{"preferred_username": "service-account-page", "roles": wide},
		{"preferred_username": "service-account-page", "roles": wide, "typ": "Bearer", "auth_time": start.Unix()},
	} {
		if application(user) {
			t.Errorf("%v is an application's", user)
		}
	}
	if !application(fields{"preferred_username": "service-account-page", "typ": "Bearer"}) {
		t.Error("Keycloak's service account without clientHost is no application")
	}
}

func TestClientsSuffixCountsOnlyInAuth0Tokens(t *testing.T) {
	const generated = "A1b2C3d4E5f6G7h8I9j0K1l2M3n4O5p6"
	for _, c := range []struct {
		iss, client string
		gty         any
		application bool
	}{
		{"https://id.example.com", "page", "client-credentials", true},
		{"https://example.eu.auth0.com/", "page", nil, true},
		{"https://id.example.com/", generated, nil, true},
		{"https://id.example.com/", generated, "password", false},
		{"https://id.example.com/", "page", nil, false},
		{"https://id.example.com", generated, nil, false},
		{"https://notauth0.com/", "page", nil, false},
	} {
		m := newMapped(t, issuers{c.iss: {Tenant: "one"}})
		if id := m.accept(fields{"iss": c.iss, "client_id": c.client, "sub": c.client + "@clients", "gty": c.gty}); id.Application != c.application {
			t.Errorf("%+v: %+v", c, id)
		}
	}
}

func TestServiceAccountSettingDoesNotMatchPeople(t *testing.T) {
	mapping := issuers{"a": {Tenant: "one", UserClaim: "login"}}
	if id := newMapped(t, mapping).accept(fields{"sub": "page", "login": "alice"}); id.UserName != "alice" {
		t.Errorf("sub is the client, beside the user claim: %+v", id)
	}
	for _, account := range []string{"client_id=page", "aud=" + audience, "scope=Presence.Read"} {
		m := newAdapted(t, mapping, map[string]auth.Access{"a": {ServiceAccounts: []string{account}}})
		for _, person := range []fields{{"login": "alice"}, {"sub": "page", "login": "alice"}, {"sub": nil, "auth_time": 1, "name": "Alice"}} {
			if id, _ := m.Verify(t.Context(), m.token(person)); id.Application {
				t.Errorf("with %s, %v is an application's", account, person)
			}
		}
	}
}

func TestGrants(t *testing.T) {
	m := newAdapted(t, issuers{"a": {Tenant: "one"}, "b": {Tenant: "two"}}, map[string]auth.Access{"a": {Grants: []string{
		"Presence.Read.All if groups=cn=All Staff,dc=example",
		"presence.readwrite, Presence.ReadWrite.All  IF  realm_access.roles = editor",
		"Presence.Read if email=alice@example.com",
		"Presence.Read if email=@Desk.example",
		"Presence.Read if urn:roles=reader",
		"Presence.Read if employee=true",
		"Presence.Read if scope=presence",
	}}})
	editor := fields{"roles": []string{"other", "editor"}}
	for _, c := range []struct {
		change fields
		want   auth.Scope
	}{
		{fields{"groups": []string{"x", "cn=All Staff,dc=example"}}, auth.PresenceReadAll},
		{fields{"groups": "cn=All Staff,dc=example", "realm_access": editor}, auth.PresenceReadAll | auth.PresenceReadWrite},
		{fields{"groups": []string{"cn=All Staff", "cn=all staff,dc=example"}}, 0},
		{fields{"realm_access": editor, "sub": "page"}, auth.PresenceReadWriteAll}, // an application
		{fields{"realm_access": editor, "scope": "Presence.Read"}, auth.PresenceRead | auth.PresenceReadWrite},
		{fields{"realm_access": editor, "iss": "b"}, 0},
		{fields{"email": "alice@example.com", "email_verified": true}, auth.PresenceRead},
		{fields{"email": "alice@example.com", "email_verified": false}, 0},
		{fields{"email": "x alice@example.com"}, 0},
		{fields{"email": "bob@desk.EXAMPLE", "email_verified": true}, auth.PresenceRead},
		{fields{"email": "bob@desk.example"}, 0},
		{fields{"email": "bob@helpdesk.example", "email_verified": true}, 0},
		{fields{"email": "bob@desk.example@other.example", "email_verified": true}, 0},
		{fields{"email": "bob@des\u212a.example", "email_verified": true}, 0},
		{fields{"urn:roles": fields{"reader": fields{}}}, auth.PresenceRead},
		{fields{"employee": true}, auth.PresenceRead},
		{fields{"employee": false}, 0},
		{fields{"scope": "openid presence"}, auth.PresenceRead},
	} {
		if c.change["scope"] == nil {
			c.change["scope"] = "openid"
		}
		if got := m.accept(c.change).Scopes; got != c.want {
			t.Errorf("%v has %q, want %q", c.change, got, c.want)
		}
	}
	m.refuse(fields{"scope": nil, "groups": []string{"guests"}}, auth.ReasonPermissions, "--grant")
}

func TestSettingsHoldForOneIssuer(t *testing.T) {
	m := newAdapted(t, issuers{"a": {Tenant: "one"}, "b": {Tenant: "two"}}, map[string]auth.Access{"a": {
		UserPermissions: []string{"Presence.ReadWrite"}, ServiceAccounts: []string{"sub=robot", "client_id=page"},
		ScopePrefix: "api/", AudienceClaim: "resource", Aliases: []string{"a2"},
	}})
	own := m.accept(fields{"resource": audience, "scope": "api/Presence.Read other/Presence.Read.All"})
	if own.Application || own.Scopes != auth.PresenceRead|auth.PresenceReadWrite {
		t.Errorf("a user of the client that is a service account: %+v", own)
	}
	if alias := m.accept(fields{"resource": audience, "iss": "a2"}); alias.User != own.User {
		t.Errorf("under the alias the user is %v, want %v", alias.User, own.User)
	}
	if id := m.accept(fields{"resource": audience, "sub": "robot"}); !id.Application || id.Scopes != 0 {
		t.Errorf("the service account: %+v", id)
	}
	m.refuse(nil, auth.ReasonAudience, "resource is missing")
	if id := m.accept(fields{"iss": "b", "sub": "robot", "scope": "api/Presence.Read"}); id.Application || id.Scopes != 0 {
		t.Errorf("a user of the other issuer: %+v", id)
	}
	m.refuse(fields{"iss": "b", "aud": nil, "resource": audience}, auth.ReasonAudience, "aud is missing")
}

func TestInvalidAccessSettingsAreRefused(t *testing.T) {
	key := []crypto.PublicKey{es256(t, "ec").key.Public()}
	for want, access := range map[string]auth.Access{
		"only applications can have Presence.ReadWrite.All": {UserPermissions: []string{"Presence.ReadWrite.All"}},
		"write this value under --grant":                    {UserPermissions: []string{"Presence.Read if groups=staff"}},
		"names no permission":                               {UserPermissions: []string{","}},
		`"Presence.Reed" is no permission`:                  {Grants: []string{"Presence.Reed if groups=staff"}},
		"PERMISSION... if CLAIM=VALUE":                      {Grants: []string{"Presence.Read"}},
		"write the condition as CLAIM=VALUE":                {Grants: []string{"Presence.Read if groups="}},
		"without quotation marks":                           {Grants: []string{`Presence.Read if groups="staff"`}},
		"the bare name of one claim":                        {Grants: []string{"Presence.Read if groups=staff unless client_id=a"}},
		`--service-account "robot"`:                         {ServiceAccounts: []string{"robot"}},
		"no other issuer has":                               {Aliases: []string{"b"}},
	} {
		c := auth.Config{
			Audience: audience, Keys: map[string][]crypto.PublicKey{"a": key, "b": key},
			Mappings: issuers{"a": {Tenant: "one"}}, Access: map[string]auth.Access{"a": access},
		}
		if err := c.Check(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%+v: %v, want %s", access, err, want)
		}
	}
}

// For each permission and each kind of token that carries its name without effect, the refusal does not simply ask for it.
func TestMissingNamesTheKindOfToken(t *testing.T) {
	m := newMapped(t, issuers{"a": {Tenant: "one"}})
	for want := auth.PresenceRead; want <= auth.PolicyWrite; want <<= 1 {
		for sub, text := range map[string]string{"alice": "a user's, and the request takes an application's", "page": "an application's, and the request takes a user's"} {
			if id := m.accept(fields{"sub": sub, "scope": want.String()}); !id.Scopes.Has(want) && !strings.Contains(id.Missing(want), text) {
				t.Errorf("%s with %s: %s", sub, want, id.Missing(want))
			}
		}
	}
	id := m.accept(fields{"scope": "Presence.Read Presence.ReadWrite.All"})
	const want = "needs one of these scopes: Presence.Read.All; in effect it has Presence.Read "
	if got := id.Missing(auth.PresenceReadAll | auth.PresenceReadWriteAll); !strings.Contains(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
