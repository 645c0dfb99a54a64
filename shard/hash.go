package shard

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
