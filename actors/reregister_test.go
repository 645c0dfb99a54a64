package actors

import (
	"fmt"
	"testing"
	"time"

	"rollcall/actors/internal/endpoint"
	"rollcall/internal/testkit"
	"rollcall/messages"
)

// Losses come in bursts when nodes are overloaded, and their repair must not add to the load with each.
func TestManyLossesAreRepairedOnce(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(2)
		u := n.userOn("n2", "pub")
		const devices = endpoint.RelaySize + 10
		for i := range devices {
			nodes[0].connect(n.userOn("n1", fmt.Sprint("viewer", i, "-")), "desk").add(u)
		}
		wait(3 * time.Second) // the network carries a message each millisecond
		registered := make(chan int, 100*devices)
		n.losing(func(_, _ string, e *messages.Envelope) bool {
			for _, r := range e.Routed {
				if m := new(messages.Registers); r.Type == "rollcall.v1.Registers" && m.UnmarshalVT(r.Body) == nil {
					registered <- len(m.Wanted)
				}
			}
			return false
		})
		for range 20 {
			nodes[0].Cluster().Lost("n2")
		}
		wait(3 * time.Second)
		sum := 0
		for len(registered) > 0 {
			sum += <-registered
		}
		if sum != devices {
			t.Errorf("%d registrations for %d watches", sum, devices)
		}
	})
}
