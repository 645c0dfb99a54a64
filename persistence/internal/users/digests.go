package users

import (
	"bytes"
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/persistence/internal/kv"
	"rollcall/persistence/internal/reader"
	"rollcall/shard"
)

const (
	scanPiece    = time.Millisecond // one look of the writer at a shard
	scanRest     = 4                // times what a piece took, while commits wait
	ScanPeriod   = 10 * time.Millisecond
	maxAsked     = 1024 // requests for scans that may wait
	scanAtATime  = 16   // keys between two looks at the clock
	allScanKinds = string(rune(kv.KindBlock)) + string(rune(kv.KindPresence)) + string(rune(kv.KindWatch))
)

// Digests keeps the sum of each shard's users. After the store opens, a sum is unknown until the writer has scanned
// the shard; from then on every transaction updates it. Digests is the writer's Background.
type Digests struct {
	cfg     Config
	visit   func(*badger.Item) // called for each scanned item
	roots   [shard.Count]atomic.Uint64
	known   [shard.Count]atomic.Bool
	unknown atomic.Int32

	mu    sync.Mutex
	asked []uint16 // shards that a caller waits for
	idle  bool     // it is time to scan a piece of a shard that no caller waits for

	// Only the writer's goroutine uses these.
	moves      []move     // changes by the current batch
	scan       *shardScan // the scan in progress, or nil
	first      uint16     // shards below this one are known, or are scanned only on request
	nextScanAt time.Time  // earliest time for the next piece while writes are waiting
}

func newDigests(cfg Config, visit func(*badger.Item)) *Digests {
	d := &Digests{cfg: cfg, visit: visit}
	d.unknown.Store(shard.Count)
	return d
}

// shardScan is a shard that is being read, in the order of its keys.
type shardScan struct {
	reader *reader.Reader
	visit  func(*badger.Item)
	shard  uint16
	kind   int    // of allScanKinds
	after  []byte // the last key that was read; all before it are in sum
	sum    uint64
}

// move is a change of a digest that a transaction brings.
type move struct {
	shard uint16
	delta uint64
}

// add records that the current batch changes the digest under key by delta.
func (d *Digests) add(key []byte, delta uint64) {
	if shard := kv.ShardOf(key); delta != 0 && d.counted(shard, key) {
		d.moves = append(d.moves, move{shard, delta})
	}
}

// counted tells whether the keys up to this one are in the root, or in the sum
// of a scan under way.
func (d *Digests) counted(shard uint16, key []byte) bool {
	if d.known[shard].Load() {
		return true
	}
	return d.scan != nil && d.scan.shard == shard && bytes.Compare(key, d.scan.after) <= 0
}

// publish shows what a committed transaction has changed.
func (d *Digests) publish() {
	for _, m := range d.moves {
		if d.known[m.shard].Load() {
			d.roots[m.shard].Add(m.delta)
		} else {
			d.scan.sum += m.delta
		}
	}
}

// inBatch is the sum over a shard's users as the transaction leaves it so far.
func (d *Digests) inBatch(shard uint16) (uint64, bool) {
	if !d.known[shard].Load() {
		return 0, false
	}
	sum := d.roots[shard].Load()
	for _, m := range d.moves {
		if m.shard == shard {
			sum += m.delta
		}
	}
	return sum, true
}

// Root is the digest of a shard: equal on two stores that hold the same of its
// users and its feed, and 0 where no user is stored. It is not known for a while after opening; asking
// makes the writer read the shard soon.
func (d *Digests) Root(number uint16) (root uint64, known bool) {
	if number >= shard.Count {
		return 0, false
	}
	if !d.known[number].Load() {
		d.request(number)
		return 0, false
	}
	users := d.roots[number].Load()
	if users == 0 {
		return 0, true
	}
	return users + d.cfg.Feed.Root(number), true
}

// request has a shard scanned soon. If too many requests are waiting it is dropped; the caller will ask again.
func (d *Digests) request(shard uint16) {
	d.mu.Lock()
	if len(d.asked) < maxAsked {
		d.asked = append(d.asked, shard)
	}
	d.mu.Unlock()
	d.cfg.Writer.Wake()
}

// Complete reports whether the digests of all shards are known.
func (d *Digests) Complete() bool { return d.unknown.Load() == 0 }

// Advance has the writer scan a piece of an unknown shard. Call it every ScanPeriod until it returns false.
func (d *Digests) Advance() (more bool) {
	if d.Complete() {
		return false
	}
	d.setIdle(true)
	d.cfg.Writer.Wake()
	return true
}

func (d *Digests) setIdle(idle bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.idle = idle
}

// Pending implements writer.Background.
func (d *Digests) Pending() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.asked) > 0 || d.idle
}

// Work reads a piece of a shard whose digest is not known: at once while
// nothing else is to be done, else with long rests.
func (d *Digests) Work(busy bool) {
	defer d.cfg.Panics.All("the digest of a shard")
	if busy && time.Now().Before(d.nextScanAt) || d.cfg.Failure.Err() != nil {
		return
	}
	begin := time.Now()
	until := begin.Add(cmp.Or(d.cfg.ScanPiece, scanPiece))
	for more := true; more; more = time.Now().Before(until) {
		shard, ok := d.nextScan()
		if !ok {
			break
		}
		if err := d.read(shard, until); err != nil {
			d.cfg.Log.Error("a shard could not be read", "shard", shard, "error", err)
			d.skip(shard)
			break
		}
	}
	d.setIdle(false)
	d.nextScanAt = time.Now().Add(scanRest * time.Since(begin))
}

// nextScan chooses the shard to read: the one under way, one that somebody
// asks for, any.
func (d *Digests) nextScan() (uint16, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for len(d.asked) > 0 && d.known[d.asked[0]].Load() {
		d.asked = d.asked[1:]
	}
	if d.scan != nil && (d.idle || len(d.asked) > 0) {
		return d.scan.shard, true
	}
	if len(d.asked) > 0 {
		return d.asked[0], true
	}
	if d.idle {
		return d.next()
	}
	return 0, false
}

// rescan has a shard read anew: what was in it is not known any more.
func (d *Digests) rescan(shard uint16) {
	if d.scan != nil && d.scan.shard == shard {
		d.scan = nil
	}
	if d.known[shard].Swap(false) {
		d.unknown.Add(1)
		d.first = min(d.first, shard)
	}
	d.request(shard)
}

// skip leaves a shard unread until somebody asks for it.
func (d *Digests) skip(shard uint16) {
	if d.scan = nil; d.first == shard {
		d.first++
	}
}

// next gives the first shard that is not known; false when all are.
func (d *Digests) next() (uint16, bool) {
	for ; d.first < shard.Count; d.first++ {
		if !d.known[d.first].Load() {
			return d.first, true
		}
	}
	return 0, false
}

// read goes on with a scan until some time, or begins one.
func (d *Digests) read(shard uint16, until time.Time) error {
	if d.scan == nil {
		d.scan = &shardScan{reader: d.cfg.Reader, visit: d.visit, shard: shard}
	}
	return d.cfg.Reader.View(func(txn *badger.Txn) error {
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
func (d *Digests) set(shard uint16, root uint64) {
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
		prefix := kv.ShardPrefix(kv.Kind(k), from)
		if it.Seek(prefix); !it.ValidForPrefix(prefix[:1]) {
			continue
		}
		key := it.Item().Key()
		if len(key) < len(prefix) {
			return from // not a key of ours: it tells nothing
		}
		next = min(next, kv.ShardOf(key))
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
	prefix := kv.ShardPrefix(kv.Kind(allScanKinds[c.kind]), c.shard)
	it := kv.Iterate(txn, prefix)
	defer it.Close()
	if bytes.HasPrefix(c.after, prefix) {
		it.Seek(append(bytes.Clone(c.after), 0))
	} else {
		it.Rewind()
	}
	for n := 1; it.Valid(); it.Next() {
		term, err := digestOf(it.Item())
		if err = c.reader.SkipUnreadable(err); err != nil {
			return false, err
		}
		c.visit(it.Item())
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
	if err := kv.CheckKey(key); err != nil {
		return 0, &kv.Unreadable{Key: item.KeyCopy(nil), Err: err}
	}
	user := kv.OwnerHash(kv.OwnerIn(key))
	err = kv.Open(item, func(payload []byte) (err error) {
		g, err := summarize(kv.Kind(key[0]), user, payload, time.Time{})
		if err == nil {
			sum = g.digest
		}
		return err
	})
	return sum, err
}
