package storetest

import (
	"maps"
	"slices"

	"rollcall/limit"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/shard"
)

// Log returns all feed entries, local and remote, in order of arrival.
func (s *Store) Log() []persistence.FeedEntry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.log)
}

// FeedEnds returns the newest entry of each origin in a shard.
func (s *Store) FeedEnds(n uint16) []persistence.FeedEnd {
	s.mu.Lock()
	defer s.mu.Unlock()
	h, ok := s.shards[n]
	if !ok {
		return nil
	}
	ends := make([]persistence.FeedEnd, 0, len(h.chains))
	for _, origin := range slices.Sorted(maps.Keys(h.chains)) {
		ends = append(ends, persistence.FeedEnd{Origin: origin, Seq: h.end(origin)})
	}
	return ends
}

// FeedMark returns the number of feed entries.
func (s *Store) FeedMark() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return uint64(len(s.log))
}

// FeedComplete records that this store has all entries that the store origin had logged up to mark.
func (s *Store) FeedComplete(origin, mark uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.complete[origin] = max(s.complete[origin], mark)
}

// FeedHolds does nothing, because this store issues no tokens.
func (s *Store) FeedHolds(shard.Set) {}

// FeedCompleted returns the highest mark that FeedComplete has recorded for origin.
func (s *Store) FeedCompleted(origin uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.complete[origin]
}

func (h *shardData) end(origin uint64) uint64 {
	if chain := h.chains[origin]; len(chain) > 0 {
		return chain[len(chain)-1].Seq
	}
	return 0
}

// number gives e the next number of this node's chain in e's shard.
func (s *Store) number(e *persistence.FeedEntry) {
	last, now := s.shard(e.User.Shard()).end(s.node), s.now()
	e.Origin, e.Prev, e.Seq = s.node, last, max(last+1, uint64(now.UnixMilli())<<20)
	if e.At.IsZero() {
		e.At = now
	}
}

func (s *Store) append(e persistence.FeedEntry) {
	h := s.shard(e.User.Shard())
	h.chains[e.Origin] = append(h.chains[e.Origin], e)
	s.log = append(s.log, e)
}

// appendRemote appends e if it continues its chain. An entry without a number gets one, unless its version is stored.
func (s *Store) appendRemote(e persistence.FeedEntry, stored presence.Version) {
	if e.Marker() {
		return // memory stores never remove entries, so they have no gaps
	}
	if e.Seq == 0 {
		if e.Version == stored {
			return
		}
		s.number(&e)
	}
	if end := s.shard(e.User.Shard()).end(e.Origin); e.Origin != 0 && e.Seq > end && e.Prev <= end {
		s.append(e)
	}
}

// feedAfter returns the entries after another store's ends, as many as fit into page.
func (h *shardData) feedAfter(ends []persistence.FeedEnd, page *limit.Page) (entries []persistence.FeedEntry, more bool) {
	const size = 200
	had := make(map[uint64]uint64, len(ends))
	for _, e := range ends {
		had[e.Origin] = e.Seq
	}
	for _, origin := range slices.Sorted(maps.Keys(h.chains)) {
		for _, e := range h.chains[origin] {
			if e.Seq <= had[origin] {
				continue
			}
			if !page.Take(size) {
				return entries, true
			}
			entries = append(entries, e)
		}
	}
	return entries, false
}
