package feed

import (
	"bytes"
	"errors"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/limit"
	"rollcall/persistence/internal/kv"
)

// An entry that arrives before its predecessor is stored separately, as a late entry. Usually a pull supplies the
// predecessor. If that was lost in a crash, this node adopts the late entry into a chain of its own.
const (
	// LateWait is how long a late entry waits for its predecessor.
	LateWait = 2 * time.Minute
	// LateChunk and lateBytes limit the number and the total size of the late entries that one write resolves.
	LateChunk = 256
	lateBytes = 128 << 10
)

func lateKey(k chainKey, seq uint64) []byte {
	key := indexKey(k.shard, k.chain, seq)
	key[0] = byte(kv.KindFeedLate)
	return key
}

// keepLate stores an entry whose predecessor has not arrived, together with its time of arrival.
func (h *pending) keepLate(txn *badger.Txn, w *Encoded, e FeedEntry) error {
	key := lateKey(chainKey{e.User.Shard(), e.Origin}, e.Seq)
	w.head(&e, Position(h.shared.now()))
	return txn.SetEntry(&badger.Entry{Key: key, Value: kv.Seal(key, w.value)})
}

// lateEntry is an entry that waits for its predecessor. came is the Position of its arrival time.
type lateEntry struct {
	write *Encoded
	came  uint64
}

// resolveLate appends a late entry if its predecessor has arrived, adopts it after LateWait, or drops it as a
// duplicate.
func (h *pending) resolveLate(txn *badger.Txn, l lateEntry) error {
	e := *l.write.entry
	k := chainKey{e.User.Shard(), e.Origin}
	if _, err := txn.Get(lateKey(k, e.Seq)); errors.Is(err, badger.ErrKeyNotFound) {
		return nil // an earlier write has resolved it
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

// adopt renumbers another node's entry as the next one of this process's adoption chain.
func (h *pending) adopt(e FeedEntry) FeedEntry {
	e.Origin = h.shared.adopts
	e.Seq, e.Prev = number(h.end(chainKey{e.User.Shard(), e.Origin}).seq, h.shared.now())
	return e
}

// ResolveLate has the writer try to resolve every late entry, and waits until it has.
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

// collectLate reads one chunk of the late entries that follow the key after, and returns the last key that it read.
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
