package presence

import (
	"bytes"
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"rollcall/shard"
)

const (
	minMRI    = 3
	maxMRI    = 128
	orgPrefix = "8:orgid:"
)

// TenantID is the UUID of an organisation. The zero value is invalid.
type TenantID [16]byte

// ParseTenant reads a UUID in every form that is written; anything else, and the
// all-zero one, is ErrBadID.
func ParseTenant(s string) (TenantID, error) {
	t, ok := anyGUID(s)
	if !ok {
		return TenantID{}, fmt.Errorf("tenant is not a UUID: %w", ErrBadID)
	}
	if t == (TenantID{}) {
		return TenantID{}, fmt.Errorf("tenant is the zero UUID: %w", ErrBadID)
	}
	return t, nil
}

// String gives the canonical lower-case form, which ParseTenant reads back.
func (t TenantID) String() string {
	var b [guidLen]byte
	putGUID(b[:], (*[16]byte)(&t))
	return string(b[:])
}

// UserID names one user. It is comparable; two spellings of one user are equal
// because ParseMRI, ParseTarget and OrgUser normalise.
type UserID struct {
	Tenant TenantID
	MRI    string
}

// ParseMRI checks `<number>:<rest>`, 3 to 128 bytes of [A-Za-z0-9:._@+-], and
// returns it normalised: `8:orgid:<guid>` becomes lower case, every other kind
// keeps its letters. A GUID alone, as the directory and Graph have it, is a work
// user. Failures are ErrBadID.
func ParseMRI(s string) (string, error) {
	mri, err := parseMRI(s)
	if err == nil {
		return mri, nil
	}
	s = PlainID(s)
	if len(s) > len(orgPrefix) && strings.EqualFold(s[:len(orgPrefix)], orgPrefix) {
		s = s[len(orgPrefix):]
	}
	if id, ok := anyGUID(s); ok {
		return OrgMRI(id), nil
	}
	if mri, again := parseMRI(s); again == nil {
		return mri, nil
	}
	return "", err
}

func parseMRI(s string) (string, error) {
	if _, normal := OrgID(s); normal {
		return s, nil
	}
	if len(s) < minMRI || len(s) > maxMRI {
		return "", fmt.Errorf("MRI of %d bytes, want %d to %d: %w", len(s), minMRI, maxMRI, ErrBadID)
	}
	if len(s) >= len(orgPrefix) && strings.EqualFold(s[:len(orgPrefix)], orgPrefix) {
		if _, _, ok := parseGUID(s[len(orgPrefix):]); !ok {
			return "", fmt.Errorf("8:orgid: is not followed by a UUID: %w", ErrBadID)
		}
		return strings.ToLower(s), nil
	}
	kind, rest, ok := strings.Cut(s, ":")
	if !ok || rest == "" || !isNumber(kind) {
		return "", fmt.Errorf("MRI is not <number>:<rest>: %w", ErrBadID)
	}
	if !isIDText(rest) {
		return "", fmt.Errorf("MRI has a character outside [A-Za-z0-9:._@+-]: %w", ErrBadID)
	}
	return s, nil
}

// ParseTarget reads what a caller of tenant home names: a bare MRI is a user
// of home, `<tenant>/<mri>` a user of that tenant. Failures are ErrBadID.
func ParseTarget(s string, home TenantID) (UserID, error) {
	if tenant, mri, ok := strings.Cut(s, "/"); ok {
		t, err := ParseTenant(tenant)
		if err != nil {
			return UserID{}, err
		}
		home, s = t, mri
	}
	if home == (TenantID{}) {
		return UserID{}, fmt.Errorf("user without a tenant: %w", ErrBadID)
	}
	mri, err := ParseMRI(s)
	if err != nil {
		return UserID{}, err
	}
	return UserID{Tenant: home, MRI: mri}, nil
}

// appPrefix begins the MRI of an application.
const appPrefix = "28:"

// AppMRI is how an application is called that reads as itself. ErrBadID means that
// its id fits into no name.
func AppMRI(app string) (string, error) { return ParseMRI(appPrefix + app) }

// Application tells whether the name is an application's.
func (u UserID) Application() bool { return strings.HasPrefix(u.MRI, appPrefix) }

// OrgUser names the work user with this directory GUID.
func OrgUser(t TenantID, guid string) (UserID, error) {
	id, ok := anyGUID(guid)
	if !ok {
		return UserID{}, fmt.Errorf("user is not a UUID: %w", ErrBadID)
	}
	return ParseTarget(OrgMRI(id), t)
}

// OrgMRI is the normalised name of the work user with this directory GUID.
func OrgMRI(id [16]byte) string {
	var b [len(orgPrefix) + guidLen]byte
	putGUID(b[copy(b[:], orgPrefix):], &id)
	return string(b[:])
}

// AppendOrgUsers appends a work user for each 16 bytes of ids. Their names are parts of one string.
func AppendOrgUsers(users []UserID, t TenantID, ids []byte) []UserID {
	var name [len(orgPrefix) + guidLen]byte
	copy(name[:], orgPrefix)
	var names strings.Builder
	names.Grow(len(ids) / 16 * len(name))
	for ; len(ids) >= 16; ids = ids[16:] {
		putGUID(name[len(orgPrefix):], (*[16]byte)(ids))
		names.Write(name[:])
		users = append(users, UserID{Tenant: t, MRI: names.String()[names.Len()-len(name):]})
	}
	return users
}

// OrgID is what OrgMRI was given; false for other users and for names that are
// not normalised.
func OrgID(mri string) (id [16]byte, ok bool) {
	if len(mri) != len(orgPrefix)+guidLen || mri[:len(orgPrefix)] != orgPrefix {
		return id, false
	}
	id, lower, ok := parseGUID(mri[len(orgPrefix):])
	return id, lower && ok
}

// Valid tells whether u has a tenant and a normalised name, as all users have
// that are stored.
func (u UserID) Valid() bool {
	if u.Tenant == (TenantID{}) {
		return false
	}
	mri, err := ParseMRI(u.MRI)
	return err == nil && mri == u.MRI
}

// GUID returns the directory GUID of a work user; other kinds have none.
func (u UserID) GUID() (string, bool) {
	return strings.CutPrefix(u.MRI, orgPrefix)
}

// Tracked tells whether this kind of address can have presence: people can
// (8:, and the older 2: and 1:), telephone numbers, threads, bots and system
// addresses cannot.
func (u UserID) Tracked() bool {
	kind, _, _ := strings.Cut(u.MRI, ":")
	return kind == "8" || kind == "2" || kind == "1"
}

// String is `<tenant>/<mri>`, which ParseTarget reads back.
func (u UserID) String() string {
	return u.Tenant.String() + "/" + u.MRI
}

// Compare orders users by tenant, then MRI: the order of [Watch].Targets.
func (u UserID) Compare(o UserID) int {
	if u.Tenant != o.Tenant {
		return bytes.Compare(u.Tenant[:], o.Tenant[:])
	}
	return strings.Compare(u.MRI, o.MRI)
}

// Shard is the user's slice, below shard.Count. It is part of the on-disk format and
// must never change.
func (u UserID) Shard() uint16 { return uint16(u.Hash() % shard.Count) }

// Hash is FNV-1a over the tenant's bytes and the MRI, mixed by the 64-bit
// finaliser of MurmurHash3: the same on every node and for ever.
func (u UserID) Hash() uint64 { return HashUser(u.Tenant[:], u.MRI) }

// HashUser is UserID.Hash of a user whose parts lie in a key.
func HashUser[T string | []byte](tenant []byte, mri T) uint64 {
	const offset, prime = 14695981039346656037, 1099511628211
	h := uint64(offset)
	for _, b := range tenant {
		h = (h ^ uint64(b)) * prime
	}
	for i := range len(mri) {
		h = (h ^ uint64(mri[i])) * prime
	}
	return shard.Mix(h)
}

// isNumber refuses leading zeros: they would be a second spelling.
func isNumber(s string) bool {
	if s == "" || s[0] == '0' {
		return false
	}
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return true
}

func isIDText(s string) bool {
	for i := range len(s) {
		c := s[i]
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
		if !letter && !strings.ContainsRune(":._@+-", rune(c)) {
			return false
		}
	}
	return true
}

// guidAt is where the two digits of each byte begin in the text of a UUID.
var guidAt = [16]uint8{0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34}

const (
	guidLen  = 36
	digits   = "0123456789abcdef"
	noDigit  = 0x80
	capital  = 0x40
	lowerHex = 0x0f
)

// hexDigits is the value of each digit, marked where it is a capital letter.
var hexDigits = func() (t [256]uint8) {
	for i := range t {
		t[i] = noDigit
	}
	for i := range digits {
		t[digits[i]] = uint8(i)
		if i > 9 {
			t[digits[i]-'a'+'A'] = uint8(i) | capital
		}
	}
	return t
}()

// parseGUID reads the 36-character form of a UUID in any case; lower tells
// whether it has no capital letter.
func parseGUID(s string) (id [16]byte, lower, ok bool) {
	if len(s) != guidLen || s[8] != '-' || s[13] != '-' || s[18] != '-' || s[23] != '-' {
		return id, false, false
	}
	seen := uint8(0)
	for i, at := range guidAt {
		high, low := hexDigits[s[at]], hexDigits[s[at+1]]
		seen |= high | low
		id[i] = high<<4 | low&lowerHex
	}
	return id, seen&capital == 0, seen&noDigit == 0
}

// putGUID writes the lower-case form.
func putGUID(text []byte, id *[16]byte) {
	text = text[:guidLen]
	text[8], text[13], text[18], text[23] = '-', '-', '-', '-'
	for i, at := range guidAt {
		text[at], text[at+1] = digits[id[i]>>4], digits[id[i]&lowerHex]
	}
}

// Ids are compared as those who gave them mean them. This file alone decides
// what two texts name the same thing; everything that reads an id asks it.

// PlainID takes off an id what other programs put around and into it: blanks and
// line ends, braces, marks without width, and letters, digits and hyphens in
// forms that look like those of ASCII. Letter case stays.
func PlainID(s string) string {
	if isIDText(s) {
		return s
	}
	s = strings.TrimSpace(strings.Map(plainRune, s))
	for _, pair := range []string{"{}", "()"} {
		if n := len(s); n >= 2 && s[0] == pair[0] && s[n-1] == pair[1] {
			return strings.TrimSpace(s[1 : n-1])
		}
	}
	return s
}

// SplitIDs parts ids that were written into one text, as in a cell of a spreadsheet
// or behind one parameter: none has a comma or a semicolon in it.
func SplitIDs(list []string) []string {
	if !slices.ContainsFunc(list, func(s string) bool { return strings.ContainsAny(s, ",;") }) {
		return list
	}
	var ids []string
	for _, s := range list {
		for _, id := range strings.FieldsFunc(s, func(c rune) bool { return c == ',' || c == ';' }) {
			if strings.TrimSpace(id) != "" {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

func plainRune(c rune) rune {
	const wide, ascii = 0xff01, '!' // where the full-width forms of ASCII begin
	switch {
	case c < 0x80:
		return c
	case unicode.Is(unicode.Cf, c):
		return -1
	case unicode.Is(unicode.Pd, c), c == 0x2212: // hyphens, dashes, and the sign for minus
		return '-'
	case c >= wide && c < wide+('~'-ascii)+1:
		return c - wide + ascii
	}
	return c
}

// anyGUID reads a GUID in every form that is written: in capitals, in braces,
// without hyphens, as a URN.
func anyGUID(s string) (id [16]byte, ok bool) {
	if id, _, ok = parseGUID(s); ok {
		return id, true
	}
	const urn = "urn:uuid:"
	if s = PlainID(s); len(s) > len(urn) && strings.EqualFold(s[:len(urn)], urn) {
		s = s[len(urn):]
	}
	if len(s) == 32 {
		s = s[:8] + "-" + s[8:12] + "-" + s[12:16] + "-" + s[16:20] + "-" + s[20:]
	}
	id, _, ok = parseGUID(s)
	return id, ok
}

// GUIDText is a GUID in its usual form, 36 characters in lower case; false for
// what is none.
func GUIDText(s string) (string, bool) {
	id, ok := anyGUID(s)
	var b [guidLen]byte
	putGUID(b[:], &id)
	return string(b[:]), ok
}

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
