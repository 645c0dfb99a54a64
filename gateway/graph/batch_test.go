package graph_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
)

type batchAnswer struct {
	Responses []struct {
		ID      string            `json:"id"`
		Status  int               `json:"status"`
		Headers map[string]string `json:"headers"`
		Body    json.RawMessage   `json:"body"`
	} `json:"responses"`
}

// batch sends a batch and returns its response and the statuses in order.
func (c caller) batch(t testing.TB, requests string) (batchAnswer, []int) {
	t.Helper()
	r := c.post("/v1.0/$batch", `{"requests":[`+requests+`]}`)
	if r.status != http.StatusOK {
		t.Fatalf("%d %s", r.status, r.body)
	}
	b := decoded[batchAnswer](t, r)
	statuses := make([]int, len(b.Responses))
	for i, x := range b.Responses {
		statuses[i] = x.Status
	}
	return b, statuses
}

func TestBatch(t *testing.T) {
	w := start(t)
	alice := w.user("alice")
	b, statuses := alice.batch(t, `
		{"id":"read","method":"GET","url":"/me/presence","dependsOn":["write"]},
		{"id":"write","method":"post","url":"me/presence/microsoft.graph.setPresence","headers":{"content-type":"application/json"},"body":`+busy+`},
		{"id":"photo","method":"GET","url":"/me/photo/$value"},
		{"id":"many","method":"POST","url":"/communications/getPresencesByUserId","body":{"ids":["`+alice.user+`"]}},
		{"id":"place","method":"POST","url":"/me/presence/clearLocation"},
		{"id":"head","method":"HEAD","url":"/me/presence"},
		{"id":"profile","method":"GET","url":"/users/`+alice.user+`?$select=id"}`)
	if want := []int{200, 200, 404, 200, 204, 200, 200}; !slices.Equal(statuses, want) {
		t.Fatalf("%v, want %v", statuses, want)
	}
	var p graphPresence
	if err := json.Unmarshal(b.Responses[0].Body, &p); err != nil || p.pair() != "Busy/InACall" {
		t.Errorf("what was read behind the write is %s (%v)", p.pair(), err)
	}
	if !strings.HasPrefix(p.Context, base+"/v1.0/") {
		t.Errorf("context %s", p.Context)
	}
	for i, x := range b.Responses {
		empty := x.ID == "write" || x.ID == "place" || x.ID == "head"
		if (x.Body == nil) != empty || (x.Headers["Content-Type"] == "") != empty {
			t.Errorf("answer %d: body %s, headers %v", i, x.Body, x.Headers)
		}
	}
	var e graphError
	if err := json.Unmarshal(b.Responses[2].Body, &e); err != nil || e.Error.Code != "ImageNotFound" {
		t.Errorf("an error in a batch: %s", b.Responses[2].Body)
	}
}

func TestBatchSkipsRequestsWhoseDependencyFailed(t *testing.T) {
	w := start(t)
	b, statuses := w.user("alice").batch(t, `
		{"id":"1","method":"POST","url":"/me/presence/clearPresence","body":{"sessionId":"none"}},
		{"id":"2","method":"GET","url":"/me/presence","dependsOn":["1"]},
		{"id":"3","method":"GET","url":"/me/presence","dependsOn":["2"]},
		{"id":"4","method":"GET","url":"/me/presence"}`)
	if want := []int{404, 424, 424, 200}; !slices.Equal(statuses, want) {
		t.Fatalf("%v, want %v", statuses, want)
	}
	if !strings.Contains(string(b.Responses[1].Body), "FailedDependency") {
		t.Errorf("%s", b.Responses[1].Body)
	}
}

func TestBatchEntriesFailIndependently(t *testing.T) {
	w := start(t)
	alice := w.user("alice")
	for name, tt := range map[string]struct {
		request string
		status  int
	}{
		"a batch in a batch":      {`"method":"POST","url":"/$batch","body":{"requests":[{"id":"1","method":"GET","url":"/me"}]}`, 400},
		"a whole address":         {`"method":"GET","url":"https://graph.microsoft.com/v1.0/me/presence"`, 400},
		"an address with a host":  {`"method":"GET","url":"//elsewhere/me/presence"`, 400},
		"no address":              {`"method":"GET"`, 400},
		"a broken address":        {`"method":"GET","url":"/me/%zz"`, 400},
		"no method":               {`"url":"/me/presence"`, 400},
		"another method":          {`"method":"DELETE","url":"/me/presence"`, 405},
		"no such path":            {`"method":"GET","url":"/me/manager?$expand=x"`, 404},
		"a version in the path":   {`"method":"GET","url":"/v1.0/me/presence"`, 404},
		"a body that is no JSON":  {`"method":"POST","url":"/me/presence/setPresence","headers":{"Content-Type":"text/plain"},"body":"x"`, 415},
		"a body of another shape": {`"method":"POST","url":"/me/presence/setPresence","body":"x"`, 400},
		"another user":            {`"method":"POST","url":"/users/` + person(t, "bob").ID + `/presence/clearLocation"`, 401},
		"no body where needed":    {`"method":"POST","url":"/me/presence/setPresence","body":null`, 400},
	} {
		t.Run(name, func(t *testing.T) {
			b, statuses := alice.batch(t, `{"id":"a",`+tt.request+`},{"id":"b","method":"GET","url":"/me/presence"}`)
			if !slices.Equal(statuses, []int{tt.status, 200}) {
				t.Fatalf("%v %s, want %d and 200", statuses, b.Responses[0].Body, tt.status)
			}
		})
	}
}

func TestInvalidBatchesAreRefused(t *testing.T) {
	w := start(t)
	alice := w.user("alice")
	get := func(id, depends string) string {
		return fmt.Sprintf(`{"id":%q,"method":"GET","url":"/me/presence","dependsOn":[%s]}`, id, depends)
	}
	var many []string
	for i := range 21 {
		many = append(many, get(fmt.Sprint(i), ""))
	}
	if _, statuses := alice.batch(t, strings.Join(many[:20], ",")); len(statuses) != 20 {
		t.Fatalf("%d answers to 20 requests", len(statuses))
	}
	for name, body := range map[string]string{
		"21 requests":           `{"requests":[` + strings.Join(many, ",") + `]}`,
		"none":                  `{"requests":[]}`,
		"no list":               `{}`,
		"no body":               ``,
		"no id":                 `{"requests":[{"method":"GET","url":"/me"}]}`,
		"an id twice":           `{"requests":[` + get("1", "") + "," + get("1", "") + `]}`,
		"a list for an id":      `{"requests":[{"id":[1],"method":"GET","url":"/me"}]}`,
		"depends on nothing":    `{"requests":[` + get("1", `"2"`) + `]}`,
		"depends on itself":     `{"requests":[` + get("1", `"1"`) + `]}`,
		"depends in a circle":   `{"requests":[` + get("1", `"2"`) + "," + get("2", `"3"`) + "," + get("3", `"1"`) + `]}`,
		"requests is an object": `{"requests":{}}`,
	} {
		t.Run(name, func(t *testing.T) {
			refused(t, alice.post("/v1.0/$batch", body), http.StatusBadRequest, "BadRequest", "requests")
		})
	}
}

// Each request in a batch counts against the rate limit.
func TestBatchIsThrottledByItsRequests(t *testing.T) {
	w := start(t)
	alice := w.user("alice")
	var twenty []string
	for i := range 20 {
		twenty = append(twenty, fmt.Sprintf(`{"id":"%d","method":"GET","url":"/me/presence"}`, i))
	}
	for range 75 {
		alice.batch(t, strings.Join(twenty, ","))
	}
	b, statuses := alice.batch(t, twenty[0])
	if statuses[0] != http.StatusTooManyRequests || b.Responses[0].Headers["Retry-After"] == "" {
		t.Fatalf("request 1501: %+v", b)
	}
	w.pass(time.Minute)
	if _, statuses := alice.batch(t, twenty[0]); statuses[0] != http.StatusOK {
		t.Fatalf("a minute later: %v", statuses)
	}
}

func TestBatchIDsAreCaseInsensitive(t *testing.T) {
	_, statuses := start(t).user("alice").batch(t, `{"id":"Clear","method":"POST","url":"/me/presence/clearPresence","body":{"sessionId":"none"}},
		{"id":"2","method":"GET","url":"/me/presence","dependsOn":["CLEAR"]},
		{"id":"clear","method":"GET","url":"/me/presence"},
		{"id":"4","method":"GET","url":"/me/presence","dependsOn":["clear"]}`)
	if want := []int{404, 424, 200, 200}; !slices.Equal(statuses, want) {
		t.Fatalf("%v, want %v", statuses, want)
	}
}

// TestLargestBatch reads as many people as 20 single requests could.
func TestLargestBatch(t *testing.T) {
	w := start(t)
	app := w.app(home)
	b := decoded[batchAnswer](t, app.post("/v1.0/$batch", batchOf(20, idList(650))))
	for i, x := range b.Responses {
		var list struct{ Value []graphPresence }
		if err := json.Unmarshal(x.Body, &list); err != nil || x.Status != http.StatusOK || len(list.Value) != 650 {
			t.Fatalf("answer %d: %d with %d entries, %v", i, x.Status, len(list.Value), err)
		}
	}
	if len(b.Responses) != 20 {
		t.Fatalf("%d answers", len(b.Responses))
	}
	large := `{"ids":["` + strings.Repeat("x", 64<<10) + `"]}`
	b = decoded[batchAnswer](t, app.post("/v1.0/$batch", batchOf(2, large)))
	if b.Responses[0].Status != http.StatusRequestEntityTooLarge {
		t.Errorf("a request that is too large by itself: %d %s", b.Responses[0].Status, b.Responses[0].Body)
	}
	refused(t, app.post("/v1.0/$batch", batchOf(17, large)), http.StatusRequestEntityTooLarge, "RequestEntityTooLarge", "1024 KiB")
}

// A caller may have four large batches in progress. Small batches and other callers are not affected.
func TestConcurrentLargeBatchesAreLimited(t *testing.T) {
	w := start(t)
	alice, body := w.user("alice"), batchOf(4, idList(650))
	const first = 80 << 10
	type open struct {
		rest *io.PipeWriter
		done chan reply
	}
	var four []open
	for range 4 {
		in, out := io.Pipe()
		o := open{out, make(chan reply, 1)}
		r := httptest.NewRequestWithContext(t.Context(), "POST", base+"/v1.0/$batch", in)
		r.Header.Set("Authorization", "Bearer "+alice.token())
		go func() { o.done <- w.serve(r) }()
		if _, err := io.WriteString(out, body[:first]); err != nil { // returns when all was read
			t.Fatal(err)
		}
		four = append(four, o)
	}
	r := alice.post("/v1.0/$batch", body)
	refused(t, r, http.StatusTooManyRequests, "TooManyRequests", "64 KiB")
	if r.header.Get("Retry-After") != "1" {
		t.Errorf("Retry-After %q", r.header.Get("Retry-After"))
	}
	alice.batch(t, `{"id":"1","method":"GET","url":"/me/presence"}`)
	if r := w.user("bob").post("/v1.0/$batch", body); r.status != http.StatusOK {
		t.Errorf("another caller: %d %s", r.status, r.body)
	}
	for _, o := range four {
		if _, err := io.WriteString(o.rest, body[first:]); err != nil {
			t.Fatal(err)
		}
		if err := o.rest.Close(); err != nil {
			t.Fatal(err)
		}
		if r := <-o.done; r.status != http.StatusOK {
			t.Errorf("%d %s", r.status, r.body)
		}
	}
	if r := alice.post("/v1.0/$batch", body); r.status != http.StatusOK {
		t.Errorf("when all are answered: %d %s", r.status, r.body)
	}
}

// batchOf reads n times the same ids.
func batchOf(n int, ids string) string {
	requests := make([]string, n)
	for i := range requests {
		requests[i] = fmt.Sprintf(`{"id":"%d","method":"POST","url":"/communications/getPresencesByUserId","headers":{"Content-Type":"application/json"},"body":%s}`, i, ids)
	}
	return `{"requests":[` + strings.Join(requests, ",") + `]}`
}
