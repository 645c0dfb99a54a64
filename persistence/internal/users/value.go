package users

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/messages"
	"rollcall/persistence/internal/kv"
	"rollcall/persistence/internal/writer"
	"rollcall/persistence/merge"
	"rollcall/presence"
)

// metaWake marks a presence value whose user changes by itself, so that
// Wakeups passes over the rest without reading them.
const metaWake byte = 1

// storedUser is the content of a presence value.
type storedUser struct {
	merge.User
	blocks bool
}

// stored reads a presence value; one that is not there is empty.
func (t *Table) stored(b *writer.Batch, key []byte) (u storedUser, err error) {
	if value := t.cache.get(kv.OwnerHash(kv.OwnerIn(key))); value != nil {
		if payload, err := kv.Unseal(key, value); err == nil { // else it is of another user
			if u, err = readStored(key, payload); err == nil {
				return u, nil
			}
		}
	}
	err = b.Get(key, func(payload []byte) (err error) {
		u, err = readStored(key, payload)
		return err
	})
	return u, err
}

func readStored(key, payload []byte) (storedUser, error) {
	m, err := messages.DecodeStored(payload)
	if err != nil {
		return storedUser{}, fmt.Errorf("%w: presence %x: %w", kv.ErrCorrupt, key, err)
	}
	return storedUser{merge.User{Record: m.Record, State: m.State, Version: m.Version, Wake: m.Wake}, m.Blocks}, nil
}

func (u *storedUser) entry(key []byte) (*badger.Entry, error) {
	user := kv.OwnerHash(kv.OwnerIn(key))
	value, err := kv.Encode(key, func() ([]byte, error) {
		return messages.EncodeStored(&messages.StoredUser{
			Record: u.Record, State: u.State, Version: u.Version, Wake: u.Wake, Blocks: u.blocks,
		})
	}, func(payload []byte) error { return intact(payload, user, u.Digest(user)) })
	if err != nil {
		return nil, err
	}
	e := &badger.Entry{Key: key, Value: value}
	if !u.Wake.IsZero() {
		e.UserMeta = metaWake
	}
	return e, nil
}

// elementValue is a block or a list as it is stored.
func elementValue(key []byte, e presence.Element) ([]byte, error) {
	return kv.Encode(key, func() ([]byte, error) { return messages.EncodeElement(e) }, func(payload []byte) error {
		_, err := decodeElement(payload)
		return err
	})
}

func decodeElement(payload []byte) (presence.Element, error) {
	e, err := messages.DecodeElement(payload)
	if err != nil {
		return e, fmt.Errorf("%w: element: %w", kv.ErrCorrupt, err)
	}
	return e, nil
}

var errOther = errors.New("it says something else")

// intact reads a presence value to the last field and compares what it has with
// what it should have. That costs a seventh of decoding it.
func intact(payload []byte, user, digest uint64) error {
	err := kv.Fields(payload, func(n protowire.Number, value []byte) error {
		switch n {
		case storedElements:
			h, err := headOf(value)
			digest -= merge.Term(user, h.key, h.stamp)
			if err != nil || h.kept == 0 {
				return err
			}
			return kv.Fields(h.value, func(protowire.Number, []byte) error { return nil })
		case storedVersion:
			v, _ := protowire.ConsumeFixed64(value)
			digest -= merge.Version(user, presence.Version(v))
		}
		return nil
	})
	if err == nil && digest != 0 {
		return errOther
	}
	return err
}

// The numbers of the fields of messages.Stored, Element, Session and Policy
// that are read without the rest.
const (
	storedElements = 1
	storedVersion  = 3
	storedWake     = 4

	elementKey     = 1
	elementVersion = 2
	elementNode    = 3
	elementExpires = 4

	sessionLeased = 5
)

// summary is what a digest and a sweep need of the value under one key.
type summary struct {
	digest uint64 // of its terms
	spent  bool   // something in it would be dropped
}

// head is an element without its value.
type head struct {
	key     []byte // shares the payload's memory
	stamp   presence.Stamp
	expires int64
	kept    protowire.Number // the field of the value; 0: cleared
	value   []byte
}

// summarize reads a payload of one of userKinds without decoding it.
func summarize(k kv.Kind, user uint64, payload []byte, now time.Time) (g summary, err error) {
	if k != kv.KindPresence {
		err = g.element(user, payload, now)
		return g, err
	}
	err = kv.Fields(payload, func(n protowire.Number, value []byte) error {
		switch n {
		case storedElements:
			return g.element(user, value, now)
		case storedVersion:
			v, _ := protowire.ConsumeFixed64(value)
			g.digest += merge.Version(user, presence.Version(v))
		}
		return nil
	})
	return g, err
}

func (g *summary) element(user uint64, payload []byte, now time.Time) error {
	h, err := headOf(payload)
	g.digest += merge.Term(user, h.key, h.stamp)
	g.spent = g.spent || h.spent(now)
	return err
}

func headOf(payload []byte) (h head, err error) {
	err = kv.Fields(payload, func(n protowire.Number, value []byte) error {
		switch n {
		case elementKey:
			h.key = value
		case elementVersion:
			v, _ := protowire.ConsumeFixed64(value)
			h.stamp.Version = presence.Version(v)
		case elementNode:
			h.stamp.Node, _ = protowire.ConsumeFixed64(value)
		case elementExpires:
			v, _ := protowire.ConsumeVarint(value)
			h.expires = int64(v)
		default:
			h.kept, h.value = n, value
		}
		return nil
	})
	return h, err
}

// spent is merge.Spent. Most elements are told from their end and their stamp.
func (h *head) spent(now time.Time) bool {
	recent := now.Add(-merge.KeepExpired).UnixMilli()
	switch {
	case h.kept != 0 && (h.expires == 0 || h.expires > recent), h.kept == 0 && h.stamp.Version.Millis() > recent:
		return false
	}
	e := presence.Element{Key: presence.Key(h.key), Stamp: h.stamp, Expires: h.expires}
	if h.kept != 0 {
		e.Value = presence.Block{} // any that is none of a lease
		if bytes.HasPrefix(h.key, []byte(presence.KindSession)) {
			e.Value = presence.Session{Leased: leased(h.value)}
		}
	}
	return merge.Spent(e, now)
}

// leased reads one flag of a session; what cannot be read is kept.
func leased(session []byte) (yes bool) {
	err := kv.Fields(session, func(n protowire.Number, value []byte) error {
		if n == sessionLeased {
			v, _ := protowire.ConsumeVarint(value)
			yes = v != 0
		}
		return nil
	})
	return yes || err != nil
}

// valueCacheBytes bounds one generation of the cache; there are two.
const valueCacheBytes = 16 << 20

// valueCache remembers the presence values that were written last, so that the
// writer need not look for them in every level of the store: a user who has
// changed will change again. A value never changes: a caller that has merged into one
// compares it with what is remembered later to see whether it still counts.
// Only the writer's goroutine puts and removes.
type valueCache struct {
	mu         sync.RWMutex
	young, old map[uint64][]byte // by UserID.Hash
	bytes      int               // of young, about
}

// get gives what lies under a key; nil when that is not remembered.
func (r *valueCache) get(user uint64) []byte {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if value, ok := r.young[user]; ok {
		return value
	}
	return r.old[user]
}

func (r *valueCache) put(user uint64, value []byte) {
	const entry = 64
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.bytes += len(value) + entry; r.bytes > valueCacheBytes || r.young == nil {
		r.old, r.young, r.bytes = r.young, make(map[uint64][]byte), len(value)+entry
	}
	r.young[user] = value
}

func (r *valueCache) remove(user uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.young, user)
	delete(r.old, user)
}

const (
	// largeValue is the size from which a user's presence value, all of which is
	// written whatever changes, waits for those of others.
	largeValue = 16 << 10
	maxLarge   = 1 << 17 // users whose size is remembered
)

// largeUsers are the sizes of large presence values, by UserID.Hash. Those of users who
// were neither read nor written for very long are not known.
type largeUsers struct {
	mu sync.RWMutex
	of map[uint64]int
}

func (l *largeUsers) size(user uint64) int {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.of[user]
}

func (l *largeUsers) note(user uint64, size int) {
	if was := l.size(user); was == size || was == 0 && size < largeValue {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case size < largeValue:
		delete(l.of, user)
		return
	case l.of == nil || len(l.of) >= maxLarge:
		l.of = make(map[uint64]int)
	}
	l.of[user] = size
}

// Large tells whether much is stored of a user, as far as is known: what is said of
// others is not to wait for it.
func (t *Table) Large(u presence.UserID) bool { return t.large.size(u.Hash()) > 0 }
