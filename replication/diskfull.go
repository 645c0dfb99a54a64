package replication

import (
	"errors"
	"time"

	"rollcall/persistence"
	"rollcall/replication/protocol"
	"rollcall/shard"
	"rollcall/wheel"
)

// diskFullCheck is how often a disk that was full is looked at.
const diskFullCheck = time.Second

// diskFull remembers what a full disk has not taken, and has it compared when there
// is space again. A change that another node's full disk has not taken enters the feed of
// each that has it by itself: these compare it too.
type diskFull struct {
	replicator *Replicator
	timer      wheel.Timer

	// Guarded by Replicator.mu.
	missed  shard.Set
	checkAt time.Time // when the disk is looked at; zero: nothing was missed
}

func (l *diskFull) init(c *Replicator) {
	l.replicator = c
	l.timer.Target = (*ticks)(c)
}

// noteError takes the answer of the disk for a shard; called with Replicator.mu held.
func (l *diskFull) noteError(shard uint16, err error, now time.Time) {
	if errors.Is(err, persistence.ErrStorageLow) {
		l.compareSoon(shard, now)
	}
}

// compareSoon has a shard compared soon; called with Replicator.mu held.
func (l *diskFull) compareSoon(shard uint16, now time.Time) {
	l.missed.Add(shard)
	if l.checkAt.IsZero() {
		l.arm(now)
	}
}

func (l *diskFull) arm(now time.Time) {
	l.checkAt = now.Add(diskFullCheck)
	l.replicator.cfg.Wheel.Schedule(&l.timer, l.checkAt)
}

// check compares what was missed if the disk has space again.
func (l *diskFull) check(now time.Time) {
	writable := l.replicator.cfg.Disk.Writable()
	l.replicator.step(func(m *protocol.Machine, _ time.Time) {
		if l.checkAt.IsZero() || now.Before(l.checkAt) {
			return
		}
		if !writable {
			l.arm(now)
			return
		}
		shards := make([]uint16, 0, l.missed.Len())
		for s := range l.missed.All() {
			shards = append(shards, s)
		}
		l.missed, l.checkAt = shard.Set{}, time.Time{}
		l.replicator.readRepairs.invalidate()
		m.MarkOutOfSync(now, shards...)
	})
}

func (l *diskFull) stop() { l.replicator.cfg.Wheel.Stop(&l.timer) }
