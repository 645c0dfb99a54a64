package run

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestImportUsesTheAdminToken(t *testing.T) {
	admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer secret" {
			http.Error(w, "a token is needed", http.StatusUnauthorized)
		}
	}))
	defer admin.Close()
	if err := company(3, 3).fill(t.Context(), directories{http.DefaultClient, admin.URL, "secret"}); err != nil {
		t.Errorf("with the token: %v", err)
	}
	if err := company(3, 3).fill(t.Context(), directories{http.DefaultClient, admin.URL, ""}); err == nil || !strings.Contains(err.Error(), "a token is needed") {
		t.Errorf("without the token: %v, want the node's reason", err)
	}
}
