package graph_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// benchmark measures a request without a socket: cached token, routing, actor and JSON. The store does not sync to
// disk.
func benchmark(b *testing.B, method, path, body string) {
	w := start(b)
	alice := w.user("alice")
	token, signed := alice.token(), began
	// Advance the test clock enough to stay within the rate limits: 25 ms per request, and a second per write.
	step := 25 * time.Millisecond
	if body == busy || strings.HasSuffix(path, "$batch") {
		step = time.Second
	}
	b.ReportAllocs()
	for b.Loop() {
		w.mu.Lock()
		w.now = w.now.Add(step)
		w.mu.Unlock()
		if now := w.time(); now.Sub(signed) > 50*time.Minute {
			token, signed = alice.token(), now
		}
		r := httptest.NewRequestWithContext(b.Context(), method, base+path, strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer "+token)
		rec := httptest.NewRecorder()
		w.http.ServeHTTP(rec, r)
		if rec.Code != http.StatusOK {
			b.Fatalf("%d %s", rec.Code, rec.Body)
		}
	}
}

func BenchmarkGetPresence(b *testing.B) { benchmark(b, "GET", "/v1.0/me/presence", "") }

func BenchmarkGetPresencesByUserID650(b *testing.B) {
	benchmark(b, "POST", "/v1.0/communications/getPresencesByUserId", idList(650))
}

// BenchmarkBatchOf650IDs is the largest batch that reads: 20 times 650 ids.
func BenchmarkBatchOf650IDs(b *testing.B) {
	benchmark(b, "POST", "/v1.0/$batch", batchOf(20, idList(650)))
}

func BenchmarkSetPresence(b *testing.B) { benchmark(b, "POST", "/v1.0/me/presence/setPresence", busy) }
