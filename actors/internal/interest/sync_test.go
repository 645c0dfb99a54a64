package interest_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	. "rollcall/actors/internal/actortest"
	"rollcall/actors/internal/interest"
	"rollcall/internal/base/peerversion"
	"rollcall/messages"
)

func TestOnlyAnOlderGatewayGetsAnEmptyBitmap(t *testing.T) {
	for protocol, want := range map[uint32]bool{peerversion.Statements - 1: true, peerversion.Statements: false} {
		t.Run(fmt.Sprint("protocol ", protocol), func(t *testing.T) {
			InNetwork(t, func(t *testing.T, n *Network) {
				n.StartSpeaking(2, protocol)[0].Connect(Bob, "desk").Add(n.UserOn("n2", "user"))
				Wait(interest.DigestEvery)
				var answers, bitmaps atomic.Int64
				n.Losing(func(_, _ string, e *messages.Envelope) bool {
					for _, r := range e.Routed {
						if m := new(messages.InterestDiff); r.Type == "rollcall.v1.InterestDiff" && m.UnmarshalVT(r.Body) == nil {
							if answers.Add(1); len(m.Shards) > 0 {
								bitmaps.Add(1)
							}
						}
					}
					return false
				})
				if Wait(2 * interest.DigestEvery); answers.Load() == 0 || want && bitmaps.Load() != answers.Load() || !want && bitmaps.Load() > 0 {
					t.Errorf("%d of %d answers have a bitmap", bitmaps.Load(), answers.Load())
				}
			})
		})
	}
}
