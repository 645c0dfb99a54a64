package revocation

import (
	"strings"
	"testing"

	"rollcall/internal/base/condition"
	"rollcall/internal/base/condition/conditiontest"
	"rollcall/internal/replicated/replicatedtest"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

func TestDepartedPeopleUseUpNoRevocations(t *testing.T) {
	x := replicatedtest.Lone(t)
	v := load(t, x, nil)
	revoke := func(mri string) error {
		return v.Write(t.Context(), &messages.Revocation{Tenant: home[:], Mri: mri}, false)
	}
	fill(t, v, 8000)
	conditiontest.Want(t, v.Conditions(), "revocations", condition.Warning, "8000 of at most 10000")
	fill(t, v, MaxForApplications)
	conditiontest.Want(t, v.Conditions(), "revocations", condition.Failing, "applications")
	fill(t, v, Max)

	testkit.Must(t, x.Table.NoteErasures(t.Context(), map[presence.UserID]presence.Version{{Tenant: home, MRI: "8:u0"}: 2, alice: 2}))
	testkit.Must(t, revoke("8:laptop"))
	testkit.Must(t, revoke(alice.MRI))
	if revoke("8:another") == nil {
		t.Error("a revocation beyond the limit was accepted")
	}

	x.Table.UseDeleted(func(u presence.UserID) bool { return strings.HasPrefix(u.MRI, "8:u") })
	testkit.Must(t, revoke("8:another"))
	conditiontest.Want(t, v.Conditions(), "revocations", condition.OK, "")
	if got := len(v.List()); got != Max+3 {
		t.Errorf("%d revocations are in force, want %d", got, Max+3)
	}
}
