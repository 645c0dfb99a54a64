package auth

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// Limits that tests step over.
const (
	KeyLife      = keyLife
	KeyInterval  = keyInterval
	CacheLife    = cacheLife
	CacheEntries = cacheEntries
	Generation   = generation
	MaxDocument  = maxDocument
	Leeway       = leeway
)

type countingKeys struct {
	keySource
	calls *atomic.Int64
}

func (k countingKeys) verify(ctx context.Context, token *jose.JSONWebSignature) error {
	k.calls.Add(1)
	return k.keySource.verify(ctx, token)
}

// CountSignatures counts the signatures of an issuer that are looked at.
func CountSignatures(v *Verifier, iss string) *atomic.Int64 {
	from, calls := v.trusted.Load().issuers[iss], new(atomic.Int64)
	from.keys = countingKeys{from.keys, calls}
	return calls
}

// AwaitFetch waits for the fetch of an issuer's keys that is under way.
func AwaitFetch(ctx context.Context, v *Verifier, iss string) {
	_ = v.trusted.Load().remote[iss].await(ctx)
}

// Cache is the token cache by itself.
type Cache struct{ c cache }

func (c *Cache) Put(h [32]byte, id Identity, now time.Time) { c.c.put(h, id, now) }

func (c *Cache) Get(h [32]byte, now time.Time) bool {
	_, ok := c.c.get(h, now)
	return ok
}

func (c *Cache) Len() (n int) {
	for i := range c.c.shards {
		n += len(c.c.shards[i].young) + len(c.c.shards[i].old)
	}
	return n
}
