package node

import (
	"context"
	"time"

	"rollcall/internal/wheel"
)

// expireEvery is the time between two looks at the leaving dates.
const expireEvery = 2 * time.Second

// expirePeople deactivates the people whose leaving date has come. Every node refuses their tokens and closes their
// connections. Only the majority stores the deactivation, because a node that is cut off may not know that a date was withdrawn.
func (n *Node) expirePeople(ctx context.Context) {
	defer n.panics.All("the leaving dates")
	for wait := expireEvery; wheel.Await(ctx, wait); {
		tenants := n.directory.Expired(n.now())
		if len(tenants) == 0 {
			continue
		}
		select {
		case n.deactivations <- struct{}{}:
		default: // a signal is already pending
		}
		if n.answers() != nil || !n.roster.HasMajority(n.actors.Table()) {
			continue
		}
		failed := false
		for _, t := range tenants {
			people, err := n.directory.Expire(ctx, t, n.now())
			if failed = failed || err != nil; err != nil && ctx.Err() == nil {
				n.log.Warn("people whose leaving date has come could not be deactivated", "tenant", t.String(), "error", err)
			} else if people > 0 {
				n.log.Info("audit: people deactivated on their leaving date", "tenant", t.String(), "people", people)
			}
		}
		if wait = min(2*wait, time.Minute); !failed {
			wait = expireEvery
		}
	}
}
