// Package feed stores the change feed: for each tenant, a log of the visible changes in the order in which this node
// stored them. An entry is written in the same transaction as its user.
//
// Each entry names the position of the entry before it. A reader therefore either misses nothing or gets ErrResync.
// After faults an entry may appear twice.
//
// An entry is also part of a chain: the changes that one process committed in one shard, each of which names its
// predecessor. Nodes compare the ends of their chains to find the entries that they lack. A process starts new chains,
// because it cannot know which of its earlier entries reached other nodes but not its own disk. A store holds each
// chain from some entry onwards, without gaps.
package feed

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/persistence/internal/badgerdb"
	"rollcall/persistence/internal/kv"
	"rollcall/persistence/internal/reader"
	"rollcall/persistence/internal/writer"
	"rollcall/presence"
	"rollcall/shard"
)

// Errors of reads from the feed.
var (
	ErrResync = errors.New("persistence: the feed no longer reaches back to the token, read the state anew")
	ErrToken  = errors.New("persistence: not a valid feed token")
)

// seqSkip is left out at each start, so that a position that a crash took back
// is never given to another change.
const seqSkip = 1 << 20

// A chain is what one process has committed in one shard, numbered without a
// gap. A process that starts begins new chains: it cannot know which of its
// last numbers other nodes have and its own disk has not. Every store has of
// every chain a part from some point on without a hole, so its ends say what
// another store is to send.
const (
	// chainsFor is how long the end of a chain that does not grow is remembered.
	ChainLifetime = 30 * 24 * time.Hour
	// chainSlack is how much earlier a chain is no longer added to or sent, so
	// that no other node has forgotten it already.
	chainSlack = 24 * time.Hour
)

// FeedEntry is one visible change, as its origin has numbered it.
type FeedEntry struct {
	Origin  uint64 // the process that committed it; 0: not numbered yet
	Seq     uint64 // rises per origin and shard
	Prev    uint64 // the number that the origin gave before in this shard; 0: none
	At      time.Time
	User    presence.UserID
	State   presence.State
	Version presence.Version
}

// Marker tells whether this is no change but says that the sender has nothing
// of a chain up to Seq any more. At is then when the last of it came there at
// the latest, and Version the shard.
func (e *FeedEntry) Marker() bool { return e.User == (presence.UserID{}) }

// FeedEnd is the newest change of one origin that a store has of a shard.
type FeedEnd struct {
	Origin, Seq uint64
}

// Config configures a Log. All fields except PackShards are required.
type Config struct {
	Node       uint64 // identity of the store
	Now        func() time.Time
	Reader     *reader.Reader
	Writer     *writer.Writer
	BatchBytes int // size of the writer's transactions
	PackShards int // shards to pack for every packPace entries; 0 means 1
}

// Log is what is known of the feed in memory. The writer alone changes it,
// after its commit, but for moved, peers and numbers; others look.
type Log struct {
	node   uint64 // of this store
	own    uint64 // chain of the changes that this process commits
	adopts uint64 // chain of the changes that it numbers for others
	now    func() time.Time
	reader *reader.Reader
	writer *writer.Writer

	numbers [shard.Count]uint64 // the newest of the own chain; under the writer's lock
	roots   [shard.Count]atomic.Uint64
	budget  int    // bytes of packs in one batch, about; never changed
	next    uint64 // position; the writer's own, as is packing
	packing packing
	batch   *pending // changes of the transaction that the writer is filling

	mu      sync.Mutex
	tenant  map[presence.TenantID]*tenantLog
	chains  [shard.Count][]chainEnd
	mark    uint64 // every position up to it is on the disk, or never will be
	born    uint64 // where the log of this store begins
	since   uint64 // tokens from before it are void: something may be missing there
	trimmed uint64 // the highest floor
	peers   map[uint64][]peerMark
	epoch   uint32              // rises when this node is to hold other shards
	held    [shard.Count]uint32 // epoch since which this node is to hold a shard
	closed  bool
}

// tenantLog is the present extent of one tenant's log. Entries lie in (floor,
// last]; each names its predecessor, the oldest one names floor.
type tenantLog struct {
	floor, last uint64
	loaded      uint64        // last, as the store was opened
	bytes       int64         // about, on the disk
	page        page          // of the batch
	moved       chan struct{} // closed when last rises; nil while nobody waits
}

// chainKey names one chain.
type chainKey struct {
	shard uint16
	chain uint64
}

// chainEnd is the newest entry that a store has of one chain.
type chainEnd struct {
	chain, seq uint64
	tail       []row // the newest, that no pack has; shared, and only appended to
}

// New returns an empty Log. Call Load before the writer runs.
func New(cfg Config) *Log {
	f := &Log{
		node: cfg.Node, now: cfg.Now, reader: cfg.Reader, writer: cfg.Writer,
		tenant: make(map[presence.TenantID]*tenantLog), peers: make(map[uint64][]peerMark),
		packing: packing{shards: max(1, cfg.PackShards)}, budget: cfg.BatchBytes / 4,
	}
	for f.own == 0 || f.adopts == 0 || f.own == f.adopts {
		f.own, f.adopts = rand.Uint64(), rand.Uint64()
	}
	return f
}

// Load reads the extents of all logs and the ends of all chains. In a new store it records where the logs begin.
func (f *Log) Load(db *badgerdb.DB) error {
	err := db.Badger.View(func(txn *badger.Txn) error {
		if err := f.readNumbers(txn, kv.SinceKey(), &f.born, &f.since); err != nil {
			return err
		}
		if err := f.loadLogs(txn); err != nil {
			return err
		}
		return f.loadChains(txn)
	})
	if err == nil && f.born == 0 {
		f.born = max(1, Position(f.now()))
		f.since = f.born
		err = db.Set(numbersEntry(kv.SinceKey(), f.born, f.since))
	}
	f.mark = max(f.mark, f.since)
	f.next = f.mark + seqSkip
	return err
}

// readNumbers reads what numbersEntry makes, if it is there and can be read.
func (f *Log) readNumbers(txn *badger.Txn, key []byte, into ...*uint64) error {
	item, found, err := kv.Find(txn, key)
	if err != nil || !found {
		return err
	}
	return f.reader.SkipUnreadable(kv.Open(item, func(payload []byte) error { return numbersIn(key, payload, into...) }))
}

func numbersIn(key, payload []byte, into ...*uint64) error {
	if len(payload) != 8*len(into) {
		return fmt.Errorf("%w: %d bytes of numbers under %x", kv.ErrCorrupt, len(payload), key)
	}
	for i, n := range into {
		*n = binary.BigEndian.Uint64(payload[8*i:])
	}
	return nil
}

func (f *Log) loadLogs(txn *badger.Txn) error {
	err := f.reader.Scan(txn, []byte{byte(kv.KindMeta), byte(kv.KindFeed)}, func(key, payload []byte) error {
		if len(key) != 2+kv.TenantSize+8 {
			return fmt.Errorf("%w: feed extent %x", kv.ErrCorrupt, key)
		}
		var floor, last uint64
		if err := numbersIn(key, payload, &floor, &last); err != nil {
			return err
		}
		f.load(presence.TenantID(key[2:]), floor, last)
		return nil
	})
	if err != nil {
		return err
	}
	return f.findLogs(txn)
}

func (f *Log) load(t presence.TenantID, floor, last uint64) {
	f.tenant[t] = &tenantLog{floor: floor, last: last, loaded: last}
	f.mark, f.trimmed = max(f.mark, last), max(f.trimmed, floor)
}

// findLogs looks for logs of which no extent could be read.
func (f *Log) findLogs(txn *badger.Txn) error {
	it := kv.Iterate(txn, []byte{byte(kv.KindFeed)})
	defer it.Close()
	for it.Rewind(); it.Valid(); {
		key := it.Item().KeyCopy(nil)
		if len(key) != kv.FeedKeySize {
			if err := f.reader.SkipUnreadable(&kv.Unreadable{Key: key, Err: fmt.Errorf("%w: key %x", kv.ErrCorrupt, key)}); err != nil {
				return err
			}
			it.Next()
			continue
		}
		t := presence.TenantID(key[1:])
		if f.tenant[t] == nil {
			floor, last := f.logExtent(txn, t)
			f.load(t, floor, last)
		}
		it.Seek(append(key[:1+kv.TenantSize:1+kv.TenantSize], bytes.Repeat([]byte{0xff}, kv.FeedKeySize)...))
	}
	return nil
}

// logExtent tells from its pages where a log begins and ends.
func (f *Log) logExtent(txn *badger.Txn, t presence.TenantID) (floor, last uint64) {
	it := kv.Iterate(txn, logPrefix(t, f.node))
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		if last != 0 {
			last = kv.FeedSeq(it.Item().Key())
			continue
		}
		last = kv.FeedSeq(it.Item().Key())
		floor = last
		_ = kv.Open(it.Item(), func(payload []byte) error { // else it begins behind the first page
			return eachInPage(payload, func(_ uint64, entry []byte) (bool, error) {
				_, before, err := decodeEntry(entry)
				if err == nil {
					floor = before
				}
				return false, err
			})
		})
	}
	return floor, last
}

func logPrefix(t presence.TenantID, node uint64) []byte {
	return kv.FeedKey(t, node, 0)[:kv.FeedKeySize-8]
}

func (f *Log) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	f.wake()
}

// extent is where one tenant's log begins and ends at one moment.
type extent struct {
	floor, last, since, mark uint64
	whole                    bool // nothing was ever removed
}

func (x extent) start() uint64 { return max(x.floor, x.since) }

func (x extent) end() uint64 { return max(x.last, x.since) }

func (f *Log) extent(t presence.TenantID) extent {
	f.mu.Lock()
	defer f.mu.Unlock()
	x := extent{since: f.since, mark: f.mark}
	if now, ok := f.tenant[t]; ok {
		x.floor, x.last = now.floor, now.last
	}
	x.whole = x.floor == 0 && x.since == f.born
	return x
}

// Root is the feed's part of a shard's digest.
func (f *Log) Root(shard uint16) uint64 { return f.roots[shard].Load() }

// Mark is a position in this node's own log: every change at or below it
// is on the disk, and in the roots that are asked for afterwards.
func (f *Log) Mark() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mark
}

// Ends tells up to where this store has the chains of a shard.
func (f *Log) Ends(number uint16) []FeedEnd {
	if number >= shard.Count {
		return nil
	}
	chains := f.ends(number)
	ends := make([]FeedEnd, 0, len(chains))
	for _, c := range chains {
		ends = append(ends, FeedEnd{Origin: c.chain, Seq: c.seq})
	}
	return ends
}

func (f *Log) ends(shard uint16) []chainEnd {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.chains[shard])
}
