package auth

import (
	"errors"
	"slices"
)

// The kinds of well-known claims. A setting that names a claim of the wrong kind is refused.
var (
	// issuerClaims are the same for many people, whichever client they use.
	issuerClaims = []string{"iss", "tid", "hd", "org_id", "idp", "typ", "ver", "token_use", "acr", "amr", "email_verified"}
	// requestClaims hold what a client has asked for.
	requestClaims = []string{"aud", "scope", "scp"}
	// changingClaims have a new value with each token or each sign-in.
	changingClaims = []string{"jti", "uti", "iat", "nbf", "exp", "auth_time", "nonce", "at_hash", "c_hash", "sid", "session_state"}
	// groupClaims are where providers have a user's organization, groups or roles.
	groupClaims = []string{"hd", "groups", "groups_direct", "cognito:groups", "urn:zitadel:iam:org:project:roles", "roles"}
)

func (m Mapping) checkUserClaim() error {
	switch claim := m.UserClaim; {
	case claim == "":
	case slices.Contains(changingClaims, claim):
		return errors.New("this claim changes, so a person would be a new user at each sign-in: name one that identifies a person, such as sub")
	case claim == m.TenantClaim || slices.Contains(slices.Concat(issuerClaims, requestClaims, clientClaims, groupClaims), claim):
		return errors.New("people share this claim, so they would all be one user: name one that identifies a person, such as sub")
	}
	return nil
}

func checkTenantClaim(claim string) error {
	if slices.Contains(changingClaims, claim) {
		return errors.New("this claim changes, so each sign-in would be in a new tenant: name one that identifies an organization")
	}
	return nil
}

func checkAudienceClaim(claim string) error {
	if slices.Contains(issuerClaims, claim) || slices.Contains(changingClaims, claim) {
		return errors.New("this claim does not say which service a token is for: name one that does, such as client_id")
	}
	return nil
}

func (m Mapping) checkAccountClaim(claim string) error {
	if claim == m.TenantClaim || slices.Contains(issuerClaims, claim) || slices.Contains(changingClaims, claim) {
		return errors.New("people's tokens have this claim too, and would act for all users: name the account by client_id or sub")
	}
	return nil
}
