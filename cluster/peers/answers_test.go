package peers

import (
	"testing"
	"time"
)

func TestAnswersProbesAnIdlePeer(t *testing.T) {
	withPair(t, func(t *testing.T, net *fakeNet, a, b *fakeNode) {
		if !a.Peers.Answers("b", 0) || a.Peers.Answers("stranger", time.Hour) {
			t.Error("want an answer of the member alone")
		}
		sleep(time.Second)
		net.set(hang, a, b, true)
		a.Peers.Answers("b", 0)
		sleep(suspectAfter + time.Second)
		if a.Peers.Answers("b", 900*time.Millisecond) || !a.Peers.Answers("b", 1100*time.Millisecond) {
			t.Error("want a suspicion that began a second ago")
		}
		net.cut(a, b.Addr())
		sleep(time.Millisecond)
		if a.Peers.Answers("b", time.Hour) {
			t.Error("a broken connection has a grace")
		}
	})
}
