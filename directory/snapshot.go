package directory

import (
	"hash/maphash"
	"iter"
	"slices"

	"rollcall/presence"
)

// Snapshot is a tenant's directory at one moment. It is immutable and safe for concurrent use.
type Snapshot struct {
	tenant  presence.TenantID
	enabled bool
	counts  Counts
	renamed int // the number of people who have former ids

	whileOff *Snapshot // the result of Visible for a directory that is off and has placeholders or tenures

	tenures tenures

	users      tree[user]
	strays     tree[user] // the users who have memberships but no entry, and so are in no team
	names      nameList
	keys       tree[keyed[*entry]]
	expiring   tree[*entry]        // the active people who have a leaving date
	dated      tree[keyed[*entry]] // like keys, for the placeholders that have only a leaving date
	teams      tree[team]
	groupNames tree[*groupEntry]
	groupKeys  tree[keyed[*groupEntry]]
}

// user holds all records of one user. Any of them may be missing.
type user struct {
	hash            uint64 // the hash of mri; sorting by it avoids reading the MRIs
	mri             string
	listed, claimed *entry
	dated           *entry   // a placeholder that has only a leaving date; it is stored in place of claimed
	groups          []guid   // sorted
	photo           uint64   // a hash of the photo, or 0
	own             *Profile // immutable; nil if it is empty
}

func newUser(mri string) user { return user{hash: maphash.String(keySeed, mri), mri: mri} }

// shown returns the entry that readers see, or nil.
func (u *user) shown() *entry {
	if u.listed != nil {
		return u.listed
	}
	return u.claimed
}

func (u *user) in(group guid) bool {
	_, ok := slices.BinarySearchFunc(u.groups, group, compareGUIDs)
	return ok
}

// team is a group with its members. group is nil if only memberships have arrived.
type team struct {
	id      guid
	group   *groupEntry
	members tree[*entry]
	active  int
}

func userBefore(a, b user) bool { return a.hash < b.hash || a.hash == b.hash && a.mri < b.mri }

var empty = Snapshot{
	tenures:    newTenures(),
	users:      newTree(userBefore),
	strays:     newTree(userBefore),
	names:      newNameList(),
	keys:       newKeyTree((*entry).mri),
	dated:      newKeyTree((*entry).mri),
	expiring:   newTree(expiresBefore),
	teams:      newTree(func(a, b team) bool { return compareGUIDs(a.id, b.id) < 0 }),
	groupNames: newTree((*groupEntry).before),
	groupKeys:  newKeyTree(func(g *groupEntry) string { return g.ID }),
}

// New returns an empty directory.
func New(t presence.TenantID, enabled bool) *Snapshot {
	s := empty
	s.tenant, s.enabled = t, enabled
	return &s
}

// Visible returns s, or only its placeholders and tenures if the directory is off. A directory that is off may still hold entries that
// another node wrote before it learned that the directory was turned off.
func (s *Snapshot) Visible() *Snapshot {
	switch {
	case s.enabled:
		return s
	case s.whileOff != nil:
		return s.whileOff
	}
	return New(s.tenant, false)
}

// Tenant returns the tenant whose directory s is.
func (s *Snapshot) Tenant() presence.TenantID { return s.tenant }

// Enabled reports whether the directory is on.
func (s *Snapshot) Enabled() bool { return s.enabled }

// Counts returns the size of the directory.
func (s *Snapshot) Counts() Counts { return s.counts }

func (s *Snapshot) id(mri string) presence.UserID { return presence.UserID{Tenant: s.tenant, MRI: mri} }

// user returns the zero value for a user who is unknown or of another tenant.
func (s *Snapshot) user(id presence.UserID) (u user) {
	if id.Tenant == s.tenant {
		u, _ = s.users.Lookup(newUser(id.MRI))
	}
	return u
}

func (s *Snapshot) person(e *entry) Person { return e.person(s.tenant, s.user(s.id(e.mri())).photo) }

// Person returns a user's entry, even if it is inactive.
func (s *Snapshot) Person(id presence.UserID) (Person, bool) {
	u := s.user(id)
	if u.shown() == nil {
		return Person{}, false
	}
	return u.shown().person(s.tenant, u.photo), true
}

// Active reports whether the user has an entry that is active.
func (s *Snapshot) Active(id presence.UserID) bool {
	u := s.user(id)
	return u.shown().active()
}

// Deactivated reports whether the user has an entry that is inactive.
func (s *Snapshot) Deactivated(id presence.UserID) bool {
	if s.counts.Inactive == 0 {
		return false
	}
	u := s.user(id)
	return u.shown() != nil && u.shown().inactive
}

// team returns the group with the given id and its members, or false if there is no such group.
func (s *Snapshot) team(id guid) (team, bool) {
	t, _ := s.teams.Lookup(team{id: id})
	return t, t.group != nil
}

func (s *Snapshot) teamByText(id string) (team, bool) {
	if g, ok := parseGUID(id); ok {
		return s.team(g)
	}
	return team{}, false
}

func (s *Snapshot) group(g *groupEntry) Group {
	t, _ := s.team(g.id)
	group := g.Group
	group.Members = t.active
	return group
}

// Group returns the group with the given id, in any letter case.
func (s *Snapshot) Group(id string) (Group, bool) {
	t, ok := s.teamByText(id)
	if !ok {
		return Group{}, false
	}
	return s.group(t.group), true
}

// Members yields the active members of a group, sorted by name.
func (s *Snapshot) Members(group string) iter.Seq[presence.UserID] {
	return func(yield func(presence.UserID) bool) {
		if t, ok := s.teamByText(group); ok {
			for e := range t.members.All() {
				if !e.inactive && !yield(s.id(e.mri())) {
					return
				}
			}
		}
	}
}

// Everybody yields the active people, sorted by name.
func (s *Snapshot) Everybody() iter.Seq[presence.UserID] {
	return func(yield func(presence.UserID) bool) {
		for e := range s.names.all() {
			if !e.inactive && !yield(s.id(e.mri())) {
				return
			}
		}
	}
}

// IsMember reports whether the user is an active member of the group.
func (s *Snapshot) IsMember(group string, id presence.UserID) bool {
	t, ok := s.teamByText(group)
	u := s.user(id)
	return ok && u.shown().active() && u.in(t.id)
}

// groupsOf returns the existing groups of a person, sorted by id.
func (s *Snapshot) groupsOf(u user) (groups []*groupEntry) {
	if u.shown() == nil {
		return nil
	}
	for _, id := range u.groups {
		if t, ok := s.team(id); ok {
			groups = append(groups, t.group)
		}
	}
	return groups
}

// GroupIDsOf returns the ids of a person's groups in ascending order, even if the person is inactive.
func (s *Snapshot) GroupIDsOf(id presence.UserID) (ids []string) {
	for _, g := range s.groupsOf(s.user(id)) {
		ids = append(ids, g.ID)
	}
	return ids
}

func (s *Snapshot) groupsByName(id presence.UserID) []*groupEntry {
	entries := s.groupsOf(s.user(id))
	slices.SortFunc(entries, func(a, b *groupEntry) int {
		if a.before(b) {
			return -1
		}
		return 1
	})
	return entries
}

// GroupsOf returns a person's groups sorted by name, even if the person is inactive.
func (s *Snapshot) GroupsOf(id presence.UserID) (groups []Group) {
	for _, g := range s.groupsByName(id) {
		groups = append(groups, s.group(g))
	}
	return groups
}
