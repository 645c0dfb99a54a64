package calls

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Transport is a way into a node.
type Transport string

// The doors. A frame's call holds the frame as its body.
const (
	HTTP   Transport = "http"   // a request
	JSON   Transport = "json"   // a frame of the WebSocket, as JSON
	Proto  Transport = "proto"  // a frame of the WebSocket, as protobuf
	Events Transport = "events" // a request that begins an event stream
	Admin  Transport = "admin"  // a request to the administration's own address
	Fault  Transport = "fault"  // something happens to the node: Path says what
)

// Call is one thing that somebody does. It is data: a list of calls can be kept
// and played again. Words in double braces stand for what is known when it is
// made, see Fill.
type Call struct {
	Node      int               `json:"node"`             // which is asked, from 0
	Transport Transport         `json:"door"`             // as in saved plans
	Tenant    int               `json:"tenant,omitempty"` // of user and application
	User      int               `json:"user"`             // whom it is about; calls with one user follow each other
	App       int               `json:"app,omitempty"`    // the application that makes it; 0: the user does
	Method    string            `json:"method,omitempty"`
	Path      string            `json:"path,omitempty"`
	Header    map[string]string `json:"header,omitempty"`
	Body      json.RawMessage   `json:"body,omitempty"`
	Packed    bool              `json:"packed,omitempty"` // the body is sent as gzip

	Times  int    `json:"times,omitempty"`  // it is made so often, see Spread
	Spread string `json:"spread,omitempty"` // for that many users or tenants from this one on, with that many keys, or at that many nodes
	AtOnce int    `json:"atOnce,omitempty"` // so many at a time

	Batch   []Call `json:"batch,omitempty"`   // the requests of a Graph batch
	Depends bool   `json:"depends,omitempty"` // on the request before it in the batch

	// Keeps is what is there afterwards if the call is acknowledged, by names of its
	// user.
	Keeps map[string]string `json:"keeps,omitempty"`
}

// Ranges that a call may be spread over.
const (
	Users   = "users"
	Tenants = "tenants"
	Keys    = "keys"
	Places  = "nodes"
)

// GUID is the directory id of a user.
func GUID(user int) string { return fmt.Sprintf("dddddddd-bbbb-4ccc-8ddd-%012x", user) }

// MRI is the name of a user in the native protocol.
func MRI(user int) string { return "8:orgid:" + GUID(user) }

// TenantID is the id of a tenant.
func TenantID(tenant int) string { return fmt.Sprintf("44444444-2222-4333-8444-%012x", tenant) }

var secret = regexp.MustCompile(`"token":"[^"]*"`)

// String is the call as a reader wants to see it: long values are cut.
func (c *Call) String() string {
	const show = 300
	who := fmt.Sprintf("user %d", c.User)
	if c.App > 0 {
		who = fmt.Sprintf("application %d for user %d", c.App, c.User)
	}
	if c.Tenant > 0 {
		who += fmt.Sprintf(" of tenant %d", c.Tenant)
	}
	text := fmt.Sprintf("node %d, %s, %s:", c.Node+1, c.Transport, who)
	if c.Transport == Fault {
		text = fmt.Sprintf("node %d:", c.Node+1)
	}
	for _, part := range []string{c.Method, c.Path, string(c.Body)} {
		if part != "" {
			text += " " + part
		}
	}
	for name, value := range c.Header {
		text += " " + name + ": " + value
	}
	for i := range c.Batch {
		text += "\n\t" + c.Batch[i].Method + " " + c.Batch[i].Path + " " + string(c.Batch[i].Body)
	}
	text = secret.ReplaceAllString(text, `"token":"..."`)
	if len(text) > show {
		text = fmt.Sprintf("%s... (%d bytes)", strings.ToValidUTF8(text[:show], ""), len(text))
	}
	if c.Times > 1 {
		text += fmt.Sprintf(" (%d times, with other %s each, %d at once)", c.Times, c.Spread, c.AtOnce)
	}
	return text
}

// Whole is the call as it is kept, all of it.
func (c *Call) Whole() string { return string(encode(c)) }

// Known is what a client has been told and says again in later calls.
type Known struct {
	URL      string // of its endpoint
	Session  string
	Endpoint string
	Seq      uint64 // of the last batch
	Token    string // an access token
	After    string // place in the change feed
}

// Fill replaces the words in braces of the number-th time that the call is made.
func (c *Call) Fill(number int, k *Known) Call {
	f := *c
	switch c.Spread {
	case Users:
		f.User += number
	case Places:
		f.Node = (c.Node + number) % Nodes
	case Tenants:
		f.Tenant += number
		f.Node = (c.Node + number) % Nodes // each takes ten requests of administration a second
	}
	r := strings.NewReplacer(
		`"{{seq}}"`, strconv.FormatUint(k.Seq, 10), "{{seq}}", strconv.FormatUint(k.Seq, 10),
		"{{url}}", k.URL, "{{session}}", k.Session, "{{endpoint}}", k.Endpoint, "{{token}}", k.Token, "{{after}}", k.After,
		"{{user}}", MRI(f.User), "{{guid}}", GUID(f.User), "{{tenant}}", TenantID(f.Tenant), "{{number}}", strconv.Itoa(number),
	)
	f.Path, f.Times, f.Spread, f.AtOnce = r.Replace(c.Path), 0, "", 0
	if c.Body != nil {
		f.Body = json.RawMessage(r.Replace(string(c.Body)))
	}
	if c.Header != nil {
		f.Header = map[string]string{}
		for name, value := range c.Header {
			f.Header[name] = r.Replace(value)
		}
	}
	f.Batch = slices.Clone(c.Batch)
	for i := range f.Batch {
		f.Batch[i] = f.Batch[i].Fill(number, k)
	}
	return f
}

// BatchBody is the body of a Graph batch of the call's requests.
func (c *Call) BatchBody() json.RawMessage {
	type request struct {
		ID        string            `json:"id"`
		Method    string            `json:"method"`
		URL       string            `json:"url"`
		Headers   map[string]string `json:"headers,omitempty"`
		Body      json.RawMessage   `json:"body,omitempty"`
		DependsOn []string          `json:"dependsOn,omitempty"`
	}
	requests := make([]request, len(c.Batch))
	for i := range c.Batch {
		b := &c.Batch[i]
		_, path, _ := strings.Cut(strings.TrimPrefix(b.Path, "/"), "/") // without the version
		requests[i] = request{ID: strconv.Itoa(i), Method: b.Method, URL: "/" + path, Headers: b.Header, Body: b.Body}
		if b.Depends && i > 0 {
			requests[i].DependsOn = []string{strconv.Itoa(i - 1)}
		}
	}
	return encode(map[string]any{"requests": requests})
}

func encode(v any) json.RawMessage {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // maps of plain values cannot fail to encode
	}
	return b
}
