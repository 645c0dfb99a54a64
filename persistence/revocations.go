package persistence

import (
	"fmt"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/limit"
	"rollcall/messages"
	"rollcall/presence"
)

// revocationPrefix is among the meta keys, which earlier releases leave alone.
const revocationPrefix = string(kindMeta) + "r"

// CommitRevocation stores a revocation unless a newer one is stored, and deletes one that is
// spent. done is as with Commit.
func (s *Store) CommitRevocation(r *messages.Revocation, done func(error)) {
	if s.guard.low.Load() {
		done(ErrStorageLow)
		return
	}
	key := []byte(revocationPrefix + r.Key())
	value, err := checkedValue(key, r.MarshalVT, func([]byte) error { return r.Check() })
	if err != nil {
		done(err)
		return
	}
	s.writer.add(&write{step: &revocationWrite{r, key, value}, done: done})
}

type revocationWrite struct {
	revocation *messages.Revocation
	key, value []byte
}

func (w *revocationWrite) apply(b *batch, _ int) (int, error) {
	older := false
	err := b.get(w.key, func(payload []byte) error {
		stored, err := readRevocation(payload)
		older = err == nil && stored.Replaces(w.revocation)
		return err
	})
	if err != nil || older {
		return 0, err
	}
	e := &badger.Entry{Key: w.key, Value: w.value}
	if err := b.room(entrySize(e)); err != nil {
		return 0, err
	}
	b.page.Used += entrySize(e)
	if w.revocation.Spent(b.now) {
		return 0, b.txn.Delete(w.key)
	}
	return 0, b.txn.SetEntry(e)
}

func readRevocation(payload []byte) (*messages.Revocation, error) {
	r := &messages.Revocation{}
	err := r.UnmarshalVT(payload)
	if err == nil {
		err = r.Check()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: revocation: %w", ErrCorrupt, err)
	}
	return r, nil
}

// Revocations reads all that are stored, lifted ones too, in the caller's goroutine.
func (s *Store) Revocations() (all []*messages.Revocation, err error) {
	err = s.view(func(txn *badger.Txn) error {
		all, err = s.revocationsIn(txn)
		return err
	})
	return all, err
}

func (s *Store) revocationsIn(txn *badger.Txn) (all []*messages.Revocation, err error) {
	it := keysOf(txn, []byte(revocationPrefix))
	defer it.Close()
	for it.Rewind(); it.Valid() && err == nil; it.Next() {
		err = s.skipUnreadable(open(it.Item(), func(payload []byte) error {
			r, err := readRevocation(payload)
			if err == nil {
				all = append(all, r)
			}
			return err
		}))
	}
	return all, err
}

// backUpRevocations writes them into policy records, since earlier releases refuse a record of a
// new kind. Those releases see a default policy of version 0, which replaces none.
func (s *Store) backUpRevocations(txn *badger.Txn, b *backupWriter) error {
	all, err := s.revocationsIn(txn)
	if err != nil || len(all) == 0 {
		return err
	}
	policy, err := messages.FromPolicy(presence.DefaultPolicy(presence.TenantID(all[0].Tenant)))
	if err != nil {
		return err
	}
	tail, err := policy.MarshalVT()
	if err != nil {
		return err
	}
	for _, page := range limit.Pages(largeCopy, all, (*messages.Revocation).SizeVT) {
		head, err := (&messages.Revocations{Revocations: page}).MarshalVT()
		if err != nil {
			return err
		}
		b.revocationRecords++
		if err := b.record(recordRule, append(head, tail...)); err != nil {
			return err
		}
	}
	return nil
}

func (r BackupRecord) hasRevocations() bool {
	const revocationsField = 100 // of messages.Revocations
	field, _, _ := protowire.ConsumeTag(r.payload)
	return r.kind == recordRule && field == revocationsField
}

// eachRevocation is for a record that hasRevocations.
func (r BackupRecord) eachRevocation(each func(*messages.Revocation) error) error {
	var page messages.Revocations
	if err := page.UnmarshalVT(r.payload); err != nil {
		return damaged(r.at, "revocations that cannot be read: %v", err)
	}
	for _, one := range page.Revocations {
		if err := one.Check(); err != nil {
			return damaged(r.at, "a revocation that this version would not store: %v", err)
		}
		if err := each(one); err != nil {
			return err
		}
	}
	return nil
}

func (f *filling) revocation(r *messages.Revocation) error {
	return f.write("a revocation", func(done func(error)) { f.store.CommitRevocation(r, done) })
}
