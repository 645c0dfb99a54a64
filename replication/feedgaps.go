package replication

import (
	"slices"
	"time"

	"rollcall/persistence"
	"rollcall/replication/protocol"
	"rollcall/shard"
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
