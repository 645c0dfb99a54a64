// Package topology says which member of the cluster owns which shard: pure
// functions of the list of members, the same on every node.
package topology

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Role is a part that a node plays; roles are a set of bits.
type Role uint8

// The roles.
const (
	Gateway  Role = 1 << iota // accepts clients and holds their endpoints
	Presence                  // owns shards
)

// Mode says whose tokens a member accepts. It is zero for a member that does not tell: one of an earlier
// release, or one that has no issuer and serves no client.
type Mode uint8

// The modes. Members of the two never belong to one cluster.
const (
	Development Mode = iota + 1 // gives tokens to everybody
	Production                  // has an issuer
)

// Member is one node of the cluster.
type Member struct {
	ID          string // lasting: that of its store
	Incarnation uint64 // of its process: later ones are higher
	Addr        string // host:port of its data port; empty while it is alone
	Zone        string
	Roles       Role
	Mode        Mode
	Leaving     bool   // hands over what it has and takes nothing any more
	SlowDisk    bool   // owns a shard only if all of its replica set have a slow disk
	Protocol    uint32 // the newest version of the protocol between nodes that it speaks
	URL         string // where clients reach it, empty if it is no gateway
}

// Name is what soft state about a member is kept under: another process of the
// same member has another name.
func (m *Member) Name() string { return m.ID + "#" + strconv.FormatUint(m.Incarnation, 36) }

// Owns says whether the member takes part in the ownership of shards.
func (m *Member) Owns() bool { return m.Roles&Presence != 0 && !m.Leaving }

// IDOf returns the id of the member whose store has this identity.
func IDOf(store uint64) string { return "n" + strconv.FormatUint(store, 36) }

// NodeOf is the member id in a name.
func NodeOf(name string) string {
	id, _, _ := strings.Cut(name, "#")
	return id
}

// Same says whether two lists of members, sorted by id, lead to the same table.
func Same(a, b []Member) bool { return slices.Equal(a, b) }

// roleNames are the roles as operators write them.
var roleNames = []struct {
	role Role
	name string
}{{Gateway, "gateway"}, {Presence, "presence"}}

// ParseRoles reads a set of roles. At least one must be named.
func ParseRoles(names []string) (all Role, err error) {
	for _, name := range names {
		role := Role(0)
		for _, r := range roleNames {
			if r.name == name {
				role = r.role
			}
		}
		if role == 0 {
			return 0, fmt.Errorf("there is no role %q: use gateway, presence or both", name)
		}
		all |= role
	}
	if all == 0 {
		return 0, errors.New("a node without a role does nothing: use gateway, presence or both")
	}
	return all, nil
}

// RoleNames is what ParseRoles reads.
func RoleNames(set Role) []string {
	names := []string{}
	for _, r := range roleNames {
		if set&r.role != 0 {
			names = append(names, r.name)
		}
	}
	return names
}
