package room_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	. "rollcall/actors/actortest"
	"rollcall/actors/room"
	"rollcall/internal/wheel"
	"rollcall/presence"
	"rollcall/test/testkit"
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

func TestMissingMembersAreKeptOnlyAfterAChangeOfNodes(t *testing.T) {
	inCluster(t, func(t *testing.T, _ *Network, nodes []*PeerNode) {
		for _, want := range []time.Duration{15 * time.Second, time.Millisecond} {
			dee := connect(t, nodes[0], "dee").enter("doc")
			Wait(16 * time.Second)
			if got := dee.taken()[0].Grace; got != want {
				t.Errorf("missing members are kept for %v, want %v", got, want)
			}
		}
	})
}

// timedGuest notes when its frames come.
type timedGuest struct {
	*guest
	began time.Time
	times *[]time.Duration
}

func (g timedGuest) SendRoom(*room.Frame) { *g.times = append(*g.times, time.Since(g.began)) }

// Ada gets her frames at the same times, whether or not 30 people who hide from her are busy in the room.
func TestTheTimesOfFramesTellNothingOfHiddenMembers(t *testing.T) {
	for name, hide := range map[string]func(at *PeerNode, name string){
		"appearing offline": appearOffline,
		"blocks":            func(at *PeerNode, name string) { block(at, name, "ada") },
	} {
		var times [2][]time.Duration
		for world, hidden := range []int{0, 30} {
			inCluster(t, func(t *testing.T, n *Network, nodes []*PeerNode) {
				n.DelayAll(5 * time.Millisecond)
				ada, bob := connect(t, nodes[0], "ada"), connect(t, nodes[1], "bob")
				var others []*guest
				for i := range 30 {
					hide(nodes[0], fmt.Sprint("u", i))
					others = append(others, connect(t, nodes[i%3], fmt.Sprint("u", i)))
				}
				Wait(5 * time.Second)
				for _, g := range append(others[:hidden:hidden], bob) {
					g.enter("doc")
				}
				Wait(5 * time.Second)
				Wait(time.Until(wheel.RoundUp(time.Now(), time.Second)) + 30*time.Millisecond) // the same phase of the ticks in both worlds
				ada.visitor = nodes[0].NewRoomVisitor(ada.Key.User, "ada", timedGuest{ada, time.Now(), &times[world]})
				ada.enter("doc")
				random := rand.New(rand.NewPCG(1, 1))
				for step := range 200 {
					Wait(time.Duration(1+random.IntN(10))*10*time.Millisecond + time.Microsecond)
					if i := random.IntN(40); i >= 30 {
						bob.set(fmt.Sprint(step))
					} else if i < hidden {
						others[i].set(fmt.Sprint(step))
					}
				}
			})
		}
		if len(times[0]) < 20 || !slices.Equal(times[0], times[1]) {
			t.Errorf("%s:\n%v\n%v", name, times[0], times[1])
		}
	}
}

func TestAFirstViewWaitsForNoTickAndNoHiddenMember(t *testing.T) {
	var times [2][]time.Duration
	for world, hidden := range []int{0, 10} {
		InNetwork(t, func(t *testing.T, n *Network) {
			at := n.Start(1)[0]
			var others []*guest
			for i := range 10 {
				appearOffline(at, fmt.Sprint("u", i))
				others = append(others, connect(t, at, fmt.Sprint("u", i)))
			}
			for i, other := range others {
				ada, name := connect(t, at, "ada"), fmt.Sprint("doc", i)
				Wait(time.Second + 3*time.Millisecond)
				if i < hidden { // the alarm of this one comes while Ada waits for hers
					other.enter(name)
				}
				Wait(8 * time.Millisecond)
				ada.visitor = at.NewRoomVisitor(ada.Key.User, "ada", timedGuest{ada, time.Now(), &times[world]})
				ada.enter(name)
				Wait(time.Second)
			}
		})
	}
	if len(times[0]) != 10 || slices.Min(times[0]) < 25*time.Millisecond || slices.Max(times[0]) > 30*time.Millisecond || !slices.Equal(times[0], times[1]) {
		t.Errorf("first views came after\n%v, and with hidden members after\n%v", times[0], times[1])
	}
}
