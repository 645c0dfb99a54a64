package actors

import (
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"rollcall/internal/testkit"
	"rollcall/persistence/storetest"
	"rollcall/presence"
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

// A node that joins learns every policy, however large they are together.
func TestJoiningNodeLearnsManyLargePolicies(t *testing.T) {
	testkit.Slow(t)
	tenants := testkit.Size(1000, 150)
	inNetwork(t, func(t *testing.T, n *network) {
		store := storetest.New(1, time.Now)
		for i := range tenants {
			store.CommitPolicy(largestPolicy(i), func(error) {})
		}
		n.add("n1", 1, store)
		late := n.add("n2", 1, nil)
		n.members("n1", "n2")
		wait(time.Second)
		missing := 0
		for i := range tenants {
			if !late.Policy(numbered(i)).Privacy {
				missing++
			}
		}
		stored, err := late.store.Policies()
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
	w := start(t)
	w.clock.mu.Lock()
	w.clock.moved = time.Hour
	w.clock.mu.Unlock()
	d := w.connect(dave, "phone")
	d.add(alice)
	w.publish(alice, w.busy())
	d.sees(alice, presence.Busy, presence.ActInACall)
	w.clock.mu.Lock()
	w.clock.moved = 0
	w.clock.mu.Unlock()
	for range 3 {
		p := presence.DefaultPolicy(home)
		p.Privacy = true
		d.link.Closed()
		if _, err := w.SetPolicy(t.Context(), p); err != nil {
			t.Fatal(err)
		}
		d.attach("", 0) // what was on its way to the old session is lost
		d.sees(alice, presence.PresenceUnknown, presence.ActPresenceUnknown)
		if _, err := w.SetPolicy(t.Context(), presence.DefaultPolicy(home)); err != nil {
			t.Fatal(err)
		}
		d.sees(alice, presence.Busy, presence.ActInACall)
	}
	if d.back() > 0 {
		t.Error("a version went back")
	}
}
