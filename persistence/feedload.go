package persistence

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/dgraph-io/badger/v4"

	"rollcall/presence"
)

// loadFeeds reads the extents of all logs and the ends of all chains. In a new
// store it notes where the log begins.
func loadFeeds(s *Store) (*feeds, error) {
	f := newFeeds(s)
	err := s.db.View(func(txn *badger.Txn) error {
		if err := s.readNumbers(txn, sinceKey(), &f.born, &f.since); err != nil {
			return err
		}
		if err := s.loadLogs(f, txn); err != nil {
			return err
		}
		return s.loadChains(f, txn)
	})
	if err == nil && f.born == 0 {
		err = f.begins(s)
	}
	if err != nil {
		return nil, refuse(s.cfg.Dir, ErrDamaged, remedyReset, "%v", err)
	}
	f.mark = max(f.mark, f.since)
	f.next = f.mark + seqSkip
	return f, nil
}

// readNumbers reads what numbersEntry makes, if it is there and can be read.
func (s *Store) readNumbers(txn *badger.Txn, key []byte, into ...*uint64) error {
	item, found, err := find(txn, key)
	if err != nil || !found {
		return err
	}
	return s.skipUnreadable(open(item, func(payload []byte) error { return numbersIn(key, payload, into...) }))
}

func (s *Store) loadLogs(f *feeds, txn *badger.Txn) error {
	err := s.scan(txn, []byte{byte(kindMeta), byte(kindFeed)}, func(key, payload []byte) error {
		if len(key) != 2+tenantSize+8 {
			return fmt.Errorf("%w: feed extent %x", ErrCorrupt, key)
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
	return s.findLogs(f, txn)
}

func (f *feeds) load(t presence.TenantID, floor, last uint64) {
	f.tenant[t] = &feed{floor: floor, last: last, loaded: last}
	f.mark, f.trimmed = max(f.mark, last), max(f.trimmed, floor)
}

// findLogs looks for logs of which no extent could be read.
func (s *Store) findLogs(f *feeds, txn *badger.Txn) error {
	it := keysOf(txn, []byte{byte(kindFeed)})
	defer it.Close()
	for it.Rewind(); it.Valid(); {
		key := it.Item().KeyCopy(nil)
		if len(key) != feedKeySize {
			if err := s.skipUnreadable(&unreadable{key: key, why: fmt.Errorf("%w: key %x", ErrCorrupt, key)}); err != nil {
				return err
			}
			it.Next()
			continue
		}
		t := presence.TenantID(key[1:])
		if f.tenant[t] == nil {
			floor, last := s.logExtent(txn, t)
			f.load(t, floor, last)
		}
		it.Seek(append(key[:1+tenantSize:1+tenantSize], bytes.Repeat([]byte{0xff}, feedKeySize)...))
	}
	return nil
}

// logExtent tells from its pages where a log begins and ends.
func (s *Store) logExtent(txn *badger.Txn, t presence.TenantID) (floor, last uint64) {
	it := keysOf(txn, feedKey(t, s.id.Node, 0)[:feedKeySize-8])
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		if last != 0 {
			last = feedSeq(it.Item().Key())
			continue
		}
		last = feedSeq(it.Item().Key())
		floor = last
		_ = open(it.Item(), func(payload []byte) error { // else it begins behind the first page
			return eachInPage(payload, func(_ uint64, entry []byte) (bool, error) {
				_, before, err := feedEntry(entry)
				if err == nil {
					floor = before
				}
				return false, err
			})
		})
	}
	return floor, last
}

func numbersIn(key, payload []byte, into ...*uint64) error {
	if len(payload) != 8*len(into) {
		return fmt.Errorf("%w: %d bytes of numbers under %x", ErrCorrupt, len(payload), key)
	}
	for i, n := range into {
		*n = binary.BigEndian.Uint64(payload[8*i:])
	}
	return nil
}

func (f *feeds) begins(s *Store) error {
	f.born = max(1, position(f.now()))
	f.since = f.born
	err := s.db.Update(func(txn *badger.Txn) error {
		return txn.SetEntry(numbersEntry(sinceKey(), f.born, f.since))
	})
	if err != nil {
		return err
	}
	return s.syncLog()
}
