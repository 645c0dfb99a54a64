package directory

import (
	"bytes"
	"fmt"
	"strings"

	"rollcall/presence"
)

// lockOut writes an inactive placeholder entry, which keeps a user from signing in after their real entry e is gone. The
// placeholder has only user ids, and does not belong to CSV, SCIM or LDAP.
func (p *planner) lockOut(e *entry) {
	p.write(Record{mri: e.mri(), kind: kindClaimed, Value: e.lockOut()})
}

// LockOut returns the value of the placeholder entry that keeps a user from signing in.
func LockOut() []byte { return EncodePerson(&Person{Source: Claims, Inactive: true}) }

// lockOut is like LockOut, and keeps out the other ids of e's person too.
func (e *entry) lockOut() []byte {
	return EncodePerson(&Person{Source: Claims, Inactive: true, Folded: e.part(partFolded), Former: e.list(partFormer)})
}

func (e *entry) isLockOut() bool {
	if !e.inactive || e.source != Claims {
		return false
	}
	p := e.person(presence.TenantID{}, 0)
	return bytes.Equal(EncodePerson(&p), e.lockOut())
}

// Deleted reports whether only the placeholder of a user's entry is left.
func (s *Snapshot) Deleted(id presence.UserID) bool {
	if s.counts.Deleted == 0 {
		return false
	}
	u := s.user(id)
	return u.shown() != nil && u.shown().isLockOut()
}

// WasInactive reports whether p would replace an inactive entry, either one with the same user or one with the same
// source id. A source that does not say whether p is active must set p.Inactive to the result, because only an explicit
// "active" ends a deactivation.
func (s *Snapshot) WasInactive(p *Person) bool {
	if s.counts.Inactive == 0 {
		return false
	}
	former, _ := s.BySourceID(p.Source, p.SourceID)
	return former.Inactive || s.Deactivated(p.User)
}

// Reactivated returns the people whose deactivation the change would end.
func (s *Snapshot) Reactivated(c *Change) (m Mentions) {
	for i := range c.People {
		if p := &c.People[i]; !p.Inactive && s.WasInactive(p) {
			m.Add(p)
		}
	}
	return m
}

// Mentions lists people in a report to the operator.
type Mentions struct {
	Count int      `json:"count"`
	Names []string `json:"names"` // the names of the first maxMentioned people
}

const maxMentioned = 20

// Add counts a person.
func (m *Mentions) Add(p *Person) {
	if m.Count++; len(m.Names) < maxMentioned {
		m.Names = append(m.Names, p.Name())
	}
}

func (m Mentions) String() string {
	names := strings.Join(m.Names, "; ")
	if more := m.Count - len(m.Names); more > 0 {
		return fmt.Sprintf("%s; and %d more", names, more)
	}
	return names
}
