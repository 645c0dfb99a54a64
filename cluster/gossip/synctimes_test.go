package gossip

import (
	"slices"
	"testing"
	"time"
)

func TestSyncTimesIncludeOnlyMembersThatAnswer(t *testing.T) {
	simulate(t, seedsOf(1), 3, func(w *world) {
		w.until(5*time.Second, ids(0, 3)...)
		time.Sleep(time.Second)
		got := w.node(0).SyncTimes()
		if slices.Sort(got); !slices.Equal(got, []time.Duration{time.Millisecond, 2 * time.Millisecond}) {
			w.Errorf("sync times %v", got)
		}
		w.kill(w.node(2))
		time.Sleep(syncTimeAge + time.Second)
		if got := w.node(1).SyncTimes(); len(got) != 0 { // the first member measures nothing
			w.Errorf("sync times %v, want none", got)
		}
	})
}
