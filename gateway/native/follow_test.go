package native_test

import (
	"bufio"
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"rollcall/gateway/native"
	"rollcall/persistence/changefeed"
	"rollcall/persistence/feed"
	"rollcall/persistence/kv"
	"rollcall/presence"
	"rollcall/presence/shard"
	"rollcall/test/nodetest/inprocess"
	"rollcall/test/testkit"
)

// heldFeed is a feed that delivers one change after let is signaled.
type heldFeed struct{ let chan struct{} }

func (f *heldFeed) ChangesOf(presence.TenantID, *shard.Set, feed.Token, int) ([]feed.Change, feed.Token, error) {
	select {
	case <-f.let:
		f.let = nil
		return []feed.Change{{At: time.Now(), User: presence.UserID{MRI: "8:late"}}}, feed.Token{}, nil
	default:
		return nil, feed.Token{}, nil
	}
}

func (f *heldFeed) FeedWait(ctx context.Context, _ presence.TenantID, _ feed.Token) error {
	if f.let == nil {
		<-ctx.Done()
		return ctx.Err()
	}
	select {
	case <-f.let:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *heldFeed) FeedRead(feed.FeedQuery) (feed.FeedPart, error) {
	return feed.FeedPart{}, kv.ErrClosed
}

func (f *heldFeed) FeedArrived(context.Context, presence.TenantID, uint64) error {
	return kv.ErrClosed
}

func (f *heldFeed) FeedEnd(presence.TenantID) feed.Token   { return feed.Token{} }
func (f *heldFeed) FeedStart(presence.TenantID) feed.Token { return feed.Token{} }

// The server's read timeout is for requests; an answer may last longer.
func TestFeedOutlivesTheReadTimeout(t *testing.T) {
	testkit.Slow(t)
	const timeout = 2 * time.Second // for the request's head too, on a slow machine
	n := inprocess.Start(t, inprocess.Options{})
	let := make(chan struct{})
	api := native.New(n.Front, changefeed.New(&heldFeed{let}, n.Front.Actors.Data.Past, time.Now, 1))
	defer api.Close()
	server := httptest.NewUnstartedServer(api)
	server.Config.ReadTimeout = timeout
	server.Start()
	defer server.Close()

	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+"/v1/changes?follow=true", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+n.App(t))
	res, err := server.Client().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }() // its context ends
	time.AfterFunc(timeout+timeout/10, func() { close(let) })
	got := make([]byte, 0, 200)
	for chunk := make([]byte, 200); !strings.Contains(string(got), "8:late"); {
		k, err := res.Body.Read(chunk)
		got = append(got, chunk[:k]...)
		if err != nil {
			t.Fatalf("the feed ended with %q: %v", got, err)
		}
	}
}

func TestAQuietStreamHasALineWithinTheSilenceThatItNames(t *testing.T) {
	testkit.Slow(t)
	n := inprocess.Start(t, inprocess.Options{})
	var reading sync.WaitGroup
	defer reading.Wait()
	for _, path := range []string{"/v1/rooms?follow=true", "/v1/changes?follow=true", "/v1/changes?follow=true&user=" + inprocess.MRI(t, "alice")} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.URL+path, nil)
		testkit.Must(t, err)
		req.Header.Set("Authorization", "Bearer "+n.App(t))
		reading.Go(func() {
			res, err := (&http.Client{Timeout: 12 * time.Second}).Do(req)
			if err != nil {
				t.Error(err)
				return
			}
			defer func() { _ = res.Body.Close() }()
			lines, silence := bufio.NewScanner(res.Body), res.Header.Get("Rollcall-Max-Silence")
			first := lines.Scan()
			if !first || !lines.Scan() || silence != "12" {
				t.Errorf("%s names a silence of %q s, and gives the error %v", path, silence, lines.Err())
			}
		})
	}
}

func TestLostConnectionIsNoticed(t *testing.T) {
	n := inprocess.Start(t, inprocess.Options{})
	connected := func(want string) {
		t.Helper()
		for deadline := time.Now().Add(maxWait); !strings.Contains(call(t, http.MethodGet, n.Admin+"/metrics", "", "").body, "\nrollcall_connections "+want+"\n"); {
			if time.Now().After(deadline) {
				t.Fatalf("the endpoints never have %s connections", want)
			}
		}
	}
	a := connect(t, n, "alice", "a")
	e := events(t, n, n.User(t, "bob"), "b", "")
	e.until("welcome")
	connected("2")
	if err := a.ws.CloseNow(); err != nil { // as when the network dies
		t.Log(err)
	}
	connected("1")
	e.stop()
	connected("0")
}

func TestRequestsWithoutIDAreNotAnswered(t *testing.T) {
	n := inprocess.Start(t, inprocess.Options{})
	a := connect(t, n, "alice", "a")
	a.send(map[string]any{"type": "watch"})
	a.send(map[string]any{"type": "publish", "source": "client", "availability": "Busy"})
	a.send(map[string]any{"type": "watch", "id": 3})
	if m := a.until("answer", func(m message) bool { return m.Type == "done" }); m.ID != 3 {
		t.Errorf("answered %+v", m)
	}
	a.send(map[string]any{"type": "watch", "add": []string{"invalid"}})
	if m := a.refused("bad_id"); m.ID != 0 {
		t.Errorf("refused %+v", m)
	}
}
