package use

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"rollcall/client"
	"rollcall/test/nodetest/fromflags"
	"rollcall/test/testkit"
)

// apart returns an address that no other test uses, so a restarted node finds its port free.
func apart(t *testing.T) string {
	testkit.Loopback(t, "127.0.7.2")
	return "127.0.7.2:0"
}

// watcher runs the watch command in plain mode and reads its lines.
type watcher struct {
	t     *testing.T
	lines chan string
	stop  context.CancelFunc
	done  chan error
}

func watching(t *testing.T, w *Watch) *watcher {
	t.Helper()
	cfg, err := w.config()
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	out, in := io.Pipe()
	r := &watcher{t: t, lines: make(chan string), stop: stop, done: make(chan error, 1)}
	var all sync.WaitGroup
	all.Go(func() {
		r.done <- w.lines(ctx, cfg, in, t.Output())
		_ = in.Close()
	})
	all.Go(func() {
		for s := bufio.NewScanner(out); s.Scan(); {
			select {
			case r.lines <- s.Text():
			case <-ctx.Done():
			}
		}
	})
	t.Cleanup(func() {
		stop()
		all.Wait()
	})
	return r
}

// until reads lines until one contains words, and returns that line's fields.
func (w *watcher) until(words string) []string {
	w.t.Helper()
	deadline := time.After(30 * time.Second)
	for {
		select {
		case l := <-w.lines:
			if strings.Contains(l, words) {
				return strings.Fields(l)
			}
		case err := <-w.done:
			w.t.Fatalf("watch ended (%v) before %q", err, words)
		case <-deadline:
			w.t.Fatalf("no line with %q", words)
		}
	}
}

func publish(t *testing.T, p *Publish) (string, error) {
	t.Helper()
	if p.Source == "" {
		p.Source = "auto"
	}
	if p.Key == "" {
		p.Key = "node-publish"
	}
	var out bytes.Buffer
	err := p.Run(t.Context(), &out)
	return out.String(), err
}

func TestPublishIsSeenByWatchAndSurvivesARestart(t *testing.T) {
	t.Parallel()
	data := "--data=" + t.TempDir() + "/store"
	m := fromflags.Start(t, data, "--listen="+apart(t))
	at := func(user string) Access { return Access{Server: []string{m.URL}, User: user} }
	w := watching(t, &Watch{Access: at("bob"), Users: []string{"alice", "ca401000-6c1f-4f0e-a9be-000000000003"}})
	w.until("alice Offline/Offline")

	if _, err := publish(t, &Publish{Access: at("alice"), Availability: "busy", Note: "back at 3"}); err != nil {
		t.Fatal(err)
	}
	busy := w.until("alice Busy/Busy")
	if _, err := time.Parse("15:04:05.000", busy[0]); err != nil || len(busy) != 4 || !strings.HasPrefix(busy[3], "A") {
		t.Errorf("line %q, want time, user, state and version", busy)
	}

	address := strings.TrimPrefix(m.URL, "http://")
	m.Stop(t)
	m = fromflags.Start(t, data, "--listen="+address)
	out, err := publish(t, &Publish{Access: at("carol"), Availability: "Busy", Activity: "InACall", Duration: "30m"})
	if err != nil || !strings.Contains(out, "app: Busy/InACall for 30m0s") {
		t.Fatalf("%q, %v", out, err)
	}
	if call := w.until("ca401000-6c1f-4f0e-a9be-000000000003 Busy/InACall"); call[3] <= busy[3] {
		t.Errorf("version %s after %s", call[3], busy[3])
	}
	if _, err := publish(t, &Publish{Access: at("alice"), Availability: "DoNotDisturb", Activity: "Presenting"}); err != nil {
		t.Fatal(err)
	}
	w.until("alice DoNotDisturb/Presenting") // although Busy was preferred
	if _, err := publish(t, &Publish{Access: at("alice"), Clear: true}); err != nil {
		t.Fatal(err)
	}
	w.until("alice Offline/Offline")
	w.stop()
	if err := <-w.done; err != nil {
		t.Error("watch ends with", err)
	}
}

func TestPublishAsADeviceLastsAsLongAsItRuns(t *testing.T) {
	t.Parallel()
	m := fromflags.Start(t)
	w := watching(t, &Watch{Access: Access{Server: []string{m.URL}, User: "bob"}, JSONLines: true, Users: []string{"alice"}})
	w.until(`"label":"alice","availability":"Offline"`)
	// --json chooses the subprotocol, as in earlier releases, and leaves the lines as they are.
	watching(t, &Watch{Access: Access{Server: []string{m.URL}, User: "carol"}, JSON: true, Users: []string{"alice"}}).until("alice Offline/Offline")
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	p := &Publish{Access: Access{Server: []string{m.URL}, User: "alice"}, Source: "client", Availability: "DoNotDisturb"}
	go func() { ended <- p.Run(ctx, io.Discard) }()
	w.until(`"availability":"DoNotDisturb","activity":"DoNotDisturb"`)
	if _, err := publish(t, &Publish{Access: p.Access, Note: "back at 3", NoteData: `{"emoji": "☕"}`}); err != nil {
		t.Error(err)
	}
	w.until(`"note":"back at 3","noteData":{"emoji":"☕"}`)
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	w.until(`"availability":"Offline"`)
}

func TestCommandErrorsSuggestAFix(t *testing.T) {
	t.Parallel()
	m := fromflags.Start(t)
	here := Access{Server: []string{m.URL}, User: "alice"}
	for name, tt := range map[string]struct {
		p    Publish
		want string
	}{
		"nobody":         {Publish{Access: Access{Server: []string{m.URL}}, Availability: "Busy"}, "--user alice"},
		"unknown user":   {Publish{Access: Access{Server: []string{m.URL}, User: "zoe"}, Availability: "Busy"}, "alice, bob, carol or dave"},
		"no node":        {Publish{Access: Access{Server: []string{"http://127.0.0.1:1"}, User: "alice"}, Availability: "Busy"}, "start one with"},
		"forged token":   {Publish{Access: Access{Server: []string{m.URL}, Token: "x"}, Availability: "Busy"}, "rollcall token --server"},
		"nothing":        {Publish{Access: here}, "--availability Busy"},
		"no such state":  {Publish{Access: here, Availability: "Sleepy"}, "use Available, Busy"},
		"bad duration":   {Publish{Access: here, Availability: "Busy", Duration: "soon"}, "30m"},
		"bad pair":       {Publish{Access: here, Availability: "Busy", Activity: "Focusing"}, "docs/protocol.md"},
		"empty note":     {Publish{Access: here, Source: "note"}, "needs --note"},
		"data as text":   {Publish{Access: here, NoteData: "🌴"}, "use a JSON value"},
		"too long a day": {Publish{Access: here, Source: "app", Availability: "Away", Duration: "9h"}, "PT5M to PT4H"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := publish(t, &tt.p)
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("error %v, want one with %q", err, tt.want)
			}
		})
	}
	w := &Watch{Access: here, Users: []string{"nobody"}}
	cfg, err := w.config()
	if err == nil {
		err = w.lines(t.Context(), cfg, io.Discard, io.Discard)
	}
	if err == nil || !strings.Contains(err.Error(), "8:orgid:<guid>") {
		t.Errorf("watching nobody is %v", err)
	}
}

func TestAutoSourceIsVisibleWithoutASignIn(t *testing.T) {
	for name, tt := range map[string]struct {
		p    Publish
		want []string
	}{
		"plain":         {Publish{Availability: "Busy"}, []string{"preferred: Busy for 1h0m0s", "app: Available/Available for 1h0m0s"}},
		"short":         {Publish{Availability: "Away", Duration: "90s"}, []string{"preferred: Away for 1m30s", "app: Available/Available for 5m0s"}},
		"long":          {Publish{Availability: "Away", Duration: "P2D"}, []string{"preferred: Away for 48h0m0s", "app: Available/Available for 4h0m0s"}},
		"call":          {Publish{Availability: "busy", Activity: "inacall"}, []string{"app: Busy/InACall for 1h0m0s", "preferred: cleared"}},
		"offline":       {Publish{Availability: "Offline"}, []string{"preferred: Offline for 1h0m0s"}},
		"note":          {Publish{Note: "x"}, []string{`note: "x"`}},
		"only data":     {Publish{NoteData: "[1]"}, []string{`note: "" with the data [1]`}},
		"state, note":   {Publish{Availability: "Offline", Note: "x"}, []string{"preferred: Offline for 1h0m0s", `note: "x"`}},
		"clear":         {Publish{Clear: true}, []string{"app: cleared", "preferred: cleared"}},
		"clear a note":  {Publish{Clear: true, Source: "note"}, []string{"note: cleared"}},
		"one preferred": {Publish{Source: "preferred", Availability: "Busy"}, []string{"preferred: Busy for 1h0m0s"}},
	} {
		t.Run(name, func(t *testing.T) {
			if tt.p.Source == "" {
				tt.p.Source = "auto"
			}
			said, err := tt.p.parse()
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, s := range said.sources(&tt.p) {
				got = append(got, describe(s))
			}
			if strings.Join(got, "; ") != strings.Join(tt.want, "; ") {
				t.Errorf("publishes %q, want %q", got, tt.want)
			}
		})
	}
}

func TestApplicationPublishesForAUser(t *testing.T) {
	p := &Publish{Access: Access{Token: "app", User: "dave"}}
	got, ok := p.onBehalf(client.Note{}).(client.For)
	if want := "5c0a7a10-9d3e-4b61-8f21-000000000002/8:orgid:da4e0000-6c1f-4f0e-a9be-000000000004"; !ok || got.User != want {
		t.Errorf("published for %q, want %q", got.User, want)
	}
}

func TestPublishClearsWhatItsFlagsName(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]string{
		"--clear":              "app preferred",
		"--clear --note=":      "note",
		"--clear --note=lunch": "note",
		"--clear --note=lunch --availability=Away": "app preferred note",
		"--clear --note= --source=app":             "app note",
		"--note=":                                  "note",
		"--note= --source=note":                    "note",
		"--note= --availability=Away":              "",
	} {
		var p Publish
		if err := parseFlags(&p, strings.Fields(flags)...); err != nil {
			t.Fatal(err)
		}
		said, err := p.parse()
		var cleared []string
		for _, s := range said.sources(&p) {
			if name, ok := strings.CutSuffix(describe(s), ": cleared"); ok {
				cleared = append(cleared, name)
			}
		}
		if got := strings.Join(cleared, " "); err != nil || got != want {
			t.Errorf("%s clears %q, want %q: %v", flags, got, want, err)
		}
	}
}

func TestPublishWarnsOfFlagsWithoutEffect(t *testing.T) {
	for flag, p := range map[string]Publish{
		"--note":         {Source: "client", Availability: "Busy", Note: "x"},
		"--availability": {Source: "note", Note: "x", Availability: "Busy"},
		"--key":          {Source: "preferred", Availability: "Busy", Key: "k"},
		"--duration":     {Source: "auto", Clear: true, Duration: "1h"},
		"--activity":     {Source: "auto", Note: "x", Activity: "InACall"},
		"--pinned":       {Source: "auto", Availability: "Busy", Pinned: true},
	} {
		var stderr strings.Builder
		p.warnOfUnused(&stderr)
		if _, err := p.parse(); err != nil || !strings.HasPrefix(stderr.String(), "! "+flag+" has no effect") {
			t.Errorf("%+v: %v, %q", p, err, &stderr)
		}
	}
	if _, err := (&Publish{Source: "client", Availability: "Busy", Clear: true}).parse(); err == nil {
		t.Error("--clear would publish a device's state")
	}
}

func TestCalendarEntriesAsPeopleTypeThem(t *testing.T) {
	now := time.Date(2030, 7, 1, 12, 0, 0, 0, time.FixedZone("", 2*60*60))
	for text, want := range map[string]string{
		"meeting,9:00,9:30":                               "01 09:00 01 09:30",
		" Focus , now , in 90m":                           "01 12:00 01 13:30",
		"meeting,2030-07-02T09:00,2030-07-02T10:00":       "02 09:00 02 10:00",
		"outOfOffice,2030-07-02,2030-07-14,Away, ask Bob": "02 00:00 15 00:00 Away, ask Bob",
		"meeting,9:00":                                    "write the kind",
		"lunch,9:00,10:00":                                "the kind is",
		"meeting,10:00,9:00":                              "does not end after",
		"meeting,9:00,soon":                               "end: want a time",
	} {
		e, err := parseEntry(text, now)
		got := e.Start.In(now.Location()).Format("02 15:04 ") + e.End.In(now.Location()).Format("02 15:04 ") + e.Message
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestFlagsForLeaveAndLocation(t *testing.T) {
	for args, want := range map[string]string{
		"--leave 2030-07-01,2030-07-14 --note Away": "leave 2030-07-01: from 2030-07-01 through 2030-07-14",
		"--leave 2030-07-01 --key trip":             "leave trip: from 2030-07-01 through 2030-07-01",
		"--leave 2030-07-01 --clear":                "leave 2030-07-01: cleared",
		"--leave 2030-07-14,2030-07-01":             "does not end after its start",
		"--location office":                         "location: Office until the end of the day",
		"--location Remote --duration 2h":           "location: Remote for 2h",
		"--source location --clear":                 "location: cleared",
		"--location beach":                          "use office, remote or timeOff",
		"--availability Away --without-device":      "preferred: Away for 1h0m0s, also without a device",
	} {
		var p Publish
		if _, err := kong.Must(&p).Parse(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		said, err := p.parse()
		got := fmt.Sprint(err)
		if list := said.sources(&p); err == nil && len(list) == 1 {
			got = describe(list[0])
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}
