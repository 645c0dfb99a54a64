package calls

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Transport is the way in which a call reaches a node.
type Transport string

// The transports. For a WebSocket transport, the call's body is the frame.
const (
	HTTP   Transport = "http"   // a request
	JSON   Transport = "json"   // a frame of the WebSocket, as JSON
	Proto  Transport = "proto"  // a frame of the WebSocket, as protobuf
	Events Transport = "events" // a request that begins an event stream
	Admin  Transport = "admin"  // a request to the admin listener
	Fault  Transport = "fault"  // a fault of the node instead of a request; Path holds the kind of fault
)

// Call is one action of a client. It is plain data, so a list of calls can be saved and replayed. Words in double
// braces are placeholders that Fill replaces when the call is made.
type Call struct {
	Node      int               `json:"node"`             // index of the node to send it to, from 0
	Transport Transport         `json:"door"`             // saved plans use the key "door"
	Tenant    int               `json:"tenant,omitempty"` // the tenant of the user and the application
	User      int               `json:"user"`             // the number of the user that the call is about; calls for one user run in order
	App       int               `json:"app,omitempty"`    // the calling application; 0 if the user is the caller
	Method    string            `json:"method,omitempty"`
	Path      string            `json:"path,omitempty"`
	Header    map[string]string `json:"header,omitempty"`
	Body      json.RawMessage   `json:"body,omitempty"`
	Packed    bool              `json:"packed,omitempty"` // the body is sent as gzip

	Times  int    `json:"times,omitempty"`  // how often the call is repeated; see Spread
	Spread string `json:"spread,omitempty"` // what differs between repetitions: the user, tenant, key or node
	AtOnce int    `json:"atOnce,omitempty"` // how many repetitions run concurrently

	Batch   []Call `json:"batch,omitempty"`   // the requests of a Graph batch
	Depends bool   `json:"depends,omitempty"` // in a batch: it depends on the preceding request

	// Keeps lists the values that must be stored for the user once the call is acknowledged, by name.
	Keeps map[string]string `json:"keeps,omitempty"`
}

// Values of Call.Spread.
const (
	Users   = "users"
	Tenants = "tenants"
	Keys    = "keys"
	Places  = "nodes"
)

// GUID returns the directory id of a numbered user.
func GUID(user int) string { return fmt.Sprintf("dddddddd-bbbb-4ccc-8ddd-%012x", user) }

// MRI returns the id of a numbered user in the native protocol.
func MRI(user int) string { return "8:orgid:" + GUID(user) }

// TenantID returns the id of a numbered tenant.
func TenantID(tenant int) string { return fmt.Sprintf("44444444-2222-4333-8444-%012x", tenant) }

var secret = regexp.MustCompile(`"token":"[^"]*"`)

// String formats the call for people, truncating long values.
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

// Whole returns the complete call as JSON, the form in which it is saved.
func (c *Call) Whole() string { return string(encode(c)) }

// Known holds the values that a client has received and uses in later calls.
type Known struct {
	URL      string // the URL of the client's endpoint
	Session  string
	Endpoint string
	Seq      uint64 // sequence number of the last batch
	Token    string // an access token
	After    string // position in the change feed
}

// Fill returns the call's repetition with the given number, with its placeholders replaced.
func (c *Call) Fill(number int, k *Known) Call {
	f := *c
	switch c.Spread {
	case Users:
		f.User += number
	case Places:
		f.Node = (c.Node + number) % Nodes
	case Tenants:
		f.Tenant += number
		f.Node = (c.Node + number) % Nodes // each node accepts only ten admin requests a second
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

// BatchBody returns the body of a Graph $batch request for c.Batch.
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
