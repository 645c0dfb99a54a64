package auth

import (
	"cmp"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4/json"
)

// Profile is what the claims of a token say about its user. Any field may be empty, and none is validated.
type Profile struct {
	Name, GivenName, FamilyName        string
	UserName                           string // the sign-in name, which people can often choose themselves
	Title, Department, Phone, TimeZone string

	Mail           string // an address that the provider vouches for
	UnverifiedMail string // an address that anybody could have entered; never use it as a key
	MailRefuted    bool   // the provider states that UnverifiedMail is not verified
}

// TokenProfile returns the user's profile from the token raw, which must be the token that id was verified from. An API
// key has no profile.
func TokenProfile(id *Identity, raw string) Profile {
	var c claims
	if parts := strings.Split(raw, "."); len(parts) == 3 {
		c, _ = decode(parts[1]) // cannot fail: Verify has already decoded this payload
	}
	return c.profile(id)
}

// ClaimsProfile returns the profile in the JSON payload of a verified ID token of id's user.
func ClaimsProfile(id *Identity, payload []byte) Profile {
	var c claims
	if json.Unmarshal(payload, &c) != nil {
		c = nil
	}
	return c.profile(id)
}

// profile reads the standard claims of OpenID Connect Core section 5.1, and the usual names of a few others.
func (c claims) profile(id *Identity) Profile {
	text := func(names ...string) string { return strings.TrimSpace(c.text(c.first(names...))) }
	p := Profile{
		Name: text("name"), GivenName: text("given_name"), FamilyName: text("family_name"),
		UserName: cmp.Or(text("preferred_username", "upn", "unique_name", "username", "cognito:username"), id.UserName),
		Title:    text("title", "job_title", "jobTitle"), Department: text("department"), Phone: text("phone_number"), TimeZone: text("zoneinfo"),
	}
	mail := text("email")
	switch principal := text("upn", "preferred_username"); {
	case mail != "" && (c.affirms("email_verified") || c.affirms("xms_edov")):
		p.Mail = mail
	case strings.Contains(id.UserName, "@"): // the operator has chosen to trust this claim as the user's identity
		p.Mail = id.UserName
	case c.ofEntraMember() && strings.Contains(principal, "@"):
		p.Mail = principal
	default:
		p.UnverifiedMail, p.MailRefuted = mail, mail != "" && c.unverified("email")
	}
	return p
}

// affirms reports whether a claim is true, in any of the forms that issuers write.
func (c claims) affirms(name string) bool {
	verdict := cmp.Or(c.id(name), string(c.find(name)))
	return strings.EqualFold(verdict, "true") || verdict == "1"
}

// entraHosts are the issuers of Microsoft Entra ID's work accounts.
var entraHosts = []string{"login.microsoftonline.com", "sts.windows.net", "login.microsoftonline.us", "login.partner.microsoftonline.cn", "sts.chinacloudapi.cn"}

// ofEntraMember reports whether the claims are those of a member, not a guest, of an Entra tenant. Only an administrator
// can set a member's principal name, and only in a domain that the tenant has proved to own.
func (c claims) ofEntraMember() bool {
	iss := c.text("iss")
	return slices.Contains(entraHosts, hostOf(iss)) && cmp.Or(c.text("idp"), iss) == iss && c.id("acct") != "1"
}
