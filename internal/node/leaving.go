package node

import (
	"context"
	"time"

	"rollcall/internal/base/pause"
	"rollcall/internal/directory"
)

// expireEvery is the time between two looks at the leaving dates.
const expireEvery = 2 * time.Second

// expirePeople deactivates the people whose leaving date has come. Every node does, so that one that is cut off shuts them
// out too.
func (n *Node) expirePeople(ctx context.Context) {
	defer n.panics.All("the leaving dates")
	for wait := expireEvery; pause.For(ctx, wait) == nil; {
		if n.joined() != nil || n.directory.Ready() != nil {
			continue
		}
		failed := false
		for _, t := range n.directory.Expired(n.now()) {
			summary, err := n.directory.Update(ctx, t, func(s *directory.Snapshot) (directory.Change, error) { return s.Expire(n.now()), nil })
			if failed = failed || err != nil; err != nil && ctx.Err() == nil {
				n.log.Warn("people whose leaving date has come could not be deactivated", "tenant", t.String(), "error", err)
			} else if summary.Updated > 0 {
				n.log.Info("audit: people deactivated on their leaving date", "tenant", t.String(), "people", summary.Updated)
			}
		}
		if wait = min(2*wait, time.Minute); !failed {
			wait = expireEvery
		}
	}
}
