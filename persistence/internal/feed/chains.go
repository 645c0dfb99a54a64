package feed

import (
	"bytes"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/limit"
	"rollcall/persistence/internal/kv"
	"rollcall/persistence/internal/reader"
	"rollcall/presence"
)

// moment returns the approximate time of a position. It is the inverse of Position.
func moment(position uint64) time.Time { return time.UnixMilli(int64(position >> 20)) }

// Chains is a copy of the ends of one shard's chains.
type Chains struct {
	log   *Log
	shard uint16
	ends  []chainEnd
}

// Chains returns the current ends of a shard's chains. Call it before starting the transaction that is passed to After.
func (f *Log) Chains(shard uint16) Chains { return Chains{f, shard, f.ends(shard)} }

// After returns the entries that follow another store's ends, each chain in order, with a marker wherever entries were
// removed. more is true if further entries did not fit into room.
func (c Chains) After(txn *badger.Txn, ends []FeedEnd, room *limit.Page) (entries []FeedEntry, more bool, err error) {
	f := c.log
	had := make(map[uint64]uint64, len(ends))
	for _, e := range ends {
		had[e.Origin] = e.Seq
	}
	oldest := Position(f.now().Add(chainSlack - ChainLifetime))
	f.mu.Lock()
	gone := max(f.trimmed, f.since)
	f.mu.Unlock()
	r := chainReader{reader: f.reader, txn: txn, node: f.node, shard: c.shard, room: room, trimmed: moment(gone)}
	r.log = kv.Iterate(txn, []byte{byte(kv.KindFeed)})
	defer r.log.Close()
	for _, end := range c.ends {
		if end.seq <= had[end.chain] || end.seq < oldest {
			continue
		}
		if more, err = r.read(end, had[end.chain]); more || err != nil {
			return r.entries, more, err
		}
	}
	return r.entries, false, nil
}

// chainReader collects the entries of one shard that another store lacks.
type chainReader struct {
	reader  *reader.Reader
	txn     *badger.Txn
	log     *badger.Iterator // iterates over the pages of all tenants
	node    uint64
	shard   uint16
	room    *limit.Page
	trimmed time.Time // all removed entries had arrived before this time
	entries []FeedEntry
	chain   uint64 // the chain that is being read
	had     uint64 // the last number of that chain that the other store has or will get
}

// read collects a chain's entries after the number had, first from its packs and then from its unpacked rows.
func (r *chainReader) read(end chainEnd, had uint64) (more bool, err error) {
	r.chain, r.had = end.chain, had
	it := kv.Iterate(r.txn, indexKey(r.shard, end.chain, 0)[:indexKeySize-8])
	defer it.Close()
	for it.Seek(indexKey(r.shard, end.chain, had+1)); it.Valid(); it.Next() {
		_, rows, err := packIn(it.Item())
		if err = r.reader.SkipUnreadable(err); err != nil {
			return false, err
		}
		if more, err := r.add(rows); more || err != nil {
			return more, err
		}
	}
	if more, err := r.add(end.tail); more || err != nil {
		return more, err
	}
	if r.had < end.seq {
		r.mark(end.seq)
	}
	return false, nil
}

// add collects the entries of the rows whose number is greater than r.had. more is true if the page is full.
func (r *chainReader) add(rows []row) (more bool, err error) {
	for _, at := range rows {
		if at.seq <= r.had {
			continue
		}
		e, size, found, err := r.entry(at)
		if err != nil {
			return false, err
		}
		if !found {
			continue
		}
		if !r.room.Take(size) {
			return true, nil
		}
		if e.Prev > r.had {
			r.mark(e.Prev)
		}
		r.entries, r.had = append(r.entries, e), at.seq
	}
	return false, nil
}

func (r *chainReader) mark(seq uint64) {
	r.entries = append(r.entries, FeedEntry{Origin: r.chain, Seq: seq, At: r.trimmed, Version: presence.Version(r.shard)})
}

// entry reads the entry that a row points to. found is false if the entry was removed.
func (r *chainReader) entry(at row) (e FeedEntry, size int, found bool, err error) {
	if at.position == 0 {
		return e, 0, false, nil
	}
	key := kv.FeedKey(at.tenant, r.node, at.position)
	r.log.Seek(key)
	if !r.log.Valid() || !bytes.HasPrefix(r.log.Item().Key(), key[:kv.FeedKeySize-8]) {
		return e, 0, false, nil
	}
	err = kv.Open(r.log.Item(), func(payload []byte) error {
		return eachInPage(payload, func(position uint64, entry []byte) (more bool, err error) {
			if position != at.position {
				return position < at.position, nil
			}
			size = len(entry)
			e, _, err = decodeEntry(entry)
			found = err == nil
			return false, err
		})
	})
	return e, size, found, r.reader.SkipUnreadable(err)
}
