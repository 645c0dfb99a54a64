package people_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"rollcall/gateway/auth"
	"rollcall/internal/limit"
	product "rollcall/node"
	"rollcall/test/clientinput"
	"rollcall/test/testkit"
)

// row is a request to the public listener, and the callers who may make it. In a request, ADA stands for another person,
// and SELF for the user of the personal callers.
type row struct{ request, body, allowed string }

// The sets of callers that several routes share. The application "foreign" is of another tenant: where it is allowed, it
// gets its own tenant's data, or the presence that the tenants' policies share.
const (
	signedIn    = "self user grantee "
	owners      = signedIn + "lamp switch "
	watchers    = "user grantee read write "
	bulkReaders = "user read admin foreign " // Graph takes Presence.ReadWrite.All only for one user
	readers     = "user read directory scim connector admin "
	anyToken    = owners + "nobody wall read write sources changes devices policy directory scim connector admin foreign "
	anybody     = anyToken + "anonymous leaver "
	setsOwn     = "user grantee switch "
	sessionBody = `{"sessionId":"s","availability":"Busy","activity":"InACall"}`
)

func rights() []row {
	rows := []row{
		{"GET /livez", "", anybody}, {"GET /readyz", "", anybody}, {"GET /v1/time", "", anybody},
		{"GET /v1/openapi.json", "", anybody}, {"GET /v1/frames.schema.json", "", anybody},
		{"GET /v1/company", "", anyToken + "anonymous"},
		{"GET /v1/stream", "", anybody}, // the token is in the first frame
		{"GET /v1/events?endpoint=e", "", watchers + "admin foreign"},
		{"GET /v1/events?group=*", "", "user read admin foreign"},
		{"POST /v1/ticket", "", watchers + "admin foreign"},
		{"POST /v1/watch", `{"url":"/trouter/none"}`, watchers + "admin foreign"},
		{"POST /trouter/none", `{}`, watchers + "admin foreign"},
		{"GET /v1/room?name=doc", "", "read write admin foreign"}, {"GET /v1/rooms", "", "read write admin foreign"},
		{"PUT /v1/groups/x", "{", "scim foreign"}, {"PATCH /v1/groups/x", "{", "scim foreign"}, {"DELETE /v1/groups/x", "", "scim foreign"},
		{"POST /v1/ids", `{"users":["ADA"]}`, anyToken},
		{"GET /v1/presence?times=true&user=SELF", "", owners + watchers + "wall admin foreign"},
		{"GET /v1/presence?times=true&user=ADA", "", watchers + "wall admin foreign"},
		{"GET /v1/presence?devices=true&user=SELF", "", "devices"}, {"POST /v1/presence?devices=true", `{"users":["ADA"]}`, "devices"},
		{"POST /v1/presence", `{"users":["SELF","ADA"]}`, watchers + "wall admin foreign"},
		{"POST /v1/publish", `{"user":"SELF","source":"note","note":"x"}`, setsOwn + "write admin"},
		{"POST /v1/publish", `{"user":"ADA","source":"location","key":"scheduled","locationType":"unspecified"}`, "write sources connector admin"},
		{"POST /v1/publish", `{"user":"SELF","source":"calendar","entries":[]}`, setsOwn + "sources connector"},
		{"GET /v1/changes", "", "changes foreign"}, {"POST /v1/changes", `{"users":["ADA"]}`, "changes"},
		{"GET /v1/explain?user=SELF&viewer=ADA", "", signedIn + "admin"}, {"GET /v1/explain?user=ADA", "", "admin"},
		{"DELETE /v1/users/TENANT%2F" + mri(99), "", "admin"},
		{"POST /v1/users/TENANT%2F" + mri(97) + "/withdraw?issuedBefore=2020-01-01T00:00:00Z", "", "write admin"},
		{"POST /v1/users/TENANT%2F" + mri(97) + "/revoke", "", "admin"},
		{"GET /admin/v1/tenants/TENANT/policy", "", "policy admin"}, {"PUT /admin/v1/tenants/TENANT/policy", "{", "policy admin"},
		{"GET /v1/me", "", owners + "nobody"},
		{"GET /v1/people/SELF", "", owners + "nobody wall foreign " + readers}, {"GET /v1/calendar-links", "", "connector foreign"},
		{"PUT /v1/connectors/c", `{"process":"p"}`, "connector foreign"},
		{"GET /scim/v2/Users", "", "scim foreign"}, {"DELETE /scim/v2/by-email/Groups/none", "", "scim foreign"},
		{"POST /v1.0/$batch", `{"requests":[{"id":"1","method":"GET","url":"users/GUID/presence"}]}`, anyToken},
		{"GET /v1.0/$metadata", "", anybody},
		{"GET /beta/me/presence", "", owners},
		{"GET /v1.0/users/GUID/presence", "", watchers + "admin foreign"},
		{"GET /v1.0/communications/presences/GUID", "", watchers + "admin foreign"},
		{"GET /v1.0/communications/presences?$filter=id in ('GUID')", "", bulkReaders + "grantee"},
		{"POST /v1.0/communications/getPresencesByUserId", `{"ids":["GUID"]}`, bulkReaders + "grantee"},
		{"GET /v1.0/me", "", owners + "nobody"}, {"GET /v1.0/me/people", "", "user"},
	}
	each := func(allowed, body, prefix string, requests ...string) {
		for _, request := range requests {
			method, path, _ := strings.Cut(request, " ")
			rows = append(rows, row{method + " " + prefix + path, body, allowed})
		}
	}
	each(signedIn, "", "/v1/me/", "GET blocks", "GET favourites", "GET settings", "GET working-hours", "GET leave", "GET plans", "GET keys", "GET calendar-links", "GET connectors")
	each("user grantee", "{}", "/v1/me/", "PUT blocks/"+mri(98), "DELETE blocks/"+mri(98), "PUT favourites/ADA", "DELETE favourites/ADA", "PUT settings", "PUT working-hours",
		"PUT plans/p", "DELETE plans/p", "POST keys", "DELETE keys/none", "POST calendar-links", "DELETE calendar-links/none")
	rows = append(rows, row{"GET /v1/me/profile", "", signedIn}, row{"PUT /v1/me/profile", "{}", "user grantee"})
	each(readers+"wall foreign", "", "/v1/", "GET people", "GET groups")
	each(readers+"wall foreign grantee", "", "/v1/", "GET people?user=ADA", "GET people/ADA", "GET people/ADA/photo", "GET groups/GROUP", "GET groups/GROUP/members")
	each(bulkReaders, `{"expirationDateTime":"`+time.Now().Add(time.Minute).Format(time.RFC3339)+`"}`, "/v1.0/subscriptions", "GET ", "POST ", "GET /GUID", "PATCH /GUID", "DELETE /GUID", "POST /GUID/reauthorize")
	each(readers+"foreign", "", "/v1.0/", "GET users", "GET users/GUID", "GET groups", "GET groups/GROUP")
	for _, part := range []string{"photo", "photo/$value", "photos/48x48", "photos/48x48/$value"} {
		each(owners+"nobody", "", "/v1.0/me/", "GET "+part)
		each(readers+"foreign", "", "/v1.0/users/GUID/", "GET "+part)
	}
	for _, part := range []string{"memberOf", "memberOf/group", "transitiveMemberOf", "transitiveMemberOf/group"} {
		each("user", "", "/v1.0/me/", "GET "+part)
		each(readers+"foreign", "", "/v1.0/users/GUID/", "GET "+part)
	}
	for _, part := range []string{"members", "transitiveMembers"} {
		each(readers+"foreign", "", "/v1.0/groups/GROUP/", "GET "+part, "GET "+part+"/user", "GET "+part+"/group")
	}
	for _, action := range []string{
		"setPresence", "clearPresence", "setUserPreferredPresence", "clearUserPreferredPresence", "setStatusMessage",
		"setManualLocation", "setAutomaticLocation", "clearAutomaticLocation", "clearLocation",
	} {
		each(setsOwn, sessionBody, "/v1.0/me/presence/", "POST "+action)
		each("write admin foreign", sessionBody, "/v1.0/users/"+guid(97)+"/presence/", "POST "+action)
	}
	return rows
}

// tenantRights has the routes that change every other answer.
var tenantRights = []row{{"POST /v1/tenant/resume", "", "admin foreign"}, {"POST /v1/tenant/suspend", "", "admin foreign"}, {"DELETE /v1/tenant", "", "admin foreign"}}

var placeholders = strings.NewReplacer(
	"SELF", home.String()+"/"+mri(2), "ADA", home.String()+"/"+mri(1), "GUID", guid(1), "GROUP", sales, "TENANT", home.String(),
)

// try sends the request of a row, and returns the status and the body. Of an event stream it returns only the status.
func (n *node) try(r row, token string) string {
	n.t.Helper()
	method, path, _ := strings.Cut(r.request, " ")
	path = regexp.MustCompile(`/(SELF|ADA)`).ReplaceAllStringFunc(path, func(part string) string { return "/" + url.PathEscape(placeholders.Replace(part[1:])) })
	req, err := http.NewRequestWithContext(n.t.Context(), method, n.url+strings.ReplaceAll(placeholders.Replace(path), " ", "%20"), strings.NewReader(placeholders.Replace(r.body)))
	testkit.Must(n.t, err)
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := web.Do(req)
	testkit.Must(n.t, err)
	defer func() { _ = res.Body.Close() }()
	var body []byte
	if !strings.HasPrefix(res.Header.Get("Content-Type"), "text/event-stream") {
		body, err = io.ReadAll(res.Body)
		testkit.Must(n.t, err)
	}
	return fmt.Sprintf("%d %s %s", res.StatusCode, res.Header.Get("ETag"), body)
}

func unlimited(c *product.Config) {
	c.Limits.Queries = limit.Rate{Count: 1e6, Per: time.Second, Burst: 1e6}
}

func (n *node) operatorKey(scope string) string {
	return field(n.post(n.admin+"/admin/v1/keys?tenant="+home.String()+"&name="+scope+"&scope="+scope, "", ""), "secret")
}

// callers returns a token or key for each kind of caller.
func (n *node) callers() map[string]string {
	all := map[string]string{
		"anonymous": "", "leaver": token(4), "nobody": token(2, claims{"scp": "openid"}), "self": token(2, claims{"scp": "Presence.Read"}), "user": token(2),
		"lamp":    field(n.post("/v1/me/keys", token(2), `{"name":"lamp","readOnly":true}`), "secret"),
		"switch":  field(n.post("/v1/me/keys", token(2), `{"name":"switch"}`), "secret"),
		"grantee": granted(2, claims{"groups": []string{sales}}), // Ada is not in that group
		"admin":   n.operatorKey("policy,read,write"),
		"foreign": sign(claims{"iss": guidIssuer, "tid": other.String(), "idtyp": "app", "roles": (^auth.Scope(0)).Names()}),
	}
	for _, scope := range []string{"read", "wall", "write", "sources", "changes", "devices", "policy", "directory", "scim", "connector"} {
		all[scope] = n.operatorKey(scope)
	}
	return all
}

// refusal matches the answers that deny a right. Like Graph, a node answers 400 to an application that asks for "me".
var refusal = regexp.MustCompile(`^40[13]|^400.*/me requires a user`)

func TestEveryCallerHasExactlyTheRightsOfTheTable(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n := start(t, unlimited).fill()
	callers := n.callers()
	for _, r := range slices.Concat(rights(), tenantRights) {
		var got []string
		for _, name := range slices.Backward(slices.Sorted(maps.Keys(callers))) { // admin is last, since it may end the others' rights
			if !refusal.MatchString(n.try(r, callers[name])) {
				got = append(got, name)
			}
		}
		if slices.Contains(tenantRights, r) {
			n.try(tenantRights[0], callers["admin"])
		}
		slices.Sort(got)
		if want := slices.Compact(slices.Sorted(strings.FieldsSeq(r.allowed))); !slices.Equal(got, want) {
			t.Errorf("%s %s:\n got %s\nwant %s", r.request, r.body, got, want)
		}
	}
}

// ownTests matches the routes whose rights other tests have: those of the admin listener, which cmd/serve lists, the
// agent's downloads, and those of the page and of development mode, which take no token.
var ownTests = regexp.MustCompile(`^([A-Z]+ )?(/admin/v1/[^t]|/admin/v1/to|/admin/v1/tenants$|/debug/|/metrics$|/assets/$|/\{\$\}$|/$|/session/|/agent/|/dev/)`)

func TestEveryRouteHasARowOfRights(t *testing.T) {
	testkit.Slow(t)
	testkit.NoRace(t)
	s, err := clientinput.Read("../../")
	testkit.Must(t, err)
	covered := func(matches func(method, path string) bool) bool {
		return slices.ContainsFunc(slices.Concat(rights(), tenantRights), func(r row) bool {
			method, target, _ := strings.Cut(r.request, " ")
			path, _, _ := strings.Cut(target, "?")
			return matches(method, path)
		})
	}
	for pattern, where := range s.Routes {
		mux := http.NewServeMux()
		mux.Handle(pattern, http.NotFoundHandler())
		if !ownTests.MatchString(pattern) && !covered(func(method, path string) bool {
			_, matched := mux.Handler(httptest.NewRequest(method, path, nil))
			return matched != ""
		}) {
			t.Errorf("the route %s (%s) has no row in rights", pattern, where)
		}
	}
	for name, where := range s.Graph {
		pattern := regexp.MustCompile(`(?i)/` + regexp.MustCompile(`\\\{\w+\\\}`).ReplaceAllString(regexp.QuoteMeta(name), `[^/]+`) + `$`)
		if !covered(func(_, path string) bool { return pattern.MatchString(path) }) {
			t.Errorf("Graph's %s (%s) has no row in rights", name, where)
		}
	}
}
