//go:build integration

package clustertest

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"rollcall/internal/testkit"
)

const mirroredMeeting = `{"source":"app","key":"teams","availability":"Busy","activity":"InAMeeting","duration":"PT1H"}`

// TestReleaseBesideMirror checks that what release 1.0.0 would refuse is not stored beside it, whichever node owns the user.
func TestReleaseBesideMirror(t *testing.T) {
	c := startRelease(t, fourthRelease, 2).cluster
	for i, owner := range c.nodes {
		w, err := newCrossWriter(t.Context(), c, owner, i)
		testkit.Must(t, err)
		_, err = fetch(w.ctx, c.http, c.nodes[1].url("/v1/publish"), &request{method: http.MethodPost, json: mirroredMeeting, token: w.person(w.who)})
		if refused, ok := errors.AsType[*refusal](err); !ok || refused.code != "older_member" {
			t.Errorf("owned by %s: got %v, want older_member", owner.name, err)
		}
		testkit.Must(t, w.publish(w.ctx, c.nodes[1], w.who, `{"source":"app","key":"teams","availability":"Away","idleMs":60000}`))
	}
}

// TestReleaseKeepsMirrorAndDays checks that a user with a mirrored status and with leave in days loads after a rollback.
func TestReleaseKeepsMirrorAndDays(t *testing.T) {
	buildRelease(t, fourthRelease)
	r := startRelease(t, today, 1)
	token := r.cluster.issuer.userToken(farTenant, 1)
	call := func(method, path, body string, want ...string) {
		t.Helper()
		testkit.Await(t, func() error {
			answer, err := fetch(t.Context(), r.cluster.http, r.node.url(path), &request{method: method, token: token, json: body})
			for _, text := range want {
				if err == nil && !strings.Contains(string(answer), text) {
					err = errors.New("want " + text + " in " + string(answer))
				}
			}
			return err
		})
	}
	own := "/v1/presence?user=" + userMRI(1)
	call(http.MethodPost, "/v1/publish", mirroredMeeting)
	call(http.MethodPost, "/v1/publish", `{"source":"leave","key":"trip","lastDay":"`+time.Now().AddDate(0, 0, 7).Format(time.DateOnly)+`"}`)

	r.stop(t)
	r.start(t, fourthRelease)
	call(http.MethodPost, "/v1/publish", `{"source":"note","note":"Written by the release"}`)
	call(http.MethodGet, own, "", `"availability":"Busy","activity":"Busy"`, "outOfOffice", "Written by the release")
	r.stop(t)
	r.start(t, today)
	call(http.MethodGet, own, "", `"activity":"InAMeeting"`, "outOfOffice", "Written by the release")
}
