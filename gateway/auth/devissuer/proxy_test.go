package devissuer_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"rollcall/gateway/auth/devissuer"
)

func TestTokensBehindAProxy(t *testing.T) {
	i, err := devissuer.New(devissuer.Config{URL: "https://presence.example.com/dev", Audience: "a"})
	if err != nil {
		t.Fatal(err)
	}
	for host, want := range map[string]int{"presence.example.com": 200, "Presence.example.com:443": 200, "127.0.0.1:8080": 200, "example.com": 403} {
		w := httptest.NewRecorder()
		if i.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://"+host+"/dev/token?user=alice", nil)); w.Code != want {
			t.Errorf("%s: %d, want %d", host, w.Code, want)
		}
	}
}
