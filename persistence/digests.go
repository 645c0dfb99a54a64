package persistence

import (
	"bytes"
	"sync/atomic"
	"time"

	"rollcall/shard"

	"github.com/dgraph-io/badger/v4"
)

const (
	scanPiece    = time.Millisecond // one look of the writer at a shard
	scanRest     = 4                // times what a piece took, while commits wait
	scanPeriod   = 10 * time.Millisecond
	scanAtATime  = 16 // keys between two looks at the clock
	allScanKinds = string(rune(kindBlock)) + string(rune(kindPresence)) + string(rune(kindWatch))
)

// digests are the sums over the users of all shards; the feed has its own. After opening a root is not known until
// the writer has read the shard; from then on the writer keeps it up with each
// transaction. Only the writer's goroutine changes anything; others look.
type digests struct {
	store   *Store
	roots   [shard.Count]atomic.Uint64
	known   [shard.Count]atomic.Bool
	unknown atomic.Int32
	scan    *shardScan // under way
	first   uint16     // all shards below are known, or wait until they are asked for
}

func newDigests(s *Store) *digests {
	d := &digests{store: s}
	d.unknown.Store(shard.Count)
	return d
}

// shardScan is a shard that is being read, in the order of its keys.
type shardScan struct {
	store *Store
	shard uint16
	kind  int    // of allScanKinds
	after []byte // the last key that was read; all before it are in sum
	sum   uint64
}

// move is a change of a digest that a transaction brings.
type move struct {
	shard uint16
	by    uint64
}

// counted tells whether the keys up to this one are in the root, or in the sum
// of a scan under way.
func (d *digests) counted(shard uint16, key []byte) bool {
	if d.known[shard].Load() {
		return true
	}
	return d.scan != nil && d.scan.shard == shard && bytes.Compare(key, d.scan.after) <= 0
}

// publish shows what a committed transaction has changed.
func (d *digests) publish(moves []move) {
	for _, m := range moves {
		if d.known[m.shard].Load() {
			d.roots[m.shard].Add(m.by)
		} else {
			d.scan.sum += m.by
		}
	}
}

// Root is the digest of a shard: equal on two stores that hold the same of its
// users and its feed, and 0 where no user is stored. It is not known for a while after opening; asking
// makes the writer read the shard soon.
func (s *Store) Root(number uint16) (root uint64, known bool) {
	if number >= shard.Count {
		return 0, false
	}
	if !s.digests.known[number].Load() {
		s.writer.wantScan(number)
		return 0, false
	}
	users := s.digests.roots[number].Load()
	if users == 0 {
		return 0, true
	}
	return users + s.feeds.root(number), true
}

// forget has a shard read anew: what was in it is not known any more.
func (d *digests) forget(shard uint16) {
	if d.scan != nil && d.scan.shard == shard {
		d.scan = nil
	}
	if d.known[shard].Swap(false) {
		d.unknown.Add(1)
		d.first = min(d.first, shard)
	}
}

// skip leaves a shard unread until somebody asks for it.
func (d *digests) skip(shard uint16) {
	if d.scan = nil; d.first == shard {
		d.first++
	}
}

// next gives the first shard that is not known; false when all are.
func (d *digests) next() (uint16, bool) {
	for ; d.first < shard.Count; d.first++ {
		if !d.known[d.first].Load() {
			return d.first, true
		}
	}
	return 0, false
}

// read goes on with a scan until some time, or begins one.
func (d *digests) read(shard uint16, until time.Time) error {
	if d.scan == nil {
		d.scan = &shardScan{store: d.store, shard: shard}
	}
	return d.store.view(func(txn *badger.Txn) error {
		c := d.scan
		if done, err := c.read(txn, until); !done {
			return err
		}
		d.scan = nil
		d.set(c.shard, c.sum)
		if c.after == nil { // most shards of a small store are empty, and one look shows it for a run of them
			for empty, end := c.shard+1, nextUsedShard(txn, c.shard+1); empty < end; empty++ {
				d.set(empty, 0)
			}
		}
		return nil
	})
}

// set makes a root known, unless it is.
func (d *digests) set(shard uint16, root uint64) {
	if !d.known[shard].Load() {
		d.roots[shard].Store(root)
		d.known[shard].Store(true)
		d.unknown.Add(-1)
	}
}

// nextUsedShard is the first shard from one on that has a key, or shard.Count.
// Deleted keys count: stepping over them would hold the writer up without a bound.
func nextUsedShard(txn *badger.Txn, from uint16) uint16 {
	it := txn.NewIterator(badger.IteratorOptions{AllVersions: true})
	defer it.Close()
	next := uint16(shard.Count)
	for _, k := range []byte(allScanKinds) {
		prefix := shardPrefix(kind(k), from)
		if it.Seek(prefix); !it.ValidForPrefix(prefix[:1]) {
			continue
		}
		key := it.Item().Key()
		if len(key) < len(prefix) {
			return from // not a key of ours: it tells nothing
		}
		next = min(next, shardOf(key))
	}
	return next
}

func (c *shardScan) read(txn *badger.Txn, until time.Time) (done bool, err error) {
	for ; c.kind < len(allScanKinds); c.kind++ {
		more, err := c.readKind(txn, until)
		if more || err != nil {
			return false, err
		}
	}
	return true, nil
}

func (c *shardScan) readKind(txn *badger.Txn, until time.Time) (more bool, err error) {
	prefix := shardPrefix(kind(allScanKinds[c.kind]), c.shard)
	it := keysOf(txn, prefix)
	defer it.Close()
	if bytes.HasPrefix(c.after, prefix) {
		it.Seek(append(bytes.Clone(c.after), 0))
	} else {
		it.Rewind()
	}
	for n := 1; it.Valid(); it.Next() {
		term, err := digestOf(it.Item())
		if err = c.store.skipUnreadable(err); err != nil {
			return false, err
		}
		c.store.completeSoon(it.Item())
		c.sum += term
		c.after = it.Item().KeyCopy(c.after)
		if n++; n%scanAtATime == 0 && time.Now().After(until) {
			return true, nil
		}
	}
	return false, nil
}

// digestOf is the sum of the terms that lie under one key.
func digestOf(item *badger.Item) (sum uint64, err error) {
	key := item.Key()
	if err := checkKey(key); err != nil {
		return 0, &unreadable{key: item.KeyCopy(nil), why: err}
	}
	user := ownerHash(ownerIn(key))
	err = open(item, func(payload []byte) (err error) {
		g, err := summarize(kind(key[0]), user, payload, time.Time{})
		if err == nil {
			sum = g.digest
		}
		return err
	})
	return sum, err
}
