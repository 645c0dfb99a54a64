//go:build integration

package caldav

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rollcall/client"
	"rollcall/connectors/calendars/calendartest"
	"rollcall/test/testkit"
)

// rights lets the service account read everything, and each person write their own calendars.
const rights = `[service]
user: rollcall
collection: (ada|bert|nobody)(/.*)?
permissions: Rr
[home]
user: (?!rollcall).+
collection: {user}
permissions: RW
[calendars]
user: (?!rollcall).+
collection: {user}/[^/]+
permissions: rw
`

// radicale is a running server. The connector reaches it through a proxy that counts the requests.
type radicale struct {
	t                *testing.T
	direct, url      string
	requests, events atomic.Int64
	client           *http.Client
}

func startRadicale(t *testing.T) *radicale {
	program := testkit.Program(t, "radicale")
	address := testkit.FreeAddress(t)
	users := writeFile(t, "ada:x\nbert:x\ncleo:x\nrollcall:"+calendartest.Secret+"\n")
	config := fmt.Sprintf("[server]\nhosts = %s\n[auth]\ntype = htpasswd\nhtpasswd_filename = %s\nhtpasswd_encryption = plain\ndelay = 0\n"+
		"[rights]\ntype = from_file\nfile = %s\n[storage]\nfilesystem_folder = %s\n", address, users, writeFile(t, rights), t.TempDir())
	ctx, cancel := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, program, "--config", writeFile(t, config))
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cancel(); _ = cmd.Wait() })
	transport := &http.Transport{DisableKeepAlives: true}
	s := &radicale{t: t, direct: "http://" + address, client: &http.Client{Transport: transport}}
	testkit.Await(t, func() error { return s.try("ada", "OPTIONS", "/", "") })
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy.Transport = transport
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.requests.Add(1); r.Method == "REPORT" {
			s.events.Add(1)
		}
		// The server closes a request's body when a long answer begins. A proxy that still reads it then cuts the answer off.
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	s.url = front.URL
	return s
}

func (s *radicale) try(user, method, path, body string) error {
	req, _ := http.NewRequest(method, s.direct+path, strings.NewReader(body))
	req.SetBasicAuth(user, "x")
	resp, err := s.client.Do(req)
	if err != nil {
		return err
	}
	if _ = resp.Body.Close(); resp.StatusCode >= 300 {
		return fmt.Errorf("%s %s: %s", method, path, resp.Status)
	}
	return nil
}

// do sends a request as the owner of the path.
func (s *radicale) do(method, path string, events ...string) {
	s.t.Helper()
	body := ""
	if events != nil {
		body = calendartest.Document(events...)
	}
	if err := s.try(strings.Split(path, "/")[1], method, path, body); err != nil {
		s.t.Fatal(err)
	}
}

func TestRadicale(t *testing.T) {
	t.Parallel()
	s := startRadicale(t)
	for _, path := range []string{"/ada/office/", "/ada/leave/", "/bert/office/", "/cleo/office/"} {
		s.do("MKCALENDAR", path)
	}
	moved := "RECURRENCE-ID:" + base.Add(33*time.Hour).Format("20060102T150405Z")
	s.do("PUT", "/ada/office/series.ics", calendartest.Event("series", base, 9, 10, "RRULE:FREQ=DAILY;COUNT=3"), calendartest.Event("series", base, 35, 36, moved))
	s.do("PUT", "/ada/office/declined.ics", calendartest.Event("declined", base, 12, 13, "ATTENDEE;PARTSTAT=DECLINED:mailto:ada@example.org"))
	s.do("PUT", "/ada/office/later.ics", calendartest.Event("later", base, 1000, 1001))
	s.do("PUT", "/ada/leave/away.ics", calendartest.Event("away", base, 72, 96, "X-MICROSOFT-CDO-BUSYSTATUS:OOF"))
	s.do("PUT", "/bert/office/a.ics", calendartest.Event("a", base, 12, 13, "ATTENDEE;PARTSTAT=DECLINED:mailto:ada@example.org"))

	c := newConnector(t, s.url+"/{login}/")
	r := calendartest.Start(t, base, c.Run)
	r.People <- []client.Person{person("ada"), person("bert"), person("cleo"), person("nobody"), person("..")}
	r.AwaitCalendar("ada", "Meeting 9..10, Meeting 35..36, Meeting 57..58, OutOfOffice 72..96")
	r.AwaitCalendar("bert", "Meeting 12..13")
	r.AwaitProblem("cleo", "403 Forbidden")
	r.AwaitProblem("nobody", "has no calendar for this person: 404")
	r.AwaitProblem("..", "the directory lacks")
	r.People <- []client.Person{person("ada"), person("bert")}
	r.AwaitProblem("nobody", "none")

	events, requests := s.events.Load(), s.requests.Load()
	testkit.Eventually(t, "the calendars are asked for again", func() bool { return s.requests.Load() > requests+6 })
	if n := s.events.Load() - events; n != 0 {
		t.Errorf("unchanged calendars were queried %d times", n)
	}
	s.do("DELETE", "/ada/office/series.ics")
	r.AwaitCalendar("ada", "OutOfOffice 72..96")
	s.do("DELETE", "/ada/leave/")
	r.AwaitCalendar("ada", "empty")

	if err := os.Rename(writeFile(t, "wrong"), string(c.PasswordFile)); err != nil {
		t.Fatal(err)
	}
	r.AwaitProblem("bert", "401 Unauthorized")
	r.AwaitCalendar("bert", "Meeting 12..13")

	one := calendartest.Start(t, base, newConnector(t, s.url+"/{login}/office/").Run)
	one.People <- []client.Person{person("bert")}
	one.AwaitCalendar("bert", "Meeting 12..13")
}
