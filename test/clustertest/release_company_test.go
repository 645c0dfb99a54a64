//go:build integration

package clustertest

import (
	"fmt"
	"net/http"
	"testing"

	"rollcall/internal/testkit"
)

const storedCompany = `{"name":"Acme","logo":"data:image/png;base64,iVBORw0KGgo=","chat":"sip:{mail}"}`

func (r *release) storeCompany(t *testing.T, n *node) {
	t.Helper()
	change := &request{method: http.MethodPatch, json: storedCompany, token: operatorToken}
	_, err := r.cluster.ask(t.Context(), n.admin("/admin/v1/company?tenant="+farTenant), change)
	testkit.Must(t, err)
}

func (r *release) hasCompany(t *testing.T) {
	t.Helper()
	testkit.Await(t, func() error {
		got, err := r.cluster.ask(t.Context(), r.node.admin("/admin/v1/company?tenant="+farTenant), &request{token: operatorToken})
		if err == nil && string(got) != storedCompany {
			return fmt.Errorf("the company is %s, want %s", got, storedCompany)
		}
		return err
	})
}
