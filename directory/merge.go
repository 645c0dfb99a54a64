package directory

import (
	"rollcall/presence"

	"bytes"
	"encoding/binary"
	"slices"
	"strings"
)

// Builder derives a snapshot from another one, which it does not change.
type Builder struct {
	next  Snapshot
	teams map[guid]*team // the groups that have changed, with member trees that the builder may modify
	old   user           // the user that the last record was about, before the records were applied
	user  user           // the same user with the records applied
}

// Builder returns a Builder that starts from s.
func (s *Snapshot) Builder() *Builder {
	b := &Builder{next: *s, teams: map[guid]*team{}}
	n := &b.next
	n.users, n.strays, n.names, n.keys = fork(s.users), fork(s.strays), s.names.fork(), fork(s.keys)
	n.teams, n.groupNames, n.groupKeys, n.expiring = fork(s.teams), fork(s.groupNames), fork(s.groupKeys), fork(s.expiring)
	n.dated, n.tenures, n.whileOff = fork(s.dated), s.tenures.fork(), nil
	return b
}

// Merge returns s with the records applied.
func (s *Snapshot) Merge(records []Record) *Snapshot {
	if len(records) == 0 {
		return s
	}
	b := s.Builder()
	for i := range records {
		b.Add(&records[i])
	}
	return b.Snapshot()
}

// Add applies a record and keeps no reference to it. A value that cannot be decoded counts as a deletion.
// Add is fastest if the records of one user are adjacent.
func (b *Builder) Add(r *Record) {
	switch r.kind {
	case kindSwitch:
		b.next.enabled = bytes.Equal(r.Value, yes)
	case kindReplaced, kindCleared: // the caller turns them into deletions
	case kindLetIn, kindUndated: // only their versions count
	case kindTenure:
		b.next.tenures.set(r)
	case kindGroup:
		b.setGroup(r)
	default:
		if r.mri != b.user.mri {
			b.storeUser()
			b.old = newUser(r.mri)
			if stored, found := b.next.users.Lookup(b.old); found {
				b.old = stored
			}
			b.user = b.old
			b.user.groups = slices.Clone(b.old.groups)
		}
		b.user.apply(b.next.tenant, r)
	}
}

// Snapshot returns the result. The Builder must not be used afterwards.
func (b *Builder) Snapshot() *Snapshot {
	s := b.finish()
	if !s.enabled && (s.restrictsAnybody() || s.tenures.handovers > 0) {
		s.whileOff = s.placeholders()
	}
	return s
}

func (b *Builder) finish() *Snapshot {
	b.storeUser()
	for _, t := range b.teams {
		if t.group == nil && t.members.Len() == 0 {
			b.next.teams.Delete(*t)
		} else {
			b.next.teams.Set(*t)
		}
	}
	s := b.next
	s.counts.Groups = s.groupNames.Len()
	return &s
}

func (u *user) apply(t presence.TenantID, r *Record) {
	var e *entry
	if len(r.Value) > 0 && (r.kind == kindListed || r.kind == kindClaimed) {
		e = decodeEntry(presence.UserID{Tenant: t, MRI: r.mri}, r.Value)
	}
	switch r.kind {
	case kindListed:
		u.listed = e
	case kindClaimed:
		u.claimed, u.dated = e, nil
		if e != nil && e.deleted {
			u.claimed, u.dated = nil, e
		}
	case kindPhoto:
		if u.photo = 0; len(r.Value) == 8 {
			u.photo = binary.BigEndian.Uint64(r.Value)
		}
	case kindOwnPhone, kindOwnZone, kindOwnPhoto:
		u.own = u.own.with(r)
	case kindMember:
		i, found := slices.BinarySearchFunc(u.groups, r.group, compareGUIDs)
		if member := len(r.Value) > 0; member && !found {
			u.groups = slices.Insert(u.groups, i, r.group)
		} else if !member && found {
			u.groups = slices.Delete(u.groups, i, i+1)
		}
	}
}

// storeUser brings all indexes up to date with b.user.
func (b *Builder) storeUser() {
	old, u := &b.old, &b.user
	u.listed, u.claimed = u.listed.withProfile(u.own), u.claimed.withProfile(u.own)
	was, is := old.shown(), u.shown()
	if was != is {
		b.replaceEntry(was, is)
	}
	b.indexDate(old, u)
	for _, id := range old.groups {
		if was != nil && (was != is || !u.in(id)) {
			b.team(id).remove(was)
		}
	}
	for _, id := range u.groups {
		if is != nil && (was != is || !old.in(id)) {
			b.team(id).add(is)
		}
	}
	b.next.counts.Memberships += len(u.groups) - len(old.groups)
	u.groups = slices.Clone(u.groups) // drops the spare capacity
	switch {
	case is != nil:
		u.mri = is.mri() // use the entry's copy of the MRI, to save memory
		b.next.users.Set(*u)
	case len(u.groups) > 0 || u.photo != 0 || u.own != nil || u.dated != nil:
		u.mri = strings.Clone(u.mri)
		b.next.users.Set(*u)
	default:
		b.next.users.Delete(*u)
	}
	if is == nil && len(u.groups) > 0 {
		b.next.strays.Set(*u)
	} else if was == nil && len(old.groups) > 0 {
		b.next.strays.Delete(*u)
	}
}

func (b *Builder) replaceEntry(was, is *entry) {
	s := &b.next
	count := func(e *entry, n int) {
		if e.source <= LDAP { // a newer release may have stored a source that this one does not know
			s.counts.BySource[e.source] += n
		}
		if e.part(partFormer) != "" {
			s.renamed += n
		}
		if e.isLockOut() {
			s.counts.Deleted += n
		}
		if e.inactive {
			s.counts.Inactive += n
		} else {
			s.counts.People += n
		}
	}
	if was != nil {
		s.names.remove(was)
		count(was, -1)
	}
	if is != nil {
		s.names.add(is)
		count(is, 1)
	}
	reindex(s.keys, was, is)
}

// indexDate updates the indexes of leaving dates.
func (b *Builder) indexDate(old, u *user) {
	was, is := old.stored(), u.stored()
	if was == is {
		return
	}
	if was.active() && was.expires != 0 {
		b.next.expiring.Delete(was)
	}
	if is.active() && is.expires != 0 {
		b.next.expiring.Set(is)
	}
	if was != nil && was.deleted {
		reindex(b.next.dated, was, nil)
	}
	if is != nil && is.deleted {
		reindex(b.next.dated, nil, is)
	}
}

// team returns a group with its members, in a copy that the builder may change.
func (b *Builder) team(id guid) *team {
	if t := b.teams[id]; t != nil {
		return t
	}
	t, found := b.next.teams.Lookup(team{id: id})
	if found {
		t.members = fork(t.members)
	} else {
		t = team{id: id, members: newTree((*entry).before)}
	}
	b.teams[id] = &t
	return &t
}

func (t *team) add(e *entry) {
	if t.members.Set(e); e.active() {
		t.active++
	}
}

func (t *team) remove(e *entry) {
	if t.members.Delete(e); e.active() {
		t.active--
	}
}

func (b *Builder) setGroup(r *Record) {
	t := b.team(r.group)
	was := t.group
	if was != nil {
		b.next.groupNames.Delete(was)
	}
	if t.group = nil; len(r.Value) > 0 {
		t.group = decodeGroup(r.group, r.Value)
	}
	if t.group != nil {
		b.next.groupNames.Set(t.group)
	}
	reindex(b.next.groupKeys, was, t.group)
}
