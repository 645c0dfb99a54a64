package endpoint_test

import (
	"fmt"
	"testing"
	"time"

	. "rollcall/actors/internal/actortest"
	"rollcall/actors/internal/endpoint"
	"rollcall/internal/testkit"
	"rollcall/messages"
)

// Losses come in bursts when nodes are overloaded, and their repair must not add to the load with each.
func TestManyLossesAreRepairedOnce(t *testing.T) {
	testkit.Slow(t)
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(2)
		u := n.UserOn("n2", "pub")
		const devices = endpoint.RelaySize + 10
		for i := range devices {
			nodes[0].Connect(n.UserOn("n1", fmt.Sprint("viewer", i, "-")), "desk").Add(u)
		}
		Wait(3 * time.Second) // the network carries a message each millisecond
		registered := make(chan int, 100*devices)
		n.Losing(func(_, _ string, e *messages.Envelope) bool {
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
		Wait(3 * time.Second)
		sum := 0
		for len(registered) > 0 {
			sum += <-registered
		}
		if sum != devices {
			t.Errorf("%d registrations for %d watches", sum, devices)
		}
	})
}
