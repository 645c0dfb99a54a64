package front

import (
	"net/http"
	"testing"
)

func TestClientBehindProxies(t *testing.T) {
	p, err := ParseProxies([]string{" 10.0.0.0/8", "[fd00::1]", "::ffff:172.16.0.1", ""})
	if err != nil {
		t.Fatal(err)
	}
	const plain, standard = "X-Forwarded-For", "Forwarded"
	for _, tt := range []struct {
		peer   string
		header http.Header
		want   string
	}{
		{"192.0.2.9", http.Header{plain: {"192.0.2.1"}}, "192.0.2.9"},
		{"10.0.0.1", nil, "10.0.0.1"},
		{"172.16.0.1", http.Header{plain: {"192.0.2.1:4711"}}, "192.0.2.1"},
		{"[fd00::1]:80", http.Header{plain: {"2001:db8::1"}}, "2001:db8::1"},
		{"10.0.0.1", http.Header{plain: {"192.0.2.7, 192.0.2.1", "10.0.0.2,"}}, "192.0.2.1"},
		{"10.0.0.1", http.Header{plain: {"192.0.2.7, unknown"}}, "10.0.0.1"},
		{"10.0.0.1", http.Header{standard: {`for="192.0.2.7, proto=https;For="[2001:db8::1]:_port"`}}, "2001:db8::1"},
		{"10.0.0.1", http.Header{standard: {`host="a;for=192.0.2.7";for=192.0.2.1`}}, "10.0.0.1"},
		{"10.0.0.1", http.Header{standard: {`for=192.0.2.1;host="a,for=192.0.2.7"`}}, "10.0.0.1"},
		{"10.0.0.1", http.Header{standard: {"for=192.0.2.1"}, plain: {"192.0.2.1"}}, "192.0.2.1"},
		{"10.0.0.1", http.Header{standard: {"for=192.0.2.7"}, plain: {"192.0.2.1"}}, "10.0.0.1"},
	} {
		if got := p.client(hostAddr(tt.peer), tt.header); got.String() != tt.want {
			t.Errorf("%s with %v: %s, want %s", tt.peer, tt.header, got, tt.want)
		}
	}
}

// Whatever a client sends, the entry that its proxy appends decides.
func FuzzForwarded(f *testing.F) {
	p, _ := ParseProxies([]string{"10.0.0.1"})
	f.Add(`for="10.0.0.1`)
	f.Fuzz(func(t *testing.T, sent string) {
		forwardedFor(sent)
		for name, entry := range map[string]string{"Forwarded": "for=192.0.2.1", "X-Forwarded-For": "192.0.2.1"} {
			if got := p.client(p[0].Addr(), http.Header{name: {sent + ", " + entry}}); got.String() != "192.0.2.1" {
				t.Errorf("%s: %s", name, got)
			}
		}
	})
}

func TestProbeEvictsAnIdleConnectionOfItsAddress(t *testing.T) {
	l, now := limiterFor(Limits{PerAddress: 3})
	var all []*addressed
	open := func(states ...http.ConnState) *addressed {
		c := &addressed{from: "10.0.0.1:1"}
		for _, s := range append([]http.ConnState{http.StateNew}, states...) {
			l.ConnState(c, s)
		}
		all = append(all, c)
		return c
	}
	busy, mute, idle := open(http.StateActive), open(), open(http.StateActive, http.StateIdle)
	if probe := open(http.StateActive); probe.closed || !idle.closed || mute.closed {
		t.Error("the idle connection did not give way")
	}
	*now = now.Add(firstRequestTime)
	if probe := open(http.StateActive); probe.closed || !mute.closed {
		t.Error("the connection without a request did not give way")
	}
	if !open().closed || busy.closed {
		t.Error("a request under way gave way")
	}
	for _, c := range all {
		l.ConnState(c, http.StateClosed)
	}
	if len(l.requests.source)+len(l.requests.idle) > 0 {
		t.Errorf("left over: %v", l.requests)
	}
}

func TestThePageOfThePublicURLIsAdmitted(t *testing.T) {
	f := &Front{Config: Config{Base: "https://Presence.example.com:443/rollcall"}}
	f.SetOrigins(nil)
	for page, want := range map[string]bool{"https://presence.example.com": true, "http://presence.example.com": false, "": false} {
		if f.Admits(page) != want {
			t.Errorf("%q is admitted: %t", page, !want)
		}
	}
}
