package calls

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"rollcall/messages"
	"rollcall/test/clientinput"
	"rollcall/test/testkit"
)

// sent is what plans have sent, by the names of a surface.
type sent struct {
	clientinput.Surface
	proto    map[string]string // fields of the binary subprotocol
	requests map[string]*http.Request
	paths    map[string]bool // of Microsoft Graph, as its table has them
}

// unsent are names of the source that nobody sends, with the reason.
var unsent = map[string]string{
	"/scim/":                              "it concerns no presence: the tests of gateway/scim send it",
	"POST /admin/v1/directory/sync":       "it needs an LDAP server: the tests of directory/ldapsync run it",
	"/dev/":                               "tokens of the development mode: the nodes have an issuer",
	"GET /admin/v1/config":                "settings, not people's data: the tests of cmd/node send it",
	"POST /admin/v1/reload":               "the same",
	"POST /admin/v1/token":                "the same",
	"POST /admin/v1/forget":               "it needs a member that never comes back",
	"GET /admin/v1/explain":               "as GET /v1/explain, which is sent",
	"POST /admin/v1/purge":                "it rewrites every store, and changes no answer",
	"POST /admin/v1/erase":                "it deletes what the judge expects to be kept",
	"DELETE /v1/users/{user}":             "the same",
	"POST /v1/users/{user}/withdraw":      "it would end the calls' connections: the order test sends it",
	"POST /v1/users/{user}/revoke":        "it would end the calls' connections: the tests in test/people send it",
	"/":                                   "the page",
	"GET /{$}":                            "the admin page",
	"GET /assets/":                        "the same",
	"/agent/":                             "the page's downloads: the tests of node send it",
	"GET /agent/{script}":                 "the same",
	"GET /agent/programs":                 "the same",
	"GET /agent/programs/{platform}":      "the same",
	"/session/":                           "the page's sign-in: the tests of gateway/signin send it",
	"GET /session/config":                 "the same",
	"POST /dev/company":                   "the page in development mode: the tests of node/democompany send it",
	"GET /v1/openapi.json":                "a fixed document: clustertest/contract asks for it",
	"GET /v1/frames.schema.json":          "the same",
	"rollcall.v1.Note.published":          "nodes set it",
	"rollcall.v1.CalendarEntry.first_day": "nodes set it",
	"rollcall.v1.CalendarEntry.last_day":  "nodes set it",
	"rollcall.v1.Note.expiry":             "nodes set it",
	"rollcall.v1.Call.application":        "nodes set it",
	"version":                             "of a policy: nodes set it",
	"ignored":                             "of an answer: nodes set it",
	"unknown":                             "the same",
	"warnings":                            "the same",
	"expirationDutaion":                   "one library's name for expirationDuration, which is sent",

	"GET /admin/v1/tenants":                  "for operators",
	"GET /admin/v1/directory/groups":         "for operators",
	"POST /admin/v1/directory/preview":       "for operators",
	"GET /admin/v1/whoami":                   "for operators",
	"GET /admin/v1/backups":                  "for operators",
	"POST /admin/v1/backups":                 "for operators",
	"GET /admin/v1/backups/part":             "for operators",
	"GET /admin/v1/health":                   "for operators",
	"GET /admin/v1/members/{member}/metrics": "for operators",
	"GET /admin/v1/top":                      "for operators",
	"GET /admin/v1/diagnose":                 "for operators",
	"GET /admin/v1/delivery":                 "for operators: the tests of cmd/node send it",
	"GET /admin/v1/devices":                  "for operators: the tests of cmd/node send it",
	"GET /admin/v1/connections":              "for operators: the tests of cmd/node send it",
	"GET /admin/v1/revocations":              "for operators: the tests of cmd/node send it",
	"DELETE /admin/v1/connections":           "it would end the calls' connections: the tests of cmd/node send it",
	"PUT /admin/v1/revocations":              "it would end the calls' connections: the tests of cmd/node send it",
	"DELETE /admin/v1/revocations":           "it would end the calls' connections: the tests of cmd/node send it",
	"GET /admin/v1/policy":                   "for operators: the tests of cmd/node send it",
	"PATCH /admin/v1/policy":                 "for operators: the tests of cmd/node send it",
	"GET /admin/v1/keys":                     "for operators: the tests of cmd/node send it",
	"POST /admin/v1/keys":                    "for operators: the tests of cmd/node send it",
	"DELETE /admin/v1/keys":                  "for operators: the tests of cmd/node send it",
	"GET /admin/v1/directory":                "for operators: the tests of cmd/node send it",
	"PUT /admin/v1/directory":                "for operators: the tests of cmd/node send it",
	"GET /admin/v1/directory/list":           "for operators: the tests of the admin page send it",
	"GET /admin/v1/leave":                    "likewise", "PUT /admin/v1/leave": "likewise", "DELETE /admin/v1/leave": "likewise",
	"GET /admin/v1/directory/search":    "for operators: the tests of node send it",
	"GET /admin/v1/directory/people":    "for operators: the tests of cmd/node send it",
	"DELETE /admin/v1/directory/people": "for operators: the tests of cmd/node send it",
	"POST /admin/v1/directory/people":   "for operators: the tests of test/people send it",
	"PATCH /admin/v1/directory/people":  "for operators: the order test sends it",
	"PATCH /admin/v1/directory/groups":  "for operators: the tests of test/people send it",
	"DELETE /admin/v1/directory/photo":  "for operators: the order test sends it",
	"POST /admin/v1/directory/let-in":   "for operators: the tests of cmd/node send it",
	"POST /admin/v1/directory/import":   "for operators: the tests of cmd/node send it",
	"GET /admin/v1/directory/export":    "for operators: the tests of cmd/node send it",
	"PUT /v1/me/profile":                "it concerns no presence: the order test sends it",
	"phone":                             "of a profile: the order test sends it",
	"photo":                             "of a profile: the order test sends it",
	"GET /v1/me/keys":                   "it concerns no presence: the tests of cmd/node send it",
	"POST /v1/me/keys":                  "it concerns no presence: the tests of cmd/node send it",
	"DELETE /v1/me/keys/{id}":           "it concerns no presence: the tests of cmd/node send it",
	"name":                              "of a personal key: the tests of cmd/node send it",
	"readOnly":                          "of a personal key: the tests of cmd/node send it",
	"expires":                           "of a personal key: the contract test sends it",
	"topic":                             "of a survey: nodes set it",
	"question":                          "of a survey: nodes set it",
	"operation":                         "of the use of a ticket: nodes set it",
	"ticket":                            "of the use of a ticket: nodes set it",
}

func init() {
	for _, name := range []string{
		"watchGroup", "unwatchGroup", "watch", "group", "offset", "size", "availabilities", "locations",
		"rollcall.v1.ClientFrame.watch_group", "rollcall.v1.ClientFrame.unwatch_group", "rollcall.v1.UnwatchGroup.watch",
		"rollcall.v1.WatchGroup.watch", "rollcall.v1.WatchGroup.group", "rollcall.v1.WatchGroup.offset", "rollcall.v1.WatchGroup.size",
		"rollcall.v1.WatchGroup.availabilities", "rollcall.v1.WatchGroup.locations", "orOnLeave", "rollcall.v1.WatchGroup.or_on_leave",
		"onLeave", "rollcall.v1.WatchGroup.on_leave",
	} {
		unsent[name] = "a group needs a directory: TestClusterHidden watches one while nodes fail"
	}
	for _, name := range []string{
		"GET /v1/room", "GET /v1/rooms", "prefix", "dataAgeMs", "rollcall.v1.EnterRoom.data_age_ms",
		"enterRoom", "leaveRoom", "room", "data", "typing", "listen", "grant",
		"rollcall.v1.ClientFrame.enter_room", "rollcall.v1.ClientFrame.leave_room", "rollcall.v1.LeaveRoom.room", "rollcall.v1.EnterRoom.room",
		"rollcall.v1.EnterRoom.size", "rollcall.v1.EnterRoom.data", "rollcall.v1.EnterRoom.typing", "rollcall.v1.EnterRoom.listen", "rollcall.v1.EnterRoom.grant",
	} {
		unsent[name] = "rooms store nothing: their own tests enter them while nodes fail"
	}
	for _, name := range []string{
		"GET /v1/me/calendar-links", "POST /v1/me/calendar-links", "DELETE /v1/me/calendar-links/{id}", "GET /v1/me/connectors",
		"GET /v1/calendar-links", "PUT /v1/connectors/{name}", "GET /admin/v1/connectors", "DELETE /admin/v1/connectors",
		"process", "started", "subject", "links", "people", "starting", "stopped", "failure", "failingSince", "problemsTag", "problems",
		"link", "text", "code", "partial", "since",
	} {
		unsent[name] = "it needs a connector's key: the tests of cmd/node send it to several nodes"
	}
	for _, name := range []string{
		"PUT /v1/groups/{id}", "PATCH /v1/groups/{id}", "DELETE /v1/groups/{id}", "members", "POST /v1/tenant/suspend", "POST /v1/tenant/resume", "DELETE /v1/tenant",
	} {
		unsent[name] = "it would change the tenant under all other calls: test/people sends it to several nodes"
	}
	for _, name := range []string{"tenant", "suspended", "erased", "more"} {
		unsent[name] = "of the answer about a tenant: nodes set it"
	}
	for _, name := range []string{"GET /v1/company", "GET /admin/v1/company", "PATCH /admin/v1/company", "logo", "chat"} {
		unsent[name] = "only operators change a company: TestClusterOrder does"
	}
	for _, name := range []string{"GET /v1/time", "time", "sentAt", "rollcall.v1.ClientFrame.sent_at"} {
		unsent[name] = "a plan is made without a clock: the SDKs date their writes in TestClusterOrder"
	}
	for _, name := range []string{
		"resource", "changeType", "clientState", "notificationUrl", "lifecycleNotificationUrl", "expirationDateTime", "includeResourceData",
		"encryptionCertificate", "encryptionCertificateId", "latestSupportedTlsVersion", "subscriptions/{id}", "subscriptions/{id}/reauthorize",
		"notificationQueryOptions", "notificationUrlAppId", "notificationContentType",
	} {
		unsent[name] = "a subscription: its receiver would have to answer"
	}
}

// TestEverythingIsSent: each route, field, frame and source that the gateway's
// source has is in the plans. A new one needs a value in this package.
func TestEverythingIsSent(t *testing.T) {
	testkit.Slow(t)
	testkit.NoRace(t)
	s, err := clientinput.Read("../../../")
	if err != nil {
		t.Fatal(err)
	}
	for name, table := range map[string]map[string]string{
		"route": s.Routes, "field": s.Fields, "frame": s.Frames, "source": s.Sources, "path": s.Graph,
	} {
		if len(table) < 5 {
			t.Errorf("the source has %d of kind %s: they are not found any more", len(table), name)
		}
	}
	all := newSent()
	for seed := uint64(0); seed < 8 || seed < 24 && len(all.missing(s)) > 0; seed++ { // a plan may lack a rare call
		all.add(t, Make(seed, []string{Drain, Kill, Restart}))
	}
	for _, text := range all.missing(s) {
		t.Error(text)
	}
	s.Fields["shoeSize"], s.Routes["POST /v1/shoes"] = "gateway/native/shoes.go:7", "gateway/native/api.go:8"
	if found := all.missing(s); len(found) != 2 {
		t.Errorf("a field and a route that are never sent: %q", found)
	}
}

func newSent() *sent {
	return &sent{Surface: clientinput.Surface{Fields: map[string]string{}, Frames: map[string]string{}, Sources: map[string]string{}}, proto: map[string]string{}, requests: map[string]*http.Request{}, paths: map[string]bool{}}
}

func (s *sent) add(t *testing.T, plan []Call) {
	t.Helper()
	for i := range plan {
		c := plan[i].Fill(0, &known)
		if c.Batch != nil {
			c.Body = c.BatchBody()
		}
		s.request(&c)
		for i := range c.Batch {
			s.request(&c.Batch[i])
		}
		if c.Body == nil {
			continue
		}
		var body any
		if err := json.Unmarshal(c.Body, &body); err != nil {
			t.Fatalf("%s: %v", &c, err)
		}
		s.members(body)
		if c.Transport != Proto {
			continue
		}
		f, err := Frame(c.Body)
		if err != nil {
			t.Fatalf("%s: %v", &c, err)
		}
		s.set(f.ProtoReflect())
	}
}

// request notes where a call goes.
func (s *sent) request(c *Call) {
	method, path := c.Method, strings.TrimPrefix(c.Path, "http://node")
	switch {
	case c.Transport == JSON || c.Transport == Proto:
		method, path = "GET", "/v1/stream"
	case c.Transport == Fault && c.Path == Drain:
		method, path = "POST", "/admin/v1/drain"
	case c.Transport == Fault:
		return
	}
	path, _, _ = strings.Cut(path, "?")
	if name := method + " " + path; s.requests[name] == nil {
		s.requests[name] = httptest.NewRequest(method, path, nil)
		path = bracketed.ReplaceAllString(strings.ToLower(path), "/$1")
		s.paths[guid.ReplaceAllString(strings.Replace(path, "48x48", "{size}", 1), "/{id}")] = true
	}
}

var (
	known     = Known{URL: "http://node/trouter/org/tenant/node/endpoint/", After: "A1", Session: "s", Endpoint: "e", Seq: 7, Token: "t"}
	bracketed = regexp.MustCompile(`\('([^']*)'\)`)
	guid      = regexp.MustCompile(`/[0-9a-f-]{36}`)
)

// members notes all names in a body.
func (s *sent) members(v any) {
	switch v := v.(type) {
	case []any:
		for _, one := range v {
			s.members(one)
		}
	case map[string]any:
		for name, value := range v {
			s.Fields[name] = ""
			s.members(value)
		}
		kind, _ := v["type"].(string)
		source, _ := v["source"].(string)
		s.Frames[kind], s.Sources[source] = "", ""
	}
}

// set notes all fields of a message that are set.
func (s *sent) set(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		s.proto[string(f.FullName())] = ""
		switch {
		case f.Message() == nil:
		case f.IsList():
			for i := range v.List().Len() {
				s.set(v.List().Get(i).Message())
			}
		default:
			s.set(v.Message())
		}
		return true
	})
}

// missing names what a surface has and nobody has sent.
func (s *sent) missing(of *clientinput.Surface) (out []string) {
	complain := func(what, name, where string) {
		if unsent[name] == "" {
			out = append(out, what+" "+name+" ("+where+") is never sent")
		}
	}
	for what, tables := range map[string][2]map[string]string{
		"the field": {of.Fields, s.Fields}, "the frame": {of.Frames, s.Frames}, "the source": {of.Sources, s.Sources},
		"the field of ClientFrame": {fieldsOf((&messages.ClientFrame{}).ProtoReflect().Descriptor()), s.proto},
	} {
		for name, where := range tables[0] {
			if _, ok := tables[1][name]; !ok {
				complain(what, name, where)
			}
		}
	}
	for pattern, where := range of.Routes {
		mux := http.NewServeMux()
		mux.Handle(pattern, http.NotFoundHandler())
		served := false
		for _, r := range s.requests {
			_, by := mux.Handler(r)
			served = served || by != ""
		}
		if !served {
			complain("the route", pattern, where)
		}
	}
	for path, where := range of.Graph {
		if !slices.ContainsFunc(slices.Collect(maps.Keys(s.paths)), func(p string) bool { return strings.HasSuffix(p, "/"+path) }) {
			complain("the path of Graph", path, where)
		}
	}
	slices.Sort(out)
	return out
}

func fieldsOf(m protoreflect.MessageDescriptor) map[string]string {
	all := map[string]string{}
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		all[string(f.FullName())] = "messages/wire.proto"
		if f.Message() != nil {
			for name, where := range fieldsOf(f.Message()) {
				all[name] = where
			}
		}
	}
	return all
}

// TestPlanDependsOnlyOnItsSeed: else no failure could be played again.
func TestPlanDependsOnlyOnItsSeed(t *testing.T) {
	testkit.NoRace(t)
	text := func(seed uint64) string { return string(encode(Make(seed, []string{Kill, Restart}))) }
	first := text(7)
	if text(7) != first {
		t.Error("one seed made two plans")
	}
	if text(8) == first {
		t.Error("two seeds made one plan")
	}
	var back []Call
	if err := json.Unmarshal([]byte(first), &back); err != nil || string(encode(back)) != first {
		t.Errorf("a plan does not come back from JSON: %v", err)
	}
}

func init() {
	for _, name := range []string{"unstoredList", "rollcall.v1.Hello.unstored_list"} {
		unsent[name] = "the calls check that lists are stored, and the TypeScript SDK's tests use this"
	}
	for _, name := range []string{"movable", "rollcall.v1.Hello.movable"} {
		unsent[name] = "it needs a load balancer: the SDKs send it in every test"
	}
	for _, name := range []string{"changeNotices", "rollcall.v1.Hello.change_notices"} {
		unsent[name] = "its frames answer no call, and the page sends it in every test"
	}
	unsent["rollcall.v1.Ping.seq"] = "it is an acknowledgement, which the Go SDK sends in every test"
}
