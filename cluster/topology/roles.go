package topology

import (
	"errors"
	"fmt"
)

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
