package native_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"rollcall/gateway/auth/devissuer"
	"rollcall/gateway/front"
	"rollcall/presence"
	"rollcall/test/nodetest/inprocess"
	"rollcall/test/testkit"
)

// pocket sends an endpoint of Alice to the background.
func pocket(t *testing.T, n *inprocess.Node, endpoint string, d time.Duration) {
	t.Helper()
	phone := connect(t, n, "alice", endpoint)
	phone.do(1, map[string]any{"type": "activity", "asleep": true, "backgroundMs": d.Milliseconds()})
	phone.closed()
}

func mustCall(t *testing.T, method, url, token, body string) {
	t.Helper()
	if r := call(t, method, url, token, body); r.status >= 300 {
		t.Fatalf("%s %s: got %+v", method, url, r)
	}
}

// lockOuts lock Alice out, or let her in again.
var lockOuts = map[string]func(t *testing.T, n *inprocess.Node, out bool){
	"a suspension": func(t *testing.T, n *inprocess.Node, out bool) {
		mustCall(t, http.MethodPost, n.URL+"/v1/tenant/"+map[bool]string{true: "suspend", false: "resume"}[out], n.App(t), "")
	},
	"a deactivation": func(t *testing.T, n *inprocess.Node, out bool) {
		tenant := "&tenant=" + devissuer.HomeTenant.String()
		mustCall(t, http.MethodPut, n.Admin+"/admin/v1/directory?enabled=true"+tenant, "", "")
		people := fmt.Sprintf("objectId,displayName,accountEnabled\n%s,Alice,%t\n", inprocess.MRI(t, "alice")[len("8:orgid:"):], !out)
		mustCall(t, http.MethodPost, n.Admin+"/admin/v1/directory/import?groups=none"+tenant, "", people)
	},
	"a revocation": func(t *testing.T, n *inprocess.Node, out bool) {
		url := n.Admin + "/admin/v1/revocations?user=" + devissuer.HomeTenant.String() + "/" + inprocess.MRI(t, "alice")
		mustCall(t, map[bool]string{true: http.MethodPut, false: http.MethodDelete}[out], url, "", "")
	},
}

// Nobody reads or watches Alice during her lock-out, so only the node itself can notice it.
func TestTheBackgroundStaysEndedAfterALockOut(t *testing.T) {
	t.Parallel()
	for name, lockOut := range lockOuts {
		for _, restarted := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, restarted %t", name, restarted), func(t *testing.T) {
				t.Parallel()
				o := inprocess.Options{Dir: t.TempDir()}
				n, alice := inprocess.Start(t, o), inprocess.MRI(t, "alice")
				pocket(t, n, "phone", time.Hour)
				if restarted {
					testkit.Must(t, n.Close())
					n = inprocess.Start(t, o)
				}
				lockOut(t, n, true)
				time.Sleep(time.Second) // asking whether it has ended would load the user
				lockOut(t, n, false)
				if got := availabilityOf(t, n, alice); got != presence.Offline {
					t.Errorf("after the lock-out she is %v", got)
				}
				pocket(t, n, "phone", time.Hour)
				if got := availabilityOf(t, n, alice); got != presence.Away {
					t.Errorf("in a later background she is %v", got)
				}
			})
		}
	}
}

func TestAnExplanationTellsALockOutInTheBackgroundFromASignOut(t *testing.T) {
	t.Parallel()
	for name, cause := range map[string]string{"a revocation": "its token or API key was revoked", "a deactivation": "the person was deactivated"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, alice := inprocess.Start(t, inprocess.Options{}), inprocess.MRI(t, "alice")
			offline := func() bool { return availabilityOf(t, n, alice) == presence.Offline }
			explains := func(parts ...string) {
				t.Helper()
				for _, part := range parts {
					testkit.AwaitText(t, func() string { return call(t, http.MethodGet, n.URL+"/v1/explain", n.User(t, "alice"), "").body }, part)
				}
			}
			pocket(t, n, "phone", time.Hour)
			lockOuts[name](t, n, true)
			testkit.Eventually(t, "she is locked out", offline)
			lockOuts[name](t, n, false)
			explains("went offline after "+cause, "goes offline after "+cause)

			pocket(t, n, "phone", time.Hour)
			connect(t, n, "alice", "phone").send(map[string]any{"type": "bye"})
			explains("signed out", "signs out")
		})
	}
}

func TestOnlyTheNewestDevicesInTheBackgroundAreKept(t *testing.T) {
	t.Parallel()
	for others, want := range map[int]presence.Availability{presence.MaxKept - 1: presence.Away, presence.MaxKept: presence.Offline} {
		t.Run(fmt.Sprint(others, " others"), func(t *testing.T) {
			t.Parallel()
			n := startClocked(t, front.Limits{})
			pocket(t, n.Node, "oldest", 8*time.Hour)
			for i := range others {
				n.pass(5 * time.Second) // for the limits on endpoints and publishes
				pocket(t, n.Node, fmt.Sprint("phone-", i), time.Hour)
			}
			n.pass(2 * time.Hour)
			testkit.Eventually(t, fmt.Sprint("she is ", want), func() bool { return availabilityOf(t, n.Node, inprocess.MRI(t, "alice")) == want })
		})
	}
}
