package run

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"rollcall/internal/base/pause"
	"rollcall/load/measure"
	"rollcall/load/report"
)

// clockSlack is the tolerated time difference between the parts of a test.
const clockSlack = time.Second

func (c *Config) isPart() bool { return c.People.Part.Of > 0 }

// awaitLogins delays the logins so that they have just enough time to finish before Config.StartAt.
func (c *Config) awaitLogins(ctx context.Context) error {
	if c.StartAt.IsZero() {
		return nil
	}
	over := c.Scenario.Connect.Over
	return pause.For(ctx, time.Until(c.StartAt)-over-max(over, gatherTime))
}

// awaitStart waits until Config.StartAt, when all parts begin their load.
func (c *Config) awaitStart(ctx context.Context) error {
	if c.StartAt.IsZero() {
		return nil
	}
	if late := time.Since(c.StartAt); late > clockSlack {
		return fmt.Errorf("the people were there only %s after --start-at: name a later time", late.Round(time.Second))
	}
	return pause.For(ctx, time.Until(c.StartAt))
}

// part returns the extra data that Merge needs. A part does not know the latest versions of other parts' users, so it
// reports the versions that its devices have received.
func (r *Run) part(t measure.Totals) *report.Part {
	people := r.cfg.People
	p := &report.Part{Part: people.Part, StartAt: r.cfg.StartAt, Duration: r.cfg.Scenario.Duration, Histograms: t.Histograms}
	for _, u := range r.cfg.playing(people.Config.Users) {
		p.Stored = appendRow(p.Stored, uint64(u), r.ledger.Stored(u))
	}
	type sighting struct{ user, version uint64 }
	devices := map[sighting]uint64{}
	for d := range r.clients {
		c := &r.clients[d]
		c.mu.Lock()
		for i, u := range c.list() {
			if c.stage == ready && c.slow == prompt && !people.Plays(u) {
				devices[sighting{uint64(u), c.versions()[i] &^ seenBit}]++
			}
		}
		c.mu.Unlock()
	}
	for s, n := range devices {
		p.Seen = appendRow(p.Seen, s.user, s.version, n)
	}
	return p
}

func appendRow(b []byte, row ...uint64) []byte {
	for _, v := range row {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

// readRows decodes the rows written by appendRow and passes every row to the callback.
func readRows(b []byte, width int, each func(row []uint64)) error {
	for row := make([]uint64, width); len(b) > 0; each(row) {
		for i := range row {
			v, n := binary.Uvarint(b)
			if n <= 0 {
				return fmt.Errorf("%w: its versions are damaged", report.ErrOutcome)
			}
			row[i], b = v, b[n:]
		}
	}
	return nil
}
