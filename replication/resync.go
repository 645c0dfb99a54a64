package replication

import (
	"errors"
	"slices"
	"time"

	"rollcall/cluster/topology"
	"rollcall/persistence"
	"rollcall/replication/protocol"
	"rollcall/shard"
	"rollcall/wheel"
)

// gapTime is how long an entry is awaited. By then the store has logged it without
// its predecessor, under another number.
const gapTime = 3 * time.Minute

// feedGaps tracks the feed entries that came in a delta and are not in this node's log.
//
// The store logs the entries of one origin and shard in order. It sets aside an entry that
// comes before its predecessor, and every later one, and retries them only once a minute.
// The delta is acknowledged all the same, so its sender sees no reason for a repair. The
// receiver therefore compares the shard with the sender until a pull has brought these entries.
//
// It is guarded by Replicator.mu.
type feedGaps struct {
	logged  [shard.Count]persistence.FeedEnd // an entry known to be in the log; its successor needs no lookup
	awaited map[uint16][]awaitedEntry        // by shard, the newest of each origin
}

type awaitedEntry struct {
	persistence.FeedEnd
	from  protocol.Member
	until time.Time
}

// setAside takes a delta that was stored, and reports whether its feed entry is missing from the log.
func (g *feedGaps) setAside(disk Disk, delta *mergeJob, now time.Time) bool {
	e, number := delta.commit.Feed, delta.shard
	if e == nil || e.Seq == 0 {
		return false
	}
	entry, logged := persistence.FeedEnd{Origin: e.Origin, Seq: e.Seq}, &g.logged[number]
	if e.Prev == 0 || logged.Origin == e.Origin && logged.Seq == e.Prev || reaches(disk.FeedEnds(number), entry) {
		*logged = entry
		return false
	}
	g.await(number, awaitedEntry{entry, delta.from, now.Add(gapTime)})
	return true
}

func (g *feedGaps) await(number uint16, e awaitedEntry) {
	list := g.awaited[number]
	if i := slices.IndexFunc(list, func(a awaitedEntry) bool { return a.Origin == e.Origin }); i >= 0 {
		e.Seq = max(e.Seq, list[i].Seq)
		list[i] = e
		return
	}
	if g.awaited == nil {
		g.awaited = map[uint16][]awaitedEntry{}
	}
	g.awaited[number] = append(list, e)
}

// open reports whether the log still lacks an entry of a shard that a member has sent.
// It forgets the entries that are no longer awaited.
func (g *feedGaps) open(disk Disk, from protocol.Member, number uint16, now time.Time) bool {
	list, ok := g.awaited[number]
	if !ok {
		return false
	}
	ends := disk.FeedEnds(number)
	list = slices.DeleteFunc(list, func(a awaitedEntry) bool { return reaches(ends, a.FeedEnd) || now.After(a.until) })
	if len(list) == 0 {
		delete(g.awaited, number)
		return false
	}
	g.awaited[number] = list
	return slices.ContainsFunc(list, func(a awaitedEntry) bool { return a.from == from })
}

// reaches reports whether a log with these ends contains an entry.
func reaches(ends []persistence.FeedEnd, entry persistence.FeedEnd) bool {
	return slices.ContainsFunc(ends, func(end persistence.FeedEnd) bool {
		return end.Origin == entry.Origin && end.Seq >= entry.Seq
	})
}

// feedSync are the members whose logs of changes this node is known to have,
// since the members are these. Data that one of them had and gave away earlier may
// still be with another, so nothing is said of any before all were compared.
type feedSync struct {
	table       uint64
	notCompared map[protocol.Member]bool   // not compared yet
	marks       map[protocol.Member]uint64 // of the others, while some are open
}

// reset follows another table. Knowledge of the logs holds for the shards
// that this node was to hold.
func (c *feedSync) reset(disk Disk, t *topology.Table, self string, members []protocol.Member, name protocol.Member) {
	if c.notCompared != nil && c.table == t.Hash() {
		return
	}
	c.table, c.notCompared, c.marks = t.Hash(), make(map[protocol.Member]bool, len(members)), map[protocol.Member]uint64{}
	for _, m := range members {
		if m != name {
			c.notCompared[m] = true
		}
	}
	var holds shard.Set
	for shard := range uint16(len(holds) * 64) {
		if t.Holds(shard, self) {
			holds.Add(shard)
		}
	}
	disk.FeedHolds(holds)
}

// complete notes that all of a peer's log is here up to a mark.
func (c *feedSync) complete(disk Disk, o protocol.Complete) {
	delete(c.notCompared, o.Peer)
	c.marks[o.Peer] = o.Mark
	if len(c.notCompared) > 0 {
		return
	}
	for peer, mark := range c.marks {
		if origin, ok := storeID(peer); ok {
			disk.FeedComplete(origin, mark)
		}
	}
	clear(c.marks)
}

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
