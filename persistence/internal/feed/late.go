package feed

import (
	"bytes"
	"errors"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/limit"
	"rollcall/persistence/internal/kv"
)

// An entry that came before its predecessor is kept. Mostly a pull brings
// both; if not, because the process that had the predecessor died with it, the
// entry becomes one of this node's own.
const (
	// lateFor is how long the predecessor is waited for.
	LateWait = 2 * time.Minute
	// lateChunk is how many are looked at by one write, lateBytes how large they
	// are together, about.
	LateChunk = 256
	lateBytes = 128 << 10
)

func lateKey(k chainKey, seq uint64) []byte {
	key := indexKey(k.shard, k.chain, seq)
	key[0] = byte(kv.KindFeedLate)
	return key
}

// keepLate stores an entry until its predecessor comes.
func (h *pending) keepLate(txn *badger.Txn, w *Encoded, e FeedEntry) error {
	key := lateKey(chainKey{e.User.Shard(), e.Origin}, e.Seq)
	w.head(&e, Position(h.shared.now()))
	return txn.SetEntry(&badger.Entry{Key: key, Value: kv.Seal(key, w.value)})
}

// lateEntry is one that came before its predecessor.
type lateEntry struct {
	write *Encoded
	came  uint64
}

// resolveLate looks at an entry that waits for its predecessor.
func (h *pending) resolveLate(txn *badger.Txn, l lateEntry) error {
	e := *l.write.entry
	k := chainKey{e.User.Shard(), e.Origin}
	if _, err := txn.Get(lateKey(k, e.Seq)); errors.Is(err, badger.ErrKeyNotFound) {
		return nil // somebody else has looked at it meanwhile
	}
	end := h.end(k)
	switch {
	case e.Seq <= end.seq:
	case e.Prev <= end.seq:
		if err := h.put(txn, l.write, e); err != nil {
			return err
		}
	case l.came < Position(h.shared.now().Add(-LateWait)):
		if err := h.put(txn, l.write, h.adopt(e)); err != nil {
			return err
		}
	default:
		return nil
	}
	return txn.Delete(lateKey(k, l.write.entry.Seq))
}

// adopt numbers an entry as one of this node's.
func (h *pending) adopt(e FeedEntry) FeedEntry {
	e.Origin = h.shared.adopts
	e.Seq, e.Prev = number(h.end(chainKey{e.User.Shard(), e.Origin}).seq, h.shared.now())
	return e
}

// ResolveLate has the writer look at every late entry.
func (f *Log) ResolveLate() error {
	after := []byte{byte(kv.KindFeedLate)}
	for {
		cut := trimWrite{log: f}
		err := f.reader.View(func(txn *badger.Txn) (err error) {
			after, err = cut.collectLate(txn, after)
			return err
		})
		if err != nil || len(cut.late) == 0 {
			return err
		}
		if err := f.writer.Await(&cut); err != nil {
			return err
		}
	}
}

// collectLate reads a chunk after a key, and gives the last key of it.
func (t *trimWrite) collectLate(txn *badger.Txn, after []byte) ([]byte, error) {
	it := kv.Iterate(txn, []byte{byte(kv.KindFeedLate)})
	defer it.Close()
	room, full := limit.Page{Room: lateBytes}, false
	for it.Seek(append(bytes.Clone(after), 0)); it.Valid() && len(t.late) < LateChunk; it.Next() {
		item := it.Item()
		err := kv.Open(item, func(payload []byte) error {
			e, came, err := decodeEntry(payload)
			if err != nil {
				return err
			}
			if full = !room.Take(kv.SumSize + len(payload)); full {
				return nil
			}
			value := append(make([]byte, kv.SumSize, kv.SumSize+len(payload)), payload...)
			t.late = append(t.late, lateEntry{&Encoded{entry: &e, value: value}, came})
			return nil
		})
		if err = t.log.reader.SkipUnreadable(err); err != nil {
			return nil, err
		}
		if full {
			break
		}
		after = item.KeyCopy(nil)
	}
	return after, nil
}
