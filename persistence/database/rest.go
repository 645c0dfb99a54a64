package database

import (
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/internal/wheel"
)

// Badger's two compactors each wake every 50 ms to look for work, which a store has for them only after many megabytes of
// writes. They cannot be set to look less often, but Flatten stops them for as long as it runs. So a Flatten that waits in the
// logger, and ends before it has compacted anything, lets them rest.

// logLevel is the line that Badger's Flatten logs for each level before it does anything, on its caller's goroutine.
const logLevel = "Level: %d. %8s Size. %8s Max.\n"

// workTime is how long the compactors run at least. They begin within a second.
const workTime = 10 * time.Second

// RestCompactors stops the compactors whenever no level needs them, until the store closes.
func (d *DB) RestCompactors() {
	for {
		if !d.compactionDue() {
			d.flatten(flattenToRest, func() bool { return false })
		}
		if !wheel.Await(d.cfg.Closing, workTime) {
			return
		}
	}
}

// rest runs inside Flatten. It ends Flatten when the compactors or a real Flatten are needed.
func (d *DB) rest() {
	for !d.compactionDue() && d.flattensWaiting.Load() == 0 {
		if !wheel.Await(d.cfg.Closing, wheel.Beat) {
			break
		}
	}
	panic(errEnough)
}

func (d *DB) compactionDue() bool {
	return slices.ContainsFunc(d.Badger.Levels(), func(l badger.LevelInfo) bool { return l.Score >= 1 })
}
