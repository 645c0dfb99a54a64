package run

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/measure"
	"rollcall/load/report"
)

// clockSlack is by how much the parts of a test may be apart.
const clockSlack = time.Second

func (r *Run) isPart() bool { return r.cfg.People.Part.Of > 0 }

// awaitLogins waits until there is just the time left that the logins may take.
func (r *Run) awaitLogins(ctx context.Context) error {
	if r.cfg.StartAt.IsZero() {
		return nil
	}
	over := r.cfg.Scenario.Connect.Over
	return pause.For(ctx, time.Until(r.cfg.StartAt)-over-max(over, gatherTime))
}

// awaitStart waits for the agreed beginning of the load.
func (r *Run) awaitStart(ctx context.Context) error {
	if r.cfg.StartAt.IsZero() {
		return nil
	}
	if late := time.Since(r.cfg.StartAt); late > clockSlack {
		return fmt.Errorf("the people were there only %s after --start-at: name a later time", late.Round(time.Second))
	}
	return pause.For(ctx, time.Until(r.cfg.StartAt))
}

// part is what Merge needs beside the figures. A part cannot tell what its devices lack of
// other parts' people, so it says what they have.
func (r *Run) part(t measure.Totals) *report.Part {
	people := r.cfg.People
	p := &report.Part{Part: people.Part, StartAt: r.cfg.StartAt, Duration: r.cfg.Scenario.Duration, Histograms: t.Histograms}
	for _, u := range r.playing(people.Config.Users) {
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

// readRows reads what appendRow has written.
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
