package run

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"rollcall/load/identity"
)

func TestBackendIsRightOnlyWithEverybodyInTheTrueRoom(t *testing.T) {
	users := []identity.User{{Tenant: "t", MRI: "a"}, {Tenant: "t", MRI: "b"}, {Tenant: "u", MRI: "c"}}
	c := newCrowd(users, len(users), 1, 2, rand.New(rand.NewPCG(1, 1)))
	line := func(kind, user, room string) string {
		return fmt.Sprintf(`{"type":%q,"room":%q,"member":{"user":%q}}`, kind, room, user)
	}
	const ready = `{"type":"ready"}`
	a, b := line("enter", "a", "load:0"), line("enter", "b", "load:0")
	for name, k := range map[string]struct {
		lines []string
		right bool
	}{
		"everybody":                        {[]string{a, b, ready, ""}, true},
		"no end of the list":               {[]string{a, b}, false},
		"a missing member":                 {[]string{a, ready}, false},
		"b is kept away":                   {[]string{a, ready}, true},
		"b is kept away, and a is missing": {[]string{b, ready}, false},
		"a false departure":                {[]string{a, b, ready, line("leave", "b", "load:0")}, false},
		"a missed departure":               {[]string{a, b, ready, line("enter", "b", "load:7")}, false},
		"another tenant":                   {[]string{a, b, ready, line("enter", "c", "load:1")}, false},
	} {
		backend := c.Backends()[0]
		for _, l := range k.lines {
			if err := backend.Apply([]byte(l)); err != nil {
				t.Fatal(err)
			}
		}
		all := allBusy(len(users))
		all[1].Known = !strings.HasPrefix(name, "b is kept away")
		if f, wrong := backend.Flaw(all); wrong == k.right {
			t.Errorf("%s: got %t, %+v", name, wrong, f)
		}
	}
	if c.Keep(func(user int32) bool { return user > 0 }); len(c.Backends()) != 1 || c.Backends()[0].Tenant != "u" {
		t.Errorf("got %v, want only the backend of the tenant whose first member is played here", c.Backends())
	}
}
