package graph_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"
)

// benchmark measures a request on an open loopback connection: HTTP, cached token, routing, actor and JSON. The CPU
// time includes the client's write and read. The store does not sync to disk.
func benchmark(b *testing.B, method, path, body string) {
	w := start(b)
	alice := w.user("alice")
	token, signed := alice.token(), began
	// Advance the test clock enough to stay within the rate limits: 25 ms per request, and a second per write.
	step := 25 * time.Millisecond
	if body == busy || strings.HasSuffix(path, "$batch") {
		step = time.Second
	}
	server := httptest.NewServer(w.http)
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	responses := bufio.NewReader(conn)
	b.ReportAllocs()
	before := usedCPU(b)
	for b.Loop() {
		w.mu.Lock()
		w.now = w.now.Add(step)
		w.mu.Unlock()
		if now := w.time(); now.Sub(signed) > 50*time.Minute {
			token, signed = alice.token(), now
		}
		const request = "%s %s HTTP/1.1\r\nHost: node\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s"
		if _, err := fmt.Fprintf(conn, request, method, path, token, len(body), body); err != nil {
			b.Fatal(err)
		}
		r, err := http.ReadResponse(responses, nil)
		if err != nil {
			b.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, r.Body); errors.Join(err, r.Body.Close()) != nil || r.StatusCode != http.StatusOK {
			b.Fatal(r.Status, err)
		}
	}
	b.ReportMetric(float64(usedCPU(b)-before)/float64(b.N), "cpu-ns/op")
}

func usedCPU(b *testing.B) time.Duration {
	var use syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &use); err != nil {
		b.Fatal(err)
	}
	return time.Duration(use.Utime.Nano() + use.Stime.Nano())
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
