// Package shard holds what every part of a node knows of shards: how many there are, sets of
// them, and the hash that spreads users over them.
//
// All of it is part of the on-disk format and of the protocol between nodes, so that it stays
// as it is.
package shard

import (
	"encoding/binary"
	"errors"
	"iter"
	"math/bits"
)

// Count is the number of shards that all users are divided into.
const Count = 4096

// Mix is the 64-bit finaliser of MurmurHash3: after it every bit of a hash depends on
// all others, so that the lowest ones choose a shard evenly. It is part of the on-disk
// format and of the protocol between nodes.
func Mix(h uint64) uint64 {
	h ^= h >> 33
	h *= 0xff51afd7ed558ccd
	h ^= h >> 33
	h *= 0xc4ceb9fe1a85ec53
	return h ^ h>>33
}

// SplitMix is the output step of SplitMix64. Unlike Mix it does not keep 0, so every
// number counts in a sum of hashes. Nodes compare such sums: it must not change.
func SplitMix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// Set is a set of shards, empty at first. Shards are below Count: Add
// and Has panic for others.
type Set [Count / 64]uint64

// ErrSet is returned for bytes that are no set of shards.
var ErrSet = errors.New("shard: not a set of shards")

// setBytes is the length of an encoded set.
const setBytes = Count / 8

// SetOf is the set of those numbers of a list that are shards.
func SetOf(list []uint16) (s Set) {
	for _, n := range list {
		if n < Count {
			s.Add(n)
		}
	}
	return s
}

// Add puts a shard into the set.
func (s *Set) Add(shard uint16) { s[shard/64] |= 1 << (shard % 64) }

// Has says whether a shard is in the set.
func (s *Set) Has(shard uint16) bool { return s[shard/64]&(1<<(shard%64)) != 0 }

// Remove takes a shard out of the set.
func (s *Set) Remove(shard uint16) { s[shard/64] &^= 1 << (shard % 64) }

// Join adds all shards of another set.
func (s *Set) Join(other *Set) {
	for i := range s {
		s[i] |= other[i]
	}
}

// Len is the number of shards in the set.
func (s *Set) Len() (n int) {
	for _, w := range s {
		n += bits.OnesCount64(w)
	}
	return n
}

// All yields the shards in rising order.
func (s *Set) All() iter.Seq[uint16] {
	return func(yield func(uint16) bool) {
		for i, w := range s {
			for ; w != 0; w &= w - 1 {
				if !yield(uint16(i*64 + bits.TrailingZeros64(w))) {
					return
				}
			}
		}
	}
}

// Bytes is the set as a bitmap of 512 bytes, little endian.
func (s *Set) Bytes() []byte {
	b := make([]byte, 0, setBytes)
	for _, w := range s {
		b = binary.LittleEndian.AppendUint64(b, w)
	}
	return b
}

// ParseSet reads what Bytes wrote. It returns ErrSet for anything of another
// length.
func ParseSet(b []byte) (s Set, err error) {
	if len(b) != setBytes {
		return s, ErrSet
	}
	for i := range s {
		s[i] = binary.LittleEndian.Uint64(b[i*8:])
	}
	return s, nil
}
