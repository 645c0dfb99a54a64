package users

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/persistence/internal/kv"
	"rollcall/presence"
	"rollcall/shard"
)

// userKeys iterates over the stored keys user by user. It advances one iterator for each kind of key in parallel, since
// all kinds order users alike. Malformed keys are skipped and quarantined.
type userKeys struct {
	table   *Table
	bad     func(key []byte) // if not nil, called with each skipped key
	its     [len(kv.UserKinds)]*badger.Iterator
	current []byte // shard, tenant and MRI of the current user
}

// begin opens the iterators, on one shard unless shard is nil, and after a user unless after is zero. Call end later.
func (w *userKeys) begin(txn *badger.Txn, shard []byte, after presence.UserID) {
	for i, k := range kv.UserKinds {
		from := append([]byte{byte(k)}, shard...)
		w.its[i] = kv.Iterate(txn, from)
		if after == (presence.UserID{}) {
			w.its[i].Rewind()
			continue
		}
		from = append(from[:len(from):len(from)], after.Tenant[:]...)
		from = append(from, after.MRI...)
		w.its[i].Seek(append(from, 1)) // skips the user's own keys, in which a 0 follows the MRI
	}
}

func (w *userKeys) end() {
	for _, it := range w.its {
		it.Close()
	}
}

// next advances to the next user and reports whether there is one.
func (w *userKeys) next() bool {
	var first []byte
	for _, it := range w.its {
		if w.skip(it); !it.Valid() {
			continue
		}
		if user := kv.UserIn(it.Item().Key()); first == nil || bytes.Compare(user, first) < 0 {
			first = user
		}
	}
	w.current = append(w.current[:0], first...)
	return first != nil
}

// each calls f for all items of the current user, and moves the iterators past them.
func (w *userKeys) each(f func(k kv.Kind, item *badger.Item) error) error {
	for i, it := range w.its {
		for ; it.Valid() && bytes.Equal(kv.UserIn(it.Item().Key()), w.current); w.skip(it) {
			if err := f(kv.UserKinds[i], it.Item()); err != nil {
				return err
			}
			it.Next()
		}
	}
	return nil
}

// skip moves an iterator past malformed keys.
func (w *userKeys) skip(it *badger.Iterator) {
	for ; it.Valid() && !w.table.wellFormed(it.Item().Key()); it.Next() {
		w.report(it.Item().Key())
	}
}

func (w *userKeys) report(key []byte) {
	if w.bad != nil {
		w.bad(key)
	}
}

// Stored is all readable data of one user, including cleared and expired elements.
type Stored struct {
	Commit
	Shard  uint16 // the shard in the user's keys
	Blocks bool   // the presence value records that the user has blocks
}

// Walk calls each for every user in txn, ordered by shard and then by ID. If shard is not nil, it holds the two bytes
// of the only shard to read. Unreadable values are skipped and quarantined, and their keys are passed to bad unless
// it is nil.
func (t *Table) Walk(ctx context.Context, txn *badger.Txn, shard []byte, bad func(key []byte), each func(*Stored) error) error {
	w := userKeys{table: t, bad: bad}
	w.begin(txn, shard, presence.UserID{})
	defer w.end()
	for ctx.Err() == nil && w.next() {
		one := &Stored{Commit: Commit{User: kv.OwnerID(w.current[2:])}, Shard: binary.BigEndian.Uint16(w.current)}
		err := w.each(func(k kv.Kind, item *badger.Item) error {
			err := kv.Open(item, func(payload []byte) error { return one.add(item.Key(), payload) })
			if bad := kv.AsUnreadable(err); bad != nil {
				w.report(bad.Key)
			}
			return t.reader.SkipUnreadable(err)
		})
		if err == nil {
			err = each(one)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (u *Stored) add(key, payload []byte) error {
	if kv.Kind(key[0]) != kv.KindPresence {
		e, err := decodeElement(payload)
		if err == nil {
			u.Elements = append(u.Elements, e)
		}
		return err
	}
	value, err := readStored(key, payload)
	if err == nil {
		u.Elements = append(u.Elements, value.Record.Elements()...)
		u.State, u.Version, u.Wake, u.Blocks = value.State, value.Version, value.Wake, value.blocks
	}
	return err
}

// userSummary is the digest and size of one stored user.
type userSummary struct {
	owner  []byte // tenant and MRI, as in the keys
	hash   uint64
	digest uint64
	size   int // total bytes of the user's values
}

func (g *userSummary) user() presence.UserID { return kv.OwnerID(g.owner) }

// shardWalk computes the summaries of a shard's users.
type shardWalk struct {
	userKeys
	now     time.Time
	user    userSummary
	expired [][]byte // keys of values that hold spent elements
}

// walk calls each for the users of a shard whose ID is greater than after, in order, until each returns false. It
// queues the removal of the spent elements that it meets, so that they do not keep two stores' digests apart.
func (t *Table) walk(number uint16, after presence.UserID, each func(*badger.Txn, *userSummary) (bool, error)) error {
	if number >= shard.Count {
		return fmt.Errorf("persistence: there is no shard %d: %w", number, presence.ErrValue)
	}
	w := shardWalk{userKeys: userKeys{table: t}, now: t.now()}
	err := t.reader.View(func(txn *badger.Txn) error {
		w.begin(txn, binary.BigEndian.AppendUint16(nil, number), after)
		defer w.end()
		for w.next() {
			owner := w.current[2:]
			w.user = userSummary{owner: owner, hash: kv.OwnerHash(owner)}
			if err := w.each(w.add); err != nil {
				return err
			}
			if more, err := each(txn, &w.user); err != nil || !more {
				return err
			}
		}
		return nil
	})
	if err == nil {
		t.Prune(w.expired)
	}
	return err
}

// add includes one value in the current user's summary.
func (w *shardWalk) add(k kv.Kind, item *badger.Item) error {
	err := kv.Open(item, func(payload []byte) error {
		g, err := summarize(k, w.user.hash, payload, w.now)
		if err != nil {
			return err
		}
		w.user.digest += g.digest
		w.user.size += len(payload)
		if g.spent && len(w.expired) < maxPruned {
			w.expired = append(w.expired, item.KeyCopy(nil))
		}
		return nil
	})
	return w.table.reader.SkipUnreadable(err)
}
