//go:build integration

package clustertest

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"rollcall/test/testkit"
)

// TestBackgroundBesideTheLastRelease checks that the policy's background waits for the upgrade of all nodes. After the
// rollback of one, a phone is still Away, and that node's writes of the policy leave the setting alone.
func TestBackgroundBesideTheLastRelease(t *testing.T) {
	first := startRelease(t, lastRelease, 2)
	c, upgraded := first.cluster, first.cluster.nodes[1]
	var writers []*crossWriter
	for i, owner := range c.nodes {
		w, err := newCrossWriter(t.Context(), c, owner, i)
		testkit.Must(t, err)
		writers = append(writers, w)
	}
	set := func(w *crossWriter, n *node, setting string) error {
		_, err := fetch(t.Context(), c.http, n.admin("/admin/v1/policy?set="+setting+"&tenant="+w.tenant), &request{method: http.MethodPatch, token: operatorToken})
		return err
	}
	for _, w := range writers {
		if err := set(w, upgraded, "background%3DPT8H"); statusOf(err) != http.StatusServiceUnavailable {
			t.Errorf("beside the release: got %v, want 503", err)
		}
	}

	first.stop(t)
	first.start(t, today)
	for _, w := range writers {
		testkit.Await(t, func() error {
			return errors.Join(set(w, upgraded, "background%3DPT8H"), w.setBackground(upgraded, true))
		})
	}

	first.stop(t)
	first.start(t, lastRelease)
	for i, w := range writers {
		testkit.Await(t, func() error { return set(w, first.node, "idleAfter%3DPT6M") })
		testkit.Await(t, func() error {
			h := w.holder(upgraded)
			policy := h.asApp(http.MethodGet, h.policyPath(), "")
			p, err := w.shown(t.Context(), first.node, w.who)
			if !strings.Contains(policy, `"background":"PT8H"`) || !strings.Contains(policy, "PT6M") || p.Availability != "Away" {
				return errors.Join(fmt.Errorf("owned by %s: the phone is %s, and the policy %s", c.nodes[i].name, p.Availability, policy), h.err, err)
			}
			return nil
		})
	}
}
