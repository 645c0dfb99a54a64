package ldapsync

import (
	"slices"
	"strings"

	"rollcall/internal/directory"
)

// tooMany reports whether so many entries are missing that a changed LDAP filter or access rule is a likelier cause
// than people leaving.
func tooMany(missing, remaining int) bool {
	const alwaysAllowed, share = 5, 10
	return missing > 0 && remaining == 0 || missing > alwaysAllowed && missing > (missing+remaining)/share
}

// change returns the change that makes s agree with the listing. It records in the report what is missing and who is
// reactivated. LDAP has no attribute for "active", so every listed account that is not disabled counts as active.
func (l *listing) change(s *directory.Snapshot, removeMissing bool) directory.Change {
	c := directory.Change{People: slices.Clip(l.people), Photos: l.photos}
	missing, missingGroups := l.missingPeople(s, &c), l.missingGroups(s)
	leaving := 0
	for i := range missing {
		if !missing[i].Inactive {
			leaving++
		}
	}
	l.report.Missing = len(missing)
	l.report.HeldBack = !removeMissing && (tooMany(leaving, len(l.people)) || tooMany(len(missingGroups), max(len(l.groups), 1)))
	for _, p := range missing {
		if removeMissing {
			c.Leavers = append(c.Leavers, p.User)
			continue
		}
		if l.userNames[strings.ToLower(p.UserName)] {
			p.UserName = "" // another person now has this user name
		}
		p.Inactive = p.Inactive || !l.report.HeldBack
		c.People = append(c.People, p)
	}
	if !l.report.HeldBack {
		c.DeleteGroups = missingGroups
	}
	for _, g := range l.groups {
		c.Groups = append(c.Groups, g.Group)
		c.Members = append(c.Members, directory.Members{Group: g.ID, Replace: !l.report.HeldBack, Add: l.members(g)})
	}
	l.report.Reactivated = s.Reactivated(&c)
	return c
}

// missingPeople returns the directory's LDAP entries that the server no longer lists. If another person now has such an
// entry's user id, the entry is added to c's deletions instead.
func (l *listing) missingPeople(s *directory.Snapshot, c *directory.Change) (missing []directory.Person) {
	listed := make(map[string]bool, len(l.people))
	for i := range l.people {
		listed[l.people[i].SourceID] = true
	}
	gone := func(p directory.Person) bool { return !listed[p.SourceID] }
	page, _ := s.People(directory.Query{Source: directory.LDAP, Inactive: true, Match: gone}) // such a query cannot fail
	for _, p := range page.Items {
		if _, taken := l.dnByUser[p.User]; taken {
			c.DeletePeople = append(c.DeletePeople, p.User)
		} else {
			missing = append(missing, p)
		}
	}
	return missing
}

func (l *listing) missingGroups(s *directory.Snapshot) (ids []string) {
	listed := make(map[string]bool, len(l.groups))
	for _, g := range l.groups {
		listed[g.ID] = true
	}
	page, _ := s.Groups(directory.GroupQuery{Source: directory.LDAP}) // such a query cannot fail
	for _, g := range page.Items {
		if !listed[g.ID] {
			ids = append(ids, g.ID)
		}
	}
	return ids
}
