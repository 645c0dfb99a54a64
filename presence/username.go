package presence

import (
	"crypto/sha1"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// MaxUserName is in bytes, as OpenID Connect bounds sub.
const MaxUserName = 255

// NameGUID is the UUID of version 5 of a name (RFC 9562 section 5.5). Users are
// stored under it, so it must never change.
func NameGUID(namespace [16]byte, name string) [16]byte {
	sum := sha1.Sum(append(namespace[:], name...))
	sum[6], sum[8] = sum[6]&0x0f|0x50, sum[8]&0x3f|0x80
	return [16]byte(sum[:16])
}

// IsNameGUID tells whether NameGUID could have made id.
func IsNameGUID(id [16]byte) bool { return id[6]>>4 == 5 && id[8]>>6 == 2 }

// NamedUser is the work user whose identity provider gives a name instead of a GUID.
// Letter case counts. Failures are ErrBadID.
func NamedUser(t TenantID, name string) (UserID, error) {
	broken := func(r rune) bool { return unicode.IsControl(r) || r == utf8.RuneError }
	if strings.TrimSpace(name) == "" || len(name) > MaxUserName || strings.ContainsFunc(name, broken) {
		return UserID{}, fmt.Errorf("a user's name is 1 to %d bytes of text: %w", MaxUserName, ErrBadID)
	}
	return UserID{Tenant: t, MRI: OrgMRI(NameGUID(t, name))}, nil
}

// ParseNamed is ParseTarget that takes a name in place of the MRI too, and returns it.
// `name:` in front marks a name that would be read as something else.
func ParseNamed(s string, home TenantID) (u UserID, name string, err error) {
	if u, err = ParseTarget(s, home); err == nil {
		return u, "", nil
	}
	name = strings.TrimSpace(strings.TrimLeftFunc(s, invisible))
	if tenant, rest, ok := strings.Cut(name, "/"); ok {
		if t, err := ParseTenant(tenant); err == nil {
			home, name = t, rest
		}
	}
	name, marked := strings.CutPrefix(name, "name:")
	if !marked {
		name = strings.TrimFunc(name, invisible)
	}
	if home == (TenantID{}) || !marked && strings.Contains(strings.ToLower(name), orgPrefix) { // a mistyped id
		return UserID{}, "", err
	}
	u, err = NamedUser(home, name)
	return u, name, err
}

// invisible reports whether c is white space or has no width, as the byte order mark that begins a saved list.
func invisible(c rune) bool { return unicode.IsSpace(c) || unicode.Is(unicode.Cf, c) }
