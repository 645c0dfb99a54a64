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
	if e := open("group=sales").until("error"); e.Code != "not_found" {
		t.Errorf("an unknown group: %+v", e)
	}
	for _, query := range []string{"size=3&endpoint=e", "group=*&size=many", "group=*&locations=Home"} {
		if r := call(t, http.MethodGet, n.URL+"/v1/events?"+query, token, ""); r.status != http.StatusBadRequest {
			t.Errorf("%s: %d %s", query, r.status, r.body)
		}
	}
}
