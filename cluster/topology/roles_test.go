package topology_test

import (
	"slices"
	"strings"
	"testing"

	"rollcall/cluster/topology"
)

func TestRoleNames(t *testing.T) {
	for text, want := range map[string]topology.Role{
		"gateway": topology.Gateway, "presence": topology.Presence, "gateway,presence": topology.Gateway | topology.Presence,
		"presence,presence": topology.Presence, "": 0, "Gateway": 0, "gateway,": 0, "owner": 0,
	} {
		got, err := topology.ParseRoles(strings.Split(text, ","))
		if got != want || (err == nil) != (want != 0) {
			t.Errorf("%q is %v, %v", text, got, err)
		}
	}
	if _, err := topology.ParseRoles(nil); err == nil {
		t.Error("no role at all is taken")
	}
	if got := topology.RoleNames(topology.Gateway | topology.Presence); !slices.Equal(got, []string{"gateway", "presence"}) {
		t.Errorf("both are %q", got)
	}
}
