package graph_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"io"
	"maps"
	"math/big"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

type object = map[string]any

func encode(t testing.TB, v any) string {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// receiver takes notifications at every path. It fails validation at /refuses, and notifications at /fails.
type receiver struct {
	url         string
	validations atomic.Int32
	calls       chan string // the path and the body of each notification
}

func newReceiver(t *testing.T) *receiver {
	r := &receiver{calls: make(chan string, 100)}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if token := q.URL.Query().Get("validationToken"); token != "" {
			r.validations.Add(1)
			w.Header().Set("Content-Type", "text/plain")
			if q.URL.Path != "/refuses" {
				_, _ = io.WriteString(w, token)
			}
			return
		}
		body, _ := io.ReadAll(q.Body)
		if q.URL.Path == "/fails" {
			w.WriteHeader(http.StatusInternalServerError)
		}
		select {
		case r.calls <- q.URL.Path + " " + string(body):
		default: // a test that reads no calls
		}
	}))
	t.Cleanup(s.Close)
	r.url = s.URL
	return r
}

// next waits for a notification, and moves the clock on so that the node repeats failed calls.
func (r *receiver) next(w *world) string {
	w.t.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for range 600 {
		select {
		case call := <-r.calls:
			return call
		case <-tick.C:
			w.pass(200 * time.Millisecond)
		}
	}
	w.t.Fatal("the receiver was not called")
	return ""
}

// subscription is the body of a request for a new one.
func (r *receiver) subscription(resource string) object {
	return object{
		"changeType": "updated", "resource": resource, "notificationUrl": r.url + "/old", "clientState": "secret",
		"expirationDateTime": began.Add(50 * time.Minute),
	}
}

// subscribe returns the path of a new subscription, and the subscription.
func (c caller) subscribe(body object) (string, object) {
	c.w.t.Helper()
	r := c.post("/v1.0/subscriptions", encode(c.w.t, body))
	if r.status != http.StatusCreated {
		c.w.t.Fatalf("%d %s, want a subscription", r.status, r.body)
	}
	made := decoded[object](c.w.t, r)
	return "/v1.0/subscriptions/" + made["id"].(string), made
}

func with(base, more object) object {
	all := maps.Clone(base)
	maps.Copy(all, more)
	return all
}

func TestClientReachesOnlyItsOwnSubscriptions(t *testing.T) {
	w, r := start(t), newReceiver(t)
	web, phone, nameless, otherApp := w.user("bob"), w.user("bob"), w.user("bob"), w.app(home)
	phone.app, nameless.app, otherApp.app = "phone", "", "other"
	callers := map[string]caller{
		"web": web, "phone": phone, "no client": nameless, "another user": w.user("carol"),
		"application": w.app(home), "another application": otherApp, "another tenant": w.app(guest),
	}
	paths := map[string]string{}
	for name, c := range callers {
		paths[name], _ = c.subscribe(r.subscription("communications/presences/" + web.user))
	}
	validations := r.validations.Load()
	for name, c := range callers {
		list := decoded[struct{ Value []object }](t, c.get("/v1.0/subscriptions")).Value
		if len(list) != 1 || !strings.HasSuffix(paths[name], list[0]["id"].(string)) {
			t.Errorf("%s lists %v", name, list)
		}
		for owner, path := range paths {
			for _, request := range [][3]string{
				{"GET", "", ""}, {"POST", "/reauthorize", ""}, {"DELETE", "", ""},
				{"PATCH", "", encode(t, object{"expirationDateTime": began.Add(time.Hour)})},
				{"PATCH", "", encode(t, object{"notificationUrl": r.url + "/new"})},
			} {
				if owner == name {
					continue
				}
				if got := c.send(request[0], path+request[1], request[2]); got.status != http.StatusNotFound {
					t.Errorf("%s sends %v for the subscription of %s: %d %s", name, request, owner, got.status, got.body)
				}
			}
		}
	}
	if r.validations.Load() != validations {
		t.Error("a receiver was called for another client's subscription")
	}
	for name, c := range callers {
		done(t, c.send("DELETE", paths[name], ""), http.StatusNoContent)
	}
}

func TestNewNotificationURL(t *testing.T) {
	w, r := start(t), newReceiver(t)
	alice, bob := w.user("alice"), w.user("bob")
	path, _ := bob.subscribe(with(r.subscription("users/"+alice.user+"/presence"), object{"notificationUrl": r.url + "/fails"}))
	done(t, alice.post("/v1.0/me/presence/setPresence", busy), http.StatusOK)
	r.next(w)

	before := decoded[object](t, bob.get(path))
	for address, reason := range map[string]string{
		r.url + "/refuses": "validationToken", "ftp://127.0.0.1/": "https://", r.url + "/" + strings.Repeat("x", 2048): "longer",
	} {
		got := bob.send("PATCH", path, encode(t, object{"notificationUrl": address, "expirationDateTime": began.Add(time.Hour)}))
		if e := refused(t, got, http.StatusBadRequest, "BadRequest", reason); !strings.HasPrefix(e.Error.Message, "notificationUrl: ") {
			t.Errorf("the message does not name the field: %s", e.Error.Message)
		}
	}
	if after := decoded[object](t, bob.get(path)); !reflect.DeepEqual(after, before) {
		t.Errorf("a refused request changed %v to %v", before, after)
	}

	validations := r.validations.Load()
	for range 2 { // the second has no new URL, and so no validation
		got := decoded[object](t, bob.send("PATCH", path, encode(t, object{"notificationUrl": r.url + "/new"})))
		if got["notificationUrl"] != r.url+"/new" || got["expirationDateTime"] != before["expirationDateTime"] || r.validations.Load() != validations+1 {
			t.Errorf("after %d validations: %v", r.validations.Load()-validations, got)
		}
	}
	call := r.next(w)
	for strings.HasPrefix(call, "/fails ") && w.time().Before(began.Add(time.Minute)) { // calls from before the change
		call = r.next(w)
	}
	if !strings.HasPrefix(call, "/new ") || !strings.Contains(call, alice.user) {
		t.Errorf("the notification that waited became %s", call)
	}
}

func newCertificate(t *testing.T) string {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(der)
}

// The ways in which a request's property can be handled.
const (
	applied = "applied"
	refuses = "refused"
	ignored = "ignored"
)

// TestNoPropertyOfASubscriptionIsDropped sends a new value for each property of Graph's subscription
// (https://learn.microsoft.com/graph/api/resources/subscription). It is stored, refused by name, or
// named as ignored.
func TestNoPropertyOfASubscriptionIsDropped(t *testing.T) {
	w, r := start(t), newReceiver(t)
	bob, certificate := w.user("bob"), newCertificate(t)
	plain := r.subscription("communications/presences/" + bob.user)
	rich := with(plain, object{"includeResourceData": true, "encryptionCertificate": certificate, "encryptionCertificateId": "first"})
	renewal := object{"expirationDateTime": began.Add(time.Hour)}
	_, untested := bob.subscribe(plain)
	delete(untested, "@odata.context")
	for _, c := range []struct {
		name          string
		value         any
		base          object
		create, patch string
	}{
		{"resource", "users/" + person(t, "alice").ID + "/presence", plain, applied, refuses},
		{"changeType", "created", plain, refuses, ignored},
		{"clientState", "another", plain, applied, ignored},
		{"notificationUrl", r.url + "/new", plain, applied, applied},
		{"lifecycleNotificationUrl", r.url + "/lifecycle", plain, applied, ignored},
		{"expirationDateTime", "2050-11-22T09:40:00.0000000Z", plain, applied, applied},
		{"includeResourceData", true, plain, refuses, ignored},
		{"includeResourceData", false, rich, applied, ignored},
		{"encryptionCertificate", certificate, plain, refuses, refuses}, // without its id
		{"encryptionCertificateId", "second", plain, ignored, ignored},
		{"encryptionCertificateId", "second", rich, applied, ignored},
		{"latestSupportedTlsVersion", "v1_3", plain, ignored, ignored},
		{"latestSupportedTlsVersion", "v1_0", plain, refuses, ignored},
		{"notificationQueryOptions", "$filter=availability eq 'Busy'", plain, refuses, refuses},
		{"notificationUrlAppId", client, plain, ignored, ignored},
		{"notificationContentType", "application/xml", plain, refuses, refuses},
		{"id", "mine", plain, ignored, ignored},
		{"applicationId", "other", plain, ignored, ignored},
		{"creatorId", "other", plain, ignored, ignored},
	} {
		delete(untested, c.name)
		path, _ := bob.subscribe(c.base)
		for want, got := range map[string]reply{
			"POST " + c.create: bob.post("/v1.0/subscriptions", encode(t, with(c.base, object{c.name: c.value}))),
			"PATCH " + c.patch: bob.send("PATCH", path, encode(t, with(renewal, object{c.name: c.value}))),
		} {
			if outcome := outcomeOf(t, got, c.name, c.value); !strings.HasSuffix(want, outcome) {
				t.Errorf("%s = %.20v is %s, want %s: %d %s", c.name, c.value, outcome, want, got.status, got.body)
			}
		}
	}
	if len(untested) > 0 {
		t.Errorf("properties without a row: %v", untested)
	}
}

func outcomeOf(t *testing.T, r reply, name string, value any) string {
	switch {
	case r.status == http.StatusBadRequest && strings.Contains(decoded[graphError](t, r).Error.Message, name):
		return refuses
	case r.status/100 == 2 && decoded[object](t, r)[name] == value:
		return applied
	case r.status/100 == 2 && r.header.Get("Rollcall-Ignored") == name:
		return ignored
	}
	return "lost"
}

// SDKs renew a subscription by sending back the object that they were given.
func TestRenewalWithTheWholeSubscription(t *testing.T) {
	w, r := start(t), newReceiver(t)
	bob := w.user("bob")
	path, made := bob.subscribe(with(r.subscription("/communications/presences/"+bob.user), object{
		"lifecycleNotificationUrl": r.url + "/lifecycle", "includeResourceData": true,
		"encryptionCertificate": newCertificate(t), "encryptionCertificateId": "first",
	}))
	const end = "2050-11-22T09:55:00.0000000Z"
	for _, body := range []object{made, decoded[object](t, bob.get(path)), {"resource": "me/presence", "clientState": "", "changeType": ""}} {
		got := bob.send("PATCH", path, encode(t, with(body, object{"expirationDateTime": end})))
		if !reflect.DeepEqual(decoded[object](t, got), with(made, object{"expirationDateTime": end})) {
			t.Errorf("%v: %d %s", body, got.status, got.body)
		}
	}
}

func TestOptionsOfAResource(t *testing.T) {
	w, r := start(t), newReceiver(t)
	bob := w.user("bob")
	one, many := "communications/presences/"+bob.user+"?", "communications/presences?$filter=id eq '"+bob.user+"'&"
	bob.subscribe(r.subscription(one + "$select=availability,Activity"))
	for resource, names := range map[string]string{
		one + "$filter=availability eq 'Busy'": "$filter", "me/presence?$search=x": "$search", many + "$filter=id eq 'a'": "twice",
	} {
		refused(t, bob.post("/v1.0/subscriptions", encode(t, r.subscription(resource))), http.StatusBadRequest, "BadRequest", names)
	}
	for resource, want := range map[string]string{many + "$top=1": "resource.$top", one + "$select=statusMessage": "resource.$select.statusMessage"} {
		got := bob.post("/v1.0/subscriptions", encode(t, r.subscription(resource)))
		if got.status != http.StatusCreated || got.header.Get("Rollcall-Ignored") != want {
			t.Errorf("%s: %d %s, ignored: %q", resource, got.status, got.body, got.header.Get("Rollcall-Ignored"))
		}
	}
}
