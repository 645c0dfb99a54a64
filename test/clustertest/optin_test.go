//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"rollcall/internal/testkit"
)

// TestReleaseBesideNewSettings checks that today's node refuses what a released member would ignore, whichever of the
// two owns the user. After the upgrade, opt-in and mutual hiding must hold at every opening of both nodes.
func TestReleaseBesideNewSettings(t *testing.T) {
	t.Run(secondRelease, testReleaseBesideNewSettings)
}

func testReleaseBesideNewSettings(t *testing.T) {
	r := startRelease(t, secondRelease, 2)
	c, gateway := r.cluster, r.cluster.nodes[1]
	var writers []*crossWriter
	for i, owner := range c.nodes {
		w, err := newCrossWriter(t.Context(), c, owner, i)
		if err == nil {
			err = errors.Join(w.refusedBesideRelease(gateway), w.toggle(thirdSwitches["favourite"], []*node{gateway}))
		}
		if err != nil {
			t.Fatalf("owned by %s: %v", owner.name, err)
		}
		writers = append(writers, w)
	}
	r.stop(t)
	r.start(t, today)
	if err := concurrently(len(writers), func(i int) error { return writers[i].hiddenUntilAgreed() }); err != nil {
		t.Error(err)
	}
}

// refusedBesideRelease returns an error unless n answers older_member to every write that a release would ignore.
func (w *crossWriter) refusedBesideRelease(n *node) error {
	var errs []error
	me := w.person(w.who)
	for _, write := range []struct {
		url string
		request
	}{
		{n.url(w.policyPath()), request{method: http.MethodPut, json: `{"optIn":true}`, token: w.app()}},
		{n.url(w.policyPath()), request{method: http.MethodPut, json: `{"mutualHiding":true}`, token: w.app()}},
		{n.url("/v1/me/settings"), request{method: http.MethodPut, json: agreement, token: me}},
		{n.url("/v1/me/plans/audit"), request{method: http.MethodPut, json: futurePlan(), token: me}},
		{n.url("/v1/me/working-hours"), request{method: http.MethodPut, json: workingHours, token: me}},
		{n.url("/v1/me/keys"), request{method: http.MethodPost, json: `{"name":"Lamp"}`, token: me}},
		{n.admin("/admin/v1/keys?name=script&scope=read&tenant=" + w.tenant), request{method: http.MethodPost, token: operatorToken}},
		{n.admin("/admin/v1/directory?enabled=true&tenant=" + w.tenant), request{method: http.MethodPut, token: operatorToken}},
	} {
		_, err := fetch(w.ctx, w.cluster.http, write.url, &write.request)
		if r, ok := errors.AsType[*refusal](err); !ok || r.code != "older_member" {
			errs = append(errs, errors.Join(fmt.Errorf("%s %s: want older_member", write.url, write.json), err))
		}
	}
	return errors.Join(errs...)
}

// hiddenUntilAgreed turns on opt-in and mutual hiding, and checks what a colleague sees of the writer while each of
// them agrees or withdraws.
func (w *crossWriter) hiddenUntilAgreed() error {
	n, colleague := w.cluster.nodes[0], w.who+1
	_, err := w.cluster.ask(w.ctx, n.url(w.policyPath()), &request{
		method: http.MethodPut, json: `{"optIn":true,"mutualHiding":true,"changeInterval":"PT0S"}`, token: w.app(),
	})
	err = errors.Join(err, w.list(w.ctx, n, w.who, colleague),
		w.publish(w.ctx, n, w.who, `{"source":"app","key":"desk","availability":"Busy","activity":"InACall","duration":"PT4H"}`),
		w.publish(w.ctx, n, w.who, `{"source":"note","note":"private"}`))
	if err != nil {
		return err
	}
	shown := seenAs{availability: "Busy", activity: "InACall", note: "private"}
	for i, step := range []struct {
		who    int
		agreed bool
		want   seenAs
	}{{colleague, true, unknown}, {w.who, true, shown}, {colleague, false, unknown}, {colleague, true, shown}, {w.who, false, unknown}} {
		err := w.send(w.ctx, n, step.who, http.MethodPut, "/v1/me/settings", fmt.Sprintf(`{"agreed":%t}`, step.agreed))
		if err == nil {
			err = w.seenAtAllOpenings(colleague, step.want)
		}
		if err != nil {
			return fmt.Errorf("step %d: %w", i+1, err)
		}
	}
	return nil
}

// seenAtAllOpenings waits until every opening that a person may use shows the writer as wanted, at every node.
func (w *crossWriter) seenAtAllOpenings(who int, want seenAs) error {
	viewer := &someone{tenant: w.tenant, number: who, claims: map[string]any{"scp": "Presence.Read.All"}}
	for _, o := range openings {
		for _, n := range w.cluster.nodes {
			if !viewer.allows(o.all...) {
				continue
			}
			err := testkit.Poll(maxWait, func() error {
				ctx, cancel := context.WithTimeout(w.ctx, maxWait)
				defer cancel()
				items, err := o.ask(&asker{ctx, w.cluster.http, n.url(""), viewer, w.person(who)}, []*someone{{tenant: w.tenant, number: w.who}})
				if err == nil && items[0].form() != want {
					err = fmt.Errorf("got %+v, want %+v", items[0].form(), want)
				}
				return err
			})
			if err != nil {
				return fmt.Errorf("%s at %s: %w", o.name, n.name, err)
			}
		}
	}
	return nil
}
