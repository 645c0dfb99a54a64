package actors

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"rollcall/actors/internal/admission"
	"rollcall/actors/internal/user"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// A returning node gets its shards and missed data quickly in an idle cluster, and slowly during a backlog.
func TestHandoverAndRepairFollowTheBacklog(t *testing.T) {
	testkit.Slow(t)
	testkit.NoRace(t)
	afterReturn := func(behind bool) (adopts, pulls int64) {
		inNetwork(t, func(t *testing.T, n *network) {
			nodes := n.measuring()
			n.kill("n3")
			n.members("n1", "n2")
			n.settle()
			for i := range 1200 {
				nodes[0].publish(userAt(home, fmt.Sprint("user", i)), nodes[0].away())
			}
			n.restart("n3", 0).self.Protocol = ForwardProtocol
			var adopted, pulled atomic.Int64
			n.losing(func(_, _ string, e *messages.Envelope) bool {
				for _, r := range e.Routed {
					switch r.Type {
					case "rollcall.v1.Barrier":
						return behind // only the measurement is slow, not the work
					case "rollcall.v1.Adopt":
						adopted.Add(1)
					case "rollcall.v1.Pull":
						pulled.Add(1)
					}
				}
				return false
			})
			n.members("n1", "n2", "n3")
			wait(3 * time.Second)
			adopts, pulls = adopted.Load(), pulled.Load()
			n.settle()
		})
		return adopts, pulls
	}
	idleAdopts, idlePulls := afterReturn(false)
	adopts, pulls := afterReturn(true)
	if adopts < minHandoffRate || adopts > idleAdopts*2/3 {
		t.Errorf("%d users moved in an idle cluster, and %d in one that is behind", idleAdopts, adopts)
	}
	if pulls < minPullRate || pulls > idlePulls/2 {
		t.Errorf("%d pages were pulled in an idle cluster, and %d in one that is behind", idlePulls, pulls)
	}
}

// queueLogins keeps more connections waiting at a gateway than it admits, until the returned function is called.
func (p *peerNode) queueLogins() (stop func()) {
	ctx, cancel := context.WithCancel(p.t.Context())
	for range 3 * admission.MinLoginRate {
		go func() {
			for ctx.Err() == nil {
				_, _ = p.AdmitLogin(ctx) // the connection never sends a hello
			}
		}()
	}
	return cancel
}

// A device whose gateway has died may be waiting for admission at another one. It stays online while logins are queued
// there, but for at most a minute.
func TestQueuedLoginsKeepDevicesOnline(t *testing.T) {
	testkit.Slow(t)
	for name, queuedFor := range map[string]time.Duration{"the queue ends": 30 * time.Second, "it does not": time.Hour} {
		t.Run(name, func(t *testing.T) {
			inNetwork(t, func(t *testing.T, n *network) {
				nodes := n.measuring()
				u := n.ownedBy([]string{"n1", "n3", "n2"}, []string{"n1", "n2"})
				nodes[2].connect(u, "phone").publishSession(1, presence.Busy, presence.ActInACall)
				d := nodes[1].connect(bob, "desk")
				d.add(u)
				wait(time.Second)
				d.forget()
				n.kill("n3")
				n.members("n1", "n2")
				for range admission.MaxListRequestsWaiting {
					nodes[0].admission.Lists.Enter(func() {}) // never answered, as if the disk hung
				}
				stop := nodes[0].queueLogins()
				defer stop()
				defer time.AfterFunc(queuedFor, stop).Stop()
				kept := min(queuedFor, presence.DefaultPolicy(home).Grace+user.MaxLoginWait)
				wait(kept - time.Second)
				d.neverSaw(presence.Offline)
				wait(user.LoginQueueMemory + 2*user.LoginWaitStep)
				d.wants(u, presence.Offline, presence.ActOffline)
			})
		})
	}
}

// Connections that have sent no hello delay other logins for only a second.
func TestConnectionsWithoutHelloDelayLoginsOnlyBriefly(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		admitIn := func(d time.Duration) (admitted int) {
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			for ; ; admitted++ {
				if _, err := w.AdmitLogin(ctx); err != nil {
					return admitted
				}
			}
		}
		if first := admitIn(admission.HelloPatience * 9 / 10); first > 16+admission.MinLoginRate {
			t.Errorf("%d silent connections were admitted within the patience", first)
		}
		if later := admitIn(admission.HelloPatience); later <= 2*admission.MinLoginRate {
			t.Errorf("%d were admitted afterwards", later)
		}
	})
}
