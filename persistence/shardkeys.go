package persistence

import (
	"context"
	"encoding/binary"

	"github.com/dgraph-io/badger/v4"

	"rollcall/shard"
)

// eachKey calls each for the items of one kind in the given shards, without reading the keys of
// other shards or any value. It returns each's first error or the context's.
func (s *Store) eachKey(ctx context.Context, k kind, shards *shard.Set, each func(*badger.Item) error) error {
	return s.view(func(txn *badger.Txn) error {
		o := badger.DefaultIteratorOptions
		o.PrefetchValues = false
		o.Prefix = []byte{byte(k)}
		it := txn.NewIterator(o)
		defer it.Close()
		for number := range shards.All() {
			prefix := binary.BigEndian.AppendUint16([]byte{byte(k)}, number)
			for it.Seek(prefix); it.ValidForPrefix(prefix) && ctx.Err() == nil; it.Next() {
				if err := each(it.Item()); err != nil {
					return err
				}
			}
		}
		return ctx.Err()
	})
}

// allShards returns the set of every shard.
func allShards() *shard.Set {
	var all shard.Set
	for number := range uint16(shard.Count) {
		all.Add(number)
	}
	return &all
}
