package directory

import (
	"cmp"
	"strings"
	"time"

	"rollcall/presence"
)

// HasExpired reports whether the leaving date of p has come.
func (p *Person) HasExpired(now time.Time) bool { return p.Expires != 0 && p.Expires <= now.Unix() }

func expiresBefore(a, b *entry) bool {
	return cmp.Or(cmp.Compare(a.expires, b.expires), strings.Compare(a.mri(), b.mri())) < 0
}

// DateHasCome reports whether the user of a token is still active although their leaving date has come. name is the text from
// which u derives, or "".
func (s *Snapshot) DateHasCome(u presence.UserID, name string, now time.Time) bool {
	if first, ok := s.expiring.Min(); !ok || first.expires > now.Unix() {
		return false
	}
	e := s.match(u, name)
	return e.active() && e.expires != 0 && e.expires <= now.Unix()
}

// Expire returns the change that deactivates the active people whose leaving date has come.
func (s *Snapshot) Expire(now time.Time) Change {
	c := Change{Fields: []string{"active"}}
	s.expiring.Scan(func(e *entry) bool {
		if e.expires > now.Unix() {
			return false
		}
		p := e.person(s.tenant, 0)
		p.Inactive = true
		c.People = append(c.People, p)
		return true
	})
	return c
}
