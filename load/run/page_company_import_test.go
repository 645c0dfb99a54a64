package run

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

func TestImportWaitsForANodeThatImportsAnotherFile(t *testing.T) {
	var requests atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 1 {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer node.Close()
	d := directories{by: node.Client(), admin: node.URL}
	if err := d.send(t.Context(), http.MethodPost, "/import", []byte("id\n"), nil); err != nil || requests.Load() != 2 {
		t.Errorf("got %v after %d requests", err, requests.Load())
	}
}
