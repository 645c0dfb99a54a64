package auth_test

import (
	"cmp"
	"crypto"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"rollcall/gateway/auth"
)

// fixture has the claims that its source shows, with values of our own, and the settings of the provider's recipe.
// The derived GUIDs come from Python's uuid.uuid5.
type fixture struct {
	Name, Source string
	Issuer       string // empty: iss
	Mapping      auth.Mapping
	Access       auth.Access
	Life         int64 // seconds; 0: a day
	Claims       map[string]any
	Want         caller
}

type caller struct{ Tenant, User, UserName, App, Scopes string }

func eachFixture(t *testing.T, test func(*testing.T, fixture)) {
	var fixtures []fixture
	data, err := os.ReadFile("testdata/providers.json")
	if err := json.Unmarshal(must(t, data, err), &fixtures); err != nil || len(fixtures) == 0 {
		t.Fatal(err)
	}
	for _, f := range fixtures {
		if f.Source == "" {
			t.Errorf("%s has no source", f.Name)
		}
		f.Issuer = cmp.Or(f.Issuer, f.Claims["iss"].(string))
		f.Claims = with(f.Claims, fields{"iat": start.Unix(), "exp": start.Unix() + cmp.Or(f.Life, 86400)})
		t.Run(f.Name, func(t *testing.T) { test(t, f) })
	}
}

func (f fixture) verifier(t *testing.T) mapped {
	return newAdapted(t, issuers{f.Issuer: f.Mapping}, map[string]auth.Access{f.Issuer: f.Access})
}

func TestProviders(t *testing.T) {
	eachFixture(t, func(t *testing.T, f fixture) {
		m := f.verifier(t)
		raw := m.key.sign(t, f.Claims, nil)
		id := accept(t, m.Verifier, raw)
		user, _ := id.User.GUID()
		if got := (caller{id.Tenant.String(), user, id.UserName, id.App, id.Scopes.String()}); got != f.Want || id.Application != (user == "") {
			t.Errorf("got  %+v\nwant %+v", got, f.Want)
		}
		if e := m.Explain(t.Context(), raw); !e.Accepted || f.Want.User == "" && len(e.Proposals) > 0 {
			t.Errorf("explained as %+v", e)
		}
	})
}

// An issuer with a --service-account has the applications that it names, and no others.
func TestServiceAccountSettingExcludesOtherApplications(t *testing.T) {
	eachFixture(t, func(t *testing.T, f fixture) {
		if len(f.Access.ServiceAccounts) > 0 {
			return // TestProviders has these
		}
		var own []string
		for _, claim := range []string{"appid", "azp", "client_id", "cid"} {
			own = append(own, claim+"="+cmp.Or(f.Want.App, "unknown"))
		}
		for _, accounts := range [][]string{own, {"client_id=other"}, {"none"}} {
			f.Access.ServiceAccounts = accounts
			m, application := f.verifier(t), f.Want.User == ""
			id, err := m.Verify(t.Context(), m.key.sign(t, f.Claims, nil))
			if refused := application && len(accounts) == 1; (err != nil) != refused || err == nil && id.Application != application {
				t.Errorf("with %q: %+v, %v", accounts, id, err)
			}
		}
	})
}

// No provider's token is an application's once it has a mark of an ID token or of a user.
func TestTokenWithUserClaimsIsNeverAnApplications(t *testing.T) {
	eachFixture(t, func(t *testing.T, f fixture) {
		m := f.verifier(t)
		marks := fields{"nonce": "n", "at_hash": "h", "c_hash": "h", "typ": "ID", "token_use": "id", "idtyp": "user"}
		if f.Claims["clientHost"] == nil { // Keycloak's service accounts may have a session
			marks["sid"], marks["amr"] = "s", []string{"pwd"}
		}
		for claim, value := range marks {
			if id, _ := m.Verify(t.Context(), m.key.sign(t, with(f.Claims, fields{claim: value}), nil)); id.Application {
				t.Errorf("with %s: %+v", claim, id)
			}
		}
	})
}

// An operator who starts with --issuer alone and takes what is proposed gets the token to work.
func TestProposalsLeadToAnAcceptedToken(t *testing.T) {
	eachFixture(t, func(t *testing.T, f fixture) {
		key := es256(t, "ec")
		raw := key.sign(t, f.Claims, nil)
		s := proposed{audiences: []string{"none"}}
		for range 2 { // the proposals are complete at once
			v, err := auth.New(t.Context(), auth.Config{
				Keys: map[string][]crypto.PublicKey{f.Issuer: {key.key.Public()}}, Audiences: s.audiences, Now: func() time.Time { return start },
				Mappings: issuers{f.Issuer: s.mapping}, Access: map[string]auth.Access{f.Issuer: s.access},
			})
			e := must(t, v, err).Explain(t.Context(), raw)
			for _, p := range e.Proposals {
				s.apply(t, p)
			}
			if len(e.Proposals) > 0 {
				continue
			}
			// Nothing in their tokens tells these accounts from a person.
			application := f.Want.User == "" && f.Name != "Zitadel, service user" && f.Name != "authentik, service account"
			if id := accept(t, v, raw); id.Scopes == 0 || id.Application != application {
				t.Errorf("%+v with %+v", id, s)
			}
			return
		}
		t.Errorf("the proposals do not end: %+v", s)
	})
}

type proposed struct {
	audiences []string
	mapping   auth.Mapping
	access    auth.Access
}

func (s *proposed) apply(t *testing.T, p auth.Proposal) {
	texts := map[string]*string{
		"tenant": &s.mapping.Tenant, "user-claim": &s.mapping.UserClaim, "scope-prefix": &s.access.ScopePrefix, "audience-claim": &s.access.AudienceClaim,
	}
	lists := map[string]*[]string{
		"audience": &s.audiences, "issuer-alias": &s.access.Aliases, "grant": &s.access.Grants,
		"user-permissions": &s.access.UserPermissions, "service-account": &s.access.ServiceAccounts,
	}
	switch {
	case texts[p.Flag] != nil:
		*texts[p.Flag] = p.Value
	case lists[p.Flag] != nil:
		*lists[p.Flag] = append(*lists[p.Flag], p.Value)
	default:
		t.Fatalf("proposed: %+v", p)
	}
}

func TestProposalsGrantNoMoreThanNeeded(t *testing.T) {
	const google, entra = "https://accounts.google.com", "https://login.microsoftonline.com/" + tenantID + "/v2.0"
	m := newMapped(t, issuers{google: {Tenant: "one"}, entra: {}})
	otherTenant := strings.Replace(entra, tenantID, appID, 1)
	for want, raw := range map[string]string{
		"grant " + google + "=Presence.Read.All Presence.ReadWrite if sub=alice":      m.token(fields{"iss": google, "scope": nil}),
		"grant " + google + "=Presence.Read.All Presence.ReadWrite if hd=example.com": m.token(fields{"iss": google, "scope": nil, "hd": "example.com"}),
		"issuer " + otherTenant + "; audience " + audience:                            m.token(fields{"iss": otherTenant, "tid": appID, "oid": userID}), // signed with the same key
		"": mapped{t: t, key: es256(t, "ec")}.token(fields{"iss": google, "scope": nil, "aud": "forged"}),
	} {
		var got []string
		for _, p := range m.Explain(t.Context(), raw).Proposals {
			got = append(got, p.Flag+" "+p.Value)
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("proposed %q, want %q", got, want)
		}
	}
}
