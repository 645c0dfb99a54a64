package auth

import (
	"cmp"
	"context"
	"slices"
	"strings"
)

// Explanation is the detailed result of verifying a token. It reveals the node's configuration, so it must be shown
// only to operators.
type Explanation struct {
	Accepted bool      `json:"accepted"`
	Findings []Finding `json:"findings"`
	// Proposals are configuration changes that together would make the node accept the token and give it permissions.
	// It may be empty.
	Proposals []Proposal `json:"proposals,omitempty"`
}

// Finding is the outcome of one check.
type Finding struct {
	Check Reason `json:"check"`
	OK    bool   `json:"ok"`
	Text  string `json:"text"`
}

// Explain runs the checks of Verify and continues after a failed check where possible. It does not use the cache of
// verified tokens.
func (v *Verifier) Explain(ctx context.Context, raw string) Explanation {
	t := &token{ctx: ctx, trusted: v.trusted.Load(), now: v.now(), raw: raw}
	e := Explanation{Accepted: true}
	withoutIssuer := []Reason{ReasonFormat, ReasonAlgorithm, ReasonIssuer, ReasonAudience, ReasonTime, ReasonApplication}
	for _, c := range checks {
		if t.from == nil && !slices.Contains(withoutIssuer, c.reason) {
			continue
		}
		if err := c.run(t); err != nil {
			e.Accepted = false
			e.Findings = append(e.Findings, Finding{Check: c.reason, Text: refuse(c.reason, err).detail})
		} else {
			e.Findings = append(e.Findings, Finding{Check: c.reason, OK: true, Text: t.describe(c.reason)})
		}
		if c.reason == ReasonFormat && !e.Accepted {
			break
		}
	}
	e.Proposals = t.propose(e.Findings)
	v.noteIssued(t)
	if err := v.Revoked(&t.id); err != nil {
		e.Accepted = false
		e.Findings = append(e.Findings, Finding{Check: ReasonRevoked, Text: refuse(ReasonRevoked, err).detail})
	}
	return e
}

// describe returns the text for a check that has passed.
func (t *token) describe(check Reason) string {
	switch check {
	case ReasonFormat:
		return "a signed JWT"
	case ReasonAlgorithm:
		return t.header.show("alg")
	case ReasonIssuer:
		return t.claims.show("iss")
	case ReasonSignature:
		return t.header.show("kid") + ": signed by the issuer"
	case ReasonAudience:
		return t.claims.show(t.audienceClaim())
	case ReasonTime:
		return "exp is " + stamp(t.id.Expires.Add(-leeway))
	case ReasonTenant:
		if t.from.Tenant != "" {
			return "--tenant is " + t.from.Tenant + ": " + t.id.Tenant.String()
		}
		return t.claims.show(t.tenantClaim()) + ": " + t.id.Tenant.String()
	case ReasonApplication:
		return t.showPresent(clientClaims...)
	case ReasonPermissions:
		return t.describePermissions()
	default:
		return t.describeUser()
	}
}

func (t *token) describePermissions() string {
	read, possible := []string{t.scopeClaim()}, delegatedScopes
	if t.id.Application {
		read, possible = append(read, "roles", "permissions", "realm_access.roles", "resource_access"), applicationScopes
	}
	shown := t.showPresent(read...)
	if configured := t.id.Scopes & t.from.access.granted(t.claims); configured != 0 {
		shown += "; --grant gives " + configured.String()
	}
	if everyUser := t.from.access.everyUser; everyUser != 0 && !t.id.Application {
		shown += "; --user-permissions gives " + everyUser.String()
	}
	return shown + ": " + cmp.Or(t.id.Scopes.String(), "NONE, so requests get 403; want some of "+possible.String())
}

func (t *token) describeUser() string {
	switch {
	case t.id.Application && t.subjectIsClient() && !t.from.access.namesApplications:
		return "none: sub is the client, so the application acts for itself. If a person can have such a sub, set --service-account"
	case t.id.Application:
		return "none: the application acts for itself"
	case t.id.Tenant == noTenant:
		return t.claims.show(t.userClaim())
	}
	return t.claims.show(t.userClaim()) + ": " + t.id.User.MRI
}

func (t *token) showPresent(names ...string) string {
	var shown []string
	for _, name := range names {
		if t.claims.has(name) {
			shown = append(shown, t.claims.show(name))
		}
	}
	return cmp.Or(strings.Join(shown, ", "), "none of "+strings.Join(names, ", "))
}
