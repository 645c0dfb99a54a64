package webhooks_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// limitRows cross the limits of docs/limits.md that have these names.
var limitRows = map[string]func(*testing.T, *node, *receiver){
	"subscriptions": func(t *testing.T, n *node, r *receiver) {
		ids := make([]string, 651)
		for i := range ids {
			ids[i] = fmt.Sprintf("'00000000-0000-4000-8000-%012x'", i)
		}
		many := func(count int) object {
			return wanted(r, "communications/presences?$filter=id in ("+strings.Join(ids[:count], ",")+")", time.Hour)
		}
		token := n.App(t)
		n.ask(token, "POST", "subscriptions", many(651), http.StatusBadRequest)
		for range 100 {
			n.ask(token, "POST", "subscriptions", wanted(r, "communications/presences/"+id(t, "alice"), time.Hour), http.StatusCreated)
		}
		n.ask(token, "POST", "subscriptions", many(1), http.StatusForbidden)
		all := n.ask(token, "GET", "subscriptions", nil, http.StatusOK)["value"].([]any)
		if len(all) != 100 {
			t.Fatalf("%d subscriptions are listed", len(all))
		}
		n.ask(token, "DELETE", "subscriptions/"+all[0].(object)["id"].(string), nil, http.StatusNoContent)
		n.ask(token, "POST", "subscriptions", many(650), http.StatusCreated)
	},
	"subscription-life": func(t *testing.T, n *node, r *receiver) {
		resource := "communications/presences/" + id(t, "alice")
		n.ask(n.App(t), "POST", "subscriptions", wanted(r, resource, 62*time.Minute), http.StatusBadRequest)
		n.ask(n.App(t), "POST", "subscriptions", wanted(r, resource, -time.Minute), http.StatusBadRequest)
		s := n.ask(n.App(t), "POST", "subscriptions", wanted(r, resource, time.Hour), http.StatusCreated)
		n.ask(n.App(t), "PATCH", "subscriptions/"+s["id"].(string), object{"expirationDateTime": wanted(r, resource, 62*time.Minute)["expirationDateTime"]}, http.StatusBadRequest)
	},
	"subscription-texts": func(t *testing.T, n *node, r *receiver) {
		for name, length := range map[string]int{"clientState": 128, "notificationUrl": 2048} {
			s := wanted(r, "communications/presences/"+id(t, "alice"), time.Hour)
			text := ""
			if name == "notificationUrl" {
				text = r.URL + "/"
			}
			s[name] = text + strings.Repeat("a", length+1-len(text))
			n.ask(n.App(t), "POST", "subscriptions", s, http.StatusBadRequest)
			s[name] = text + strings.Repeat("a", length-len(text))
			n.ask(n.App(t), "POST", "subscriptions", s, http.StatusCreated)
		}
	},
	"receiver-answers": func(t *testing.T, n *node, r *receiver) {
		r.refuses.Store(true)
		n.ask(n.App(t), "POST", "subscriptions", wanted(r, "communications/presences/"+id(t, "alice"), time.Hour), http.StatusBadRequest)
	},
	"receiver-body": func(t *testing.T, n *node, r *receiver) {
		if burst(t, n, r, 64<<10); r.tooLarge.Load() != 0 {
			t.Errorf("%d calls were larger than 64 KiB", r.tooLarge.Load())
		}
	},
	"receiver-calls": neighbourOfTheDead,
}

func TestLimits(t *testing.T) {
	t.Parallel()
	for name, cross := range limitRows {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cross(t, start(t, ""), newReceiver(t))
		})
	}
}
