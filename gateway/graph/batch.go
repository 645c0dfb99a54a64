package graph

import (
	"bytes"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"rollcall/gateway/front"
	"rollcall/gateway/lenientjson"
	"rollcall/gateway/usage"
	"rollcall/messages"
)

const (
	batchRoute = "$batch"
	// maxBatch is Graph's limit of requests in one batch.
	maxBatch = 20
)

// batchBounds limits the body of a batch to 1 MiB. That is twice the size of 20 requests with 650 ids each.
var batchBounds = front.Bounds{Bytes: 1 << 20, Values: maxBatch * (lenientjson.MaxValues + maxBatch)}

// item is one request of a batch.
type item struct {
	ID        string            `json:"id"`
	Method    string            `json:"method"`
	URL       string            `json:"url"`
	Headers   map[string]string `json:"headers"`
	Body      json.RawMessage   `json:"body"`
	DependsOn []string          `json:"dependsOn"`
}

// itemAnswer is the response to one request of a batch.
type itemAnswer struct {
	ID      string            `json:"id"`
	Status  int               `json:"status"`
	Headers map[string]string `json:"headers,omitempty"`
	Body    any               `json:"body,omitempty"`
}

// batch serves each request of a $batch independently. The overall status is 200 even if requests fail. The responses
// are in the order of the requests.
func (a *API) batch(c *call) (answer, error) {
	if c.batched {
		return answer{}, &problem{
			status: http.StatusBadRequest, code: codeBadRequest, detail: messages.ErrBadRequest.Code,
			text: "A batch cannot be part of a batch.",
		}
	}
	c.bounds = batchBounds
	c.bounds.More = func() error {
		err := a.large.enter(front.Viewer(c.caller))
		c.large = err == nil
		return err
	}
	var in struct {
		Requests []item `json:"requests"`
	}
	if err := c.decode(&in); err != nil {
		return answer{}, err
	}
	order, before, err := orderOf(in.Requests)
	if err != nil {
		return answer{}, err
	}
	return a.serveItems(c, in.Requests, order, before)
}

// serveItems serves the items in the given order. It encodes each response at once, because the JSON may take less
// memory than the values behind it.
func (a *API) serveItems(c *call, items []item, order []int, before [][]int) (answer, error) {
	out := make([][]byte, len(items))
	failed := make([]bool, len(items))
	var text bytes.Buffer // grows once for all items, while Marshal's pool may lose its buffer between any two
	for _, i := range order {
		blocked := slices.ContainsFunc(before[i], func(j int) bool { return failed[j] })
		one := a.serveItem(c, &items[i], blocked)
		failed[i] = one.Status >= http.StatusBadRequest
		text.Reset()
		if err := jsonv2.MarshalWrite(&text, one, json.DefaultOptionsV1()); err != nil {
			return answer{}, err
		}
		out[i] = bytes.Clone(text.Bytes())
	}
	body := encoded{[]byte(`{"responses":[`)}
	for i, text := range out {
		if i > 0 {
			body = append(body, []byte{','})
		}
		body = append(body, text)
	}
	return answer{status: http.StatusOK, body: append(body, []byte("]}"))}, nil
}

// orderOf returns the order in which to run the items: each after its dependencies, and otherwise as listed. before[i]
// holds the indexes of the items that item i depends on.
func orderOf(items []item) (order []int, before [][]int, err error) {
	if len(items) == 0 || len(items) > maxBatch {
		return nil, nil, bad("requests", "want 1 to %d requests", maxBatch)
	}
	for i, it := range items {
		if it.ID == "" || named(items[:i], it.ID, exactly) >= 0 {
			return nil, nil, bad("requests", "request %d has a missing or duplicate id", i)
		}
	}
	before = make([][]int, len(items))
	for i, it := range items {
		for _, id := range it.DependsOn {
			at := named(items, id, exactly)
			if at < 0 {
				at = named(items, id, strings.EqualFold)
			}
			if at < 0 {
				return nil, nil, bad("requests", "request %d depends on a request that is not in the batch", i)
			}
			if !slices.Contains(before[i], at) {
				before[i] = append(before[i], at)
			}
		}
	}
	for len(order) < len(items) {
		i := ready(order, before)
		if i < 0 {
			return nil, nil, bad("requests", "dependsOn forms a cycle")
		}
		order = append(order, i)
	}
	return order, before, nil
}

// named returns the index of the item with the given id, or -1. The comparison is a parameter because Graph's ids are
// case-insensitive, yet a client may send two ids that differ only in case.
func named(items []item, id string, same func(a, b string) bool) int {
	return slices.IndexFunc(items, func(it item) bool { return same(it.ID, id) })
}

func exactly(a, b string) bool { return a == b }

// ready returns the first request that is not done and whose dependencies are all done, or -1.
func ready(done []int, before [][]int) int {
	for i, waits := range before {
		missing := func(j int) bool { return !slices.Contains(done, j) }
		if missing(i) && !slices.ContainsFunc(waits, missing) {
			return i
		}
	}
	return -1
}

func (a *API) serveItem(c *call, it *item, blocked bool) itemAnswer {
	sub := &call{
		Context: c.Context, caller: c.caller, request: c.request, trace: c.trace, now: a.front.Now(),
		version: c.version, base: c.base, method: strings.ToUpper(it.Method), batched: true,
		prefer: c.prefer, budget: c.budget,
	}
	sub.decode = func(into any) error { return it.decode(sub.lenient(front.Usual), into) }
	for name, value := range it.Headers {
		if strings.EqualFold(name, "Prefer") {
			sub.prefer = value
		}
	}
	var ans answer
	if err := it.prepare(sub, blocked); err != nil {
		ans = a.fail(sub, err)
	} else {
		ans = a.serve(sub)
	}
	if sub.method == http.MethodHead {
		ans.body = nil
	}
	if ans.status >= http.StatusBadRequest {
		usage.From(c).Add(usage.Refusals, 1)
	}
	out := itemAnswer{ID: it.ID, Status: ans.status, Headers: ans.header, Body: ans.body}
	if ans.body != nil {
		out.Headers = map[string]string{"Content-Type": "application/json"}
		maps.Copy(out.Headers, ans.header)
	}
	return out
}

// prepare fills in the call sub with the item's route and query. It fails if the argument blocked is true, which means
// that a request that the item depends on has failed.
func (it *item) prepare(sub *call, blocked bool) error {
	if blocked {
		return &problem{
			status: http.StatusFailedDependency, code: codeFailedBefore, detail: messages.ErrBadRequest.Code,
			text: "A request that this one depends on has failed.",
		}
	}
	if it.Method == "" {
		return bad("method", "is required")
	}
	u, err := url.Parse(it.URL)
	if err != nil || u.IsAbs() || u.Host != "" || it.URL == "" {
		return bad("url", "want an address relative to the version, such as /me/presence")
	}
	sub.path, sub.query = u.EscapedPath(), u.RawQuery
	sub.name, sub.id = resolve(u.EscapedPath())
	return nil
}

func (it *item) decode(bounds front.Bounds, into any) error {
	for name, value := range it.Headers {
		if strings.EqualFold(name, "Content-Type") && !isJSON(value) {
			return front.ErrEncoding
		}
	}
	if len(it.Body) == 0 || string(it.Body) == "null" {
		return nil
	}
	if len(it.Body) > front.MaxBody {
		return front.ErrTooLarge
	}
	return bounds.Decode(it.Body, into)
}

func isJSON(contentType string) bool {
	media, _, err := mime.ParseMediaType(contentType)
	return err == nil && media == "application/json"
}
