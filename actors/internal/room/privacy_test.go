package room_test

import (
	"testing"
	"time"

	. "rollcall/actors/internal/actortest"
	"rollcall/internal/testkit"
	"rollcall/presence"
)

func appearOffline(at *PeerNode, name string) {
	at.MustPublish(UserAt(Home, name), Put(presence.PreferredKey, presence.Preferred{Availability: presence.Offline, Activity: presence.ActOffWork}, time.Time{}))
}

func block(at *PeerNode, name, whom string) {
	at.MustPublish(UserAt(Home, name), Put(presence.BlockKey(UserAt(Home, whom)), presence.Block{}, time.Time{}))
}

func setRules(t *testing.T, at *PeerNode, change func(*presence.Rules)) {
	p := at.Policy(Home)
	change(&p.Rules)
	_, err := at.SetPolicy(t.Context(), p)
	testkit.Must(t, err)
	Wait(time.Second)
}

func TestAHiddenMemberCausesNoFrame(t *testing.T) {
	for name, hide := range map[string]func(*testing.T, *PeerNode){
		"appearing offline": func(_ *testing.T, at *PeerNode) { appearOffline(at, "bob") },
		"a block":           func(_ *testing.T, at *PeerNode) { block(at, "bob", "ada") },
		"no consent": func(t *testing.T, at *PeerNode) {
			at.MustPublish(UserAt(Home, "ada"), Put(presence.AgreedKey, presence.Block{}, time.Time{}))
			setRules(t, at, func(r *presence.Rules) { r.OptIn = true })
		},
	} {
		t.Run(name, func(t *testing.T) {
			withAda(t, func(t *testing.T, nodes []*PeerNode, ada *guest) {
				hide(t, nodes[0])
				for _, at := range nodes[:2] {
					bob := connect(t, at, "bob")
					for _, act := range []func(){func() { bob.enter("doc") }, func() { bob.types(true) }, func() { bob.set("1") }, bob.leave} {
						act()
						Wait(time.Second)
					}
					if got := bob.view(); got != "ada" && got != "ada bob=1*" {
						t.Errorf("Bob sees %q", got)
					}
				}
				ada.gotNothing()
			})
		})
	}
}

func TestHidingTakesEffectInARoom(t *testing.T) {
	withAda(t, func(t *testing.T, nodes []*PeerNode, ada *guest) {
		bob, cy := connect(t, nodes[1], "bob").enter("doc"), connect(t, nodes[0], "cy").enter("doc")
		bob.types(true)
		Wait(time.Second)
		block(nodes[0], "bob", "ada")
		Wait(time.Second)
		ada.sees("ada cy")
		cy.sees("ada bob* cy")
		setRules(t, nodes[0], func(r *presence.Rules) { r.Mutual = true })
		appearOffline(nodes[0], "cy")
		Wait(4 * time.Second)
		bob.sees("ada bob")
		cy.sees("")
	})
}

func TestOnlyAVisibleMemberProvesThatNobodyIsMissing(t *testing.T) {
	inCluster(t, func(t *testing.T, _ *Network, nodes []*PeerNode) {
		appearOffline(nodes[1], "bob")
		connect(t, nodes[0], "ada").enter("doc")
		connect(t, nodes[1], "bob").enter("doc")
		Wait(10 * time.Second)
		connect(t, nodes[2], "cy").enter("doc")
		Wait(6 * time.Second)
		for i, want := range []time.Duration{time.Millisecond, 15 * time.Second, 15 * time.Second} {
			dee := connect(t, nodes[i], "dee").enter("doc")
			Wait(settle)
			if got := dee.taken()[0].Grace; got != want {
				t.Errorf("at %s missing members are kept for %v, want %v", nodes[i].ID, got, want)
			}
		}
	})
}
