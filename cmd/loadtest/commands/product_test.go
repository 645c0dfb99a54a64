package commands

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rollcall/load/report"
	"rollcall/test/testkit"
)

// smallProduct has all that a product can have, at a pace at which each phone leaves and returns.
const smallProduct = `
name: small-product
duration: 7s
settle: 6s
population: {users: 60, tenants: 2, team: 4, mobile: 0.6, web: 0.2, pages: 0.3, contacts: {median: 8}}
phones: {only: 0.3, foreground: 3s, background: 3s}
rooms: {share: 0.6, each: 3, size: 5, typing: 10, moves: 4, followed: true}
backend: {reads: 20, users: 5, devices: 0.5, publishes: 8, feed: true}
clients: {json: 0.5, pings: true}
connect: {over: 500ms}
activity: {kind: rate, rate: 10}
objectives: [lost == 0, reordered == 0, duplicated == 0, denied == 0, unanswered == 0, wrong_reads == 0, false_offline == 0,
  false_departures == 0, backgrounds > 10, resumes > 5, returned.p50 > 0s, read.p50 > 0s, posted.p50 > 0s, feed.p50 > 0s]
`

func TestSmallProductHolds(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	text := strings.Replace(smallProduct, "pings: true", "pings: true, tls: true", 1) +
		"storms: [{at: 5s, share: 0.2, away: 1h}, {at: 6s, share: 0.2, away: 2s}]\n"
	if out, err := loadtest(t, "run", "--no-fsync", "--report=", scenarioFile(t, text)); err != nil {
		t.Fatal(err, out)
	}
}

// spoiling returns a proxy for a node whose feed lacks every call, and whose reads have the lowest versions.
func spoiling(t *testing.T, node string) string {
	to, err := url.Parse(node)
	testkit.Must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(to)
	proxy.FlushInterval = -1
	version := regexp.MustCompile(`"version":"A\d+"`)
	proxy.ModifyResponse = func(res *http.Response) error {
		switch res.Request.URL.Path {
		case "/v1/changes":
			res.Body = &editedLines{bufio.NewReader(res.Body), res.Body, nil, func(line []byte) []byte {
				if bytes.Contains(line, []byte("InACall")) {
					return []byte("\n")
				}
				return line
			}}
		case "/v1/presence":
			res.Body = &editedLines{bufio.NewReader(res.Body), res.Body, nil, func(line []byte) []byte {
				return version.ReplaceAll(line, []byte(`"version":"A00000000000000000001"`))
			}}
		}
		res.Header.Del("Content-Length")
		return nil
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The server closes a request's body when the answer begins. A proxy that still reads it then cuts the answer off.
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

type editedLines struct {
	lines *bufio.Reader
	io.Closer
	rest []byte
	edit func([]byte) []byte
}

func (e *editedLines) Read(b []byte) (int, error) {
	if len(e.rest) == 0 {
		line, err := e.lines.ReadBytes('\n')
		if len(line) == 0 {
			return 0, err
		}
		e.rest = e.edit(line)
	}
	n := copy(b, e.rest)
	e.rest = e.rest[n:]
	return n, nil
}

func TestAFeedThatLacksAChangeAndAnOldReadAreFound(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	node, base := stand(t), filepath.Join(t.TempDir(), "out")
	file := scenarioFile(t, `
name: spoilt
duration: 2s
settle: 3s
population: {users: 40, team: 4, contacts: {median: 3}}
backend: {reads: 10, publishes: 12, feed: true}
connect: {over: 0s}
activity: {kind: none}
objectives: [lost == 0, wrong_reads == 0]
`)
	if _, err := loadtest(t, "run", file, "--target", node.URL); err == nil || !strings.Contains(err.Error(), "give --issuer, or leave out the section backend") {
		t.Errorf("without an issuer: %v", err)
	}
	// The load is no longer than a call, so all calls are still running at its end.
	out, err := loadtest(t, slices.Concat([]string{"run", file, "--report", base, "--target", spoiling(t, node.URL)}, node.tokens)...)
	o, unread := report.Read(base + ".json")
	if unread != nil || err == nil {
		t.Fatal(errors.Join(err, unread), out)
	}
	if o.Values["lost"] == 0 || o.Values["lost"] != float64(o.Latencies["posted"].Count) || o.Values["wrong_reads"] == 0 {
		t.Errorf("the feed lacks %d calls\n%s", o.Latencies["posted"].Count, out)
	}
	for _, l := range o.Losses {
		if l.Device != "The change feed" || l.Shown != "Available/Available" || l.Expected != "Busy/InACall" || !strings.Contains(out, l.Lack()) {
			t.Errorf("got %+v\n%s", l, out)
		}
	}
	// The first run has ended its calls, or these would be no changes.
	if out, err := loadtest(t, node.args("run", file, "--report=")...); err != nil || !strings.Contains(out, "\n  feed ") {
		t.Errorf("without the proxy: %v\n%s", err, out)
	}
}
