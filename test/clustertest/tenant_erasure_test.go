//go:build integration

package clustertest

import (
	"bytes"
	"net/http"
	"testing"

	"rollcall/internal/testkit"
)

// TestTenantIsErasedOnlyWhenAllNodesObeyItsSuspension checks that no user is erased while a node is away. It could still
// take that user's writes, and a repeated request erases nobody twice.
func TestTenantIsErasedOnlyWhenAllNodesObeyItsSuspension(t *testing.T) {
	r := startRelease(t, today, 2)
	c, away := r.cluster, r.cluster.nodes[1]
	user, backend := c.issuer.userToken(farTenant, 1), r.suspension()
	_, err := c.ask(t.Context(), r.node.url("/v1/publish"), &request{json: `{"source":"note","note":"kept"}`, token: user})
	testkit.Must(t, err)
	testkit.Must(t, away.kill())
	testkit.Must(t, c.agreed(maxWait))

	erase := &request{method: http.MethodDelete, token: backend.token}
	if _, err := fetch(t.Context(), c.http, r.node.url("/v1/tenant"), erase); statusOf(err) != http.StatusServiceUnavailable {
		t.Fatalf("got %v, want 503", err)
	}
	(&release{c, away}).start(t, today)
	if got, err := c.ask(t.Context(), r.node.url("/v1/tenant"), erase); err != nil || !bytes.Contains(got, []byte(`"erased":1`)) {
		t.Errorf("got %s, %v, want the user to be erased now", got, err)
	}
}
