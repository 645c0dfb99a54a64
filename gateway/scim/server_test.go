package scim

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"rollcall/directory"
	"rollcall/directory/directorytest"
	"rollcall/gateway/auth"
	"rollcall/presence"
	"rollcall/test/testkit"
)

var home, foreign, disabled = presence.TenantID{1}, presence.TenantID{2}, presence.TenantID{3}

const adaGUID = "0a21f0f2-8d2a-4f8e-bf98-7363c4aed4ef"

type sender struct {
	testing.TB
	handler http.Handler
	memory  directorytest.Memory
	token   string
}

func newSender(t testing.TB) *sender {
	m := directorytest.Memory{home: directory.New(home, true), foreign: directory.New(foreign, true), disabled: directory.New(disabled, false)}
	s := newSenderTo(t, m)
	s.memory = m
	return s
}

func newSenderTo(t testing.TB, store directory.Store) *sender {
	callers := map[string]*auth.Identity{
		"home": {Tenant: home, Scopes: auth.DirectoryWrite}, "foreign": {Tenant: foreign, Scopes: auth.DirectoryWrite},
		"disabled": {Tenant: disabled, Scopes: auth.DirectoryWrite}, "reader": {Tenant: home, Scopes: auth.DirectoryRead},
	}
	return &sender{TB: t, token: "home", handler: New(Config{
		Base: "https://presence.example", Directory: store, Naming: func(presence.TenantID) directory.Naming { return directory.Naming{Names: true} },
		Authenticate: func(r *http.Request) (*auth.Identity, error) {
			token, err := auth.Bearer(r)
			return callers[token], err
		},
	})}
}

func (s *sender) send(method, path, body string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, Prefix+path, strings.NewReader(body)), httptest.NewRecorder()
	if s.token != "" {
		r.Header.Set("Authorization", "Bearer "+s.token)
	}
	s.handler.ServeHTTP(w, r)
	return w
}

func (s *sender) expect(status int, method, path, body string) (answer object) {
	s.Helper()
	w := s.send(method, path, body)
	if w.Code != status {
		s.Fatalf("%s %s %.300s: got %d %.300s, want %d", method, path, body, w.Code, w.Body, status)
	}
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil && status != http.StatusNoContent {
		s.Fatal(err)
	}
	return answer
}

// create returns the path of the new resource.
func (s *sender) create(kind, body string) string {
	s.Helper()
	return "/" + kind + "/" + s.expect(http.StatusCreated, "POST", "/"+kind, body).text("id")
}

func (s *sender) newUser(name string) (id string) {
	s.Helper()
	return strings.TrimPrefix(s.create("Users", fmt.Sprintf(`{"userName":%q,"externalId":%[1]q}`, name)), "/Users/")
}

func patch(operations ...string) string {
	return `{"schemas":["urn:ietf:params:scim:api:messages:2.0:PatchOp"],"Operations":[` + strings.Join(operations, ",") + `]}`
}

func (s *sender) find(kind, filter string) []any {
	s.Helper()
	return s.expect(http.StatusOK, "GET", "/"+kind+"?filter="+url.QueryEscape(filter), "").get("Resources").([]any)
}

func (s *sender) person(claim string) directory.Person {
	u, _ := s.memory[home].Named(claim)
	if claim == adaGUID {
		u.MRI = "8:orgid:" + claim
	}
	p, _ := s.memory[home].Person(u)
	return p
}

func (s *sender) memberNames(group string) string {
	var names []string
	for _, m := range s.expect(http.StatusOK, "GET", group, "").get("members").([]any) {
		names = append(names, m.(map[string]any)["display"].(string))
	}
	return strings.Join(names, " ")
}

const entraUser = `{"externalId":"` + adaGUID + `","userName":"Ada.L@example.com","active":true,"displayName":"Ada Löve","title":"Engineer",
	"emails":[{"primary":false,"type":"other","value":"ada@home.example"},{"primary":true,"type":"work","value":"Ada@example.com"}],
	"name":{"formatted":"Ada Löve","familyName":"Löve","givenName":"Ada"},"roles":[],"preferredLanguage":"de-DE",
	"phoneNumbers":[{"type":"mobile","value":"+49 170 1"},{"type":"work","value":"+49 30 2"}],"timezone":"W. Europe Standard Time",
	"urn:example:custom:2.0:User":{"badge":7},
	"urn:ietf:params:scim:schemas:extension:enterprise:2.0:User":{"department":"R&D","employeeNumber":"42"}}`

func TestUserIsStoredAndReturnedAsSent(t *testing.T) {
	s := newSender(t)
	w := s.send("POST", "/Users?aadOptscim062020", strings.Replace(entraUser, "{", `{"password":"hunter2","meta":{"resourceType":"User"},`, 1))
	p := s.person(adaGUID)
	if w.Code != http.StatusCreated || w.Header().Get("Location") != "https://presence.example/scim/v2/Users/"+p.SourceID {
		t.Fatal(w.Code, w.Header(), w.Body)
	}
	got := []string{p.DisplayName, p.GivenName, p.Mail, p.Addresses[0], p.Phone, p.Title, p.Department, p.TimeZone}
	if want := []string{"Ada Löve", "Ada", "Ada@example.com", "ada@home.example", "+49 30 2", "Engineer", "R&D", "Europe/Berlin"}; !slices.Equal(got, want) {
		t.Errorf("the directory has %q, want %q", got, want)
	}
	var sent object
	_ = json.Unmarshal([]byte(entraUser), &sent)
	read := s.expect(http.StatusOK, "GET", "/Users/"+p.SourceID, "")
	if len(read.get("schemas").([]any)) != 3 {
		t.Errorf("schemas: %v, want the core schema and two extensions", read.get("schemas"))
	}
	for _, name := range []string{"id", "meta", "schemas"} {
		read.set(name, nil)
	}
	if !reflect.DeepEqual(read, sent) {
		t.Errorf("read %v\nsent %v", read, sent)
	}
	if len(p.Extra) > 250 {
		t.Errorf("the stored resource takes %d bytes of every node's memory, want at most 250", len(p.Extra))
	}
}

// The bytes were written by pack. A change of the dictionary would make stored resources unreadable.
func TestStoredResourceStaysReadable(t *testing.T) {
	p := directory.Person{UserName: "ada", Title: "Engineer", Extra: "\xaa\xc6\x1b\xc10\x83\xe0\x1aP\f\x04\x99W\xcb\x05\b\x00\x00\xff\xff"}
	if got := userResource(&p, nil); got.text("title") != "Engineer" || got.text("preferredLanguage") != "en-US" {
		t.Errorf("got %v", got)
	}
}

func TestFilters(t *testing.T) {
	s := newSender(t)
	s.create("Users", entraUser)
	s.newUser(`CORP\o"brien (ü)`)
	for filter, want := range map[string]int{
		`userName eq "ada.l@EXAMPLE.com"`: 1, `userName eq "nobody"`: 0, `USERNAME EQ "Ada.L@example.com"`: 1,
		`externalId eq "` + adaGUID + `"`: 1, `userName eq "CORP\\o\"brien (ü)"`: 1,
		`emails[type eq "work"].value eq "ada@example.com"`: 1, `emails[type eq "work"].value eq "ada@home.example"`: 0,
		`emails.value eq "ada@home.example"`: 1, `displayName eq "Ada Löve"`: 1, `userName eq "Ada.L@example.com" and active eq false`: 0,
		`title pr or userName sw "corp"`: 2, `not (title pr)`: 1, `title ne "Engineer"`: 1, `name.familyName co "öv"`: 1,
		enterpriseSchema + `:department eq "r&d"`: 1, userSchema + `:userName ew ".com"`: 1, ``: 2,
	} {
		if got := len(s.find("Users", filter)); got != want {
			t.Errorf("%s: %d users, want %d", filter, got, want)
		}
	}
}

func TestPatchDialects(t *testing.T) {
	const enterprise = enterpriseSchema
	for operation, filter := range map[string]string{ // the filter must be false before and true afterwards
		`{"op":"Replace","path":"active","value":"False"}`:                                        `active eq false`,
		`{"op":"replace","value":{"active":false}}`:                                               `active eq false`,
		`{"op":"Replace","path":"emails[type eq \"work\"].value","value":"new@example.com"}`:      `emails[type eq "work" and value eq "new@example.com"]`,
		`{"op":"Add","path":"phoneNumbers[type eq \"fax\"].value","value":"3"}`:                   `phoneNumbers[type eq "fax" and value eq "3"] and phoneNumbers[type eq "work"]`,
		`{"op":"Replace","path":"addresses[type eq \"work\"].formatted","value":"2.14"}`:          `addresses[type eq "work" and formatted eq "2.14"]`,
		`{"op":"Remove","path":"emails[type eq \"other\"].value"}`:                                `not (emails[type eq "other"]) and emails pr`,
		`{"op":"remove","path":"emails","value":[{"value":"ada@home.example"}]}`:                  `not (emails[type eq "other"]) and emails pr`,
		`{"op":"add","path":"emails","value":[{"value":"third@example.com"}]}`:                    `emails eq "third@example.com" and emails eq "ada@example.com"`,
		`{"op":"Add","path":"manager","value":"boss"}`:                                            enterprise + `:manager.value eq "boss"`,
		`{"op":"Add","path":"manager","value":[{"value":"boss"}]}`:                                enterprise + `:manager.value eq "boss"`,
		`{"op":"Add","path":"` + enterprise + `:manager","value":"boss"}`:                         `manager eq "boss"`,
		`{"op":"Replace","path":"` + enterprise + `:employeeNumber","value":"7"}`:                 `employeeNumber eq "7" and department pr`,
		`{"op":"replace","value":{"` + enterprise + `":{"department":"Sales"}}}`:                  `department eq "Sales" and employeeNumber pr`,
		`{"op":"replace","value":{"name.givenName":"Augusta","` + enterprise + `:division":"x"}}`: `name.givenName eq "Augusta" and name.familyName pr and division pr`,
		`{"op":"Replace","path":"Name.FamilyName","value":"King"}`:                                `name.familyName eq "King"`,
		`{"op":"Remove","path":"title"}`:                                                          `not (title pr)`,
		`{"op":"Add","path":"unheardOf","value":"x"}`:                                             `unheardOf eq "x"`,
	} {
		s := newSender(t)
		user := s.create("Users", entraUser)
		before := len(s.find("Users", filter))
		answer := s.expect(http.StatusOK, "PATCH", user, patch(operation))
		if before != 0 || len(s.find("Users", filter)) != 1 || s.person(adaGUID).Inactive != (filter == `active eq false`) {
			t.Errorf("%s: want %s to become true, got %v", operation, filter, answer)
		}
	}
}

func TestCorrectedExternalIDKeepsTheIDAndTheGroups(t *testing.T) {
	s := newSender(t)
	id := s.newUser("ada")
	group := s.create("Groups", `{"displayName":"Sales","members":[{"value":"`+id+`"}]}`)
	s.expect(http.StatusOK, "PATCH", "/Users/"+id, patch(`{"op":"Replace","path":"externalId","value":"`+adaGUID+`"}`))
	s.expect(http.StatusOK, "PUT", "/Users/"+id, `{"userName":"ada"}`)
	if s.person(adaGUID).SourceID != id || s.person("ada").SourceID != "" || s.memberNames(group) != "ada" {
		t.Errorf("got %+v and the members %q", s.person(adaGUID), s.memberNames(group))
	}
	if other := s.create("Users", `{"userName":"other","externalId":"ada"}`); other == "/Users/"+id {
		t.Error("the id was given out twice")
	}
}

func TestDeletedUserStaysSignedOutUntilCreatedAgain(t *testing.T) {
	s := newSender(t)
	user := s.create("Users", entraUser)
	s.expect(http.StatusNoContent, "DELETE", user, "")
	s.expect(http.StatusNotFound, "GET", user, "")
	if p := s.person(adaGUID); !p.Inactive || p.DisplayName+p.Mail+p.Extra != "" || len(s.find("Users", "")) != 0 {
		t.Errorf("got %+v, want an inactive entry without content that SCIM does not list", p)
	}
	if s.create("Users", entraUser); s.person(adaGUID).Inactive {
		t.Error("the person is still signed out")
	}
}

func TestOnlyAnExplicitValueEndsADeactivation(t *testing.T) {
	s := newSender(t)
	user := s.create("Users", `{"userName":"ada","active":false}`)
	for _, r := range [][2]string{
		{"PUT", `{"userName":"ada"}`}, {"PUT", `{"userName":"ada","active":null}`}, {"PATCH", patch(`{"op":"remove","path":"active"}`)},
		{"PUT", `{"userName":"renamed"}`},
	} {
		if answer := s.expect(http.StatusOK, r[0], user, r[1]); answer.get("active") != false || !s.person("ada").Inactive {
			t.Errorf("%s: got %v and %+v", r, answer, s.person("ada"))
		}
	}
	s.expect(http.StatusNoContent, "DELETE", user, "")
	if user = s.create("Users", `{"userName":"renamed"}`); !s.person("renamed").Inactive {
		t.Error("creating the person again without active has ended the deactivation")
	}
	if s.expect(http.StatusOK, "PUT", user, `{"userName":"renamed","active":true}`); s.person("renamed").Inactive {
		t.Error("the person is still signed out")
	}
}

func TestAddressChoosesTheAttributeThatIdentifiesUsers(t *testing.T) {
	s := newSender(t)
	s.expect(http.StatusCreated, "POST", "/by-username/Users/", `{"userName":"bob","externalId":"00u1"}`)
	s.expect(http.StatusCreated, "POST", "/by-email/Users", entraUser)
	if s.person("bob").UserName != "bob" || s.person("Ada@example.com").GivenName != "Ada" {
		t.Error("the people are not stored under their user name and address")
	}
}

func TestInlinePhotoIsStored(t *testing.T) {
	s := newSender(t)
	user := s.create("Users", `{"userName":"a","photos":[{"value":"data:image/svg+xml;base64,PHN2Zy8+"},{"value":"data:image/gif;base64,R0lGODlhAA=="}]}`)
	if s.person("a").Photo == "" || s.expect(http.StatusOK, "GET", user, "").get("photos") != nil {
		t.Error("want a photo in the directory and none in the resource")
	}
}

func TestMemberDialects(t *testing.T) {
	for operation, want := range map[string]string{
		`{"op":"Add","path":"members","value":[{"$ref":null,"value":"C"},{"value":"A"}]}`:                   "a b c",
		`{"op":"Remove","path":"members","value":[{"value":"A"},{"value":"gone"}]}`:                         "b",
		`{"op":"remove","path":"members[value eq \"B\"]"}`:                                                  "a",
		`{"op":"remove","path":"members"}`:                                                                  "",
		`{"op":"remove","path":"members","value":[]}`:                                                       "a b",
		`{"op":"replace","path":"members","value":[{"value":"C"}]}`:                                         "c",
		`{"op":"replace","value":{"schemas":["x"],"id":"x","displayName":"New"}}`:                           "a b",
		`{"op":"add","value":{"members":[{"value":"C"}]}},{"op":"remove","path":"members[value eq \"C\"]"}`: "a b",
		`{"op":"remove","path":"members"},{"op":"add","path":"members","value":[{"value":"B"}]}`:            "b",
	} {
		s := newSender(t)
		ids := strings.NewReplacer(`"A`, `"`+s.newUser("a"), `"B`, `"`+s.newUser("b"), `"C`, `"`+s.newUser("c"))
		group := s.create("Groups", ids.Replace(`{"displayName":"sales","members":[{"value":"A"},{"value":"B"}]}`))
		s.expect(http.StatusNoContent, "PATCH", group, ids.Replace(strings.ReplaceAll(patch(operation), `"Add"`, `"aDD"`)))
		if got := s.memberNames(group); got != want {
			t.Errorf("%s: members %q, want %q", operation, got, want)
		}
	}
}

func TestGroupLifeCycle(t *testing.T) {
	s := newSender(t)
	a, b := s.newUser("a"), s.newUser("b")
	group := s.create("Groups", `{"displayName":"Sales","externalId":"`+adaGUID+`"}`)
	if group != "/Groups/"+adaGUID || s.memberNames(group) != "" {
		t.Errorf("got %s, want the provider's GUID and an empty list of members", group)
	}
	s.expect(http.StatusConflict, "POST", "/Groups", `{"displayName":"sales"}`)
	s.expect(http.StatusOK, "PUT", group, `{"displayName":"Vertrieb","members":[{"value":"`+a+`"},{"value":"`+adaGUID+`","type":"Group"}]}`)
	s.expect(http.StatusOK, "PUT", group, `{"displayName":"Vertrieb"}`)
	for filter, want := range map[string]int{
		`displayName eq "Sales"`: 0, `displayName eq "vertrieb"`: 1,
		`id eq "` + adaGUID + `" and members eq "` + a + `"`: 1, `members[value eq "` + a + `"]`: 1, `members[value eq "` + b + `"]`: 0,
	} {
		if got := len(s.find("Groups", filter)); got != want {
			t.Errorf("%s: %d groups, want %d", filter, got, want)
		}
	}
	if got := s.expect(http.StatusOK, "GET", group+"?excludedAttributes=members", ""); got.get("members") != nil || got.text("displayName") == "" {
		t.Errorf("without members: %v", got)
	}
	s.expect(http.StatusNoContent, "DELETE", "/Users/"+a, "")
	if s.memberNames(group) != "" {
		t.Error("a deleted user is still a member")
	}
	s.expect(http.StatusNoContent, "DELETE", group, "")
	s.expect(http.StatusNotFound, "GET", group, "")
}

func TestPagesListInactiveUsersOnceEach(t *testing.T) {
	s := newSender(t)
	for i := range 5 {
		s.create("Users", fmt.Sprintf(`{"userName":"u%d","active":%t}`, i, i%2 == 0))
	}
	var names []string
	for start := 1; start < 8; start += 2 {
		page := s.expect(http.StatusOK, "GET", fmt.Sprintf("/Users?startIndex=%d&count=2&attributes=userName", start), "")
		for _, v := range page.get("Resources").([]any) {
			user, _ := asObject(v)
			if names = append(names, user.text("userName")); user.get("active") != nil || page.get("totalResults") != 5.0 {
				t.Errorf("got %v", page)
			}
		}
	}
	if got := strings.Join(names, " "); got != "u0 u1 u2 u3 u4" {
		t.Errorf("got %s", got)
	}
	if page := s.expect(http.StatusOK, "GET", "/Users?count=0", ""); page.get("itemsPerPage") != 0.0 || page.get("totalResults") != 5.0 {
		t.Errorf("count=0: %v", page)
	}
}

func TestRefusalNamesTheCauseAndChangesNothing(t *testing.T) {
	s := newSender(t)
	user, b := s.create("Users", entraUser), s.newUser("b")
	group := s.create("Groups", `{"displayName":"Sales"}`)
	before := s.memory[home]
	for _, c := range []struct {
		status                   int
		method, path, body, want string
	}{
		{409, "POST", "/Users", entraUser, "externalId"},
		{409, "POST", "/Users", `{"userName":"ADA.L@example.com","externalId":"x"}`, "userName"},
		{409, "PATCH", user, patch(`{"op":"replace","path":"externalId","value":"b"}`), "externalId"},
		{400, "POST", "/Users", `{"displayName":"x"}`, "userName: is required"},
		{400, "POST", "/Users", `{"userName":7}`, "userName: must be a string"},
		{400, "POST", "/Users", `{"userName":"x","emails":["x@example.com"]}`, "emails: must be an object"},
		{400, "POST", "/Users", `{"userName":"x","emails":[{"value":"no address"}]}`, "emails: is not a mail address"},
		{400, "POST", "/Users", `{"userName":"x",}`, "at byte 17"},
		{400, "PATCH", user, patch(`{"op":"replace","path":"title","value":"x"}`, `{"op":"replace","path":"active","value":"maybe"}`), "active: must be true or false"},
		{400, "PATCH", user, patch(`{"op":"replace","path":"title","value":"x"}`, `{"op":"move"}`), "Operations[1].op"},
		{400, "PATCH", user, patch(`{"op":"replace","path":"urn:scim:schemas:extension:enterprise:1.0","value":"x"}`), "is not a path"},
		{400, "PATCH", user, patch(`{"op":"replace","path":"a b","value":"x"}`), "is not a path"},
		{400, "PATCH", group, patch(`{"op":"add","path":"members","value":[{"value":"` + b + `"},{"value":"nobody"}]}`), "members[1].value"},
		{400, "GET", "/Users?filter=userName+is+x", "", "filter"},
		{400, "GET", "/Users?filter=" + strings.Repeat("(", 40) + "a+pr", "", "brackets"},
		{413, "POST", "/Users", `{"userName":"` + strings.Repeat("x", userBody.bytes) + `"}`, "512 KiB"},
		{404, "DELETE", "/Users/nobody", "", "no user"},
		{404, "POST", "/Bulk", "", "/Users and /Groups"},
	} {
		if got := s.expect(c.status, c.method, c.path, c.body).text("detail"); !strings.Contains(got, c.want) || s.memory[home] != before {
			t.Errorf("%s %s %.80s: got %q, want %q and no change", c.method, c.path, c.body, got, c.want)
		}
	}
}

func TestCallersSeeOnlyTheirTenantAndSource(t *testing.T) {
	s := newSender(t)
	user, group := s.create("Users", entraUser), s.create("Groups", `{"displayName":"Sales"}`)
	imported, _ := presence.NamedUser(home, "imported")
	s.memory[home], _ = s.memory[home].Apply(directory.Change{People: []directory.Person{{User: imported, UserName: "imported", Source: directory.CSV}}})
	if len(s.find("Users", "")) != 1 || len(s.find("Users", `userName eq "imported"`)) != 0 {
		t.Error("an entry of another source is listed")
	}
	for token, status := range map[string]int{"foreign": 404, "reader": 403, "disabled": 403, "": 401} {
		s.token = token
		s.expect(status, "GET", user, "")
		s.expect(status, "DELETE", group, "")
	}
}

func TestDiscovery(t *testing.T) {
	s := newSender(t)
	if s.expect(http.StatusOK, "GET", "/ServiceProviderConfig", "").object("patch").get("supported") != true {
		t.Error("PATCH is not announced")
	}
	for path, want := range map[string]int{"/ResourceTypes": 2, "/Schemas": 3} {
		resources := s.expect(http.StatusOK, "GET", path, "").get("Resources").([]any)
		if len(resources) != want {
			t.Errorf("%s: %d resources, want %d", path, len(resources), want)
		}
		for _, v := range resources {
			resource, _ := asObject(v)
			s.expect(http.StatusOK, "GET", strings.TrimPrefix(resource.object("meta").text("location"), "https://presence.example"+Prefix), "")
		}
	}
}

// largeGroup adds people to the directory, and returns a group with all of them as Okta sends it.
func largeGroup(s *sender, size int) (body string) {
	var change directory.Change
	var list []string
	for i := range size {
		id := directory.GroupID(home, directory.SCIM, fmt.Sprint(i))
		u, _ := presence.NamedUser(home, id)
		change.People = append(change.People, directory.Person{User: u, Source: directory.SCIM, SourceID: id, UserName: id})
		list = append(list, fmt.Sprintf(`{"value":%q,"display":"person.%d@example.com"}`, id, i))
	}
	var err error
	if s.memory[home], err = s.memory[home].Apply(change); err != nil {
		s.Fatal(err)
	}
	return `{"displayName":"All","members":[` + strings.Join(list, ",") + `]}`
}

func TestWholeLargeGroupInOneRequest(t *testing.T) {
	size := testkit.Size(50_000, 2000)
	s := newSender(t)
	group := s.create("Groups", `{"displayName":"All"}`)
	if got := len(s.expect(http.StatusOK, "PUT", group, largeGroup(s, size)).get("members").([]any)); got != size {
		t.Errorf("%d members, want %d", got, size)
	}
	if size > maxScanned {
		s.expect(http.StatusBadRequest, "GET", "/Users?filter=title+pr", "")
	}
}

func BenchmarkCreateUser(b *testing.B) {
	s := newSender(b)
	for i := 0; b.Loop(); i++ {
		s.create("Users", strings.NewReplacer(adaGUID, fmt.Sprint(i), "Ada.L", fmt.Sprint(i)).Replace(entraUser))
	}
}

func BenchmarkListUsers(b *testing.B) {
	for _, size := range []int{1000, 100_000} {
		s := newSender(b)
		var c directory.Change
		for n := range size {
			name := fmt.Sprint("u", n)
			c.People = append(c.People, directory.Person{
				User: presence.UserID{Tenant: home, MRI: "8:" + name}, UserName: name, Source: directory.SCIM, SourceID: name,
			})
		}
		filled, err := s.memory[home].Apply(c)
		if err != nil {
			b.Fatal(err)
		}
		s.memory[home] = filled
		for _, page := range []struct {
			name  string
			start int
		}{{"first", 1}, {"last", size - defaultPage + 1}, {"empty", size + 1}} {
			b.Run(fmt.Sprintf("%d/%s", size, page.name), func(b *testing.B) {
				for b.Loop() {
					if w := s.send("GET", fmt.Sprint("/Users?startIndex=", page.start), ""); w.Code != http.StatusOK {
						b.Fatal(w.Code, w.Body)
					}
				}
			})
		}
	}
}

func FuzzRequests(f *testing.F) {
	f.Add(`emails[type eq "work"].value eq "x" and not (title pr)`, patch(`{"op":"Add","path":"emails[type eq \"work\"].value","value":"a@b"}`))
	f.Add(`userName eq "a\"b"`, patch(`{"op":"replace","value":{"members":[{"value":"x"}],"name.givenName":null}}`))
	f.Add(`members eq 1`, entraUser)
	f.Fuzz(func(t *testing.T, filter, body string) {
		s := newSender(t)
		user, group := s.create("Users", entraUser), s.create("Groups", `{"displayName":"Sales"}`)
		query := "?filter=" + url.QueryEscape(filter)
		for _, w := range []*httptest.ResponseRecorder{
			s.send("PATCH", user, body), s.send("PUT", user, body), s.send("PATCH", group, body), s.send("PUT", group, body),
			s.send("GET", "/Users"+query, ""), s.send("GET", "/Groups"+query, ""),
		} {
			if w.Code >= http.StatusInternalServerError {
				t.Errorf("got %d %s", w.Code, w.Body)
			}
		}
		s.expect(http.StatusOK, "GET", user, "")
	})
}

func TestANameIsNeverStoredGarbled(t *testing.T) {
	s := newSender(t)
	western := `{"userName":"rene","externalId":"rene","displayName":"Ren` + "\xe9" + `"`
	s.expect(http.StatusBadRequest, "POST", "/Users", western+"}")

	r, w := httptest.NewRequest("POST", Prefix+"/Users", strings.NewReader(western+"}")), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer home")
	r.Header.Set("Content-Type", "application/scim+json; charset=windows-1252")
	s.handler.ServeHTTP(w, r)
	found := s.find("Users", `displayName eq "René"`)
	if w.Code != http.StatusCreated || len(found) != 1 {
		t.Fatalf("with its charset: %d %s", w.Code, w.Body)
	}

	s.send("PUT", strings.TrimPrefix(w.Header().Get("Location"), "https://presence.example"+Prefix), western+`,"active":false}`)
	if len(s.find("Users", `displayName eq "René" and active eq false`)) != 1 {
		t.Errorf("after an illegible deactivation: %v", s.find("Users", ""))
	}
}

func TestAFilterThatCannotBeAnsweredIsRefused(t *testing.T) {
	s := newSender(t)
	for _, filter := range []string{`meta.lastModified gt "2020-01-01T00:00:00Z"`, `meta.created pr`, `active gt true`, `title co 5`} {
		s.expect(http.StatusBadRequest, "GET", "/Users?filter="+url.QueryEscape(filter), "")
	}
}
