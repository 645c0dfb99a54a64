// Package cookiekeys seals the page's cookies with keys that all nodes of a cluster share, as a replicated table.
//
// No key exists until somebody signs in. Any node creates one when it needs it, and if two do so at once, both keys are
// valid. A key seals for Lifetime and opens for another Lifetime, so keys rotate without the operator.
package cookiekeys

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/internal/replicated"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/shard"
)

// Lifetime is the minimum time for which a sealed value can still be opened.
const Lifetime = 45 * 24 * time.Hour

const (
	rowPrefix  = 's'
	idSize     = 8
	secretSize = 32
	// announceTimeout is how long a node waits for the other members before it uses a new key.
	announceTimeout = 2 * time.Second
	// spreadTime is how long a new key may take to reach a member that has missed its announcement.
	spreadTime = time.Minute
)

// The errors of Open.
var (
	ErrInvalid = errors.New("cookiekeys: the value was not sealed with a key of this cluster")
	ErrPending = errors.New("cookiekeys: the value's key may not have reached this node yet")
)

// Keys is this node's copy of the keys. Its methods are safe for concurrent use.
type Keys struct {
	node  *cluster.Node
	sync  *replicated.Sync
	table *replicated.Table[uint64, *messages.CookieKey]
	now   func() time.Time

	creating sync.Mutex // held until a new key has been announced
}

// Load reads the stored keys, adds their table to s, and registers handlers for other members' requests with node. The
// first table of s must be the policies. If disk is nil, keys are kept only in memory.
func Load(s *replicated.Sync, node *cluster.Node, disk *persistence.Store, now func() time.Time) (*Keys, error) {
	k := &Keys{node: node, sync: s, now: now}
	stored, err := read(disk)
	if err != nil {
		return nil, err
	}
	k.table = replicated.NewTable(s, replicated.Schema[uint64, *messages.CookieKey]{
		Key:       (*messages.CookieKey).GetId,
		Cursor:    func(key *messages.CookieKey) string { return strconv.FormatUint(key.Id, 16) },
		Replaces:  func(_, _ *messages.CookieKey) bool { return false }, // a key never changes
		Hash:      func(key *messages.CookieKey) uint64 { return shard.SplitMix(key.Id) },
		Expired:   expired,
		Commit:    func(key *messages.CookieKey, done func(error)) { commit(disk, key, now(), done) },
		Request:   func(string, uint64) proto.Message { return &messages.ListCookieKeys{} },
		Parse:     parsePage,
		RemoteSum: func(first any) uint64 { return first.(*messages.Policies).CookieKeys },
	}, stored)
	cluster.Handle(node, func(_ string, _ *messages.ListCookieKeys, reply func(proto.Message)) {
		all := slices.Collect(maps.Values(k.table.Rows()))
		reply(&messages.CookieKeys{Keys: slices.DeleteFunc(all, func(key *messages.CookieKey) bool { return expired(key, now()) })})
	})
	cluster.Handle(node, func(_ string, m *messages.CookieKeys, reply func(proto.Message)) {
		page, _ := parsePage(m)
		// A write error is ignored, because the table retries the write itself.
		k.table.Receive(page.Rows, func(error) { reply(&messages.CookieKeys{}) })
	})
	return k, nil
}

func read(disk *persistence.Store) (stored []*messages.CookieKey, err error) {
	if disk == nil {
		return nil, nil
	}
	err = disk.Rows([]byte{rowPrefix}, func(row *messages.Row) error {
		// Skip a damaged key. It will be fetched again from another member.
		if len(row.Key) == 1+idSize && len(row.Value) == secretSize {
			stored = append(stored, &messages.CookieKey{Id: binary.BigEndian.Uint64(row.Key[1:]), Secret: slices.Clone(row.Value)})
		}
		return nil
	})
	return stored, err
}

func commit(disk *persistence.Store, key *messages.CookieKey, now time.Time, done func(error)) {
	row := &messages.Row{Key: binary.BigEndian.AppendUint64([]byte{rowPrefix}, key.Id), Version: 1, Value: key.Secret}
	switch {
	case disk == nil:
		done(nil)
	case expired(key, now):
		disk.DeleteRow(row, done)
	default:
		disk.CommitRow(row, done)
	}
}

func parsePage(answer any) (page replicated.Page[*messages.CookieKey], ok bool) {
	m, ok := answer.(*messages.CookieKeys)
	page.Rows = func(yield func(*messages.CookieKey, error) bool) {
		for _, key := range m.GetKeys() {
			var err error
			if len(key.GetSecret()) != secretSize {
				err = fmt.Errorf("cookiekeys: a key has %d bytes, want %d", len(key.GetSecret()), secretSize)
			}
			if !yield(key, err) {
				return
			}
		}
	}
	return page, ok
}

func age(id uint64, now time.Time) time.Duration { return now.Sub(time.UnixMilli(int64(id >> 16))) }

func expired(key *messages.CookieKey, now time.Time) bool { return age(key.Id, now) >= 2*Lifetime }

// Sum returns a checksum that is equal on nodes with the same keys. It is 0 if there are none.
func (k *Keys) Sum() uint64 { return k.table.Sum() }

// Seal encrypts and authenticates a value for one purpose. It blocks for up to two seconds if it has to create a key.
func (k *Keys) Seal(purpose string, value []byte) []byte {
	key := k.current()
	return newAEAD(key).Seal(binary.BigEndian.AppendUint64(nil, key.Id), nil, value, []byte(purpose))
}

// Open returns the value that any member has sealed for the same purpose.
func (k *Keys) Open(purpose string, sealed []byte) ([]byte, error) {
	if len(sealed) < idSize {
		return nil, ErrInvalid
	}
	id, now := binary.BigEndian.Uint64(sealed), k.now()
	key := k.table.Rows()[id]
	switch {
	case key == nil && (!k.sync.SyncedOnce() || age(id, now).Abs() < spreadTime):
		return nil, ErrPending
	case key == nil || expired(key, now):
		return nil, ErrInvalid
	}
	value, err := newAEAD(key).Open(nil, nil, sealed[idSize:], []byte(purpose))
	if err != nil {
		return nil, ErrInvalid
	}
	return value, nil
}

func newAEAD(key *messages.CookieKey) cipher.AEAD {
	block, _ := aes.NewCipher(key.Secret) // fails only for a key of the wrong length
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return aead
}

// current returns the newest key, or a new one if that is too old.
func (k *Keys) current() *messages.CookieKey {
	k.creating.Lock()
	defer k.creating.Unlock()
	var newest *messages.CookieKey
	for _, key := range k.table.Rows() {
		if key.Id > newest.GetId() {
			newest = key
		}
	}
	if newest != nil && age(newest.Id, k.now()) < Lifetime {
		return newest
	}
	random := make([]byte, 2+secretSize)
	_, _ = rand.Read(random) // never fails
	key := &messages.CookieKey{Id: uint64(k.now().UnixMilli())<<16 | uint64(binary.BigEndian.Uint16(random)), Secret: random[2:]}
	k.announce(key)
	return key
}

// announce stores a new key here and at the other members. It waits for all of them, because the browser's next
// request may go to any. Members that fail, and a disk that refuses the key, catch up at the next comparison.
func (k *Keys) announce(key *messages.CookieKey) {
	members := k.node.Table().Members
	done, pending := make(chan struct{}, len(members)+1), 1
	k.table.Store(k.table.Merge(key), func(error) { done <- struct{}{} })
	for _, m := range members {
		if m.ID != k.node.ID && m.Protocol >= cluster.DirectoryProtocol {
			pending++
			k.node.AskNode(m.ID, &messages.CookieKeys{Keys: []*messages.CookieKey{key}}, announceTimeout, func(any, error) { done <- struct{}{} })
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), announceTimeout)
	defer cancel()
	for range pending {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}
