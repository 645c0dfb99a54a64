package actors

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

// revoke tells this node alone.
func (w *world) revoke(u presence.UserID, r *messages.Revocation) {
	w.t.Helper()
	r.Tenant, r.Mri = u.Tenant[:], u.MRI
	if err := w.Revocations().Stamp(r); err != nil {
		w.t.Fatal(err)
	}
	if err := w.Revocations().Put(w.t.Context(), r); err != nil {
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
				if got := p.Revocations().OfToken(u, app, issued); (got != nil) != want {
					t.Errorf("%s, %s with %q: %v", p.id, u, app, got)
				}
			}
		}
		nodes[0].revoke(alice, &messages.Revocation{})
		nodes[1].revoke(bob, &messages.Revocation{IssuedBefore: now.UnixMilli()})
		nodes[1].revoke(carol, &messages.Revocation{From: now.Add(3 * policyEvery).UnixMilli()})
		nodes[1].revoke(presence.UserID{Tenant: home}, &messages.Revocation{Application: "Portal"})
		time.Sleep(2 * policyEvery)
		refused(alice, "", time.Now(), true)
		refused(userAt(foreign, "alice"), "Portal", now, false)
		refused(bob, "", now.Add(-time.Second), true)
		refused(bob, "", now, false)
		refused(bob, "Portal", now, true)
		refused(carol, "", now, false)

		nodes[1].revoke(alice, &messages.Revocation{Lifted: true})
		sum := nodes[1].Revocations().Sum()
		nodes[0].revocations.merge(&messages.Revocation{Tenant: home[:], Mri: "8:spent", Version: 1, Lifted: true}, &messages.Revocation{})
		time.Sleep(2 * policyEvery)
		refused(alice, "", now, false)
		refused(carol, "", now, true)
		if nodes[0].Revocations().Sum() != sum || nodes[1].Revocations().Sum() != sum {
			t.Error("a revocation that is spent, or is none, was kept")
		}
	})
}

func TestRevocationsHoldAndAreStoredLaterWhenTheDiskRefuses(t *testing.T) {
	t.Parallel()
	open := func() *persistence.Store {
		s, err := persistence.Open(persistence.Config{Dir: t.TempDir(), NoSync: true, Ballast: -1})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	var v Revocations
	if err := errors.Join(v.load(&System{now: time.Now, metrics: newMetrics(prometheus.NewRegistry())}, open()), v.disk.Close()); err != nil {
		t.Fatal(err)
	}
	if v.Put(t.Context(), &messages.Revocation{Tenant: home[:], Mri: alice.MRI, Version: 2}) == nil || v.OfToken(alice, "", time.Now()) == nil {
		t.Error("want an error, and the revocation in force")
	}
	v.disk = open()
	v.tidy()
	older := v.Put(t.Context(), &messages.Revocation{Tenant: home[:], Mri: alice.MRI, Version: 1, Lifted: true})
	stored, err := v.disk.Revocations()
	if err = errors.Join(older, err, v.disk.Close()); err != nil || len(stored) != 1 || stored[0].Lifted {
		t.Errorf("stored %v, %v", stored, err)
	}
}

func TestNodeThatJoinsKnowsAllRevocationsWhenReady(t *testing.T) {
	t.Parallel()
	inNetwork(t, func(t *testing.T, n *network) {
		first := n.start(1)[0].Revocations()
		list := make([]*messages.Revocation, MaxRevocations) // two pages
		for i := range list {
			list[i] = &messages.Revocation{Tenant: home[:], Mri: fmt.Sprint("8:u", i), Version: 1, Reason: strings.Repeat("x", 100)}
		}
		first.merge(list...)
		late := n.add("n2", 1, nil)
		n.members("n1", "n2-") // takes no shards
		eventually(t, "ready", func() bool { return late.Ready() == nil })
		if got := len(late.Revocations().List()); got != len(list) {
			t.Errorf("ready with %d revocations", got)
		}
	})
}
