package graph_test

import (
	"encoding/json"
	"encoding/xml"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"rollcall/gateway/graph"
)

func TestSelect(t *testing.T) {
	w := start(t)
	alice := w.user("alice")
	done(t, alice.post("/v1.0/me/presence/setPresence", busy), http.StatusOK)
	for query, want := range map[string]string{
		"?$select=availability":             `{"@odata.context":"*","availability":"Busy"}`,
		"?$select=Activity,%20availability": `{"@odata.context":"*","activity":"InACall","availability":"Busy"}`,
		"?select=statusMessage,id":          `{"@odata.context":"*","id":"` + alice.user + `","statusMessage":null}`,
	} {
		p := decoded[map[string]any](t, alice.get("/v1.0/me/presence"+query))
		p["@odata.context"] = "*"
		if got, err := json.Marshal(p); err != nil || string(got) != want {
			t.Errorf("%s: %s, want %s (%v)", query, got, want, err)
		}
	}
	for _, query := range []string{"", "?$select=", "?$select=*", "?$select=id,*"} {
		if p := decoded[map[string]any](t, alice.get("/v1.0/me/presence"+query)); len(p) != 8 {
			t.Errorf("%q gives %v", query, slices.Collect(maps.Keys(p)))
		}
	}
	refused(t, alice.get("/v1.0/me/presence?$select=avalability"), http.StatusBadRequest, "BadRequest", `"avalability", but activity, availability`)
	r := alice.post("/v1.0/communications/getPresencesByUserId?$select=activity", `{"ids":["`+alice.user+`"]}`)
	if !strings.HasSuffix(string(r.body), `"value":[{"activity":"InACall"}]}`) {
		t.Errorf("of many: %s", r.body)
	}
}

func TestPresencesByFilter(t *testing.T) {
	w := start(t)
	alice, bob := w.user("alice"), person(t, "bob").ID
	done(t, alice.post("/v1.0/me/presence/setPresence", busy), http.StatusOK)
	read := func(filter string) reply {
		return alice.get("/v1.0/communications/presences?$filter=" + url.QueryEscape(filter))
	}
	for filter, want := range map[string][]string{
		"id in ('" + alice.user + "','" + bob + "')":          {alice.user, bob},
		"ID IN (" + bob + ", \"" + alice.user + "\")":         {bob, alice.user},
		"id eq '" + alice.user + "'":                          {alice.user},
		"id eq " + bob + "  or id in ('" + alice.user + "') ": {bob, alice.user},
	} {
		r := read(filter)
		var ids []string
		for _, p := range decoded[struct{ Value []graphPresence }](t, r).Value {
			ids = append(ids, p.ID)
			if (p.pair() == "Busy/InACall") != (p.ID == alice.user) {
				t.Errorf("%s: %s is %s", filter, p.ID, p.pair())
			}
		}
		if !slices.Equal(ids, want) {
			t.Errorf("%s: %d %s", filter, r.status, r.body)
		}
	}
	for _, filter := range []string{"", "id", "availability eq 'Busy'", "id in ('a'", "id eq 'a' and id eq 'b'", "not (id eq 'a')"} {
		refused(t, read(filter), http.StatusBadRequest, "BadRequest", "$filter: want the ids")
	}
	refused(t, read("id in ()"), http.StatusBadRequest, "BadRequest", "ids")
	reader := alice.with("Presence.Read")
	refused(t, reader.get("/v1.0/communications/presences"), http.StatusForbidden, "Forbidden", "Presence.Read.All")
}

// The metadata describes the served API and needs no token.
func TestMetadata(t *testing.T) {
	w := start(t)
	r := w.serve(httptest.NewRequestWithContext(t.Context(), "GET", base+"/v1.0/$metadata", nil))
	if r.status != http.StatusOK || r.header.Get("Content-Type") != "application/xml" {
		t.Fatalf("%d %s", r.status, r.header)
	}
	var doc struct {
		Schema struct {
			Types []struct {
				Name       string `xml:",attr"`
				Properties []struct {
					Name string `xml:",attr"`
				} `xml:"Property"`
			} `xml:"EntityType"`
			Actions []struct {
				Name string `xml:",attr"`
			} `xml:"Action"`
		} `xml:"DataServices>Schema"`
	}
	if err := xml.Unmarshal(r.body, &doc); err != nil {
		t.Fatal(err)
	}
	var actions, want, properties []string
	for _, a := range doc.Schema.Actions {
		actions = append(actions, strings.ToLower(a.Name))
	}
	for _, route := range graph.Routes() {
		if strings.HasPrefix(route, "POST ") && strings.Contains(route, "/") {
			want = append(want, route[strings.LastIndexByte(route, '/')+1:])
		}
	}
	slices.Sort(actions)
	slices.Sort(want)
	if want = slices.Compact(want); !slices.Equal(actions, want) {
		t.Errorf("actions %v, served are %v", actions, want)
	}
	for _, p := range doc.Schema.Types[0].Properties {
		properties = append(properties, p.Name)
	}
	served := slices.Collect(maps.Keys(decoded[map[string]any](t, w.user("alice").get("/v1.0/me/presence"))))
	served = slices.DeleteFunc(served, func(name string) bool { return name[0] == '@' })
	slices.Sort(properties)
	slices.Sort(served)
	if !slices.Equal(properties, served) {
		t.Errorf("properties %v, served are %v", properties, served)
	}
}
