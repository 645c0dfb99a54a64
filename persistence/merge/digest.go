package merge

import (
	"rollcall/presence"
	"rollcall/shard"
)

const (
	versionKey = "version"
	feedSalt   = 0x9e3779b97f4a7c15
)

// Term returns one element's contribution to a digest. user is the UserID.Hash of the element's owner.
func Term[K presence.Key | []byte](user uint64, key K, stamp presence.Stamp) uint64 {
	return shard.Mix(shard.Mix(keyHash(user, key)^uint64(stamp.Version)) ^ stamp.Node)
}

// Version returns the contribution of a user's state version to a digest, or 0 if v is 0.
func Version(user uint64, v presence.Version) uint64 {
	if v == 0 {
		return 0
	}
	return shard.Mix(keyHash(user, presence.Key(versionKey)) ^ uint64(v))
}

// Feed returns the contribution of an origin's newest feed entry to a shard's digest, or 0 if seq is 0.
func Feed(origin, seq uint64) uint64 {
	if seq == 0 {
		return 0
	}
	return shard.Mix(shard.Mix(origin^feedSalt) ^ seq)
}

// keyHash returns the FNV-1a hash of key, with h as the initial value.
func keyHash[K presence.Key | []byte](h uint64, key K) uint64 {
	for i := range len(key) {
		h = (h ^ uint64(key[i])) * 1099511628211
	}
	return h
}
