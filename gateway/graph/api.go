package graph

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"rollcall/directory"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/internal/jsonout"
)

// Config configures an API.
type Config struct {
	Front *front.Front // required
	// Demo makes the API serve the demo users in addition to the people in the tenants' directories.
	Demo bool
}

// API is an http.Handler for everything under /v1.0 and /beta. It is safe for
// concurrent use and has nothing to close.
type API struct {
	front  *front.Front
	demo   bool
	routes map[string]route
	apps   throttle
	large  places
	asked  places // subscriptions that are waiting for their receivers to answer a validation request
}

// New returns an API. Mount it without stripping the path prefix.
func New(c Config) *API { return &API{front: c.Front, demo: c.Demo, routes: table()} }

// answer is the response to a request. A nil body is sent as an empty one.
type answer struct {
	status int
	body   any
	header map[string]string
}

// trace holds the request-id and client-request-id that identify a request in logs.
type trace struct{ request, client string }

// call is one request, either standalone or part of a batch.
type call struct {
	context.Context
	caller  *auth.Identity
	request *http.Request // the request that carried the token
	trace   trace
	now     time.Time
	version string
	base    string // the public base URL, including the version
	method  string
	name    string       // the route's key in API.routes
	id      string       // the {id} in the path, or "" if there is none
	path    string       // the percent-encoded path after the version
	query   string       // the raw query string
	options QueryOptions // parsed from query once the route is known
	ignored []string     // parts of the request that have no effect
	prefer  string       // the Prefer header
	batched bool
	budget  *directory.Budget    // shared by the requests of a batch
	bounds  front.Bounds         // size limits for the body
	large   bool                 // the call holds one of the caller's slots for large batches
	decode  func(into any) error // decodes the body; an absent body leaves into unchanged
}

// ServeHTTP implements http.Handler.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := &call{Context: r.Context(), request: r, trace: traceOf(w, r), now: a.front.Now(), method: r.Method, query: r.URL.RawQuery, bounds: front.Usual}
	c.budget = directory.NewBudget(r.Context())
	c.prefer = strings.Join(r.Header.Values("Prefer"), ",")
	c.decode = func(into any) error { return c.lenient(c.bounds).DecodeOptional(w, r, into) }
	defer func() {
		if c.large {
			a.large.leave(front.Viewer(c.caller))
		}
	}()
	var ans answer
	if err := a.admit(c, r); err != nil {
		ans = a.fail(c, err)
	} else {
		ans = a.serve(c)
	}
	respond(w, c.trace, ans)
}

// admit parses the version and route from the path and authenticates the caller.
func (a *API) admit(c *call, r *http.Request) error {
	version, path, ok := splitVersion(r.URL.EscapedPath())
	if !ok {
		return noSegment(r.URL.Path)
	}
	c.version, c.base = version, a.front.Base+"/"+version
	c.path = path
	c.name, c.id = resolve(path)
	if _, known := a.routes[c.name]; known {
		r.Pattern = "/v1.0/" + c.name // the route label in metrics, the same for both versions
	}
	if c.name == metadataRoute {
		return nil // the metadata needs no token
	}
	caller, err := a.front.Authenticate(r)
	c.caller = caller
	return err
}

// serve answers an authenticated request.
func (a *API) serve(c *call) answer {
	ans, err := a.route(c)
	if err != nil {
		ans = a.fail(c, err)
	}
	return c.withIgnored(ans)
}

func (a *API) route(c *call) (answer, error) {
	methods, ok := a.routes[c.name]
	if !ok {
		return answer{}, noSegment(c.name)
	}
	h, ok := methods.handler(c.method)
	if !ok {
		return answer{}, noMethod(methods)
	}
	if c.name != batchRoute && c.name != metadataRoute && !c.paysByUsers() {
		if err := a.apps.admit(app{c.caller.Tenant, c.caller.App}, c.now); err != nil {
			return answer{}, err
		}
	}
	if err := c.readOptions(); err != nil {
		return answer{}, err
	}
	return h(a, c)
}

func noSegment(path string) error {
	last := path[strings.LastIndexByte(path, '/')+1:]
	return &problem{
		status: http.StatusNotFound, code: codeNoSegment, detail: front.ErrNotFound.Code,
		text: "Resource not found for the segment " + strconv.Quote(clip(last)) + ".",
	}
}

func noMethod(r route) error {
	p := problemOf(front.ErrMethod)
	methods := slices.Collect(maps.Keys(r))
	if _, ok := r[http.MethodGet]; ok {
		methods = append(methods, http.MethodHead)
	}
	slices.Sort(methods)
	p.allow = strings.Join(methods, ", ")
	return p
}

// clip truncates request text to 64 bytes, for quoting it in a response.
func clip(s string) string { return strings.ToValidUTF8(s[:min(len(s), 64)], "") }

func (a *API) fail(c *call, err error) answer {
	p := problemOf(err)
	ans := answer{status: p.status, body: p.body(c.trace, c.now), header: make(map[string]string)}
	if s := front.RetryAfter(p.retry); s != "" {
		ans.header["Retry-After"] = s
	}
	if p.status == http.StatusUnauthorized {
		ans.header["WWW-Authenticate"] = `Bearer realm="rollcall"`
	}
	if p.allow != "" {
		ans.header["Allow"] = p.allow
	}
	return ans
}

// respond sends the response. An empty response has no Content-Type, because Graph's clients use that header to decide
// whether to parse a body.
func respond(w http.ResponseWriter, t trace, ans answer) {
	h := w.Header()
	h.Set("request-id", t.request)
	h.Set("client-request-id", t.client)
	h.Set("Cache-Control", "no-store")
	for name, value := range ans.header {
		h.Set(name, value)
	}
	if ans.body == nil {
		if ans.status != http.StatusNoContent {
			h.Set("Content-Length", "0")
		}
		w.WriteHeader(ans.status)
		return
	}
	text, ok := ans.body.(encoded)
	if !ok {
		buffer := jsonout.NewBuffer()
		defer buffer.Release()
		b, err := encode(ans.body, buffer)
		if err != nil {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		text = encoded{b}
	}
	if ans.header["Content-Type"] == "" {
		h.Set("Content-Type", "application/json")
	}
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Length", strconv.Itoa(text.size()))
	w.WriteHeader(ans.status)
	for _, part := range text {
		_, _ = w.Write(part) // an error means that the client has disconnected
	}
}

// encoded is a response body that is already encoded, as parts to be written in order.
type encoded [][]byte

func (e encoded) size() (n int) {
	for _, part := range e {
		n += len(part)
	}
	return n
}

// maxTrace is the maximum length of a client-request-id, in bytes.
const maxTrace = 128

// traceOf returns the ids of a request. It reuses the request-id that a middleware has set, if any.
func traceOf(w http.ResponseWriter, r *http.Request) trace {
	t := trace{request: w.Header().Get("request-id"), client: r.Header.Get("client-request-id")}
	if t.request == "" {
		t.request = newID()
	}
	if !printable(t.client) {
		t.client = t.request
	}
	return t
}

func printable(s string) bool {
	return s != "" && len(s) <= maxTrace && strings.IndexFunc(s, func(c rune) bool { return c <= ' ' || c > '~' }) < 0
}

// newID returns a random UUID (RFC 9562, version 4).
func newID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	var s [36]byte
	for i, part := range [][2]int{{0, 4}, {4, 6}, {6, 8}, {8, 10}, {10, 16}} {
		hex.Encode(s[2*part[0]+i:], b[part[0]:part[1]])
	}
	s[8], s[13], s[18], s[23] = '-', '-', '-', '-'
	return string(s[:])
}
