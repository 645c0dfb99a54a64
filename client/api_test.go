package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/client"
	"rollcall/gateway/auth/devissuer"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/test/nodetest/inprocess"
)

// exchange is an expected request, written as "method host token after", and its response.
type exchange struct {
	want   string
	status int // 0: no connection
	body   string
}

// hangs ends the body of an answer that goes silent.
const hangs = "..."

type scriptedNodes struct {
	t    *testing.T
	left []exchange
}

func (s *scriptedNodes) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/v1/time" { // api_time_test.go has the scripts for this request
		return &http.Response{StatusCode: http.StatusNotFound, Body: http.NoBody}, nil
	}
	token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	got := strings.TrimSpace(fmt.Sprintln(r.Method, r.URL.Host, token, r.URL.Query().Get("after")))
	if len(s.left) == 0 || s.left[0].want != got {
		s.t.Fatalf("got %q, want %v", got, s.left)
	}
	x := s.left[0]
	if s.left = s.left[1:]; x.status == 0 {
		return nil, errors.New("connection refused")
	}
	text, silent := strings.CutSuffix(x.body, hangs)
	var body io.Reader = strings.NewReader(text)
	if silent {
		rest, w := io.Pipe()
		context.AfterFunc(r.Context(), func() { w.CloseWithError(r.Context().Err()) })
		body = io.MultiReader(body, rest)
	}
	return &http.Response{StatusCode: x.status, Body: io.NopCloser(body)}, nil
}

// scriptedAPI speaks to the nodes a and b, with the tokens t1, t2 and so on.
func scriptedAPI(t *testing.T, script []exchange) *client.API {
	nodes, tokens := &scriptedNodes{t, script}, 0
	t.Cleanup(func() {
		if len(nodes.left) > 0 {
			t.Errorf("never asked: %v", nodes.left)
		}
	})
	return must(client.NewAPI(client.Config{
		Servers: []string{"http://a", "http://b"}, HTTP: &http.Client{Transport: nodes},
		Token: func(context.Context) (string, error) { tokens++; return fmt.Sprint("t", tokens), nil },
	}))
}

func errorLine(code string, waitMS int) string {
	return fmt.Sprintf(`{"error":{"code":%q,"message":%[1]q,"retryAfterMs":%d}}`+"\n", code, waitMS)
}

func changeLine(token, user string) string {
	return fmt.Sprintf(`{"token":%q,"item":{"user":%q}}`+"\n", token, user)
}

func TestRequestsAreSentAgain(t *testing.T) {
	for name, tt := range map[string]struct {
		script []exchange
		want   error
	}{
		"what passes": {[]exchange{
			{"POST a t1", 200, hangs},
			{"POST b t1", 401, errorLine("token_expired", 0)},
			{"POST b t2", 503, errorLine("moved", 100)},
			{"POST b t2", 429, errorLine("rate_limited", 100)},
			{"POST b t2", 200, "{}"},
		}, nil},
		"moved, not for ever": {slices.Repeat([]exchange{{"POST a t1", 503, errorLine("moved", 100)}}, 7), messages.ErrMoved},
		"one new token": {[]exchange{
			{"POST a t1", 401, errorLine("token_invalid", 0)}, {"POST a t2", 401, errorLine("token_invalid", 0)},
		}, &client.Error{Code: "token_invalid"}},
		"not too many publishes": {[]exchange{{"POST a t1", 429, errorLine("publish_rate", 1000)}}, messages.ErrPublishRate},
		"not at something else":  {[]exchange{{"POST a t1", 200, "<html>"}}, client.ErrProtocol},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if _, err := scriptedAPI(t, tt.script).Publish(t.Context(), onThePhone); !errors.Is(err, tt.want) {
					t.Errorf("got %v, want %v", err, tt.want)
				}
			})
		})
	}
}

var feedFaults = map[string]struct {
	script []exchange
	told   string // changes, and checkpoints in brackets
	end    error
}{
	"faults": {[]exchange{
		{"POST a t1", 200, `{"token":"0"}` + "\n\n" + `{"token":"1","it`},
		{"POST a t1 0", 200, changeLine("1", alice) + errorLine("token_expired", 0)},
		{"POST a t2 1", 200, "\n" + hangs},
		{"POST b t2 1", 0, ""},
		{"POST a t2 1", 502, "<html>"},
		{"POST a t2 1", 200, changeLine("2", alice) + errorLine("moved", 1000)},
		{"POST b t2 2", 410, errorLine("resync", 0)},
	}, "(0)1(1)2(2)", client.ErrResync},
	"stale tokens": {[]exchange{
		{"POST a t1", 200, changeLine("1", alice) + errorLine("token_expired", 0)},
		{"POST a t2 1", 401, errorLine("token_expired", 0)},
		{"POST a t3 1", 401, errorLine("token_expired", 0)},
		{"POST a t4 1", 200, changeLine("2", alice) + errorLine("token_invalid", 0)},
		{"POST a t5 2", 401, errorLine("token_invalid", 0)},
		{"POST a t6 2", 401, errorLine("token_invalid", 0)},
	}, "1(1)2(2)", &client.Error{Code: "token_invalid"}},
	"lost without a token": {[]exchange{{"POST a t1", 200, "\n"}}, "", client.ErrResync},
	"no node at the start": {[]exchange{{"POST a t1", 0, ""}, {"POST b t1", 503, errorLine("going_away", 1000)}}, "", messages.ErrClosing},
	"a line without end":   {[]exchange{{"POST a t1", 200, strings.Repeat("x", 1<<20)}}, "", client.ErrProtocol},
}

func TestFeedResumesAtItsPosition(t *testing.T) {
	for name, tt := range feedFaults {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var told string
				var end error
				feed := client.Feed{Users: []string{alice}, Checkpoint: func(token string) { told += "(" + token + ")" }}
				for c, err := range scriptedAPI(t, tt.script).Follow(t.Context(), feed) {
					told, end = told+c.Token, err
					time.Sleep(time.Hour) // a slow caller must not be mistaken for a silent node
				}
				if told != tt.told || !errors.Is(end, tt.end) {
					t.Errorf("told %s until %v, want %s until %v", told, end, tt.told, tt.end)
				}
			})
		})
	}
}

func TestLongListsAreReadAndFollowed(t *testing.T) {
	n := inprocess.Start(t, inprocess.Options{})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	api := must(client.NewAPI(client.Config{Server: n.URL, Token: client.StaticToken(n.App(t))}))
	must(api.Publish(ctx, client.For{User: bob, Source: onThePhone}))
	must(api.Publish(ctx, client.For{User: alice, Source: onThePhone}))
	longest := tenant + "/8:" + strings.Repeat("x", 126)
	got := must(api.Read(ctx, append(slices.Repeat([]string{longest}, 700), alice)...))
	if len(got) != 701 || got[700].Availability != presence.Busy {
		t.Errorf("%d items, the last %+v", len(got), got[len(got)-1])
	}
	var users []string
	var end error
	for c, err := range api.Follow(ctx, client.Feed{Users: append(staff(700), alice), After: client.FromStart}) {
		users, end = append(users, c.User), err
		cancel()
	}
	if !slices.Equal(users, []string{alice, ""}) || !errors.Is(end, context.Canceled) {
		t.Errorf("told of %q until %v", users, end)
	}
}

func TestUpdatePolicyKeepsAChangeMadeMeanwhile(t *testing.T) {
	n := inprocess.Start(t, inprocess.Options{})
	api := must(client.NewAPI(client.Config{Server: n.URL, Token: client.StaticToken(n.App(t))}))
	want := client.Policy{
		Federation: presence.AllowList, Tenants: []string{devissuer.GuestTenant.String()}, PrivacyMode: true,
		IdleAfter: time.Minute, AwayAfter: time.Hour, Grace: 7 * time.Second, Quotas: must(api.Policy(t.Context(), tenant)).Quotas,
	}
	calls := 0
	got := must(api.UpdatePolicy(t.Context(), tenant, func(p *client.Policy) {
		if calls++; calls == 1 {
			must(api.UpdatePolicy(t.Context(), tenant, func(p *client.Policy) { *p = want }))
		}
		p.Org = "contoso"
	}))
	want.History = new(24 * time.Hour) // a nil History leaves the stored value unchanged
	want.Background = new(24 * time.Hour)
	if want.Version, want.Org = got.Version, "contoso"; calls != 2 || !reflect.DeepEqual(got, want) {
		t.Errorf("after %d calls %+v, want %+v", calls, got, want)
	}
}
