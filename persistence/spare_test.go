package persistence

import (
	"testing"

	"rollcall/presence"
)

func TestSpareCopyIsStored(t *testing.T) {
	t.Parallel()
	s := openStore(t, testConfig(t))
	alice := user(contoso, 1)
	e, state := session(1, presence.Busy)
	mergeAll(t, s, Commit{User: alice, Elements: []presence.Element{e}, State: state, Version: 1, Spare: true})
	if !load(t, s, alice).Found {
		t.Error("the copy is not stored")
	}
}
