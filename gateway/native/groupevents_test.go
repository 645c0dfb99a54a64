package native_test

import (
	"bufio"
	"net/http"
	"testing"

	"rollcall/gateway/front"
)

func TestEventStreamWatchesAGroup(t *testing.T) {
	t.Parallel()
	n := startClocked(t, front.Limits{})
	id := fillTeam(t, n, 3, "")
	token := n.User(t, "bob")
	open := func(query string) *eventStream {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.URL+"/v1/events?"+query, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+token)
		res, err := (&http.Client{Timeout: maxWait}).Do(req)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = res.Body.Close() })
		return &eventStream{t: t, scan: bufio.NewScanner(res.Body)}
	}
	e := open("group=" + id + "&offset=1&size=1").until("group")
	if e.Watch != id || e.Total != 3 || len(e.Members) != 1 || e.Members[0].Person.Name != "Person 00001" {
		t.Errorf("the first event: %+v", e.groupFrame)
	}
	if e := open("group=*&availability=Busy").until("welcome"); len(e.Ignored) != 1 {
		t.Errorf("the welcome does not name the ignored parameter: %+v", e)
	}
	// A browser would reopen a stream that ends after status 200.
	for query, status := range map[string]int{
		"size=3&endpoint=e": 400, "group=*&size=many": 400, "group=*&locations=Home": 400, "group=*&size=201": 400, "group=*&group=sales": 404,
	} {
		if r := call(t, http.MethodHead, n.URL+"/v1/events?"+query, token, ""); r.status != status {
			t.Errorf("%s: %d, want %d", query, r.status, status)
		}
	}
}
