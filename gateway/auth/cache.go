package auth

import (
	"crypto/sha256"
	"sync"
	"time"
)

const (
	cacheShards = 16
	// cacheEntries bounds the memory: an entry is about 400 bytes, so 40 MB when full.
	cacheEntries = 100_000
	// cacheLife is the longest time that a verified token is accepted without checking its signature again.
	cacheLife = time.Hour
	// turnEvery is the age at which the young generation of a cache shard becomes the old one.
	turnEvery = 5 * time.Minute
)

type tokenHash = [sha256.Size]byte

// cache holds verified tokens by their hash. Each shard has a young and an old generation. When the young one is full
// or five minutes old, it replaces the old one. A lookup moves a token back to the young generation, so only tokens
// that are no longer used are dropped.
type cache struct {
	shards [cacheShards]cacheShard
}

type cacheShard struct {
	mu    sync.Mutex
	young map[tokenHash]verdict
	old   map[tokenHash]verdict
	begun time.Time // when the young generation was created
}

type verdict struct {
	id    Identity
	until time.Time
}

const generation = cacheEntries / cacheShards / 2

func (c *cache) get(h tokenHash, now time.Time) (Identity, bool) {
	s := &c.shards[h[0]%cacheShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	v, young := s.young[h]
	if !young {
		v = s.old[h] // a missing entry has a zero until, so it counts as expired
	}
	if !now.Before(v.until) {
		return Identity{}, false
	}
	if !young {
		s.put(h, v, now)
	}
	return v.id, true
}

func (c *cache) put(h tokenHash, id Identity, now time.Time) {
	until := now.Add(cacheLife)
	if id.Expires.Before(until) {
		until = id.Expires
	}
	s := &c.shards[h[0]%cacheShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.put(h, verdict{id, until}, now)
}

// put adds a token to the young generation. s.mu must be held.
func (s *cacheShard) put(h tokenHash, v verdict, now time.Time) {
	if len(s.young) >= generation || now.Sub(s.begun) >= turnEvery {
		s.old, s.young, s.begun = s.young, make(map[tokenHash]verdict), now
	}
	s.young[h] = v
}
