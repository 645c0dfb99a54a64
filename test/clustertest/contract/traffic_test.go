package contract

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"rollcall/directory"
	"rollcall/gateway/auth/devissuer"
	"rollcall/test/testkit"
)

// described lists what the stories must use, in the form of client.seen.
func (c *client) described() (names []string) {
	var sent []place
	for pattern, operation := range c.api.operations() {
		names = append(names, pattern)
		sent = append(sent, c.api.follow(operation.at("requestBody", "content", "application/json", "schema")))
	}
	for _, ref := range c.api.get(schemas.at("ClientFrame", "discriminator", "mapping")) {
		sent = append(sent, place(ref.(string)[1:]))
	}
	for _, schema := range sent {
		for name := range c.api.get(schema.at("properties")) {
			if c.api.get(schema.at("properties", name))["readOnly"] != true { // such a field is never part of a request
				names = append(names, string(schema.at(name)))
			}
		}
	}
	for _, ref := range c.api.get(schemas.at("ServerFrame", "discriminator", "mapping")) {
		names = append(names, ref.(string)[1:]+"/type")
	}
	for _, event := range []string{"welcome", "batch", "done", "notice", "close"} { // error needs a failing node
		names = append(names, "event "+event)
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == string(schemas.at("Policy", "version")) }) // nodes set it
}

// readDirectory reads the fictional company, which has groups and photos.
func readDirectory(c *client) {
	req, err := http.NewRequestWithContext(c.ctx, http.MethodPost, c.node.URL+"/dev/company", nil)
	testkit.Must(c.t, err)
	c.roundTrip(req) //nolint:bodyclose // it is closed when the test ends
	first := func(page object) object { return page["items"].([]any)[0].(object) }
	c.call(200, "alice", "GET /v1/me", "")
	c.call(200, "alice", "PUT /v1/me/profile", `{"phone":"555","timeZone":"UTC","photo":""}`)
	c.call(200, "alice", "GET /v1/me/profile", "")
	team := first(c.call(200, "alice", "GET /v1/groups?q=engineering&limit=1", ""))["id"].(string)
	c.call(200, "alice", "GET /v1/groups/"+team, "")
	next := c.call(200, "alice", "GET /v1/groups/"+team+"/members?limit=1", "")["next"].(string)
	c.call(200, "alice", "GET /v1/people?group="+team+"&cursor="+next, "")
	amara := first(c.call(200, "alice", "GET /v1/people?q=amara", ""))
	c.call(200, "alice", "GET /v1/people/"+amara["mail"].(string), "")
	photo := "GET /v1/people/" + amara["user"].(string) + "/photo?v=" + amara["photo"].(string)
	c.call(200, "alice", photo, "")
	c.call(304, "alice", photo, "", "If-None-Match", `"`+amara["photo"].(string)+`"`)
}

func (c *client) now() string { return number(c.call(200, "", "GET /v1/time", "")["time"]) }

// sources returns the members of a publish of each source that an application may send.
func sources() []string {
	start, end := time.Now().Add(-time.Hour).Format(time.RFC3339), time.Now().Add(time.Hour).Format(time.RFC3339)
	entry := `{"kind":%q,"start":%q,"end":%q,"openEnd":false,"message":"Back on Monday"}`
	return []string{
		`"source":"app","key":"s","availability":"Busy","activity":"InACall","duration":"PT1H"`,
		`"source":"note","note":"Lunch","data":{"emoji":"🍜"},"pinned":true,"duration":"PT1H"`,
		`"source":"calendar","entries":[` + fmt.Sprintf(entry+","+entry, "outOfOffice", start, end, "focus", end, start) + `]`,
		`"source":"keyedCalendar","key":"work","entries":[` + fmt.Sprintf(entry, "meeting", start, end) + `]`,
		`"source":"location","key":"manual","locationType":"office","placeId":"hq","endsWithDay":true`,
		`"source":"leave","key":"trip","start":"` + start + `","end":"` + end + `","note":"Ask Bob"`,
		`"source":"leave","key":"ill","firstDay":"2020-01-01","lastDay":"` + time.Now().AddDate(0, 0, 3).Format(time.DateOnly) + `"`,
		`"source":"call","key":"c","parties":3,"presenting":true`,
		`"source":"call","key":"c","clear":true`,
		`"source":"preferred","availability":"DoNotDisturb","withoutDevice":true`,
	}
}

func publishAndRead(c *client) {
	for _, source := range sources() {
		c.call(200, "app", "POST /v1/publish", `{"user":"`+alice+`",`+source+`}`, "Rollcall-Sent-At", c.now())
	}
	c.call(200, "bob", "POST /v1/publish", `{"source":"note"}`)
	c.call(200, "alice", "GET /v1/me/leave", "")
	c.call(200, "alice", "GET /v1/presence?times=true&user="+alice, "")
	c.call(200, "alice", "GET /v1/presence?user="+alice+"&user="+bob, "")
	c.call(200, "bob", "POST /v1/presence", `{"users":["`+alice+`","8:orgid:00000000-0000-4000-8000-000000000000"]}`)
	push := "Bearer " + c.call(200, "operator", "POST /admin/v1/keys?name=push&scope=devices", "")["secret"].(string)
	c.call(200, "", "GET /v1/presence?devices=true&user="+alice, "", "Authorization", push)
	c.call(200, "", "POST /v1/presence?devices=true", `{"users":["`+bob+`"]}`, "Authorization", push)
	c.call(200, "bob", "POST /v1/ids", `{"users":["`+alice+`",""]}`)
	c.call(204, "alice", "PUT /v1/me/blocks/"+bob, "")
	c.call(200, "alice", "GET /v1/me/blocks", "")
	c.call(204, "alice", "PUT /v1/me/favourites/"+bob, "")
	c.call(200, "alice", "GET /v1/me/favourites", "")
	c.call(204, "alice", "DELETE /v1/me/favourites/"+bob, "")
	c.call(200, "app", "GET /v1/explain?user="+alice+"&viewer="+bob+"&at=now&if=unblocked&tz=Europe/Berlin", "")
	c.call(204, "alice", "DELETE /v1/me/blocks/"+bob, "")
	c.call(200, "alice", "GET /v1/explain?offsets=7200", "")
	c.call(200, "alice", "PUT /v1/me/settings", `{"lastSeen":true}`)
	c.call(200, "alice", "GET /v1/me/settings", "")
	schedules(c)
	key := c.call(201, "alice", "POST /v1/me/keys", `{"name":"Lamp","readOnly":true,"expires":"`+time.Now().Add(time.Hour).Format(time.RFC3339)+`"}`)
	c.call(200, "alice", "GET /v1/me/keys", "")
	c.call(204, "alice", "DELETE /v1/me/keys/"+key["id"].(string), "")
	for _, path := range []string{"/livez", "/readyz", "/v1/openapi.json", "/v1/frames.schema.json", "/dev/token?user=bob", "/dev/token?app=1"} {
		c.call(200, "", "GET "+path, "")
	}
}

// schedules uses a user of its own, because settings count against a user's rate of publishes.
func schedules(c *client) {
	policy, now := "PUT /admin/v1/tenants/"+devissuer.HomeTenant.String()+"/policy", time.Now().UTC()
	carol, _ := devissuer.Find("carol")
	c.call(200, "app", policy, `{"optIn":true,"mutualHiding":true,"withoutDevice":true}`)
	c.call(200, "carol", "GET /v1/me/settings", "")
	c.call(200, "app", policy, `{"optIn":false,"mutualHiding":false}`)
	c.call(200, "carol", "PUT /v1/me/settings", `{"agreed":true}`)
	c.call(200, "carol", "POST /v1/publish", `{"source":"app","key":"k","availability":"Available"}`)
	c.call(200, "carol", "POST /v1/publish", `{"source":"preferred","availability":"Away","showEnd":true}`)
	c.call(200, "carol", "PUT /v1/me/working-hours",
		`{"timeZone":"UTC","periods":[{"days":["`+now.AddDate(0, 0, 3).Weekday().String()+`"],"start":"09:00","end":"17:00","location":"office"}],"showReturn":true}`)
	c.call(200, "carol", "GET /v1/me/working-hours", "")
	c.call(200, "carol", "PUT /v1/me/plans/a", `{"id":"a","start":"`+now.Format(time.RFC3339)+`","end":"`+now.Add(time.Hour).Format(time.RFC3339)+
		`","availability":"Busy","showEnd":true,"withoutDevice":true,"note":"Audit"}`)
	c.call(200, "carol", "GET /v1/me/plans", "")
	c.call(200, "bob", "GET /v1/presence?times=true&user=8:orgid:"+carol.ID, "")
	c.call(200, "bob", "POST /v1/presence?times=true", `{"users":["8:orgid:`+carol.ID+`"]}`)
	c.call(204, "carol", "DELETE /v1/me/plans/a", "")
}

func frames(c *client) {
	s, welcome := c.connect(c.token("bob"), "tab", `,"device":"Web","lazyAcks":true,"unstoredList":true,"movable":true`)
	s.do(`{"type":"watch","id":1,"sentAt":` + c.now() + `,"add":["` + alice + `"],"remove":[],"replace":true}`)
	seq := number(s.next("batch")["seq"])
	s.send(`{"type":"ack","seq":` + seq + `}`)
	s.do(`{"type":"publish","id":2,"sentAt":` + c.now() + `,"source":"client","availability":"Available","idleMs":5}`)
	c.call(200, "bob", "POST /v1/publish", `{"source":"client","endpoint":"tab","device":"Web","availability":"Busy","idleMs":5}`)
	s.do(`{"type":"activity","id":3,"active":false,"asleep":true}`)
	s.do(`{"type":"token","id":4,"token":"` + c.token("bob") + `"}`)
	s.send(`{"type":"ping","seq":` + seq + `,"quiet":true}`)
	s.next("pong")
	s, _ = c.connect(c.token("bob"), "tab", fmt.Sprintf(`,"session":%q,"ack":%s`, welcome["session"], seq))
	s.do(`{"type":"unwatch","id":5,"sentAt":` + c.now() + `,"users":["` + alice + `"]}`)
	s.send(`{"type":"watchGroup","watch":"a","group":"*","offset":0,"size":5,"availabilities":[],"orOnLeave":true,"onLeave":false,"locations":["Office","Unspecified"]}`)
	s.next("group")
	s.do(`{"type":"watchGroup","id":9,"watch":"a","group":"*"}`)
	s.do(`{"type":"unwatchGroup","id":10,"watch":"a"}`)
	s.do(`{"type":"activity","id":11,"active":true}`)
	c.call(200, "bob", "POST /v1/publish", `{"source":"note","data":1}`)
	s.send(`{"type":"enterRoom","room":"a","size":5,"data":{"colour":"red"},"dataAgeMs":5,"typing":true,"listen":false,"grant":"` + c.token("bob") + `"}`)
	for s.next("room")["typing"] == nil {
	}
	c.call(200, "app", "GET /v1/room?name=a", "")
	c.call(200, "app", "GET /v1/rooms?prefix=a&follow=false&client=test", "")
	s.send(`{"type":"enterRoom","id":12,"room":"a","size":5,"listen":true}`)
	s.next("done")
	s.do(`{"type":"leaveRoom","id":13,"room":"a"}`)
	s.sendInvalid(`{"type":"watch","id":6,"add":["nobody"]}`)
	s.next("error")
	s.sendInvalid(`{"type":"publish","id":7,"source":"note","note":"x","colour":"red"}`)
	s.next("done")
	s.do(`{"type":"bye","id":8,"sentAt":` + c.now() + `}`)

	s, _ = c.connect(c.token("bob"), "phone", `,"availability":"Busy","activity":"InACall","idleMs":5,"watchList":["`+alice+`"]`)
	s.do(`{"type":"watch","id":1,"watchList":[]}`)
	s.do(`{"type":"activity","id":2,"sentAt":` + c.now() + `,"asleep":true,"backgroundMs":60000}`)

	s, _ = c.connect(c.token("carol"), "page", `,"changeNotices":true`)
	s.do(`{"type":"watch","id":1,"add":["8:orgid:ca401000-6c1f-4f0e-a9be-000000000003"]}`)
	c.call(200, "carol", "POST /v1/publish", `{"source":"note","note":"x"}`)
	s.next("changed")

	s, _ = c.connect(c.token("app"), "bot", "")
	for i, source := range sources() { // of several users, to stay within the rate of each
		s.do(fmt.Sprintf(`{"type":"publish","id":1,"user":"8:orgid:00000000-0000-4000-8000-00000000010%d",%s}`, i, source))
	}
	s.do(`{"type":"publish","id":2,"user":"8:orgid:00000000-0000-4000-8000-000000000200","source":"preferred","availability":"Away","showEnd":true}`)
}

func eventStreams(c *client) {
	next := c.events("bob", "/v1/events?endpoint=page&device=Web&client=test")
	welcome := next("welcome")
	endpoint, err := url.Parse(welcome["url"].(string))
	testkit.Must(c.t, err)
	c.call(200, "bob", "POST /v1/watch", `{"url":"`+endpoint.String()+`","add":["`+alice+`"],"remove":[],"replace":true}`)
	seq := number(next("batch")["seq"])
	c.call(204, "bob", "POST "+endpoint.Path+"ack", `{"seq":`+seq+`}`)
	c.events("bob", "/v1/events?endpoint=page", "Last-Event-ID", fmt.Sprint(welcome["session"], "/", seq))("welcome")
	next("close")

	ticket := c.call(200, "bob", "POST /v1/ticket", "")["ticket"].(string)
	c.events("", "/v1/events?ticket="+ticket+"&watch="+alice)("done")
	c.events("bob", "/v1/events?group=*&offset=0&size=5&availabilities=Offline&availabilities=Available&orOnLeave=true&onLeave=false&locations=Unspecified")("group")
}

func tenantRoutes(c *client) {
	policy := "/admin/v1/tenants/" + devissuer.HomeTenant.String() + "/policy"
	version := c.call(200, "app", "GET "+policy, "")["version"].(string)
	c.call(200, "app", "PUT "+policy, `{"org":"contoso","federation":"allowList","tenants":[],"privacyMode":false,"lastSeen":true,
		"idleAfter":"PT5M","awayAfter":"PT10M","grace":"PT15S","changeInterval":"PT1S","history":"P1D","background":"PT8H","quotas":{"endpoints":19}}`,
		"If-Match", `"`+version+`"`)
	// The opt-in of an earlier story has hidden her changes so far.
	c.call(200, "app", "POST /v1/publish", `{"user":"`+alice+`","source":"note","note":"Back"}`)
	testkit.Eventually(c.t, "the feed has a change", func() bool {
		return c.call(200, "app", "GET /v1/changes?after=start&follow=false&user="+alice, "")["item"] != nil
	})
	c.call(200, "app", "POST /v1/changes?checkpoints=true", `{"users":["`+alice+`"]}`)
	c.call(200, "app", "DELETE /v1/users/8:orgid:00000000-0000-4000-8000-000000000100", "")
	c.call(200, "app", "POST /v1/users/8:orgid:00000000-0000-4000-8000-000000000100/withdraw?issuedBefore=2020-01-01T00:00:00Z", "")
	c.call(200, "app", "POST /v1/users/8:orgid:00000000-0000-4000-8000-000000000100/revoke", "")
	c.call(200, "operator", "POST /admin/v1/keys?name=backend&scope=changes&allTenants=true", "")
	groups := "Bearer " + c.call(200, "operator", "POST /admin/v1/keys?name=groups&scope=scim", "")["secret"].(string)
	c.call(200, "", "PUT /v1/groups/team:1", `{"name":"Team","members":["`+alice+`"]}`, "Authorization", groups)
	c.call(200, "", "PATCH /v1/groups/team:1", `{"name":"Team","add":[],"remove":["`+alice+`"]}`, "Authorization", groups)
	c.call(204, "", "DELETE /v1/groups/team:1", "", "Authorization", groups)
	c.call(200, "app", "POST /v1/tenant/suspend", "")
	c.call(200, "app", "POST /v1/tenant/resume", "")
	other := c.call(200, "operator", "POST /admin/v1/keys?name=eraser&scope=policy,write&tenant=00000000-0000-4000-8000-000000000200", "")["secret"].(string)
	c.call(200, "", "DELETE /v1/tenant", "", "Authorization", "Bearer "+other)
}

func refusals(c *client) {
	c.call(401, "", "GET /v1/presence?user="+alice, "")
	c.call(403, "bob", "GET /v1/changes", "")
	c.call(400, "bob", "POST /v1/publish", `{"source":"preferred","availability":"Busy","activity":"Away"}`)
	c.call(400, "", "GET /dev/token", "")
	c.call(400, "operator", "GET /admin/v1/devices", "")
}

// TestRefusalsOutsideTheRoutesAreAsDescribed covers the answers of the HTTP server and the WebSocket handshake.
func TestRefusalsOutsideTheRoutesAreAsDescribed(t *testing.T) {
	testkit.NoRace(t)
	dir := t.TempDir()
	c := newClient(t, dir)
	handshake := []string{"Upgrade", "websocket", "Connection", "Upgrade", "Sec-WebSocket-Version", "13", "Sec-WebSocket-Key", "AAAAAAAAAAAAAAAAAAAAAA=="}
	c.call(426, "", "GET /v1/stream", "")
	c.call(403, "", "GET /v1/stream", "", append(handshake, "Origin", "https://other.example")...)
	c.call(400, "", "GET /v1/stream", "", append(handshake, "Sec-WebSocket-Protocol", "other")...)

	var fields []string
	for i := range 65 {
		fields = append(fields, fmt.Sprint("X-", i), "x")
	}
	for login, request := range map[string]string{"bob": "GET /v1/presence", "": "GET /livez", "operator": "GET /metrics"} {
		c.call(431, login, request+"?"+strings.Repeat("&user="+alice, 650), "")
		c.call(431, login, request, "", fields...)
	}

	production := *c
	production.node = startNode(t, dir, "production", "--issuer="+c.issuerConfig.URL, "--audience="+c.issuerConfig.Audience)
	production.call(404, "", "GET /dev/token?user=bob", "")
}

func operatorRoutes(c *client) {
	for _, request := range []string{
		"GET /metrics", "GET /admin/v1/config", "POST /admin/v1/reload", "GET /admin/v1/explain?user=alice&viewer=bob",
		"GET /admin/v1/whoami", "GET /admin/v1/health", "GET /admin/v1/top", "GET /admin/v1/top?by=bytes&minutes=1&limit=2", "GET /admin/v1/diagnose?seconds=0",
		"GET /admin/v1/delivery?user=alice", "GET /admin/v1/devices?user=bob", "GET /admin/v1/connections?kind=events",
		"DELETE /admin/v1/connections?user=bob&reconnect=true", "PUT /admin/v1/revocations?user=carol&reason=test&issuedBefore=now",
		"GET /admin/v1/revocations", "DELETE /admin/v1/revocations?user=carol", "POST /admin/v1/erase?user=carol", "POST /admin/v1/purge",
		"POST /admin/v1/keys?name=wall&scope=read&expires=in+1h&group=*", "GET /admin/v1/keys?personal=false", "DELETE /admin/v1/keys?key=wall",
		"GET /admin/v1/policy", "PATCH /admin/v1/policy?set=withoutDevice%3Dfalse",
		"POST /admin/v1/backups?taken=2020-01-31T02:00:00Z", "GET /admin/v1/backups", "GET /admin/v1/backups/part?member=&part=1&of=1",
		"GET /admin/v1/backup?part=1&of=1", "GET /admin/v1/check", "GET /admin/v1/digests",
	} {
		c.call(200, "operator", request, "")
	}
	c.call(200, "operator", fmt.Sprintf("GET /admin/v1/members/%s/metrics", c.call(200, "operator", "GET /admin/v1/cluster", "")["self"]), "")
	c.call(200, "operator", "PATCH /admin/v1/company", `{"name":"Acme","logo":"data:image/png;base64,iVBORw0KGgo=","chat":"sip:{mail}"}`)
	c.call(200, "operator", "GET /admin/v1/company", "")
	if shown := c.call(200, "", "GET /v1/company", ""); shown["name"] != "Acme" || shown["logo"] == nil || shown["chat"] != nil {
		c.t.Errorf("the sign-in screen gets %v, want only the name and the logo", shown)
	}
	c.call(200, "operator", "PUT /admin/v1/directory?enabled=true", "")
	c.call(200, "operator", "POST /admin/v1/directory/import?dryRun=false&groups=auto&column=title%3DRole", "Email,Role,Team\nzoe@example.com,Cook,Canteen\n")
	for _, file := range []string{"Email,Team\nzoe@example.com,Canteen\n", "Nom\nZoe\n"} {
		c.call(200, "operator", "POST /admin/v1/directory/preview?onlyGroup=Canteen", file)
	}
	c.call(200, "operator", "PUT /admin/v1/leave?user=zoe@example.com",
		`{"firstDay":"2020-01-01","lastDay":"`+time.Now().AddDate(0, 0, 3).Format(time.DateOnly)+`","start":"2020-01-01T00:00:00Z","end":"P4D","note":"Ask Bob"}`)
	c.call(200, "operator", "POST /admin/v1/directory/people?dryRun=false", `{"name":"Yan","externalId":"yan","mail":"yan@example.com","addGroups":["Choir"]}`)
	c.call(200, "operator", "PATCH /admin/v1/directory/people?user=yan@example.com&dryRun=true", `{"externalId":"yann","expires":"2090-01-01"}`)
	c.call(200, "operator", "PATCH /admin/v1/directory/people?user=yan@example.com&dryRun=true", `{"userName":"yan","title":"Tenor","department":"Music",`+
		`"office":"Hall","phone":"+49 30 1","timeZone":"Europe/Berlin","active":true,"removeGroups":["Choir"]}`)
	c.call(400, "operator", "PATCH /admin/v1/directory/people?user=yan@example.com", `{"name":""}`)
	c.call(200, "operator", "PATCH /admin/v1/directory/groups?group="+directory.GroupID(devissuer.HomeTenant, directory.CSV, "name:choir"), `{"name":"Band"}`)
	c.call(200, "operator", "GET /admin/v1/directory/list?page=2&limit=1", "")
	c.call(200, "operator", "DELETE /admin/v1/directory/people?user=yan@example.com&signOut=true", "")
	next := c.call(200, "operator", "GET /admin/v1/directory/list?limit=1", "")["next"].(string)
	for _, request := range []string{
		"GET /admin/v1/directory/list?cursor=" + next,
		"GET /admin/v1/directory", "GET /admin/v1/directory/export?separator=semicolon", "GET /admin/v1/directory/groups", "GET /admin/v1/tenants",
		"GET /admin/v1/directory/search?text=zoe&limit=5", "GET /admin/v1/directory/search?users=zoe@example.com",
		"DELETE /admin/v1/directory/photo?user=zoe@example.com", "GET /admin/v1/directory/list?text=zoe&limit=1",
		"GET /admin/v1/leave?user=zoe@example.com", "DELETE /admin/v1/leave?user=zoe@example.com&firstDay=2020-01-01",
		"POST /admin/v1/directory/let-in?user=zoe@example.com&removeLeavingDate=true",
		"GET /admin/v1/directory/people?user=zoe@example.com", "DELETE /admin/v1/directory/people?user=zoe@example.com",
	} {
		c.call(200, "operator", request, "")
	}
	connectorRoutes(c)
	if sync := c.call(200, "operator", "POST /admin/v1/directory/sync?dryRun=false&removeMissing=false", ""); fmt.Sprint(sync["people"]) != "1" {
		c.t.Errorf("got %v, want the one person of the LDAP server", sync)
	}
	for _, token := range []string{c.token("bob"), "no token"} {
		c.call(200, "operator", "POST /admin/v1/token", `{"token":"`+token+`"}`)
	}
}

func connectorRoutes(c *client) {
	bearer := "Bearer " + c.call(200, "operator", "POST /admin/v1/keys?name=connectors&scope=connector", "")["secret"].(string)
	id := c.call(200, "alice", "POST /v1/me/calendar-links", `{"url":"webcal://calendar.example.com/a.ics"}`)["id"].(string)
	c.call(200, "alice", "GET /v1/me/calendar-links", "")
	c.call(200, "", "GET /v1/calendar-links?known=0", "", "Authorization", bearer)
	const since = `"2026-03-01T09:10:00Z"`
	c.call(200, "", "PUT /v1/connectors/links", `{"process":"a","subject":"calendar","starting":true}`, "Authorization", bearer)
	c.call(200, "", "PUT /v1/connectors/links", `{"process":"a","started":`+since+`,"type":"calendar-links","subject":"calendar","links":true,"people":12,
		"failure":"down","failingSince":`+since+`,"problemsTag":"1","problems":[{"people":11,"text":"503","since":`+since+`},
		{"user":"`+alice+`","link":"`+id+`","text":"skipped","code":"link_gone","partial":true,"since":`+since+`}]}`, "Authorization", bearer)
	c.call(200, "alice", "GET /v1/me/connectors", "")
	c.call(200, "operator", "GET /admin/v1/connectors", "")
	c.call(200, "", "PUT /v1/connectors/links", `{"process":"a","subject":"calendar","stopped":true}`, "Authorization", bearer)
	c.call(200, "operator", "DELETE /admin/v1/connectors?name=links", "")
	c.call(204, "alice", "DELETE /v1/me/calendar-links/"+id, "")
}

// secondMember lets another node join and leave.
func secondMember(c *client, dir string) {
	report := func() object { return c.call(200, "operator", "GET /admin/v1/cluster?of=alice", "") }
	first := report()
	second := startNode(c.t, dir, "second", "--cluster=contract", "--gossip-listen=127.0.0.1:0", "--join="+first["gossip"].(object)["addr"].(string))
	testkit.Eventually(c.t, "the node has joined", func() bool {
		r := report() // a node is a peer before it is a member
		return len(r["peers"].([]any)) > 0 && len(r["members"].([]any)) > 1
	})
	testkit.Must(c.t, second.Close())
	testkit.Eventually(c.t, "the member has left", func() bool {
		for _, m := range report()["members"].([]any) {
			if m := m.(object); m["state"] == "left" || m["state"] == "dead" {
				c.call(200, "operator", "GET /admin/v1/health", "")
				c.call(400, "operator", "POST /admin/v1/drain?ifSafe=true", "")
				c.call(200, "operator", "POST /admin/v1/forget?member="+m["id"].(string), "")
				return true
			}
		}
		return false
	})
}

func drain(c *client) {
	s, _ := c.connect(c.token("alice"), "last", "")
	next := c.events("alice", "/v1/events?endpoint=last-page")
	next("welcome")
	c.call(202, "operator", "POST /admin/v1/drain", "")
	s.next("notice")
	next("notice")
	testkit.Must(c.t, s.ws.CloseNow())
	c.call(200, "operator", "POST /admin/v1/drain?wait=true", "")
}
