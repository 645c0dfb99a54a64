package setup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rollcall/cmd/serve"
	"rollcall/gateway/auth"
	"rollcall/gateway/signin"
	"rollcall/persistence/table/userids"
)

// presentScheme returns the settings that decide users' ids. If the file has no issuer, as after the package was purged,
// the data directory may still know them.
func presentScheme(old *serve.Flags) (userids.Scheme, error) {
	issuer := cmp.Or(old.Issuer...)
	if issuer == "" && hasOwnTokens(old.TokenKey, old.TokenSecretFile) {
		issuer = ownBackend.name
	}
	if issuer != "" {
		_, trust, _ := old.SignIn() // the page need not be set up yet
		m := trust.Mappings[issuer]
		return userids.Scheme{Issuer: issuer, Tenant: m.Tenant, TenantClaim: m.TenantClaim, UserClaim: m.UserClaim}, nil
	}
	stored, err := userids.Read(old.Data)
	if len(stored) > 0 {
		return stored[0], nil
	}
	return userids.Scheme{Tenant: strings.Join(old.Tenant, ""), TenantClaim: strings.Join(old.TenantClaim, ""), UserClaim: strings.Join(old.UserClaim, "")}, err
}

// setTenant keeps the tenant if the issuer allows that, and returns the resulting scheme with the present user claim.
func (s *setup) setTenant() userids.Scheme {
	ids := s.oldIDs
	switch ids.Issuer = s.Issuer; {
	case ids == s.oldIDs:
	case s.provider.ownTenant:
		ids.Tenant = ""
	case ids.TenantClaim == "":
		ids.Tenant = cmp.Or(ids.Tenant, hostOf(s.Address))
	}
	s.setScheme(ids)
	if ids.TenantClaim == "" {
		s.draft.fill("directory-on", "true")
	}
	return ids
}

func (s *setup) setScheme(ids userids.Scheme) {
	for _, one := range [][2]string{{"tenant", ids.Tenant}, {"tenant-claim", ids.TenantClaim}, {"user-claim", ids.UserClaim}} {
		if one[1] == "" {
			s.draft.set(one[0])
		} else {
			s.draft.set(one[0], one[1])
		}
	}
}

// defaultClaim returns the claim that the provider's tokens are expected to be read by without the setting user-claim.
func (s *setup) defaultClaim() string {
	if s.provider.ownTenant {
		return "oid"
	}
	return "sub"
}

// claimUses says with which lists of people a claim can be matched.
var claimUses = []option{
	{"oid", "the provider's ids"}, {"uid", "the provider's ids"}, {"sub", "the provider's ids"},
	{"email", "mail addresses"}, {"upn", "login names"}, {"preferred_username", "login names"},
}

// askUserClaim offers the claims with which the node would accept the user of the test sign-in.
func (s *setup) askUserClaim(trial *signin.Trial, trust auth.Config, ids userids.Scheme) error {
	verifier, err := auth.New(s.ctx, trust)
	if err != nil {
		return err
	}
	userBy := func(claim string) (auth.Identity, auth.Profile, error) {
		trust.Mappings[ids.Issuer] = auth.Mapping{Tenant: ids.Tenant, TenantClaim: ids.TenantClaim, UserClaim: claim}
		if err := verifier.Reload(s.ctx, trust); err != nil {
			return auth.Identity{}, auth.Profile{}, err
		}
		return trial.User(s.ctx, verifier)
	}
	options, implied, proposal := s.usableClaims(userBy)
	if len(options) == 0 {
		_, _, err := userBy(ids.UserClaim)
		return s.explainRefusal(trial, err)
	}
	if _, _, err := userBy(s.UserClaim); err != nil && s.UserClaim != "" {
		s.say("! The claim %.80q cannot name users: %v", s.UserClaim, err)
	}
	s.say("\nThe sign-in works, and so does its renewal.")
	if s.asks(&s.UserClaim) {
		s.say("\nOne claim of the token names each user, and changing it later gives everybody a\n" +
			"new id. Choose one that your list of people has, and that people cannot edit.")
	}
	if err := s.choose(&s.UserClaim, "--user-claim", "User claim", cmp.Or(s.presentClaim(implied), proposal), options); err != nil {
		return err
	}
	if id, _, _ := userBy(s.UserClaim); !id.Scopes.Any(auth.PresenceReadWrite) {
		s.say("! You could not set your status, because the token lacks the permission Presence.ReadWrite.")
	}
	if demand := s.demandOf(s.UserClaim); demand != "" {
		s.say("! Only your own account was tested. %s", demand)
	}
	return s.setUserClaim(ids, s.UserClaim, implied)
}

// demandOf says what a user claim demands of everybody's account. It returns "" for the provider's ids, which all have.
func (s *setup) demandOf(claim string) string {
	const renamed = "\n  Whoever gets another one becomes a new user, unless your list of people links the two."
	switch claim {
	case "oid", "uid", "sub":
		return ""
	case "email":
		return "With the claim email, nobody can sign in who has no address,\n  or one that the provider marks as not verified." + s.provider.unverified + renamed
	}
	return "With the claim " + claim + ", nobody can sign in whose token lacks it." + renamed
}

// explainRefusal names the answer because of which the node would refuse the user of the test sign-in.
func (s *setup) explainRefusal(trial *signin.Trial, err error) error {
	p := s.provider
	if err := s.notAdmitted(trial); err != nil {
		return err
	}
	if p.audience != "" {
		return fmt.Errorf("you have signed in, but %w\nFor the issuer %s, setup expects access tokens with the audience %s", err, s.Issuer, p.audience)
	}
	return fmt.Errorf("you have signed in, but %w", err)
}

// usableClaims also returns the claim that the node would read without the setting user-claim, and the best one.
func (s *setup) usableClaims(userBy func(string) (auth.Identity, auth.Profile, error)) (options []option, implied, best string) {
	named := func(name string) func(option) bool { return func(o option) bool { return o.name == name } }
	for _, c := range append(slices.Clone(claimUses), option{s.oldIDs.UserClaim, "these"}, option{s.UserClaim, "these"}) {
		if c.name == "" || slices.ContainsFunc(options, named(c.name)) || c.name == "sub" && s.provider.ownTenant { // Entra's differs for each client
			continue
		}
		if id, _, err := userBy(c.name); err == nil {
			options = append(options, option{c.name, fmt.Sprintf("%s  (for a list of %s)", cmp.Or(id.UserName, strings.TrimPrefix(id.User.MRI, "8:orgid:")), c.meaning)})
		}
	}
	firstUsable := func(names ...string) string {
		return cmp.Or(slices.DeleteFunc(names, func(name string) bool { return !slices.ContainsFunc(options, named(name)) })...)
	}
	implied, best = firstUsable("oid", "sub"), s.provider.userClaim
	if _, profile, _ := userBy(implied); best == "" && profile.Mail != "" {
		best = "email"
	}
	return options, implied, firstUsable(best, implied)
}

// presentClaim returns the claim that has named users so far, or "" for a new node.
func (s *setup) presentClaim(implied string) string {
	if s.oldIDs.Issuer == "" {
		return s.oldIDs.UserClaim
	}
	return cmp.Or(s.oldIDs.UserClaim, implied)
}

// setUserClaim completes the scheme, and has any change confirmed once there is a data directory. That is stricter than
// the node, which accepts another issuer for the same tenant, and knows no scheme after a restore.
func (s *setup) setUserClaim(ids userids.Scheme, claim, implied string) error {
	// A new node names its claim, or a claim oid that is added at the provider later would take its place. Entra's is oid.
	isNew := s.oldIDs.Issuer == "" && !exists(s.old.Data)
	if claim != cmp.Or(ids.UserClaim, implied) || isNew && !s.provider.ownTenant {
		ids.UserClaim = claim
	}
	s.setScheme(ids)
	if ids == s.oldIDs || !exists(s.old.Data) {
		return nil
	}
	before := "unknown"
	if s.oldIDs.Issuer != "" {
		before = s.oldIDs.String()
	}
	s.say("\n! The users in %s may get new ids, and would then lose their notes,\n  blocks and settings.\n    before: %s\n    now:    %s", s.old.Data, before, ids)
	if !s.NewUserIDs && !s.confirm("Go on all the same?", false) {
		return fmt.Errorf("%w: keep the issuer and the claims, or give --new-user-ids", errStopped)
	}
	s.draft.set("accept-user-ids", userids.Schemes{ids}.Fingerprint())
	return nil
}
