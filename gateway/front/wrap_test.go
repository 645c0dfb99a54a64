package front

import (
	"bufio"
	"bytes"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestRoutineRequestsAreLoggedOnlyWhenRefused(t *testing.T) {
	const endpoint = "/trouter/org/tenant/node/endpoint/ack"
	for _, tt := range []struct {
		path   string
		status int
		logged bool
	}{
		{"/v1/presence", http.StatusOK, true},
		{"/v1/presence", http.StatusNotFound, true},
		{endpoint, http.StatusNoContent, false},
		{endpoint, http.StatusNotFound, true},
		{"/livez", http.StatusOK, false},
		{"/metrics", http.StatusOK, false},
	} {
		var log bytes.Buffer
		f := &Front{Config: Config{Log: slog.New(slog.NewTextHandler(&log, nil)), LogRequests: func() bool { return true }}, metrics: newCounts(prometheus.NewRegistry())}
		answer := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(tt.status) }
		f.Wrap(http.HandlerFunc(answer)).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, tt.path, nil))
		if logged := strings.Contains(log.String(), "path="+tt.path); logged != tt.logged {
			t.Errorf("%s with status %d: logged is %v: %s", tt.path, tt.status, logged, log.String())
		}
	}
}

func TestRequestLogCanBeSwitchedOn(t *testing.T) {
	for _, tt := range []struct {
		asked  bool
		level  slog.Level
		status int
		logged bool
	}{
		{false, slog.LevelDebug, http.StatusOK, false},
		{false, slog.LevelInfo, http.StatusServiceUnavailable, false},
		{false, slog.LevelInfo, http.StatusInternalServerError, true},
		{true, slog.LevelError, http.StatusOK, true},
	} {
		var log bytes.Buffer
		c := Config{Log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: tt.level})), LogRequests: func() bool { return tt.asked }}
		f := &Front{Config: c, metrics: newCounts(prometheus.NewRegistry())}
		answer := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(tt.status) }
		f.Wrap(http.HandlerFunc(answer)).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/v1/presence", nil))
		if logged := log.Len() > 0; logged != tt.logged {
			t.Errorf("%+v: %q", tt, &log)
		}
	}
}

// The log has the status that the client gets on a hijacked connection.
func TestStatusOfSocketsAndStreams(t *testing.T) {
	for upgrade, want := range map[string]string{"websocket": "status=101", "": "status=200"} {
		var log bytes.Buffer
		f := &Front{Config: Config{Log: slog.New(slog.NewTextHandler(&log, nil)), LogRequests: func() bool { return true }}, metrics: newCounts(prometheus.NewRegistry())}
		take := func(w http.ResponseWriter, _ *http.Request) {
			if _, _, err := http.NewResponseController(w).Hijack(); err != nil {
				t.Error(err)
			}
		}
		r := httptest.NewRequest(http.MethodGet, "/v1/events", nil)
		r.Header.Set("Upgrade", upgrade)
		f.Wrap(http.HandlerFunc(take)).ServeHTTP(taken{httptest.NewRecorder()}, r)
		if !strings.Contains(log.String(), want) {
			t.Errorf("upgrade to %q: %s", upgrade, log.String())
		}
	}
}

// taken is a ResponseWriter whose Hijack succeeds without a real connection.
type taken struct{ *httptest.ResponseRecorder }

func (taken) Hijack() (net.Conn, *bufio.ReadWriter, error) { return nil, nil, nil }
