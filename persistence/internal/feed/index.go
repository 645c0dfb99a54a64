package feed

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/dgraph-io/badger/v4"

	"rollcall/persistence/internal/kv"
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
	packRows  = 128 // of one pack
	packLong  = 256 // rows of a chain that do not wait for their turn
	packPace  = 16  // entries for each shard that is visited
	packSteps = 64  // shards after which the way is stored

	indexKeySize = 1 + 2 + 8 + 8
	rowSize      = kv.TenantSize + 8 + 8
	indexBytes   = rowSize + (indexKeySize+kv.SumSize)/packPace // bytes for each entry, about
)

// row says where one entry lies. Position 0 says that it is gone.
type row struct {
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
	key := make([]byte, 0, indexKeySize)
	key = append(key, byte(kv.KindFeedIndex))
	key = binary.BigEndian.AppendUint16(key, shard)
	key = binary.BigEndian.AppendUint64(key, chain)
	return binary.BigEndian.AppendUint64(key, seq)
}

func packEntry(k chainKey, rows []row) *badger.Entry {
	key := indexKey(k.shard, k.chain, rows[len(rows)-1].seq)
	value := make([]byte, kv.SumSize, kv.SumSize+len(rows)*rowSize)
	for _, r := range rows {
		value = append(value, r.tenant[:]...)
		value = binary.BigEndian.AppendUint64(value, r.position)
		value = binary.BigEndian.AppendUint64(value, r.seq)
	}
	return &badger.Entry{Key: key, Value: kv.Seal(key, value)}
}

// packIn reads one item of the index.
func packIn(item *badger.Item) (k chainKey, rows []row, err error) {
	key := item.Key()
	err = kv.Open(item, func(payload []byte) (err error) {
		if len(key) != indexKeySize || kv.ShardOf(key) >= shard.Count {
			return fmt.Errorf("%w: feed index %x", kv.ErrCorrupt, key)
		}
		rows, err = packedRows(payload)
		if err == nil && rows[len(rows)-1].seq != kv.FeedSeq(key) {
			err = fmt.Errorf("%w: feed index %x ends with %d", kv.ErrCorrupt, key, rows[len(rows)-1].seq)
		}
		return err
	})
	if err != nil {
		return k, nil, err
	}
	return chainKey{kv.ShardOf(key), binary.BigEndian.Uint64(key[3:])}, rows, nil
}

func packedRows(payload []byte) ([]row, error) {
	if len(payload) == 0 || len(payload)%rowSize != 0 {
		return nil, fmt.Errorf("%w: feed index of %d bytes", kv.ErrCorrupt, len(payload))
	}
	rows := make([]row, 0, len(payload)/rowSize)
	for b := payload; len(b) > 0; b = b[rowSize:] {
		r := row{presence.TenantID(b[:kv.TenantSize]), binary.BigEndian.Uint64(b[kv.TenantSize:]), binary.BigEndian.Uint64(b[kv.TenantSize+8:])}
		if n := len(rows); n > 0 && rows[n-1].seq >= r.seq {
			return nil, fmt.Errorf("%w: feed index with %d after %d", kv.ErrCorrupt, r.seq, rows[n-1].seq)
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// pack puts rows into the index: of chains with many of them, and of the shards
// whose turn it is.
func (h *pending) pack(txn *badger.Txn) error {
	left := h.shared.budget
	for k, end := range h.ends {
		if len(end.tail) < packLong || left <= 0 {
			continue
		}
		left -= len(end.tail) * rowSize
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
		if err := txn.SetEntry(numbersEntry(kv.PackedKey(), p.shard, p.began, p.whole)); err != nil {
			return err
		}
	}
	return nil
}

// packShard leaves chains out that began with this batch: no position before it
// is theirs.
func (h *pending) packShard(txn *badger.Txn, shard uint16, left *int) error {
	for _, end := range h.shared.chains[shard] {
		k := chainKey{shard, end.chain}
		rows := len(h.end(k).tail)
		if rows == 0 {
			continue
		}
		*left -= indexKeySize + rows*rowSize
		if err := h.packChain(txn, k); err != nil {
			return err
		}
	}
	return nil
}

func (h *pending) packChain(txn *badger.Txn, k chainKey) error {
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

// loadChains finds the last pack of each chain, two seeks per shard and chain
// however long the log is, and then the rows that are in none.
func (f *Log) loadChains(txn *badger.Txn) error {
	p := &f.packing
	if err := f.readNumbers(txn, kv.PackedKey(), &p.shard, &p.began, &p.whole); err != nil {
		return err
	}
	if p.shard >= shard.Count { // the next round begins at the first
		p.shard, p.began, p.whole = 0, 0, 0
	}
	oldest := Position(f.now().Add(-ChainLifetime))
	found, err := f.lastPacks(txn, oldest)
	if err != nil {
		return err
	}
	for t, log := range f.tenant {
		w := walk{tenant: t, node: f.node, until: log.last}
		w.at, w.approximate = max(log.floor, max(p.whole, 1)-1), true
		w.each = func(at uint64, e FeedEntry, _ int) bool {
			k := chainKey{e.User.Shard(), e.Origin}
			if end := found[k]; e.Seq > end.seq && e.Seq >= oldest {
				end.tail = append(end.tail, row{t, at, e.Seq})
				found[k] = end
			}
			return true
		}
		for {
			err := w.run(txn)
			bad := kv.AsUnreadable(err)
			if bad == nil && err != nil {
				return err
			}
			if bad == nil {
				break
			}
			log.floor = max(log.floor, bad.Place())
			w.at, w.approximate, w.begun = max(w.at, log.floor), true, false
			if err := f.reader.SkipUnreadable(bad); err != nil {
				return err
			}
		}
	}
	f.setChains(found)
	return nil
}

// lastPacks gives the chains without their tails.
func (f *Log) lastPacks(txn *badger.Txn, oldest uint64) (map[chainKey]chainEnd, error) {
	found := make(map[chainKey]chainEnd)
	o := badger.DefaultIteratorOptions
	o.PrefetchValues = false
	o.Reverse = true
	o.Prefix = []byte{byte(kv.KindFeedIndex)}
	it := txn.NewIterator(o)
	defer it.Close()
	for it.Seek([]byte{byte(kv.KindFeedIndex) + 1}); it.Valid(); {
		k, rows, err := packIn(it.Item())
		if kv.AsUnreadable(err) != nil { // the one before it tells the end
			err = f.reader.SkipUnreadable(err)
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

func (f *Log) setChains(found map[chainKey]chainEnd) {
	for k, end := range found {
		end.chain = k.chain
		if n := len(end.tail); n > 0 { // of several tenants
			slices.SortFunc(end.tail, func(a, b row) int { return cmp.Compare(a.seq, b.seq) })
			end.seq = end.tail[n-1].seq
		}
		f.publishEnd(k.shard, end)
	}
}
