package gossip

import (
	"testing"
	"time"
)

// A member that gossip reports as dead stays in the list while it answers on its data port.
func TestDeathIsDoubtedWhileTheDataPortAnswers(t *testing.T) {
	simulate(t, seedsOf(1), 4, func(w *world) {
		w.until(5*time.Second, ids(0, 4)...)
		w.dataPorts.Store(true)
		w.kill(w.node(3))
		time.Sleep(10 * time.Second)
		w.until(0, ids(0, 4)...)
		w.dataPorts.Store(false)
		w.until(300*time.Millisecond, ids(0, 3)...)

		time.Sleep(doubtTime)
		w.dataPorts.Store(true)
		w.kill(w.node(2))
		w.until(doubtTime+5*time.Second, ids(0, 2)...)
	})
}
