package persistence

import (
	"slices"

	"github.com/dgraph-io/badger/v4"

	"rollcall/persistence/shortrecord"
)

// completeSoon has the writer store a record whole that lies there a byte short. A
// read meanwhile gets it completed.
func (s *Store) completeSoon(item *badger.Item) {
	if kind(item.Key()[0]) == kindPresence && short(item) {
		s.writer.add(&write{step: completeWrite(slices.Clone(item.Key())), done: func(error) {}})
	}
}

func short(item *badger.Item) (yes bool) {
	err := item.Value(func(value []byte) error {
		yes = len(value) > sumSize && shortrecord.IsShort(value[sumSize:])
		return nil
	})
	return yes && err == nil
}

// completeWrite is the key of such a record.
type completeWrite []byte

func (key completeWrite) apply(b *batch, _ int) (int, error) {
	user, err := b.stored(key)
	if err != nil {
		return 0, err
	}
	if user.Wake.IsZero() { // the state was made of a record that meant something else
		user.Wake = b.now
	}
	e, err := user.entry(key)
	if err == nil {
		err = b.room(entrySize(e))
	}
	if err != nil {
		return 0, err
	}
	b.store.cfg.Log.Info("a record that an earlier release has stored incompletely was completed", "user", ownerName(key))
	return 0, b.put(e, 0)
}
