package auth

import (
	"errors"
	"slices"
	"strings"
	"unicode"
)

// Proposal is a setting for an operator to consider. Its value may come from the token.
type Proposal struct {
	Flag     string `json:"flag"`
	Value    string `json:"value"`
	Replaces string `json:"replaces,omitempty"` // the value of the flag that must go; empty: Value is added
	Note     string `json:"note"`               // what else the setting would let in or change
}

// draft is a copy of the configuration with the proposals so far, which are for the issuer of one token.
type draft struct {
	config    Config
	issuer    string
	proposals []Proposal
}

// try checks a token under the draft, and returns the first check that fails, or "". It fetches nothing, so it
// leaves out the signature. An expired token passes, because the next one will have the same claims.
func (d *draft) try(of *token) (t *token, failed Reason, err error) {
	t = &token{ctx: of.ctx, now: of.now, raw: of.raw}
	if t.trusted, err = d.config.trusted(); err != nil {
		return nil, "", err
	}
	for _, c := range checks {
		if c.reason == ReasonSignature {
			continue
		}
		if err := c.run(t); err != nil && !errors.Is(err, ErrExpired) {
			return t, c.reason, nil
		}
	}
	return t, "", nil
}

// issuerFlag is where a flag of one issuer has its one value, or its list.
type issuerFlag struct {
	name string
	one  *string
	list *[]string
}

func issuerFlags(m *Mapping, a *Access) []issuerFlag {
	return []issuerFlag{
		{"tenant", &m.Tenant, nil}, {"tenant-claim", &m.TenantClaim, nil}, {"user-claim", &m.UserClaim, nil},
		{"scope-prefix", &a.ScopePrefix, nil}, {"audience-claim", &a.AudienceClaim, nil}, {"issuer-alias", nil, &a.Aliases},
		{"user-permissions", nil, &a.UserPermissions}, {"grant", nil, &a.Grants}, {"service-account", nil, &a.ServiceAccounts},
	}
}

// writable reports whether a value from a token reaches the node unchanged as that of a flag.
// Most flags split at commas, and the settings refuse what looks like a template's variable.
func writable(flag, value string) bool {
	whole := flag == "audience" || flag == "grant" || flag == "service-account"
	return value != "" && value == strings.TrimSpace(value) && (whole || !strings.ContainsAny(value, ",=")) &&
		!strings.ContainsFunc(value, func(r rune) bool { return !unicode.IsPrint(r) }) &&
		!strings.Contains(value, "${") && !strings.Contains(value, "{{") && !strings.ContainsAny(value[:1], `"'$`)
}

// set proposes a value for a flag of the draft's issuer. It is false if the value cannot be written.
func (d *draft) set(flag, value, note string) bool {
	if !writable(flag, value) {
		return false
	}
	m, a := d.config.Mappings[d.issuer], d.config.Access[d.issuer]
	for _, f := range issuerFlags(&m, &a) {
		switch {
		case f.name != flag:
		case f.one != nil:
			*f.one = value
		default:
			*f.list = append(slices.Clip(*f.list), value)
		}
	}
	d.config.Mappings[d.issuer], d.config.Access[d.issuer] = m, a
	if len(d.config.Issuers)+len(d.config.Keys) > 1 {
		value = d.issuer + "=" + value
	}
	d.proposals = append(d.proposals, Proposal{Flag: flag, Value: value, Note: note})
	return true
}

func (d *draft) addAudience(audience, note string) {
	d.config.Audiences = append(slices.Clip(d.config.Audiences), audience)
	d.proposals = append(d.proposals, Proposal{Flag: "audience", Value: audience, Note: note})
}

// addIssuer makes iss the draft's issuer. It never replaces another, whose users it would take over.
func (d *draft) addIssuer(iss string) {
	note := "Only if you know this issuer: the token's signature has not been checked."
	switch len(d.config.Issuers) {
	case 0: // development mode, whose issuer and audience end with the first --issuer
		d.config = (&Config{Audience: "\x00"}).clone()
		note += " It ends development mode: remove --dev, and use a new --data."
	case 1:
		d.nameIssuer(d.config.Issuers[0])
		fallthrough
	default:
		note = "Add it beside the node's issuers. " + note
	}
	d.issuer, d.config.Issuers = iss, append(slices.Clip(d.config.Issuers), iss)
	d.proposals = append(d.proposals, Proposal{Flag: "issuer", Value: iss, Note: note})
}

// nameIssuer proposes ISSUER= before each value of an issuer that has been the only one.
func (d *draft) nameIssuer(iss string) {
	m, a := d.config.Mappings[iss], d.config.Access[iss]
	for _, f := range issuerFlags(&m, &a) {
		var values []string
		if f.list != nil {
			values = *f.list
		} else if *f.one != "" {
			values = []string{*f.one}
		}
		for _, value := range values {
			d.proposals = append(d.proposals, Proposal{f.name, iss + "=" + value, value, "The same setting: with several issuers, each value names its issuer."})
		}
	}
}
