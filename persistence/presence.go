package persistence

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/messages"
	"rollcall/presence"
	"rollcall/shard"
)

// Loaded is what the store holds about one user.
type Loaded struct {
	Record     presence.Record // blocks included, watches not
	State      presence.State  // as last committed
	Version    presence.Version
	Wake       time.Time
	Found      bool // false: nothing was ever committed
	Incomplete bool // other nodes may have acknowledged what is not in it, blocks too; set by who asks them
}

// Load reads a user. It sees every commit whose done was called before. done
// is called exactly once, at once with a refusal or by a reader; it must not
// block. After ErrQuarantined other nodes should be asked before the next Load.
func (s *Store) Load(u presence.UserID, done func(Loaded, error)) {
	var l Loaded
	s.reader.add(read{
		look: func(txn *badger.Txn) error { return l.read(s, txn, u) },
		answer: s.orQuarantined(func(err error) {
			if err != nil {
				l = Loaded{}
			}
			done(l, err)
		}),
	})
}

func (l *Loaded) read(s *Store, txn *badger.Txn, u presence.UserID) error {
	key := userKey(kindPresence, u, "")
	item, found, err := find(txn, key)
	if err != nil || !found {
		return err
	}
	var stored storedUser
	err = open(item, func(payload []byte) error {
		s.writer.largeUsers.note(u.Hash(), len(payload)+sumSize)
		stored, err = readStored(key, payload)
		return err
	})
	if err != nil {
		return err
	}
	*l = Loaded{Record: stored.Record, State: stored.State, Version: stored.Version, Wake: stored.Wake, Found: true}
	if !stored.blocks {
		return nil
	}
	return s.scan(txn, userKey(kindBlock, u, ""), func(_, payload []byte) error {
		e, err := element(payload)
		if err == nil {
			l.Record.Merge(e)
		}
		return err
	})
}

func element(payload []byte) (presence.Element, error) {
	e, err := messages.DecodeElement(payload)
	if err != nil {
		return e, fmt.Errorf("%w: element: %w", ErrCorrupt, err)
	}
	return e, nil
}

// scan shows every verified value under a prefix, in key order, and goes past
// those that cannot be read.
func (s *Store) scan(txn *badger.Txn, prefix []byte, each func(key, payload []byte) error) error {
	o := badger.DefaultIteratorOptions
	o.PrefetchValues = false
	o.Prefix = prefix
	it := txn.NewIterator(o)
	defer it.Close()
	for it.Seek(prefix); it.Valid(); it.Next() {
		item := it.Item()
		err := open(item, func(payload []byte) error { return each(item.Key(), payload) })
		if err = s.skipUnreadable(err); err != nil {
			return err
		}
	}
	return nil
}

// Wakeups shows each user whose presence will change by itself, and when, in
// no useful order. It reads in the caller's goroutine, from one moment's view,
// and ends with each's first error or the context's.
func (s *Store) Wakeups(ctx context.Context, each func(presence.UserID, time.Time) error) error {
	return s.WakeupsIn(ctx, allShards(), each)
}

// WakeupsIn is Wakeups for some shards. It does not read the others.
func (s *Store) WakeupsIn(ctx context.Context, shards *shard.Set, each func(presence.UserID, time.Time) error) error {
	return s.eachKey(ctx, kindPresence, shards, func(item *badger.Item) error {
		if item.UserMeta()&metaWake == 0 && !short(item) {
			return nil
		}
		u, at, err := wakeup(item)
		if err == nil {
			err = each(u, at)
		}
		return s.skipUnreadable(err)
	})
}

func wakeup(item *badger.Item) (u presence.UserID, at time.Time, err error) {
	err = open(item, func(payload []byte) error {
		if err := checkKey(item.Key()); err != nil {
			return err
		}
		return fields(payload, func(n protowire.Number, value []byte) error {
			if n == storedWake {
				ms, _ := protowire.ConsumeVarint(value)
				at = time.UnixMilli(int64(ms))
			}
			return nil
		})
	})
	if err == nil {
		u = ownerID(ownerIn(item.Key()))
	}
	return u, at, err
}

// view runs a read in the caller, unless the store is closed or has failed. A
// read error of Badger ends the store, a value that cannot be read is quarantined.
func (s *Store) view(look func(*badger.Txn) error) error {
	if err := s.failure(); err != nil {
		return err
	}
	s.reading.RLock()
	defer s.reading.RUnlock()
	if s.closed {
		return ErrClosed
	}
	err := recoverPanic(func() error { return s.snapshots.read(look) })
	switch failed := s.failure(); {
	case errors.Is(err, errBadger):
		return s.fail(err)
	case errors.Is(err, errPanic) && failed != nil: // Badger without a log cannot be read
		return failed
	}
	return err
}
