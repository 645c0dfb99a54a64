//go:build integration

package clustertest

import (
	"errors"
	"fmt"
	"net/http"
	"testing"

	"rollcall/internal/testkit"
)

func (r *release) suspension() *request {
	claims := object{"idtyp": "app", "roles": []string{"Presence.ReadWrite.All", "Presence.Policy.ReadWrite.All"}}
	return &request{method: http.MethodPost, token: r.cluster.issuer.sign(farTenant, appNumber, claims)}
}

func TestReleaseBesideSuspension(t *testing.T) {
	r := startRelease(t, fourthRelease, 2)
	_, err := fetch(t.Context(), r.cluster.http, r.cluster.nodes[1].url("/v1/tenant/suspend"), r.suspension())
	if refused, ok := errors.AsType[*refusal](err); !ok || refused.code != "older_member" {
		t.Errorf("got %v, want older_member", err)
	}
	_, err = r.cluster.ask(t.Context(), r.cluster.nodes[1].url("/v1/tenant/resume"), r.suspension())
	testkit.Must(t, err)
}

// TestReleaseKeepsSuspension checks that a suspension outlasts a rollback to a release that ignores it, and a restore.
func TestReleaseKeepsSuspension(t *testing.T) {
	buildRelease(t, fourthRelease)
	r := startRelease(t, today, 1)
	userGets := func(want int) {
		t.Helper()
		testkit.Await(t, func() error {
			_, err := fetch(t.Context(), r.cluster.http, r.node.url("/v1/me/settings"), &request{token: r.cluster.issuer.userToken(farTenant, 1)})
			if err == nil && want == http.StatusOK || statusOf(err) == want {
				return nil
			}
			return errors.Join(fmt.Errorf("a user of the tenant does not get %d", want), err)
		})
	}
	_, err := r.cluster.ask(t.Context(), r.node.url("/v1/tenant/suspend"), r.suspension())
	testkit.Must(t, err)
	backup := r.backup(t)

	r.stop(t)
	r.start(t, fourthRelease)
	userGets(http.StatusOK)
	r.stop(t)
	r.start(t, today)
	userGets(http.StatusUnauthorized)
	r.restore(t, today, backup)
	userGets(http.StatusUnauthorized)
}
