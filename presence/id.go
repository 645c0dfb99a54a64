package presence

import (
	"bytes"
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"rollcall/presence/shard"
)

const (
	minMRI    = 3
	maxMRI    = 128
	orgPrefix = "8:orgid:"
)

// TenantID is the UUID of an organisation. The zero value is invalid.
type TenantID [16]byte

// ParseTenant parses a tenant's UUID in any of the forms that [GUIDText] accepts. It returns [ErrBadID] for other text
// and for the zero UUID.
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

// String returns the UUID in its canonical lower-case form.
func (t TenantID) String() string {
	var b [guidLen]byte
	putGUID(b[:], (*[16]byte)(&t))
	return string(b[:])
}

// UserID identifies a user. The MRI is the user's address within the tenant, such as "8:orgid:<guid>". UserIDs can be
// compared with ==, because [ParseMRI], [ParseTarget] and [OrgUser] normalise the spelling.
type UserID struct {
	Tenant TenantID
	MRI    string
}

// ParseMRI validates and normalises a user's address. An MRI has the form "<number>:<rest>" and consists of 3 to 128
// bytes of [A-Za-z0-9:._@+-]. "8:orgid:<guid>" is converted to lower case; other kinds keep their case. A bare GUID
// stands for "8:orgid:<guid>". Errors wrap [ErrBadID].
func ParseMRI(s string) (string, error) {
	if id, _, ok := parseGUID(s); ok { // programs send long lists of these
		return OrgMRI(id), nil
	}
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
		return "", errNoMRI
	}
	if !isIDText(rest) {
		return "", fmt.Errorf("MRI has a character outside [A-Za-z0-9:._@+-]: %w", ErrBadID)
	}
	return s, nil
}

// errNoMRI is made once, because every name and address is first tried as an MRI.
var errNoMRI = fmt.Errorf("MRI is not <number>:<rest>: %w", ErrBadID)

// ParseTarget parses "<tenant>/<mri>", or a bare MRI of a user in the tenant home. Errors wrap [ErrBadID].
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

// appPrefix is the prefix of an application's MRI.
const appPrefix = "28:"

// AppMRI returns the MRI of an application that acts on its own behalf. It returns [ErrBadID] if the id app cannot be
// part of an MRI.
func AppMRI(app string) (string, error) { return ParseMRI(appPrefix + app) }

// Application reports whether u is an application.
func (u UserID) Application() bool { return strings.HasPrefix(u.MRI, appPrefix) }

// OrgUser returns the user of tenant t with the given directory GUID.
func OrgUser(t TenantID, guid string) (UserID, error) {
	id, ok := anyGUID(guid)
	if !ok {
		return UserID{}, fmt.Errorf("user is not a UUID: %w", ErrBadID)
	}
	return ParseTarget(OrgMRI(id), t)
}

// OrgMRI returns the MRI "8:orgid:<guid>" for a directory GUID.
func OrgMRI(id [16]byte) string {
	var b [len(orgPrefix) + guidLen]byte
	putGUID(b[copy(b[:], orgPrefix):], &id)
	return string(b[:])
}

// AppendOrgUsers appends a user of tenant t for each 16-byte GUID in ids. The users' MRIs share one allocation.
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

// OrgID is the inverse of [OrgMRI]. It reports false for other kinds of MRI and for those that are not normalised.
func OrgID(mri string) (id [16]byte, ok bool) {
	if len(mri) != len(orgPrefix)+guidLen || mri[:len(orgPrefix)] != orgPrefix {
		return id, false
	}
	id, lower, ok := parseGUID(mri[len(orgPrefix):])
	return id, lower && ok
}

// Valid reports whether u has a tenant and a normalised MRI. All stored users are valid.
func (u UserID) Valid() bool {
	if u.Tenant == (TenantID{}) {
		return false
	}
	mri, err := ParseMRI(u.MRI)
	return err == nil && mri == u.MRI
}

// GUID returns the directory GUID of a user whose MRI is "8:orgid:<guid>". It reports false for other users.
func (u UserID) GUID() (string, bool) {
	return strings.CutPrefix(u.MRI, orgPrefix)
}

// Tracked reports whether u can have a presence. People can (MRIs that begin with 8:, or the older 2: and 1:).
// Telephone numbers, threads, bots and system addresses cannot.
func (u UserID) Tracked() bool {
	kind, _, _ := strings.Cut(u.MRI, ":")
	return kind == "8" || kind == "2" || kind == "1"
}

// String returns "<tenant>/<mri>", which [ParseTarget] accepts.
func (u UserID) String() string {
	return u.Tenant.String() + "/" + u.MRI
}

// Compare orders users by tenant, then by MRI.
func (u UserID) Compare(o UserID) int {
	if u.Tenant != o.Tenant {
		return bytes.Compare(u.Tenant[:], o.Tenant[:])
	}
	return strings.Compare(u.MRI, o.MRI)
}

// Shard returns the number of the user's shard, which is less than shard.Count. It is part of the on-disk format and
// must never change.
func (u UserID) Shard() uint16 { return uint16(u.Hash() % shard.Count) }

// Hash returns the FNV-1a hash of the tenant and the MRI, mixed by the 64-bit finaliser of MurmurHash3. It is the same
// on every node and must never change.
func (u UserID) Hash() uint64 { return HashUser(u.Tenant[:], u.MRI) }

// HashUser returns the same hash as [UserID.Hash] for a tenant and an MRI that are given separately, as in a storage
// key.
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

// isNumber reports whether s is a decimal number without leading zeros, which would give one user two spellings.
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

// guidAt holds, for each byte of a UUID, the offset of its two digits in the text form.
var guidAt = [16]uint8{0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34}

const (
	guidLen  = 36
	digits   = "0123456789abcdef"
	noDigit  = 0x80
	capital  = 0x40
	lowerHex = 0x0f
)

// hexDigits maps a character to its value as a hex digit. The bits capital and noDigit mark upper-case letters and
// other characters.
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

// parseGUID parses the 36-character form of a UUID in any letter case. The result lower is true if s has no upper-case
// letter.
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

// putGUID writes the 36-character, lower-case form of id to text.
func putGUID(text []byte, id *[16]byte) {
	text = text[:guidLen]
	text[8], text[13], text[18], text[23] = '-', '-', '-', '-'
	for i, at := range guidAt {
		text[at], text[at+1] = digits[id[i]>>4], digits[id[i]&lowerHex]
	}
}

// The functions below define which spellings name the same id. All code that parses ids uses them.

// PlainID cleans up an id that was copied from another program. It removes surrounding white space, braces and
// parentheses, drops zero-width characters, and replaces full-width characters and dashes with ASCII. It keeps the
// letter case.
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

// SplitIDs splits the entries of list at commas and semicolons, which ids cannot contain. Several ids often share one
// spreadsheet cell or one query parameter.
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
	const wide, ascii = 0xff01, '!' // the first full-width character, and its ASCII equivalent
	switch {
	case c < 0x80:
		return c
	case unicode.Is(unicode.Cf, c):
		return -1
	case unicode.Is(unicode.Pd, c), c == 0x2212: // hyphens, dashes and the minus sign
		return '-'
	case c >= wide && c < wide+('~'-ascii)+1:
		return c - wide + ascii
	}
	return c
}

// anyGUID parses a GUID in any of the forms that GUIDText accepts.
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

// GUIDText returns a GUID in its canonical form of 36 lower-case characters. It accepts upper case, braces, missing
// hyphens and the prefix "urn:uuid:". It reports false if s is not a GUID.
func GUIDText(s string) (string, bool) {
	id, ok := anyGUID(s)
	var b [guidLen]byte
	putGUID(b[:], &id)
	return string(b[:]), ok
}

// MaxUserName is the maximum length of a user's name in bytes. It is OpenID Connect's limit for the sub claim.
const MaxUserName = 255

// NameGUID returns the version 5 UUID of a name (RFC 9562, section 5.5). If [IsOwnGUID] holds for the namespace, it does
// for the result too. Users are stored under it, so it must never change.
func NameGUID(namespace [16]byte, name string) [16]byte {
	sum := sha1.Sum(append(namespace[:], name...))
	sum[6], sum[8] = sum[6]&0x0f|0x50, sum[8]&0x3f|0x80
	if IsOwnGUID(namespace) {
		copy(sum[16-len(ownMark):], ownMark)
	}
	return [16]byte(sum[:16])
}

// ownMark replaces the last bytes of the ids that are derived for a backend that signs its own tokens. It tells them from
// the backend's UUIDs, also from those of version 5, so that neither is ever taken for the other.
const ownMark = "\x0c\xa1\x1e\xd5"

// OwnTenant returns the tenant that a backend with its own tokens calls name. No identity provider can speak for it.
func OwnTenant(name string) TenantID {
	return NameGUID([16]byte([]byte("\x00\x00\x00\x00\x00\x00\x50\x00\x80\x00\x00\x00"+ownMark)), name)
}

// IsOwnGUID reports whether id is that of an [OwnTenant], or is derived from a name in one.
func IsOwnGUID(id [16]byte) bool { return IsNameGUID(id) && string(id[16-len(ownMark):]) == ownMark }

// IsNameGUID reports whether id has the form that [NameGUID] returns.
func IsNameGUID(id [16]byte) bool { return id[6]>>4 == 5 && id[8]>>6 == 2 }

// NamedUser returns the id of a user whose identity provider supplies a name instead of a GUID. Names are
// case-sensitive. Errors wrap [ErrBadID].
func NamedUser(t TenantID, name string) (UserID, error) {
	broken := func(r rune) bool { return unicode.IsControl(r) || r == utf8.RuneError }
	if strings.TrimSpace(name) == "" || len(name) > MaxUserName || strings.ContainsFunc(name, broken) {
		return UserID{}, fmt.Errorf("a user's name is 1 to %d bytes of text: %w", MaxUserName, ErrBadID)
	}
	return UserID{Tenant: t, MRI: OrgMRI(NameGUID(t, name))}, nil
}

// ParseNamed is like [ParseTarget], but also accepts a user's name in place of the MRI, and then returns that name. The
// prefix "name:" marks a name that would otherwise be parsed as an id. In an [OwnTenant] only "8:orgid:<guid>" and a
// GUID of 36 characters are ids, so that the backend's ids are names whatever else they look like.
func ParseNamed(s string, home TenantID) (u UserID, name string, err error) {
	if u, err = ParseTarget(s, home); err == nil && (!IsOwnGUID(u.Tenant) || writtenAsID(s)) {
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
	if home == (TenantID{}) || !marked && strings.Contains(strings.ToLower(name), orgPrefix) { // probably a mistyped id, not a name
		return UserID{}, "", err
	}
	u, err = NamedUser(home, name)
	return u, name, err
}

// writtenAsID reports whether s, which ParseTarget accepts, has one of the forms in which answers give a person's id.
func writtenAsID(s string) bool {
	s = strings.TrimFunc(s[strings.IndexByte(s, '/')+1:], invisible)
	_, _, isGUID := parseGUID(s)
	return isGUID || strings.Contains(strings.ToLower(s), orgPrefix)
}

// invisible reports whether c is white space or a zero-width character, such as a byte order mark.
func invisible(c rune) bool { return unicode.IsSpace(c) || unicode.Is(unicode.Cf, c) }
