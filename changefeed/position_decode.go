package changefeed

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"rollcall/persistence"
	"rollcall/shard"
)

// positionReader takes a position apart. A missing part reads as zero: the
// caller writes it again and compares.
type positionReader struct{ rest []byte }

func (r *positionReader) take(n int) []byte {
	if n > len(r.rest) {
		r.rest = nil
		return make([]byte, n)
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *positionReader) byte() int      { return int(r.take(1)[0]) }
func (r *positionReader) number() uint64 { return binary.BigEndian.Uint64(r.take(8)) }

func (r *positionReader) logs() (*logs, bool) {
	l := &logs{}
	copy(l.tenant[:], r.take(len(l.tenant)))
	nodes := make([]persistence.FeedMark, min(r.byte(), maxLogNodes))
	for i := range nodes {
		nodes[i] = persistence.FeedMark{Node: r.number(), Seen: r.number()}
		if i > 0 && nodes[i].Node <= nodes[i-1].Node || nodes[i].Node == 0 {
			return nil, false
		}
	}
	count := r.byte()
	if count == 0 || count > maxLogs {
		return nil, false
	}
	l.parts = make([]logPart, count)
	for i := range l.parts {
		if !r.part(&l.parts[i], nodes) {
			return nil, false
		}
	}
	if !r.shards(l) {
		return nil, false
	}
	return l, len(r.rest) == 0
}

func (r *positionReader) part(p *logPart, nodes []persistence.FeedMark) bool {
	self := r.byte()
	if self >= len(nodes) {
		return false
	}
	p.node, p.from, p.at = nodes[self].Node, persistence.FeedFrom(r.byte()), r.number()
	switch {
	case p.placed():
	case p.from == persistence.FeedWhole, p.from == persistence.FeedOldest:
		if p.at != 0 {
			return false
		}
	default:
		return false
	}
	marks := r.take(bitBytes(len(nodes)))
	for i, m := range nodes {
		if marks[i/8]&(1<<(i%8)) == 0 {
			continue
		}
		if i == self || m.Seen == 0 {
			return false
		}
		p.marks = append(p.marks, m)
	}
	return true
}

// shards fills in which shards each part has.
func (r *positionReader) shards(l *logs) bool {
	switch r.byte() {
	case 0:
		return l.derive()
	case 1:
		sets := make([]shard.Set, bits.Len(uint(len(l.parts)-1)))
		for bit := range sets {
			sets[bit], _ = shard.ParseSet(r.take(shard.Count / 8))
		}
		for shard := range uint16(shard.Count) {
			i := 0
			for bit := range sets {
				if sets[bit].Has(shard) {
					i |= 1 << bit
				}
			}
			if i >= len(l.parts) {
				return false
			}
			l.parts[i].shards.Add(shard)
		}
		l.canonical = isCanonical(l.parts)
		return !slices.ContainsFunc(l.parts, func(p logPart) bool { return p.shards.Len() == 0 })
	}
	return false
}

// derive gives every part the shards that its node owns among those of the
// parts; false if two are of one node.
func (l *logs) derive() bool {
	t := ownersOf(l.parts)
	if len(t.Members) != len(l.parts) {
		return false
	}
	of := make(map[string]*logPart, len(l.parts))
	for i := range l.parts {
		of[memberOf(l.parts[i].node)] = &l.parts[i]
	}
	for shard := range uint16(len(l.parts[0].shards) * 64) {
		owner, _ := t.Owner(shard)
		of[owner.ID].shards.Add(shard)
	}
	l.canonical = true
	return true
}
