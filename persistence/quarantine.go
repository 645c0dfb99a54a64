package persistence

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/presence"
	"rollcall/shard"
)

const (
	// kindAside is [unix ms 8][key]: a value that could not be read, as it was.
	kindAside kind = 'x'
	// quarantineKept is how long it is kept for whoever looks into it.
	quarantineKept = 7 * 24 * time.Hour
)

// unreadable is a value that does not match its checksum or its form. It concerns
// nothing but what lies under its key.
type unreadable struct {
	key []byte
	why error
	gap uint64 // a position: the value is sound, but what its log had up to there is gone
}

// place is where a log of changes begins anew because of it.
func (u *unreadable) place() uint64 {
	if u.gap != 0 {
		return u.gap
	}
	return feedSeq(u.key)
}

func (u *unreadable) Error() string { return u.why.Error() }
func (u *unreadable) Unwrap() error { return u.why }

// singleValue gives the value that an error is about; nil if it is about more.
func singleValue(err error) *unreadable {
	var u *unreadable
	if errors.As(err, &u) {
		return u
	}
	return nil
}

// skipUnreadable lets who reads many values go on after one that cannot be read, and has it
// quarantined soon. Other errors stay.
func (s *Store) skipUnreadable(err error) error {
	bad := singleValue(err)
	if bad == nil {
		return err
	}
	s.quarantine(bad, func(error) {})
	return nil
}

// quarantine has the writer look at a value, and quarantine it if it is still there and
// cannot be read. It works on a nearly full disk too.
func (s *Store) quarantine(bad *unreadable, done func(error)) {
	s.writer.add(&write{step: &quarantineWrite{bad}, done: done})
}

// wellFormed tells whether a key is one of a user, and has the value under any
// other quarantined.
func (s *Store) wellFormed(key []byte) bool {
	err := checkKey(key)
	return err == nil || s.skipUnreadable(&unreadable{key: slices.Clone(key), why: err}) != nil
}

func checkKey(key []byte) error {
	if len(key) <= userKeyHead || shardOf(key) >= shard.Count {
		return fmt.Errorf("%w: key %x", ErrCorrupt, key)
	}
	return nil
}

// quarantineWrite looks at one value.
type quarantineWrite struct{ bad *unreadable }

func (a *quarantineWrite) apply(b *batch, _ int) (int, error) {
	if a.bad.gap != 0 {
		return 0, b.quarantine(a.bad)
	}
	item, found, err := find(b.txn, a.bad.key)
	if err != nil || !found {
		return 0, err
	}
	bad := singleValue(readable(item))
	if bad == nil { // somebody has replaced it
		return 0, nil
	}
	if err := b.room(int(item.EstimatedSize())); err != nil {
		return 0, err
	}
	return 0, b.quarantine(bad)
}

// readable reads a value as whoever needs all of it would.
func readable(item *badger.Item) error {
	key := item.Key()
	return open(item, func(payload []byte) error {
		var err error
		switch kind(key[0]) {
		case kindPresence:
			if err = checkKey(key); err == nil {
				_, err = readStored(key, payload)
			}
		case kindWatch, kindBlock:
			if err = checkKey(key); err == nil {
				_, err = element(payload)
			}
		case kindPolicy:
			_, err = readPolicy(payload)
		case kindFeed:
			err = eachInPage(payload, func(_ uint64, entry []byte) (bool, error) {
				_, _, err := feedEntry(entry)
				return true, err
			})
		case kindFeedIndex:
			_, _, err = packIn(item)
		case kindFeedLate:
			_, _, err = feedEntry(payload)
		}
		return err
	})
}

// quarantine moves a value that cannot be read under a key of its own. Its placeholder
// hides what the value may have hidden, until another node brings
// what it was.
func (b *batch) quarantine(bad *unreadable) error {
	if kind(bad.key[0]) == kindFeed {
		if err := b.heads.cutOff(b, bad); err != nil {
			return err
		}
	}
	if b.lost = append(b.lost, bad); bad.gap != 0 {
		return nil
	}
	if ofUser(bad.key) {
		b.stale = append(b.stale, shardOf(bad.key))
	}
	item, found, err := find(b.txn, bad.key)
	if err != nil || !found {
		return err
	}
	value, err := item.ValueCopy(nil)
	if err != nil {
		return fmt.Errorf("%w: %x: %w", errBadger, bad.key, err)
	}
	e := &badger.Entry{Key: quarantineKey(b.now, bad.key), Value: value}
	b.page.Used += entrySize(e)
	if err := b.txn.SetEntry(e); err != nil {
		return err
	}
	return b.replace(bad.key)
}

func quarantineKey(now time.Time, key []byte) []byte {
	aside := binary.BigEndian.AppendUint64([]byte{byte(kindAside)}, uint64(now.UnixMilli()))
	return append(aside, key...)
}

// replace puts what is not less strict in the place of a value that was quarantined,
// or nothing. Its stamps are older than any that were ever given.
func (b *batch) replace(key []byte) error {
	switch k := kind(key[0]); {
	case k == kindPolicy && len(key) == 1+tenantSize:
		p := strictest(presence.TenantID(key[1:]))
		step, err := encodePolicy(p)
		if err != nil {
			return err
		}
		return b.txn.SetEntry(&badger.Entry{Key: key, Value: step.value})
	case k == kindPresence || k == kindBlock || k == kindWatch:
		if checkKey(key) == nil {
			return b.replaceOfUser(k, key)
		}
	}
	return b.txn.Delete(key)
}

func (b *batch) replaceOfUser(k kind, key []byte) error {
	owner := ownerIn(key)
	switch k {
	case kindPresence:
		b.store.writer.cache.remove(ownerHash(owner))
		if !b.anyBlock(ownerID(owner)) {
			return b.txn.Delete(key)
		}
		u := storedUser{blocks: true}
		e, err := u.entry(key)
		if err != nil {
			return err
		}
		return b.txn.SetEntry(e)
	case kindBlock:
		id := key[userKeyHead-tenantSize+len(owner)+1:]
		value, err := elementValue(key, presence.Element{Key: presence.Key(id), Value: presence.Block{}})
		if err != nil {
			return err
		}
		return b.txn.SetEntry(&badger.Entry{Key: key, Value: value})
	}
	return b.txn.Delete(key)
}

// anyBlock tells whether blocks of a user lie beside its presence value.
func (b *batch) anyBlock(u presence.UserID) bool {
	it := keysOf(b.txn, userKey(kindBlock, u, ""))
	defer it.Close()
	it.Rewind()
	return it.Valid()
}

// strictest is the policy of a tenant of which no other is known: people outside
// see nothing.
func strictest(t presence.TenantID) presence.Policy {
	p := presence.DefaultPolicy(t)
	p.Version, p.Federation, p.Privacy = 1, presence.AllowList, true
	return p
}

// asideHead is what stands before the key of a value that was quarantined.
const asideHead = 1 + 8

func quarantinedAt(key []byte) time.Time {
	return time.UnixMilli(int64(binary.BigEndian.Uint64(key[1:])))
}

// eachQuarantined shows what was quarantined, the oldest first, until each returns false.
func eachQuarantined(txn *badger.Txn, each func(aside []byte) bool) {
	it := keysOf(txn, []byte{byte(kindAside)})
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		if key := it.Item().Key(); len(key) > asideHead && !each(key) {
			return
		}
	}
}

// dropOldQuarantined removes what was quarantined long ago.
func (s *Store) dropOldQuarantined() error {
	var old removal
	err := s.view(func(txn *badger.Txn) error {
		eachQuarantined(txn, func(aside []byte) bool {
			if s.cfg.Now().Sub(quarantinedAt(aside)) < quarantineKept {
				return false
			}
			old = append(old, slices.Clone(aside))
			return true
		})
		return nil
	})
	if err == nil && len(old) > 0 {
		s.writer.add(&write{step: old, done: func(error) {}})
	}
	return err
}

// removal are keys of nothing that anybody reads.
type removal [][]byte

func (r removal) apply(b *batch, part int) (int, error) {
	for ; part < len(r); part++ {
		if err := b.room(len(r[part]) + entryHead); err != nil {
			return part, err
		}
		b.page.Used += len(r[part]) + entryHead
		if err := b.txn.Delete(r[part]); err != nil {
			return part, err
		}
	}
	return part, nil
}
