package persistence

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/dgraph-io/badger/v4"

	"rollcall/presence"
	"rollcall/shard"
)

// The index says where the entries of each chain lie. A key for every entry
// would cost a commit half as much again, so entries enter it late and many at
// a time: their rows wait in memory, at the end of their chain, until the
// writer packs them. It goes round all shards, one for every few entries. After a
// start the rows that no pack has are read from the logs once more, from the
// last but one beginning of a round on.
const (
	// kindFeedIndex is [shard][chain][number of the last row]: rows, oldest first.
	kindFeedIndex kind = 'i'

	packRows  = 128 // of one pack
	packLong  = 256 // rows of a chain that do not wait for their turn
	packPace  = 16  // entries for each shard that is visited
	packSteps = 64  // shards after which the way is stored

	feedIndexKey  = 1 + 2 + 8 + 8
	feedRowSize   = tenantSize + 8 + 8
	feedIndexSize = feedRowSize + (feedIndexKey+sumSize)/packPace // bytes for each entry, about
)

// feedRow says where one entry lies. Position 0 says that it is gone.
type feedRow struct {
	tenant   presence.TenantID
	position uint64
	seq      uint64
}

// packing is the writer's way round the shards.
type packing struct {
	shards int // visited for packPace entries
	credit int // packPace for each shard that is to be visited
	shard  uint64
	began  uint64 // the position at which the round began
	whole  uint64 // every row of a position before this is in a pack
}

func indexKey(shard uint16, chain, seq uint64) []byte {
	key := make([]byte, 0, feedIndexKey)
	key = append(key, byte(kindFeedIndex))
	key = binary.BigEndian.AppendUint16(key, shard)
	key = binary.BigEndian.AppendUint64(key, chain)
	return binary.BigEndian.AppendUint64(key, seq)
}

func packEntry(k chainKey, rows []feedRow) *badger.Entry {
	key := indexKey(k.shard, k.chain, rows[len(rows)-1].seq)
	value := make([]byte, sumSize, sumSize+len(rows)*feedRowSize)
	for _, r := range rows {
		value = append(value, r.tenant[:]...)
		value = binary.BigEndian.AppendUint64(value, r.position)
		value = binary.BigEndian.AppendUint64(value, r.seq)
	}
	return &badger.Entry{Key: key, Value: seal(key, value)}
}

// packIn reads one item of the index.
func packIn(item *badger.Item) (k chainKey, rows []feedRow, err error) {
	key := item.Key()
	err = open(item, func(payload []byte) (err error) {
		if len(key) != feedIndexKey || shardOf(key) >= shard.Count {
			return fmt.Errorf("%w: feed index %x", ErrCorrupt, key)
		}
		rows, err = packedRows(payload)
		if err == nil && rows[len(rows)-1].seq != feedSeq(key) {
			err = fmt.Errorf("%w: feed index %x ends with %d", ErrCorrupt, key, rows[len(rows)-1].seq)
		}
		return err
	})
	if err != nil {
		return k, nil, err
	}
	return chainKey{shardOf(key), binary.BigEndian.Uint64(key[3:])}, rows, nil
}

func packedRows(payload []byte) ([]feedRow, error) {
	if len(payload) == 0 || len(payload)%feedRowSize != 0 {
		return nil, fmt.Errorf("%w: feed index of %d bytes", ErrCorrupt, len(payload))
	}
	rows := make([]feedRow, 0, len(payload)/feedRowSize)
	for b := payload; len(b) > 0; b = b[feedRowSize:] {
		r := feedRow{presence.TenantID(b[:tenantSize]), binary.BigEndian.Uint64(b[tenantSize:]), binary.BigEndian.Uint64(b[tenantSize+8:])}
		if n := len(rows); n > 0 && rows[n-1].seq >= r.seq {
			return nil, fmt.Errorf("%w: feed index with %d after %d", ErrCorrupt, r.seq, rows[n-1].seq)
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// pack puts rows into the index: of chains with many of them, and of the shards
// whose turn it is.
func (h *feedHeads) pack(txn *badger.Txn) error {
	left := h.feeds.budget
	for k, end := range h.ends {
		if len(end.tail) < packLong || left <= 0 {
			continue
		}
		left -= len(end.tail) * feedRowSize
		if err := h.packChain(txn, k); err != nil {
			return err
		}
	}
	p := &h.packing
	for p.credit += h.entries * p.shards; p.credit >= packPace && left > 0; p.credit -= packPace {
		if err := h.packShard(txn, uint16(p.shard), &left); err != nil {
			return err
		}
		if p.shard++; p.shard == shard.Count {
			p.shard, p.began, p.whole = 0, h.first, p.began
		}
		if p.shard%packSteps != 0 {
			continue
		}
		if err := txn.SetEntry(numbersEntry(packedKey(), p.shard, p.began, p.whole)); err != nil {
			return err
		}
	}
	return nil
}

// packShard leaves chains out that began with this batch: no position before it
// is theirs.
func (h *feedHeads) packShard(txn *badger.Txn, shard uint16, left *int) error {
	for _, end := range h.feeds.chains[shard] {
		k := chainKey{shard, end.chain}
		rows := len(h.end(k).tail)
		if rows == 0 {
			continue
		}
		*left -= feedIndexKey + rows*feedRowSize
		if err := h.packChain(txn, k); err != nil {
			return err
		}
	}
	return nil
}

func (h *feedHeads) packChain(txn *badger.Txn, k chainKey) error {
	end := h.end(k)
	for rows := range slices.Chunk(end.tail, packRows) {
		if err := txn.SetEntry(packEntry(k, rows)); err != nil {
			return err
		}
	}
	end.tail = nil
	h.ends[k] = end
	return nil
}

// packedKey names how far the writer has come round.
func packedKey() []byte { return []byte{byte(kindMeta), 'p'} }

// loadChains finds the last pack of each chain, two seeks per shard and chain
// however long the log is, and then the rows that are in none.
func (s *Store) loadChains(f *feeds, txn *badger.Txn) error {
	p := &f.packing
	if err := s.readNumbers(txn, packedKey(), &p.shard, &p.began, &p.whole); err != nil {
		return err
	}
	if p.shard >= shard.Count { // the next round begins at the first
		p.shard, p.began, p.whole = 0, 0, 0
	}
	oldest := position(f.now().Add(-chainsFor))
	found, err := s.lastPacks(txn, oldest)
	if err != nil {
		return err
	}
	for t, log := range f.tenant {
		walk := feedWalk{tenant: t, node: f.node, until: log.last}
		walk.at, walk.approximate = max(log.floor, max(p.whole, 1)-1), true
		walk.each = func(at uint64, e FeedEntry, _ int) bool {
			k := chainKey{e.User.Shard(), e.Origin}
			if end := found[k]; e.Seq > end.seq && e.Seq >= oldest {
				end.tail = append(end.tail, feedRow{t, at, e.Seq})
				found[k] = end
			}
			return true
		}
		for {
			err := walk.run(txn)
			bad := singleValue(err)
			if bad == nil && err != nil {
				return err
			}
			if bad == nil {
				break
			}
			log.floor = max(log.floor, bad.place())
			walk.at, walk.approximate, walk.begun = max(walk.at, log.floor), true, false
			if err := s.skipUnreadable(bad); err != nil {
				return err
			}
		}
	}
	f.setChains(found)
	return nil
}

// lastPacks gives the chains without their tails.
func (s *Store) lastPacks(txn *badger.Txn, oldest uint64) (map[chainKey]chainEnd, error) {
	found := make(map[chainKey]chainEnd)
	o := badger.DefaultIteratorOptions
	o.PrefetchValues = false
	o.Reverse = true
	o.Prefix = []byte{byte(kindFeedIndex)}
	it := txn.NewIterator(o)
	defer it.Close()
	for it.Seek([]byte{byte(kindFeedIndex) + 1}); it.Valid(); {
		k, rows, err := packIn(it.Item())
		if singleValue(err) != nil { // the one before it tells the end
			err = s.skipUnreadable(err)
			it.Next()
			if err == nil {
				continue
			}
		}
		if err != nil {
			return nil, err
		}
		if seq := rows[len(rows)-1].seq; seq >= oldest {
			found[k] = chainEnd{chain: k.chain, seq: seq}
		}
		it.Seek(indexKey(k.shard, k.chain, 0))
	}
	return found, nil
}

func (f *feeds) setChains(found map[chainKey]chainEnd) {
	for k, end := range found {
		end.chain = k.chain
		if n := len(end.tail); n > 0 { // of several tenants
			slices.SortFunc(end.tail, func(a, b feedRow) int { return cmp.Compare(a.seq, b.seq) })
			end.seq = end.tail[n-1].seq
		}
		f.publishEnd(k.shard, end)
	}
}

// unpacked tells how many rows of a chain are in no pack.
func (f *feeds) unpacked(k chainKey) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, end := range f.chains[k.shard] {
		if end.chain == k.chain {
			return len(end.tail)
		}
	}
	return 0
}

// collectPacks finds the packs of which nothing is left once the entries are
// gone, but for the last of each chain.
func (s *Store) collectPacks(txn *badger.Txn, cut *feedTrim) error {
	floors := map[presence.TenantID]uint64{cut.tenant: cut.floor}
	stays := func(r feedRow) bool {
		floor, ok := floors[r.tenant]
		if !ok {
			floor = s.feeds.extent(r.tenant).floor
			floors[r.tenant] = floor
		}
		return r.position > floor
	}
	for k := range cut.chains {
		last, err := s.eachPack(txn, k, func(key []byte, rows []feedRow) bool {
			if slices.ContainsFunc(rows, stays) || len(cut.packs) >= trimChunk {
				return false
			}
			cut.packs = append(cut.packs, key)
			return true
		})
		if err != nil {
			return err
		}
		if last { // the last of them is the last of the chain
			cut.packs = cut.packs[:len(cut.packs)-1]
		}
	}
	return nil
}

// collectForgotten finds every pack of the chains to forget. Packs that exceed one
// write are left to the next.
func (t *feedTrim) collectForgotten(s *Store, txn *badger.Txn) error {
	found := 0
	for i := range t.forget {
		if found >= trimChunk {
			t.forget = t.forget[:i]
			return nil
		}
		c := &t.forget[i]
		_, err := s.eachPack(txn, c.chain, func(key []byte, _ []feedRow) bool {
			c.packs = append(c.packs, key)
			found++
			return true
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// eachPack shows the packs of a chain in order. It tells whether there were any
// and all were wanted.
func (s *Store) eachPack(txn *badger.Txn, k chainKey, want func(key []byte, rows []feedRow) bool) (all bool, err error) {
	it := keysOf(txn, indexKey(k.shard, k.chain, 0)[:feedIndexKey-8])
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		_, rows, err := packIn(it.Item())
		if err = s.skipUnreadable(err); err != nil {
			return false, err
		}
		if all = want(it.Item().KeyCopy(nil), rows); !all {
			return false, nil
		}
	}
	return all, nil
}
