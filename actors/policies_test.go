package actors_test

import (
	"encoding/binary"
	"strings"
	"testing"
	"time"

	. "rollcall/actors/actortest"
	"rollcall/persistence/storetest"
	"rollcall/persistence/table/policy"
	"rollcall/presence"
	"rollcall/test/testkit"
)

// largestPolicy is as large as a policy may be, and private.
func largestPolicy(tenant int) presence.Policy {
	p := presence.DefaultPolicy(numbered(tenant))
	p.Version, p.Org, p.Privacy, p.Federation = 1<<40, strings.Repeat("o", presence.MaxOrg), true, presence.BlockList
	for i := range presence.MaxFederation {
		p.List = append(p.List, numbered(1_000_000+i))
	}
	return p
}

func numbered(n int) (t presence.TenantID) {
	binary.BigEndian.PutUint32(t[:], uint32(n)+1)
	t[15] = 1
	return t
}

// A policy that is older than the default's row would inherit the default in place of the built-in value.
func TestAPolicyThatIsWrittenRightAfterTheStartOverridesTheDefault(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		node := n.Add("n1", 1, nil)
		n.Members("n1")
		Wait(time.Second)
		policies := node.System.Data.Policies
		policies.UseDefaults(policy.Defaults{Policy: presence.Policy{Privacy: true}, Names: []string{"privacyMode"}})
		_, err := node.SetPolicy(t.Context(), presence.DefaultPolicy(numbered(1)))
		testkit.Must(t, err)
		Wait(time.Second)
		policies.StoreDefaults(t.Context())
		if node.Policy(numbered(1)).Privacy || !node.Policy(numbered(2)).Privacy {
			t.Errorf("got %+v, and for another tenant %+v", node.Policy(numbered(1)), node.Policy(numbered(2)))
		}
	})
}

// A node that joins learns every policy, however large they are together.
func TestJoiningNodeLearnsManyLargePolicies(t *testing.T) {
	testkit.Slow(t)
	tenants := testkit.Size(1000, 150)
	InNetwork(t, func(t *testing.T, n *Network) {
		store := storetest.New(1, time.Now)
		for i := range tenants {
			store.CommitPolicy(largestPolicy(i), func(error) {})
		}
		n.Add("n1", 1, store)
		late := n.Add("n2", 1, nil)
		n.Members("n1", "n2")
		Wait(time.Second)
		missing := 0
		for i := range tenants {
			if !late.Policy(numbered(i)).Privacy {
				missing++
			}
		}
		stored, err := late.Store.Policies()
		if err != nil {
			t.Fatal(err)
		}
		if missing != 0 || len(stored) != tenants {
			t.Errorf("of %d policies %d are not in force after a second, %d are stored", tenants, missing, len(stored))
		}
	})
}

// After the clock is set back, a new policy's version is below the watchers' versions. They still get the change.
func TestPolicyFollowsAfterTheClockWasSetBack(t *testing.T) {
	Virtually(t, policyFollowsAfterTheClockWasSetBack) // as on a node, the clock of the timers does not go back
}

func policyFollowsAfterTheClockWasSetBack(t *testing.T, w *World, _ *MemoryStore) {
	w.Clock.Mu.Lock()
	w.Clock.Moved = time.Hour
	w.Clock.Mu.Unlock()
	d := w.Connect(Dave, "phone")
	d.Add(Alice)
	w.MustPublish(Alice, w.Busy())
	d.Sees(Alice, presence.Busy, presence.ActInACall)
	w.Clock.Mu.Lock()
	w.Clock.Moved = 0
	w.Clock.Mu.Unlock()
	for range 3 {
		p := presence.DefaultPolicy(Home)
		p.Privacy = true
		d.Link.Closed()
		if _, err := w.SetPolicy(t.Context(), p); err != nil {
			t.Fatal(err)
		}
		d.Attach("", 0) // what was on its way to the old session is lost
		d.Sees(Alice, presence.PresenceUnknown, presence.ActPresenceUnknown)
		if _, err := w.SetPolicy(t.Context(), presence.DefaultPolicy(Home)); err != nil {
			t.Fatal(err)
		}
		d.Sees(Alice, presence.Busy, presence.ActInACall)
	}
	if d.Back() > 0 {
		t.Error("a version went back")
	}
}
