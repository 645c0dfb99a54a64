package actors

import (
	"testing"
	"time"

	"rollcall/internal/replicated"
	"rollcall/messages"
	"rollcall/presence"
)

// revoke tells this node alone.
func (w *world) revoke(u presence.UserID, r *messages.Revocation) {
	w.t.Helper()
	r.Tenant, r.Mri = u.Tenant[:], u.MRI
	if err := w.data.Revocations.Stamp(r); err != nil {
		w.t.Fatal(err)
	}
	w.put(r)
}

// put adds a stamped revocation on this node only.
func (w *world) put(r *messages.Revocation) {
	w.t.Helper()
	if err := w.data.Revocations.Put(w.t.Context(), r); err != nil {
		w.t.Fatal(err)
	}
}

func TestNodesLearnTheRevocationsThatTheyMissed(t *testing.T) {
	t.Parallel()
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(2)
		now := time.Now()
		refused := func(u presence.UserID, app string, issued time.Time, want bool) {
			t.Helper()
			for _, p := range nodes {
				if got := p.data.Revocations.OfToken(u, app, issued); (got != nil) != want {
					t.Errorf("%s, %s with %q: %v", p.id, u, app, got)
				}
			}
		}
		nodes[0].revoke(alice, &messages.Revocation{})
		nodes[1].revoke(bob, &messages.Revocation{IssuedBefore: now.UnixMilli()})
		nodes[1].revoke(carol, &messages.Revocation{From: now.Add(3 * replicated.CompareInterval).UnixMilli()})
		nodes[1].revoke(presence.UserID{Tenant: home}, &messages.Revocation{Application: "Portal"})
		time.Sleep(2 * replicated.CompareInterval)
		refused(alice, "", time.Now(), true)
		refused(userAt(foreign, "alice"), "Portal", now, false)
		refused(bob, "", now.Add(-time.Second), true)
		refused(bob, "", now, false)
		refused(bob, "Portal", now, true)
		refused(carol, "", now, false)

		nodes[1].revoke(alice, &messages.Revocation{Lifted: true})
		sum := nodes[1].data.Revocations.Sum()
		nodes[0].put(&messages.Revocation{Tenant: home[:], Mri: "8:spent", Version: 1, Lifted: true})
		if nodes[0].data.Revocations.Put(t.Context(), &messages.Revocation{}) == nil {
			t.Error("an invalid revocation was accepted")
		}
		time.Sleep(2 * replicated.CompareInterval)
		refused(alice, "", now, false)
		refused(carol, "", now, true)
		if nodes[0].data.Revocations.Sum() != sum || nodes[1].data.Revocations.Sum() != sum {
			t.Error("a revocation that is spent, or is none, was kept")
		}
	})
}
