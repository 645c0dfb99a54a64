// Package kv defines the format that all stored data shares: the layout of the keys, and the checksum that ties each
// value to its key. It also defines the errors of reads and writes. It keeps no state and starts no transaction.
package kv

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"rollcall/presence"
	"rollcall/shard"
)

// Kind is the first byte of every key. Its values are part of the format on disk.
type Kind byte

// The kinds of key, each with the layout of the rest of the key.
const (
	KindPresence    Kind = 'p' // [shard][tenant][mri]
	KindWatch       Kind = 'w' // [shard][tenant][mri] 0 [endpoint]
	KindBlock       Kind = 'b' // [shard][tenant][mri] 0 [element key]
	KindPolicy      Kind = 't' // [tenant]
	KindFeed        Kind = 'f' // [tenant][node][position of the last entry]: a page of the change feed
	KindFeedIndex   Kind = 'i' // [shard][chain][number of the last row]: a pack of the feed's index
	KindFeedLate    Kind = 'l' // [shard][chain][number]: a feed entry that waits for its predecessor
	KindQuarantined Kind = 'x' // [unix ms][original key]: a value that could not be read
	KindMeta        Kind = 'm' // the keys of IdentityKey, FeedMetaKey, SinceKey, PackedKey, PadKey and RevocationPrefix
)

// UserKinds are the kinds of key that belong to a user.
var UserKinds = [...]Kind{KindPresence, KindWatch, KindBlock}

// AllShards is the set of all shards.
var AllShards = func() (all shard.Set) {
	for i := range all {
		all[i] = 1<<64 - 1
	}
	return all
}()

const (
	TenantSize  = 16
	UserKeyHead = 1 + 2 + TenantSize
	FeedKeySize = 1 + TenantSize + 8 + 8

	MaxElementKey = 256                                   // bytes of an element's key
	MaxUserKey    = UserKeyHead + 128 + 1 + MaxElementKey // with the longest MRI
)

// UserKey builds every key that belongs to a user: the shard first, so that a
// shard's users are one range, then the tenant in its fixed 16 bytes, so that
// no identifier can reach into another tenant. MRIs hold no zero byte, hence
// a user's range ends where the next MRI begins.
func UserKey(k Kind, u presence.UserID, part string) []byte {
	key := make([]byte, 0, UserKeyHead+len(u.MRI)+1+len(part))
	key = append(key, byte(k))
	key = binary.BigEndian.AppendUint16(key, u.Shard())
	key = append(key, u.Tenant[:]...)
	key = append(key, u.MRI...)
	if k == KindPresence {
		return key
	}
	key = append(key, 0)
	return append(key, part...)
}

func PolicyKey(t presence.TenantID) []byte {
	return append([]byte{byte(KindPolicy)}, t[:]...)
}

// RevocationPrefix is among the meta keys, which earlier releases leave alone.
const RevocationPrefix = string(KindMeta) + "r"

func FeedKey(t presence.TenantID, origin, seq uint64) []byte {
	key := make([]byte, 0, FeedKeySize)
	key = append(key, byte(KindFeed))
	key = append(key, t[:]...)
	key = binary.BigEndian.AppendUint64(key, origin)
	return binary.BigEndian.AppendUint64(key, seq)
}

func FeedSeq(key []byte) uint64 { return binary.BigEndian.Uint64(key[len(key)-8:]) }

// FeedMetaKey names the ends of one tenant's feed.
func FeedMetaKey(t presence.TenantID, origin uint64) []byte {
	key := append([]byte{byte(KindMeta), byte(KindFeed)}, t[:]...)
	return binary.BigEndian.AppendUint64(key, origin)
}

func SinceKey() []byte { return []byte{byte(KindMeta), 's'} }

// PackedKey names how far the writer has come round.
func PackedKey() []byte { return []byte{byte(KindMeta), 'p'} }

func IdentityKey() []byte { return append([]byte{byte(KindMeta)}, "identity"...) }

func PadKey() []byte { return append([]byte{byte(KindMeta)}, "pad"...) }

func ShardOf(key []byte) uint16 { return binary.BigEndian.Uint16(key[1:]) }

func ShardPrefix(k Kind, shard uint16) []byte {
	return binary.BigEndian.AppendUint16([]byte{byte(k)}, shard)
}

// OwnerIn is the part of a key of any of userKinds that is its user's alone:
// the tenant and the MRI. In byte order it is in the order of UserID.Compare.
func OwnerIn(key []byte) []byte { return UserIn(key)[2:] }

// UserIn is ownerIn with the shard before it.
func UserIn(key []byte) []byte {
	mri, _, _ := bytes.Cut(key[UserKeyHead:], []byte{0})
	return key[1 : UserKeyHead+len(mri)]
}

func OwnerID(owner []byte) (u presence.UserID) {
	copy(u.Tenant[:], owner)
	u.MRI = string(owner[TenantSize:])
	return u
}

func OwnerHash(owner []byte) uint64 { return presence.HashUser(owner[:TenantSize], owner[TenantSize:]) }

func CheckKey(key []byte) error {
	if len(key) <= UserKeyHead || ShardOf(key) >= shard.Count {
		return fmt.Errorf("%w: key %x", ErrCorrupt, key)
	}
	return nil
}

// IsUserKey tells whether a key is a right one of a user.
func IsUserKey(key []byte) bool {
	switch Kind(key[0]) {
	case KindPresence, KindWatch, KindBlock:
		return CheckKey(key) == nil
	}
	return false
}

// Describe says in words whose a key is.
func Describe(key []byte) string {
	switch k := Kind(key[0]); {
	case IsUserKey(key) && k == KindPresence:
		return OwnerID(OwnerIn(key)).String()
	case IsUserKey(key) && k == KindWatch:
		return "a list of " + OwnerID(OwnerIn(key)).String()
	case IsUserKey(key):
		return "a block of " + OwnerID(OwnerIn(key)).String()
	case bytes.HasPrefix(key, []byte(RevocationPrefix)):
		return "a revocation of tokens"
	case k == KindPolicy && len(key) == 1+TenantSize:
		return "the policy of tenant " + presence.TenantID(key[1:]).String()
	case k == KindFeed && len(key) == FeedKeySize:
		return "the change feed of tenant " + presence.TenantID(key[1:1+TenantSize]).String()
	case k == KindFeedIndex || k == KindFeedLate || k == KindMeta:
		return "the change feed"
	}
	return "nobody"
}
