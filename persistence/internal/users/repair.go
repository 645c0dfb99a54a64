package users

import (
	"github.com/dgraph-io/badger/v4"

	"rollcall/persistence/internal/kv"
	"rollcall/persistence/internal/writer"
	"rollcall/presence"
)

// Validate returns an error if a user's key is malformed or its payload cannot be decoded.
func Validate(key, payload []byte) (err error) {
	if err := kv.CheckKey(key); err != nil {
		return err
	}
	if kv.Kind(key[0]) == kv.KindPresence {
		_, err = readStored(key, payload)
	} else {
		_, err = decodeElement(payload)
	}
	return err
}

// Rescan has a shard's digest computed again after the batch, because the batch removes an unreadable value.
func (t *Table) Rescan(b *writer.Batch, shard uint16) {
	b.AfterCommit(func() { t.Digests.rescan(shard) })
}

// Evict removes the presence value under key from the cache.
func (t *Table) Evict(key []byte) { t.cache.remove(kv.OwnerHash(kv.OwnerIn(key))) }

// Replace overwrites or deletes a user's quarantined value, such that the user shows no more than before. A lost block
// stays in force, with the oldest possible stamp, until another node supplies the real one.
func (t *Table) Replace(b *writer.Batch, key []byte) error {
	owner := kv.OwnerIn(key)
	switch kv.Kind(key[0]) {
	case kv.KindPresence:
		t.Evict(key)
		if !hasBlocks(b, kv.OwnerID(owner)) {
			return b.Txn.Delete(key)
		}
		u := storedUser{blocks: true}
		e, err := u.entry(key)
		if err != nil {
			return err
		}
		return b.Txn.SetEntry(e)
	case kv.KindBlock:
		id := key[kv.UserKeyHead-kv.TenantSize+len(owner)+1:]
		value, err := elementValue(key, presence.Element{Key: presence.Key(id), Value: presence.Block{}})
		if err != nil {
			return err
		}
		return b.Txn.SetEntry(&badger.Entry{Key: key, Value: value})
	}
	return b.Txn.Delete(key)
}

// hasBlocks reports whether any block of u is stored.
func hasBlocks(b *writer.Batch, u presence.UserID) bool {
	it := kv.Iterate(b.Txn, kv.UserKey(kv.KindBlock, u, ""))
	defer it.Close()
	it.Rewind()
	return it.Valid()
}

// completeSoon queues the repair of a presence value that the first release truncated. Until then, reads repair it too.
func (t *Table) completeSoon(item *badger.Item) {
	if kv.Kind(item.Key()[0]) == kv.KindPresence && kv.IsShort(item) {
		t.writer.Post(completeWrite{t, item.KeyCopy(nil)})
	}
}

// completeWrite rewrites the presence value under key, which the first release stored a byte short.
type completeWrite struct {
	table *Table
	key   []byte
}

func (c completeWrite) Apply(b *writer.Batch, _ int) (int, error) {
	user, err := c.table.stored(b, c.key)
	if err != nil {
		return 0, err
	}
	if user.Wake.IsZero() { // the state was computed from a misread record, so have it computed again
		user.Wake = b.Now
	}
	if err := c.table.rewrite(b, c.key, &user, 0); err != nil {
		return 0, err
	}
	c.table.log.Info("a record that an earlier release has stored incompletely was completed", "user", kv.Describe(c.key))
	return 0, nil
}
