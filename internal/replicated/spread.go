package replicated

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster/topology"
	"rollcall/messages"
)

// slowMemberWait is how long a change that is safely stored waits for the members that have not confirmed it.
const slowMemberWait = time.Second

// Spread sends msg, which carries changed rows, to the other members that speak at least the given protocol, and calls
// store to store the rows on this node. It succeeds when this node and one of those members, if there is any, have
// stored them. It then waits up to slowMemberWait for the remaining members, so that the caller's next request finds
// the change at any node. A member confirms with any message whose Error field is empty.
func (s *Sync) Spread(ctx context.Context, protocol uint32, msg proto.Message, store func() error) error {
	others := slices.DeleteFunc(s.cfg.others(), func(m topology.Member) bool { return m.Protocol < protocol })
	confirmed := make(chan bool, len(others))
	for _, m := range others {
		s.cfg.Node.AskNode(m.ID, msg, RequestTimeout, func(answer any, err error) {
			a, ok := answer.(interface{ GetError() *messages.Status })
			confirmed <- err == nil && ok && a.GetError().Err() == nil
		})
	}
	if err := store(); err != nil {
		return err
	}
	var enough <-chan time.Time
	for range others {
		select {
		case ok := <-confirmed:
			if ok && enough == nil {
				enough = time.After(slowMemberWait)
			}
		case <-enough:
			return nil
		case <-ctx.Done():
			return messages.ErrTimeout
		}
	}
	if enough == nil && len(others) > 0 {
		return messages.ErrTimeout
	}
	return nil
}
