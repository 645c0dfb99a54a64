package usage

import (
	"cmp"
	"maps"
	"slices"
)

// tracked is half of a summary's capacity. A key with more than 1/tracked of the total is never dropped.
const tracked = 800

// summary counts the heaviest keys of a stream. It is the Space-Saving algorithm, evicting half of its
// entries at once, which needs no heap.
type summary struct {
	entries map[key]entry
	floor   uint64 // upper bound on how much any key is undercounted, including keys without an entry
}

type entry struct {
	count  uint64
	missed uint64 // upper bound on the key's count before it got this entry
	name   string
}

func (s *summary) add(k key, name string, n uint64) {
	e, ok := s.entries[k]
	if !ok {
		if len(s.entries) >= 2*tracked {
			s.evict()
		}
		e.missed = s.floor
	}
	s.put(k, entry{e.count + n, e.missed, cmp.Or(name, e.name)})
}

func (s *summary) put(k key, e entry) {
	if s.entries == nil {
		s.entries = map[key]entry{}
	}
	s.entries[k] = e
}

func (s *summary) evict() {
	bounds := make([]uint64, 0, len(s.entries))
	for _, e := range s.entries {
		bounds = append(bounds, e.count+e.missed)
	}
	slices.Sort(bounds)
	s.floor = bounds[len(bounds)/2]
	maps.DeleteFunc(s.entries, func(_ key, e entry) bool { return e.count+e.missed <= s.floor })
}

// largest returns the n keys with the highest counts. Ties are broken the same way on every node.
func (s *summary) largest(n int) []key {
	type counted struct {
		key
		count uint64
	}
	all := make([]counted, 0, len(s.entries))
	for k, e := range s.entries {
		all = append(all, counted{k, e.count})
	}
	slices.SortFunc(all, func(a, b counted) int {
		if a.count != b.count {
			return cmp.Compare(b.count, a.count)
		}
		return cmp.Or(cmp.Compare(a.text, b.text), slices.Compare(a.id[:], b.id[:]))
	})
	found := make([]key, min(n, len(all)))
	for i := range found {
		found[i] = all[i].key
	}
	return found
}

// trim keeps only the n keys with the highest counts.
func (s *summary) trim(n int) {
	kept := summary{floor: s.floor}
	for _, k := range s.largest(n) {
		kept.put(k, s.entries[k])
		delete(s.entries, k)
	}
	for _, e := range s.entries {
		kept.floor = max(kept.floor, e.count+e.missed)
	}
	*s = kept
}

// merge adds another summary's counts and evicts nothing.
func (s *summary) merge(other *summary) {
	s.floor += other.floor
	for k, e := range other.entries {
		had := s.entries[k]
		s.put(k, entry{count: had.count + e.count, name: cmp.Or(e.name, had.name)})
	}
}
