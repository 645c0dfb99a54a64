package client_test

import (
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/client"
)

// brokenNodes answers each request with an empty object, except at the hosts "dead" and "hung".
type brokenNodes struct{}

func (brokenNodes) RoundTrip(r *http.Request) (*http.Response, error) {
	switch r.URL.Host {
	case "dead":
		time.Sleep(time.Millisecond) // so that parallel requests all get here
		return nil, errors.New("connection refused")
	case "hung":
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("{}"))}, nil
}

func TestParallelRequestsLeaveBrokenNodes(t *testing.T) {
	for name, tt := range map[string]struct {
		timeout time.Duration
		failing int // rounds
	}{"patient callers": {time.Minute, 0}, "short deadlines": {time.Second, 1}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				api := must(client.NewAPI(client.Config{
					Servers: []string{"http://dead", "http://hung", "http://well"}, Token: client.StaticToken("t"), HTTP: &http.Client{Transport: brokenNodes{}},
				}))
				for round := range 3 {
					began := time.Now()
					ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
					var wg sync.WaitGroup
					for range 20 {
						wg.Go(func() {
							if _, err := api.Settings(ctx); err != nil && round >= tt.failing {
								t.Errorf("round %d: %v", round, err)
							}
						})
					}
					wg.Wait()
					if cancel(); round > 0 {
						at(t, began, 0, "answered")
					}
				}
			})
		})
	}
}

func TestAPIRenewsItsTokenOnRequest(t *testing.T) {
	api := scriptedAPI(t, []exchange{{"GET a t1", 200, "{}"}, {"GET a t2", 200, "{}"}})
	must(api.Settings(t.Context()))
	if err := api.RenewToken(t.Context()); err != nil {
		t.Fatal(err)
	}
	must(api.Settings(t.Context()))
}

// isolatedNode answers at the address "alone" as a node that is cut off, and is unreachable at "dead".
type isolatedNode struct{ publishes map[string]int }

func (n isolatedNode) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(`{"version":"A00000000000000000001"}`))}
	if r.Method == http.MethodPost {
		n.publishes[r.URL.Host]++
	}
	switch {
	case r.URL.Host == "dead":
		return nil, io.ErrUnexpectedEOF
	case r.URL.Host == "alone" && r.Method == http.MethodPost:
		answer.Header.Set("Rollcall-Isolated", "true")
	}
	return answer, nil
}

func TestRequestsLeaveANodeThatIsCutOff(t *testing.T) {
	for other, want := range map[string]map[string]int{"well": {"alone": 1, "well": 9}, "dead": {"alone": 10, "dead": 1}} {
		synctest.Test(t, func(t *testing.T) {
			nodes := isolatedNode{map[string]int{}}
			api := must(client.NewAPI(client.Config{
				Servers: []string{"http://alone", "http://" + other}, Token: client.StaticToken("t"), HTTP: &http.Client{Transport: nodes},
			}))
			for range 10 {
				must(api.Publish(t.Context(), client.Note{Text: "x"}))
			}
			if !maps.Equal(nodes.publishes, want) {
				t.Errorf("the nodes got %v, want %v", nodes.publishes, want)
			}
		})
	}
}
