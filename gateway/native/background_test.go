package native_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/coder/websocket"

	"rollcall/gateway/auth/devissuer"
	"rollcall/gateway/front"
	"rollcall/presence"
	"rollcall/test/nodetest/inprocess"
	"rollcall/test/testkit"
)

// pocketed returns a watcher who sees Alice's phone in the background.
func pocketed(t *testing.T, n *inprocess.Node, d time.Duration) (watcher *client, alice string) {
	t.Helper()
	alice = inprocess.MRI(t, "alice")
	watcher = wish(t, n, "bob", message{}, 0, alice)
	phone := wish(t, n, "alice", message{}, 0)
	watcher.sees(alice, "Available")
	phone.do(1, map[string]any{"type": "activity", "asleep": true, "backgroundMs": d.Milliseconds()})
	if code, reason := phone.closed(); code != websocket.StatusNormalClosure || reason != "background" {
		t.Errorf("closed with %d %s", code, reason)
	}
	if item := watcher.sees(alice, "Away"); item.Device != "Mobile" {
		t.Errorf("got %+v", item)
	}
	return watcher, alice
}

func availabilityOf(t *testing.T, n *inprocess.Node, user string) presence.Availability {
	t.Helper()
	u := presence.UserID{Tenant: devissuer.HomeTenant, MRI: user}
	s, err := n.Front.Actors.Read(t.Context(), u, u)
	testkit.Must(t, err)
	return s.State.Availability
}

func TestAPhoneInTheBackgroundIsAwayForItsTime(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ asked, policy, want time.Duration }{
		"as it asks":           {8 * time.Hour, presence.MaxBackground, 8 * time.Hour},
		"at most a day":        {1000 * time.Hour, presence.MaxBackground, 24 * time.Hour},
		"as the policy allows": {8 * time.Hour, time.Hour, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := startClocked(t, front.Limits{})
			policy := presence.DefaultPolicy(devissuer.HomeTenant)
			policy.Background = tt.policy
			_, err := n.Front.Actors.SetPolicy(t.Context(), policy)
			testkit.Must(t, err)
			_, alice := pocketed(t, n.Node, tt.asked)
			n.pass(tt.want - time.Minute)
			time.Sleep(100 * time.Millisecond) // for timers that should not be due
			if got := availabilityOf(t, n.Node, alice); got != presence.Away {
				t.Errorf("a minute before its end it is %v", got)
			}
			n.pass(2 * time.Minute)
			testkit.Eventually(t, "it is offline", func() bool { return availabilityOf(t, n.Node, alice) == presence.Offline })
		})
	}
}

func TestAChosenStatusShowsWhileThePhoneIsInTheBackground(t *testing.T) {
	t.Parallel()
	n := inprocess.Start(t, inprocess.Options{})
	watcher, alice := pocketed(t, n, time.Hour)
	call(t, http.MethodPost, n.URL+"/v1/publish", n.User(t, "alice"), `{"source":"preferred","availability":"DoNotDisturb"}`)
	watcher.sees(alice, "DoNotDisturb")
}

func TestWhatEndsTheBackground(t *testing.T) {
	t.Parallel()
	asApplication := func(action string) func(*testing.T, *inprocess.Node) {
		return func(t *testing.T, n *inprocess.Node) {
			if r := call(t, http.MethodPost, n.URL+"/v1/users/"+inprocess.MRI(t, "alice")+action, n.App(t), ""); r.status >= 300 {
				t.Fatalf("got %+v", r)
			}
		}
	}
	for name, tt := range map[string]struct {
		do   func(*testing.T, *inprocess.Node)
		want string
	}{
		"the foreground": {func(t *testing.T, n *inprocess.Node) { wish(t, n, "alice", message{}, 0) }, "Available"},
		"a sign-out": {func(t *testing.T, n *inprocess.Node) {
			connect(t, n, "alice", "phone").do(1, map[string]any{"type": "bye"})
		}, "Offline"},
		"a revocation": {asApplication("/revoke"), "Offline"},
		"no withdrawal": {func(t *testing.T, n *inprocess.Node) {
			asApplication("/withdraw")(t, n)
			// A chosen status shows only beside a device.
			call(t, http.MethodPost, n.URL+"/v1/publish", n.App(t), `{"source":"preferred","availability":"Busy","user":"`+inprocess.MRI(t, "alice")+`"}`)
		}, "Busy"},
		"an erasure": {func(t *testing.T, n *inprocess.Node) {
			_, err := n.Front.Actors.Erase(t.Context(), presence.UserID{Tenant: devissuer.HomeTenant, MRI: inprocess.MRI(t, "alice")})
			testkit.Must(t, err)
		}, "Offline"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := inprocess.Start(t, inprocess.Options{})
			watcher, alice := pocketed(t, n, time.Hour)
			tt.do(t, n)
			watcher.sees(alice, tt.want)
		})
	}
}

func TestTheLastFrameIsNotRefusedForItsRate(t *testing.T) {
	t.Parallel()
	for want, last := range map[string]map[string]any{
		"Away":    {"type": "activity", "asleep": true, "backgroundMs": 60_000},
		"Offline": {"type": "bye"},
	} {
		n := startClocked(t, front.Limits{})
		alice := inprocess.MRI(t, "alice")
		watcher := connect(t, n.Node, "bob", "e")
		watcher.watch(1, alice)
		phone := wish(t, n.Node, "alice", message{}, 0)
		watcher.sees(alice, "Available")
		n.stop()
		for refused := false; !refused; {
			phone.send(map[string]any{"type": "ping"})
			refused = isError(phone.next())
		}
		phone.send(last)
		watcher.sees(alice, want)
	}
}
