package people_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"rollcall/client"
	"rollcall/directory"
	"rollcall/gateway/front"
	product "rollcall/node"
	"rollcall/presence"
	"rollcall/test/testkit"
)

const devicesScope = "Presence.Devices.Read.All"

func (n *node) devices(user int) string {
	return n.get("/v1/presence?devices=true&user="+mri(user), appToken(devicesScope))
}

func (n *node) change(path, token, body string) {
	n.t.Helper()
	answer, _ := n.send(http.MethodPut, path, token, body)
	n.has(answer, "^20")
}

func (n *node) setPolicy(body string) {
	n.t.Helper()
	n.change("/admin/v1/tenants/"+home.String()+"/policy", appToken("Presence.Policy.ReadWrite.All"), body)
}

func TestABackendReadsTheChosenStatusAndTheDevices(t *testing.T) {
	t.Parallel()
	n := start(t, unlimited)
	n.has(n.devices(1), `^200 .*"activity":"Offline","devices":\[\]}`)
	plan := fmt.Sprintf(`{"start":%q,"end":"in 1h","availability":"DoNotDisturb"}`, time.Now().Add(-time.Minute).Format(time.RFC3339))
	n.change("/v1/me/plans/focus", token(1), plan)
	n.has(n.devices(1), `"activity":"Offline".*"chosen":{"availability":"DoNotDisturb","activity":"DoNotDisturb","until":"2[^}]*},"devices":\[\]`)

	n.has(n.post("/v1/publish", token(1), `{"source":"preferred","availability":"Offline"}`), "^200")
	desk, _ := n.open(token(1), "desk", `,"device":"Desktop","availability":"Busy"`)
	phone, _ := n.open(token(1), "phone", `,"device":"Mobile","availability":"Available"`)
	phone.send(`{"type":"activity","id":1,"asleep":true,"backgroundMs":3600000}`)
	phone.until(`"done"`)
	path, backend := "/v1/presence?devices=true&user="+mri(1), appToken(devicesScope)
	n.eventually(path, backend, `"activity":"Offline".*"chosen":{"availability":"Offline","activity":"OffWork".*`+
		`{"device":"Desktop","availability":"Busy","connected":true,"lastActive":"2.*{"device":"Mobile","availability":"Away","connected":false`)
	n.lacks(n.get("/v1/presence?user="+mri(1), appToken(devicesScope, "Presence.Read.All")), "chosen|devices|Desktop")

	api, err := client.NewAPI(n.config(backend))
	testkit.Must(t, err)
	got, err := api.ReadDevices(t.Context(), mri(1), mri(2))
	testkit.Must(t, err)
	if c, d := got[0].Chosen, got[0].Devices; got[0].User != mri(1) || c == nil || c.Availability != presence.Offline || time.Until(c.Until) < time.Hour ||
		len(d) != 2 || d[0].Device != presence.Desktop || !d[0].Connected || d[0].Availability != presence.Busy || time.Since(d[0].LastActive) > time.Hour {
		t.Errorf("the SDK reads %+v", got[0])
	}
	if !got[1].DevicesKnown || got[1].Chosen != nil || len(got[1].Devices) > 0 {
		t.Errorf("of a user without devices, the SDK reads %+v", got[1])
	}

	_ = desk.ws.CloseNow()
	n.eventually(path, backend, `"device":"Desktop","availability":"Busy","connected":false`)

	n.setPolicy(`{"optIn":true}`)
	if got, err := api.ReadDevices(t.Context(), mri(1)); err != nil || got[0].DevicesKnown {
		t.Errorf("of a user who has not agreed, the SDK reads %+v, %v", got, err)
	}
}

func TestAReadOfDevicesKeepsWhatUsersHide(t *testing.T) {
	t.Parallel()
	const none, untimed = `"activity":"Offline"[^{]*"devices":\[\]`, `"chosen".*"connected":true}\]`
	for name, tt := range map[string]struct {
		hide func(*node)
		want string
	}{
		"the user's last seen":   {func(n *node) { n.change("/v1/me/settings", token(1), `{"lastSeen":false}`) }, untimed},
		"the tenant's last seen": {func(n *node) { n.setPolicy(`{"lastSeen":false}`) }, untimed},
		"opt-in":                 {func(n *node) { n.setPolicy(`{"optIn":true}`) }, `"activity":"PresenceUnknown"}`},
		"a deactivation": {func(n *node) {
			leaver := ada
			leaver.Inactive = true
			n.apply(home, directory.Change{People: []directory.Person{leaver}})
		}, none},
		"an erasure": {func(n *node) {
			answer, _ := n.send(http.MethodDelete, "/v1/users/"+mri(1), erasureAdmin, "")
			n.has(answer, "^200")
		}, none},
	} {
		t.Run(name, func(t *testing.T) {
			n := start(t, unlimited)
			n.has(n.post("/v1/publish", token(1), `{"source":"preferred","availability":"Busy"}`), "^200")
			n.appear(token(1))
			n.has(n.devices(1), `"chosen".*"connected":true,"lastActive"`)
			tt.hide(n)
			n.eventually("/v1/presence?devices=true&user="+mri(1), appToken(devicesScope), tt.want)
		})
	}
}

func TestAnOwnTokenReadsDevicesOnlyIfItNamesTheScope(t *testing.T) {
	t.Parallel()
	n := start(t, ownTokens(t))
	const path = "/v1/presence?devices=true&user=ada"
	backend := own(t, claims{"rollcall_app": "push", "scope": devicesScope})
	n.has(n.get(path, backend), `^200 .*"devices"`)
	n.has(n.get(path, own(t, claims{"rollcall_app": "push"})), "^403 .*"+devicesScope)
	n.has(n.get(path, own(t, claims{"sub": "ada", "scope": userScopes + " " + devicesScope})), "^403 .*an application's token")
	n.has(n.get(path+"&user="+other.String()+"/"+mri(9), backend), "^403 .*own tenant")
	n.has(n.get("/v1/presence?devices=perhaps&user=ada", backend), "^400 .*devices: must be true or false")
}

func TestAnApplicationsReadsAreChargedByUsers(t *testing.T) {
	t.Parallel()
	n := start(t, func(c *product.Config) {
		c.Limits.AppReads = front.MaxRead
		stopped := time.Now()
		c.Now = func() time.Time { return stopped }
	})
	backend, single := appToken("Presence.Read.All"), "/v1.0/users/"+guid(1)+"/presence"
	list := func(users int) string { return `["` + guid(1) + strings.Repeat(`","`+guid(1), users-1) + `"]}` }

	// That is more than the 1,500 requests of Graph's throttle, and than the 100 of other native requests.
	const batches, singles = 76, 110
	batch := `{"requests":[`
	for i := range 20 {
		batch += fmt.Sprintf(`{"id":"%d","method":"GET","url":"users/%s/presence"},`, i, guid(1))
	}
	for range batches {
		n.lacks(n.post("/v1.0/$batch", backend, strings.TrimSuffix(batch, ",")+"]}"), `^[^2]|"status":[^2]`)
	}
	for range singles {
		n.has(n.get("/v1/presence?user="+mri(1), backend), "^200")
	}
	left := 15*front.MaxRead - 20*batches - singles
	for ; left > front.MaxRead; left -= front.MaxRead {
		n.has(n.post("/v1.0/communications/getPresencesByUserId", backend, `{"ids":`+list(front.MaxRead)), "^200")
	}
	n.has(n.post("/v1/presence", backend, `{"users":`+list(left+1)), "^429 .*650 users a second .--max-app-reads")
	n.has(n.post("/v1/presence", backend, `{"users":`+list(left)), "^200")
	n.has(n.get(single, backend), "^429")
	n.has(n.get(single, token(2)), "^200")
}
