package feed

import (
	"context"
	"slices"

	"github.com/dgraph-io/badger/v4"

	"rollcall/persistence/internal/erasure"
	"rollcall/persistence/internal/kv"
	"rollcall/persistence/internal/writer"
	"rollcall/presence"
)

// The entries of an erased user keep their places, so that tokens and chains stay valid. Readers skip them, other nodes
// get them with a blank state, and Blank removes their states from the disk.

// erased reports whether the state of u with version v is from before an erasure of u.
func erased(txn *badger.Txn, u presence.UserID, v presence.Version) (bool, error) {
	marker, err := erasure.Find(txn, u)
	return marker.CoversState(v), err
}

// Blank replaces the state of every stored entry that its user's marker covers. It blocks until that is stored.
func (f *Log) Blank(ctx context.Context, markers map[presence.UserID]presence.Element) error {
	w := blankWrite{log: f, markers: markers}
	var keys [][]byte
	err := f.reader.View(func(txn *badger.Txn) error {
		for _, k := range [...]kv.Kind{kv.KindFeedLate, kv.KindFeed} {
			found, err := w.find(ctx, txn, k)
			if err != nil {
				return err
			}
			keys = append(keys, found...)
		}
		return nil
	})
	if err != nil || len(keys) == 0 {
		return err
	}
	for w.keys = range slices.Chunk(keys, blankChunk) {
		if err := f.writer.Await(w); err != nil {
			return err
		}
	}
	return f.Blank(ctx, markers) // a late entry may have moved into a page meanwhile
}

// blankChunk is the number of values that one write rewrites, and so bounds the delay of other writes.
const blankChunk = 32

// blankWrite is the writer's step that blanks the covered entries in the pages and late entries under keys.
type blankWrite struct {
	log     *Log
	markers map[presence.UserID]presence.Element
	keys    [][]byte
}

// find returns the keys of one kind whose values have an entry to blank.
func (w blankWrite) find(ctx context.Context, txn *badger.Txn, k kv.Kind) (keys [][]byte, err error) {
	it := kv.Iterate(txn, []byte{byte(k)})
	defer it.Close()
	for it.Rewind(); it.Valid() && ctx.Err() == nil; it.Next() {
		err := kv.Open(it.Item(), func(payload []byte) error {
			value, err := w.rewrite(k, payload)
			if value != nil {
				keys = append(keys, it.Item().KeyCopy(nil))
			}
			return err
		})
		if err = w.log.reader.SkipUnreadable(err); err != nil {
			return nil, err
		}
	}
	return keys, ctx.Err()
}

// rewrite returns the new value of a page or a late entry, not yet sealed. It returns nil if nothing changes.
func (w blankWrite) rewrite(k kv.Kind, payload []byte) ([]byte, error) {
	if k == kv.KindFeedLate {
		return w.blanked(payload)
	}
	var fresh page
	changed := false
	err := eachInPage(payload, func(position uint64, entry []byte) (bool, error) {
		value, err := w.blanked(entry)
		if value != nil {
			entry, changed = value[kv.SumSize:], true
		}
		fresh.add(position, entry)
		return true, err
	})
	if err != nil || !changed {
		return nil, err
	}
	return fresh.value, nil
}

// blanked returns the entry with a blank state, preceded by room for a checksum. It returns nil if the entry stays.
func (w blankWrite) blanked(entry []byte) ([]byte, error) {
	e, before, err := decodeEntry(entry)
	if err != nil || !erasure.Marker(w.markers[e.User]).CoversState(e.Version) || e.State == erasure.Blank {
		return nil, err
	}
	e.State = erasure.Blank
	encoded, err := Encode(&e)
	if err != nil {
		return nil, err
	}
	encoded.head(&e, before)
	return encoded.value, nil
}

func (w blankWrite) Apply(b *writer.Batch, part int) (int, error) {
	for ; part < len(w.keys); part++ {
		key := w.keys[part]
		var value []byte
		var oldSize int
		err := b.Get(key, func(payload []byte) (err error) {
			oldSize = kv.SumSize + len(payload)
			value, err = w.rewrite(kv.Kind(key[0]), payload)
			return err
		})
		if err != nil {
			return part, err
		}
		if value == nil { // the value was removed after it was found
			continue
		}
		e := &badger.Entry{Key: key, Value: kv.Seal(key, value)}
		if err := b.Reserve(kv.EntrySize(e)); err != nil {
			return part, err
		}
		if err := b.Txn.SetEntry(e); err != nil {
			return part, err
		}
		if kv.Kind(key[0]) == kv.KindFeed {
			w.log.batch.log(presence.TenantID(key[1:])).bytes += int64(len(value) - oldSize)
		}
	}
	return part, nil
}
