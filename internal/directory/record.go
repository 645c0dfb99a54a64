package directory

import (
	"cmp"
	"slices"
	"strings"
)

// kind is the kind of a Record. Its values are stored.
type kind byte

const (
	kindListed  kind = 'p' // a person's entry from a listed source
	kindClaimed kind = 'c' // a person's entry from token claims; a separate record, so that it never replaces an imported one
	kindPhoto   kind = 'f' // the hash of a person's photo
	kindMember  kind = 'm'
	kindGroup   kind = 'g'
	kindSwitch  kind = 's' // whether the directory is on
)

// The stored values of membership records and of the record that turns the directory on or off.
var yes, no = []byte{1}, []byte{0}

// Record is the unit that is stored and replicated: one entry, membership or photo, or the directory's on/off switch.
type Record struct {
	mri   string // empty for a group and for the switch
	group guid   // zero unless the record is a group or a membership
	kind  kind
	Value []byte // empty if the record is deleted
}

// AppendKey appends the bytes that identify r within its tenant. The keys of one user share a prefix. Its layout is
// the MRI, a zero byte, the kind, and the group's id if r has one.
func (r *Record) AppendKey(b []byte) []byte {
	b = append(append(b, r.mri...), 0, byte(r.kind))
	if r.kind == kindMember || r.kind == kindGroup {
		b = append(b, r.group[:]...)
	}
	return b
}

// Subject returns the id of the user or group that r describes. It is empty for the record that turns the directory on
// or off.
func (r *Record) Subject() string {
	if r.kind == kindGroup {
		return string(r.group[:])
	}
	return r.mri
}

// ParseRecord is the inverse of AppendKey. It reports false for a key that this version does not know.
func ParseRecord(key string, value []byte) (Record, bool) {
	mri, rest, _ := strings.Cut(key, "\x00")
	if rest == "" {
		return Record{}, false
	}
	r := Record{mri: mri, kind: kind(rest[0]), Value: value}
	copy(r.group[:], rest[1:])
	switch r.kind {
	case kindListed, kindClaimed, kindPhoto:
		return r, mri != "" && len(rest) == 1
	case kindMember, kindGroup:
		return r, (mri == "") == (r.kind == kindGroup) && len(rest) == 1+len(r.group)
	}
	return r, r.kind == kindSwitch && mri == "" && len(rest) == 1
}

// Person returns the user's MRI if r is a person's entry or its deletion, and otherwise "".
func (r *Record) Person() string {
	if r.kind == kindListed || r.kind == kindClaimed {
		return r.mri
	}
	return ""
}

// PhotoRecord returns the record, without a value, to which a user's photo is attached.
func PhotoRecord(mri string) Record { return Record{mri: mri, kind: kindPhoto} }

// PhotoOwner returns the user's MRI if r adds or replaces a photo, and otherwise "".
func (r *Record) PhotoOwner() string {
	if r.kind == kindPhoto && len(r.Value) > 0 {
		return r.mri
	}
	return ""
}

func compareRecords(a, b *Record) int {
	if c := strings.Compare(a.mri, b.mri); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(a.kind, b.kind), compareGUIDs(a.group, b.group))
}

// latest returns the records sorted by key. If several records have the same key, it keeps only the last.
func latest(records []Record) []Record {
	order := make([]int32, len(records))
	for i := range order {
		order[i] = int32(i)
	}
	slices.SortFunc(order, func(a, b int32) int { return cmp.Or(compareRecords(&records[a], &records[b]), cmp.Compare(b, a)) })
	sorted := make([]Record, 0, len(records))
	for _, i := range order {
		if len(sorted) == 0 || compareRecords(&sorted[len(sorted)-1], &records[i]) != 0 {
			sorted = append(sorted, records[i])
		}
	}
	return sorted
}
