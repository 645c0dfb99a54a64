// Package apikey holds a node's copy of all API keys, creates and revokes them, and records their use.
//
// Any node may change a key. A change is in force on that node at once, and is pushed to the others; a node that misses
// it catches up at its next comparison. Only the SHA-256 of a secret is kept. The package never checks a secret or a
// permission: package auth does.
//
// A change copies a replicated table, so the keys are spread over 32 tables. The first random character of an id names
// the table, and all keys of one owner are in the same one.
package apikey

import (
	"context"
	"hash/fnv"
	"iter"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/internal/replicated"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/shard"
)

const partitions = len(messages.APIKeyAlphabet)

// Config configures Keys.
type Config struct {
	Node *cluster.Node
	Disk *persistence.Store // if nil, keys are kept only in memory
	Now  func() time.Time
}

type table = replicated.Table[string, *messages.APIKey]

// Keys is this node's copy of all API keys. Its methods are safe for concurrent use. Callers must not modify the keys
// that it returns.
type Keys struct {
	cfg      Config
	sync     *replicated.Sync
	tables   [partitions]*table
	revoked  chan struct{}
	creating sync.Mutex // makes the check of the limits and the addition of a key one step
	uses     uses
}

// Load reads the stored keys, adds their tables to s and registers the handlers for other members' requests. The first
// table of s must be the policies.
func Load(s *replicated.Sync, c Config) (*Keys, error) {
	var stored [partitions][]*messages.APIKey
	commit := func(_ *messages.APIKey, done func(error)) { done(nil) }
	if c.Disk != nil {
		all, err := readKeys(c.Disk)
		if err != nil {
			return nil, err
		}
		stored = split(all)
		commit = func(key *messages.APIKey, done func(error)) { writeKey(c.Disk, key, c.Now(), done) }
	}
	k := &Keys{cfg: c, sync: s, revoked: make(chan struct{}, 1), uses: uses{pending: map[string]int64{}, noted: make(chan struct{}, 1)}}
	for i := range k.tables {
		k.tables[i] = replicated.NewTable(s, replicated.Schema[string, *messages.APIKey]{
			Key:      (*messages.APIKey).GetId,
			Cursor:   (*messages.APIKey).GetId,
			Replaces: (*messages.APIKey).Replaces,
			Hash:     hash,
			Expired:  (*messages.APIKey).Spent,
			Commit:   commit,
			Request: func(after string, _ uint64) proto.Message {
				return &messages.ListAPIKeys{Partition: uint32(i), After: after}
			},
			Parse:     func(answer any) (replicated.Page[*messages.APIKey], bool) { return parsePage(answer, i) },
			RemoteSum: func(first any) uint64 { return sumOf(first.(*messages.Policies), i) },
			Changed:   k.changed,
		}, stored[i])
	}
	cluster.Handle(c.Node, k.servePage)
	cluster.Handle(c.Node, k.receive)
	return k, nil
}

// partitionOf returns the number of the table that holds the key with the given id, which must be valid.
func partitionOf(id string) int {
	return strings.IndexByte(messages.APIKeyAlphabet, id[len(messages.APIKeyPrefix)])
}

// partitionFor returns the table that holds the keys of a user or, if the MRI is empty, of a tenant's operators.
func partitionFor(holder presence.UserID) int {
	return int(presence.HashUser(holder.Tenant[:], []byte(holder.MRI)) % uint64(partitions))
}

func split(keys []*messages.APIKey) (parts [partitions][]*messages.APIKey) {
	for _, key := range keys {
		i := partitionOf(key.Id)
		parts[i] = append(parts[i], key)
	}
	return parts
}

// hash returns a key's checksum. It omits the time of last use. That time changes often, and each change of a checksum
// can make other nodes fetch a whole table.
func hash(key *messages.APIKey) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(key.Id)) // never fails
	_, _ = h.Write(key.Hash)
	return shard.SplitMix(h.Sum64() + uint64(key.Revoked))
}

// Sums returns the checksums of the tables, which other members compare with their own. It returns nil if there are no
// keys.
func (k *Keys) Sums() []uint64 {
	var sums []uint64
	for i, t := range k.tables {
		if sum := t.Sum(); sum != 0 {
			if sums == nil {
				sums = make([]uint64, partitions)
			}
			sums[i] = sum
		}
	}
	return sums
}

func sumOf(answer *messages.Policies, partition int) uint64 {
	if partition >= len(answer.ApiKeys) {
		return 0
	}
	return answer.ApiKeys[partition]
}

func parsePage(answer any, partition int) (page replicated.Page[*messages.APIKey], ok bool) {
	m, ok := answer.(*messages.APIKeys)
	list := m.GetKeys()
	if len(list) > 0 && m.More {
		page.Next = list[len(list)-1].GetId()
	}
	page.Rows = func(yield func(*messages.APIKey, error) bool) {
		for _, key := range list {
			err := key.Check()
			if err == nil && partitionOf(key.Id) != partition {
				err = messages.ErrBadRequest.With("the API key belongs to another partition")
			}
			if !yield(key, err) {
				return
			}
		}
	}
	return page, ok
}

func (k *Keys) servePage(_ string, m *messages.ListAPIKeys, reply func(proto.Message)) {
	if m.Partition >= uint32(partitions) {
		reply(messages.StatusOf(messages.ErrBadRequest.With("there is no such partition of API keys")))
		return
	}
	k.cfg.Node.Go(func() {
		page, more := replicated.PageAfter(k.tables[m.Partition], m.After, func(key *messages.APIKey) (*messages.APIKey, error) { return key, nil })
		reply(&messages.APIKeys{Keys: page, More: more})
	})
}

// receive merges the keys that another member has pushed.
func (k *Keys) receive(_ string, m *messages.APIKeys, reply func(proto.Message)) {
	k.cfg.Node.Go(func() {
		k.keep(m.Keys, func(err error) {
			reply(&messages.APIKeysStored{Error: messages.StatusOf(persistence.ClientError(err))})
		})
	})
}

// keep puts keys in force on this node and stores them. It calls done once, with nil or one of the write errors.
func (k *Keys) keep(keys []*messages.APIKey, done func(error)) {
	for _, key := range keys {
		if err := key.Check(); err != nil {
			done(err)
			return
		}
	}
	done = afterAll(partitions, done)
	for i, part := range split(keys) {
		if len(part) > 0 {
			k.tables[i].Merge(part...)
		}
		k.tables[i].Store(part, done)
	}
}

// spread stores the given keys on all nodes. They must fit into one message. It waits as [replicated.Sync.Spread] does.
func (k *Keys) spread(ctx context.Context, keys ...*messages.APIKey) error {
	return k.sync.Spread(ctx, cluster.DirectoryProtocol, &messages.APIKeys{Keys: keys}, func() error { return k.Put(ctx, keys...) })
}

// afterAll returns a function that must be called n times. The last of these calls passes done the first error that any
// of them got, or nil.
func afterAll(n int, done func(error)) func(error) {
	var mu sync.Mutex
	var first error
	return func(err error) {
		mu.Lock()
		if first == nil {
			first = err
		}
		n--
		last, result := n == 0, first
		mu.Unlock()
		if last {
			done(result)
		}
	}
}

// Put brings keys into force on this node, and waits until they are stored. If the disk refuses one, Put returns an
// error, but the change stays in force and is stored later.
func (k *Keys) Put(ctx context.Context, keys ...*messages.APIKey) error {
	result := make(chan error, 1)
	k.keep(keys, func(err error) { result <- err })
	select {
	case err := <-result:
		return persistence.ClientError(err)
	case <-ctx.Done():
		return messages.ErrTimeout
	}
}

func (k *Keys) changed(keys []*messages.APIKey) {
	for _, key := range keys {
		if key.Revoked != 0 {
			signal(k.revoked)
			return
		}
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default: // a signal is already pending
	}
}

// Revoked returns a channel that receives a value after a key was revoked. Signals may be combined.
func (k *Keys) Revoked() <-chan struct{} { return k.revoked }

// Find returns the key with the given id, which may be revoked or expired, or nil.
func (k *Keys) Find(id string) *messages.APIKey {
	if !messages.IsAPIKeyID(id) {
		return nil
	}
	return k.tables[partitionOf(id)].Rows()[id]
}

// All yields every key, including revoked and expired ones, in no particular order.
func (k *Keys) All() iter.Seq[*messages.APIKey] {
	return func(yield func(*messages.APIKey) bool) {
		for _, t := range k.tables {
			for _, key := range t.Rows() {
				if !yield(key) {
					return
				}
			}
		}
	}
}

// Of returns the keys of a user, including revoked and expired ones, in no particular order. If holder has no MRI, it
// returns the keys that operators have created for the tenant.
func (k *Keys) Of(holder presence.UserID) (keys []*messages.APIKey) {
	for _, key := range k.tables[partitionFor(holder)].Rows() {
		if key.Holder() == holder && !key.Erased() {
			keys = append(keys, key)
		}
	}
	return keys
}
