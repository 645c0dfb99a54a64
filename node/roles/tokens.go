// Package roles decides what a caller of the admin listener may do.
//
// It owns the roles, the form of a line in the admin token file, and the table of the role that each route needs. It
// keeps no state and does no I/O. Its errors never contain any part of a line, because any part may be a token.
package roles

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"slices"
	"strings"

	"rollcall/internal/lazy"
)

// Role is a set of rights. Each role includes the rights of the roles before it.
type Role string

// The roles. No token has the role Anyone: it marks the routes that need no admin token.
const (
	Anyone   Role = "anyone"
	Read     Role = "read"     // sees the cluster's state, but no person's data
	HelpDesk Role = "helpdesk" // also looks people up, and disconnects or revokes one user
	Full     Role = "full"
)

var ascending = []Role{Anyone, Read, HelpDesk, Full}

// Includes reports whether r has all the rights of other.
func (r Role) Includes(other Role) bool {
	return slices.Index(ascending, r) >= slices.Index(ascending, other)
}

// Rank returns a number that is higher for more rights, and 0 for Anyone. Ranks are stored, so a role keeps its own.
func (r Role) Rank() uint8 { return uint8(max(slices.Index(ascending, r), 0)) }

// AtMost returns r, or the role of the given rank if that is lower.
func (r Role) AtMost(rank uint8) Role { return ascending[min(r.Rank(), rank)] }

// Caller is the sender of a request, and the response to GET /admin/v1/whoami.
type Caller struct {
	Name string `json:"name"`
	Role Role   `json:"role"`
}

// The names of callers who have no named token. The parentheses keep them apart from the names in a token file.
const (
	Unnamed  = "(unnamed)"  // has sent a token that stands alone on its line
	Local    = "(local)"    // has the node's local token
	Loopback = "(loopback)" // is on the machine of a development node that has no tokens
)

// Token is a line of the admin token file.
type Token struct {
	Caller
	Secret string
}

var validName = lazy.Regexp(`^[\pL\pN][\pL\pN._@-]{0,39}$`)

// Parse parses a line of the form "TOKEN" or "NAME ROLE TOKEN". It does not judge the token itself.
func Parse(line string) (Token, error) {
	fields := strings.Fields(line)
	if len(fields) == 1 {
		return Token{Caller{Unnamed, Full}, fields[0]}, nil
	}
	if len(fields) < 3 || len(fields) > 4 {
		return Token{}, errors.New("is neither a token without spaces nor NAME ROLE TOKEN")
	}
	last := len(fields) - 1
	role := Role(strings.ReplaceAll(strings.ToLower(strings.Join(fields[1:last], "")), "-", "")) // also accepts "help desk"
	switch {
	case role == Anyone || !slices.Contains(ascending, role):
		return Token{}, errors.New("is not NAME ROLE TOKEN with the role read, helpdesk or full")
	case !validName().MatchString(fields[0]):
		return Token{}, errors.New("is not NAME ROLE TOKEN with a name of up to 40 letters, digits and . _ @ -")
	}
	return Token{Caller{fields[0], role}, fields[last]}, nil
}

// ParseAny is like Parse, but takes a line that cannot be parsed as one unnamed token, because a program that embeds a
// node may supply tokens with spaces.
func ParseAny(line string) Token {
	t, err := Parse(line)
	if err != nil {
		return Token{Caller{Unnamed, Full}, line}
	}
	return t
}

// Find returns the caller whose line has the given token.
func Find(lines []string, secret string) (Caller, bool) {
	sent := sha256.Sum256([]byte(secret)) // comparing hashes keeps the timing from revealing a token's length
	for _, line := range lines {
		t := ParseAny(line)
		if known := sha256.Sum256([]byte(t.Secret)); subtle.ConstantTimeCompare(sent[:], known[:]) == 1 {
			return t.Caller, true
		}
	}
	return Caller{}, false
}
