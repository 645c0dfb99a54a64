//go:build long

package clustertest

import (
	"errors"
	"net/http"
	"testing"

	"rollcall/internal/testkit"
)

// TestReleaseBesideCompany sets a company while a member runs release 0.3.0, which has it after its upgrade.
func TestReleaseBesideCompany(t *testing.T) { t.Run(thirdRelease, testReleaseBesideCompany) }

func testReleaseBesideCompany(t *testing.T) {
	r := startRelease(t, thirdRelease, 2)
	r.storeCompany(t, r.cluster.nodes[1])
	r.stop(t)
	r.start(t, today)
	r.hasCompany(t)
}

// TestReleaseBesideProfiles checks that no profile is stored beside a member that would not erase it, and that an import at
// such a member leaves an earlier profile alone.
func TestReleaseBesideProfiles(t *testing.T) { t.Run(thirdRelease, testReleaseBesideProfiles) }

func testReleaseBesideProfiles(t *testing.T) {
	r, ctx := startRelease(t, today, 2), t.Context()
	b, current := newThirdBelongings(r.cluster, 1), r.cluster.nodes[1]
	testkit.Must(t, b.list(ctx, current, planner))
	testkit.Must(t, b.send(ctx, current, planner, http.MethodPut, "/v1/me/profile", wholeProfile))
	buildRelease(t, thirdRelease)
	r.stop(t)
	r.start(t, thirdRelease)

	testkit.Must(t, b.importPeople(ctx, r.node, userGUID(planner)+",Another Name\n"))
	_, err := fetch(ctx, r.cluster.http, current.url("/v1/me/profile"), &request{method: http.MethodPut, json: `{"phone":"1"}`, token: b.person(planner)})
	if refused, ok := errors.AsType[*refusal](err); !ok || refused.code != "older_member" {
		t.Errorf("got %v, want older_member", err)
	}
	testkit.Must(t, b.hasProfile(ctx, current))
	testkit.Must(t, b.operate(ctx, current, http.MethodDelete, "directory/photo?user="+userGUID(planner), "", new(any)))
}
