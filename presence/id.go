package presence

import (
	"bytes"
	"fmt"
	"strings"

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
