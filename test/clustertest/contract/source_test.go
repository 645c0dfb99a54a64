package contract

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rollcall/gateway/auth"
	"rollcall/gateway/explain"
	"rollcall/node/admin"
	"rollcall/presence"
	"rollcall/test/clientinput"
	"rollcall/test/testkit"
)

const root = "../../../"

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	testkit.Must(t, err)
	return string(text)
}

func readDescription(t *testing.T) *description {
	t.Helper()
	return parseDescription(t, []byte(readFile(t, root+"gateway/apispec/openapi.json")))
}

// readSource returns the text of the Go files that match the patterns, without tests.
func readSource(t *testing.T, patterns ...string) string {
	t.Helper()
	var all strings.Builder
	for _, pattern := range patterns {
		files, _ := filepath.Glob(root + pattern)
		if len(files) == 0 {
			t.Fatal("no file matches", pattern)
		}
		for _, name := range files {
			if !strings.HasSuffix(name, "_test.go") {
				all.WriteString(readFile(t, name))
			}
		}
	}
	return all.String()
}

// submatches returns the first group of each match, sorted and without duplicates.
func submatches(pattern, text string) (list []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		list = append(list, m[1])
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func expectEqual(t *testing.T, what string, described, actual []string) {
	t.Helper()
	slices.Sort(actual)
	if !slices.Equal(described, actual) {
		t.Errorf("%s: gateway/apispec/src has\n%q, want\n%q", what, described, actual)
	}
}

// foreignRoutes are the pages and those that only they use, Microsoft Graph's API and Go's profiler.
var foreignRoutes = regexp.MustCompile(`^/$|^GET /\{\$\}$|^GET /assets/$|/session/|/agent/|/dev/company$|^/v1\.0/|^/beta/|^/scim/|^/debug/pprof/`)

func TestEveryRouteAndFrameIsDescribed(t *testing.T) {
	testkit.Slow(t)
	testkit.NoRace(t)
	d := readDescription(t)
	s, err := clientinput.Read(root)
	testkit.Must(t, err)
	for pattern, where := range s.Routes {
		mux := http.NewServeMux()
		mux.Handle(pattern, http.NotFoundHandler())
		if !foreignRoutes.MatchString(pattern) && !slices.ContainsFunc(keys(d.operations()), func(operation string) bool {
			method, path, _ := strings.Cut(operation, " ")
			_, matched := mux.Handler(httptest.NewRequest(method, path, nil))
			return matched != ""
		}) {
			t.Errorf("the route %s (%s) is not described in gateway/apispec/src", pattern, where)
		}
	}
	expectEqual(t, "frames of clients", keys(d.get(schemas.at("ClientFrame", "discriminator", "mapping"))), keys(s.Frames))
	expectEqual(t, "sources", texts(d.get(schemas.at("SourceKind"))["enum"]), keys(s.Sources))
}

func TestEveryQueryParameterIsDescribed(t *testing.T) {
	testkit.NoRace(t)
	c := newClient(t, t.TempDir())
	source := readSource(t, "node/admin/api.go", "node/admin/backups.go", "node/admin/directory.go", "node/admin/connectors.go", "gateway/native/ignored.go")
	for pattern, operation := range c.api.operations() {
		declared := strings.Join(submatches(`"`+regexp.QuoteMeta(pattern)+`"(.*)`, source), " ")
		read := submatches(`"(\w+)\.*"`, declared)
		switch {
		case pattern == "GET /dev/token":
			read = submatches(`Form\.Get\("(\w+)"`, readSource(t, "gateway/auth/devissuer/serve.go"))
		case pattern == "GET /v1/explain":
			read = submatches(`"(\w+)\.*"`, submatches(`front\.IgnoredParts\((.*?)\)`, readSource(t, "node/admin/explain.go"))[0])
		case strings.Contains(declared, "withQuery"), strings.Contains(pattern, "/admin/v1/directory/"): // its refusal lists the parameters
			refusal := c.call(400, "operator", pattern+"?unknown=1", "")["error"].(object)["message"].(string)
			_, list, _ := strings.Cut(refusal, "want ")
			read = strings.Split(list, ", ")
		}
		read = slices.DeleteFunc(read, func(name string) bool { return name == "ticket" }) // a security scheme
		expectEqual(t, "parameters of "+pattern, keys(c.api.parameters(operation, "query")), read)
	}
}

// TestEveryNativeFieldIsDescribed reads the source, because most of these types are not exported.
func TestEveryNativeFieldIsDescribed(t *testing.T) {
	testkit.NoRace(t)
	described := map[string]bool{}
	d := readDescription(t)
	for _, schema := range d.clientSchemas() {
		for name := range d.get(schema.at("properties")) {
			described[name] = true
		}
	}
	for _, name := range submatches(`json:"(\w+)`, readSource(t, "gateway/native/*.go", "gateway/front/*.go", "node/admin/policy.go", "messages/item.go", "messages/connector.go")) {
		if !described[name] {
			t.Errorf("the field %s is not described in gateway/apispec/src", name)
		}
	}
}

// TestReceivedValuesAreExtensible guards generated clients, which reject a whole message for one unknown value.
func TestReceivedValuesAreExtensible(t *testing.T) {
	testkit.NoRace(t)
	d := readDescription(t)
	received := []place{schemas.at("ServerFrame")}
	for _, operation := range d.operations() {
		received = append(received, operation.at("responses"))
	}
	for _, p := range d.reachable(received) {
		walk(d.get(p), func(o object) {
			if values := texts(o["enum"]); len(values) > 1 && o["x-extensible-enum"] == nil { // a frame's type has one value
				t.Errorf("%s has the closed enum %q: use x-extensible-enum", p, values)
			}
		})
	}
}

func TestDescribedServerURLsMatchTheListeners(t *testing.T) {
	testkit.NoRace(t)
	d := readDescription(t)
	first := func(p place) string { return d.get(p.at("servers", "0"))["url"].(string) }
	for _, base := range []string{"https://presence.example.com/", "https://example.com/presence/"} {
		document, err := url.Parse(base + "v1/openapi.json")
		testkit.Must(t, err)
		if server, err := document.Parse(first("")); err != nil || server.String() != base {
			t.Errorf("the server of %s is %s (%v), want %s", document, server, err, base)
		}
	}
	for pattern, operation := range d.operations() {
		if o := d.get(operation); slices.Contains(texts(o["tags"]), "admin") != (o["servers"] != nil) {
			t.Errorf("%s has the tags %v and the servers %v: exactly the admin operations need their own", pattern, o["tags"], o["servers"])
		}
	}
}

// clientSchemas returns the schemas that frames and the routes of the public listener use.
func (d *description) clientSchemas() []place {
	next := []place{schemas.at("ClientFrame"), schemas.at("ServerFrame")}
	for _, operation := range d.operations() {
		if !slices.Contains(texts(d.get(operation)["tags"]), "admin") {
			next = append(next, operation)
		}
	}
	return slices.DeleteFunc(d.reachable(next), func(p place) bool { return !strings.HasPrefix(string(p), string(schemas)) })
}

// reachable returns the given places and all that they refer to.
func (d *description) reachable(next []place) []place {
	for i := 0; i < len(next); i++ {
		walk(d.get(next[i]), func(o object) {
			if ref, ok := o["$ref"].(string); ok && !slices.Contains(next, place(ref[1:])) {
				next = append(next, place(ref[1:]))
			}
		})
	}
	return next
}

// TestReportsHaveTheFieldsOfTheirTypes also covers fields that are rarely sent.
func TestReportsHaveTheFieldsOfTheirTypes(t *testing.T) {
	testkit.NoRace(t)
	d := readDescription(t)
	for _, report := range []any{
		admin.CheckLine{}, admin.ClusterReport{}, admin.ConnectionsReport{}, admin.DeliveryReport{}, admin.DevicesReport{},
		admin.DiagnosisReport{}, admin.DigestReport{}, admin.DrainStatus{}, admin.EraseReport{}, admin.ForgetReport{},
		admin.ReloadReport{}, admin.RevocationsReport{}, admin.RevokeReport{}, admin.TopReport{},
		admin.PurgeReport{}, admin.KeysReport{}, admin.KeyChangeReport{}, admin.DirectoryReport{}, admin.PreviewReport{}, admin.GroupsReport{}, admin.TenantsReport{}, admin.PersonReport{}, admin.ImportReport{},
		admin.EditReport{},
	} {
		compareType(t, d, schemas.at(reflect.TypeOf(report).Name()), reflect.TypeOf(report))
	}
	compareType(t, d, schemas.at("Explanation"), reflect.TypeFor[explain.Report]())
	compareType(t, d, schemas.at("TokenExplanation"), reflect.TypeFor[auth.Explanation]())
}

func compareType(t *testing.T, d *description, schema place, of reflect.Type) {
	t.Helper()
	schema = d.follow(schema)
	switch of.Kind() {
	case reflect.Pointer:
		compareType(t, d, schema, of.Elem())
	case reflect.Slice:
		compareType(t, d, schema.at("items"), of.Elem())
	case reflect.Map:
		compareType(t, d, schema.at("additionalProperties"), of.Elem())
	}
	if of.Kind() != reflect.Struct || of.PkgPath() == "time" {
		return
	}
	var always, sometimes []string
	for _, f := range reflect.VisibleFields(of) {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case name == "" || name == "-":
			continue
		case strings.Contains(options, "omit"):
			sometimes = append(sometimes, name)
		default:
			always = append(always, name)
		}
		compareType(t, d, schema.at("properties", name), f.Type)
	}
	if schema == schemas.at("Presence") {
		sometimes = append(sometimes, "unknown", "since", "freeAt", "locationUntil", "timeZone", "chosen", "devices") // a read adds them
	}
	required, optional := d.fields(schema)
	expectEqual(t, "required fields of "+of.String(), required, always)
	expectEqual(t, "optional fields of "+of.String(), optional, sometimes)
}

func TestEveryValueIsDescribed(t *testing.T) {
	testkit.NoRace(t)
	d := readDescription(t)
	values := func(name string) []string { return texts(d.get(schemas.at(name))["enum"]) }
	expectEqual(t, "availability", values("Availability"), namesFrom[presence.Availability](0))
	expectEqual(t, "activity", values("Activity"), namesFrom[presence.Activity](0))
	expectEqual(t, "device", values("Device"), namesFrom[presence.Device](0))
	expectEqual(t, "location type", values("LocationType"), namesFrom[presence.LocationType](0))
	expectEqual(t, "location source", values("LocationSource"), namesFrom[presence.Source](1))
	expectEqual(t, "error codes", values("ErrorCode"), submatches(`"(\w+)": +http\.Status`, readSource(t, "gateway/front/errors.go")))
}

// namesFrom returns the names of an enumeration, from a value on.
func namesFrom[T interface {
	~uint8
	String() string
}](first T) (names []string) {
	for v := first; regexp.MustCompile(`^[A-Za-z]+$`).MatchString(v.String()); v++ {
		names = append(names, v.String())
	}
	return names
}
