package interest

import (
	"rollcall/actors/internal/env"
	"rollcall/internal/base/peerversion"
	"rollcall/presence"
	"rollcall/shard"
)

// Release 1.0.0 and earlier compare the newest version that a gateway was sent, and know no checksum of content. Gateways
// and owners keep a second Sums for them.

// ComparesContent reports whether the member with the given ID compares content, and not only versions.
func ComparesContent(e *env.Env, id string) bool {
	m, _ := e.Node.Table().Member(id)
	return id == e.Node.ID || m.Protocol >= peerversion.ContentDigests
}

// VersionShare is one user's part of a checksum of versions.
type VersionShare struct {
	endpoints uint64 // the sum of the hashed numbers of the registered endpoints
	counted   uint64
}

// Register adds an endpoint's registration, or removes it. The caller must then call Count.
func (s *VersionShare) Register(endpoint uint32, is bool) {
	if is {
		s.endpoints += shard.SplitMix(uint64(endpoint))
	} else {
		s.endpoints -= shard.SplitMix(uint64(endpoint))
	}
}

// Count brings sums up to date. user is the hash of the user's ID, and newest the highest version sent to the gateway.
func (s *VersionShare) Count(sums *Sums, user uint64, newest presence.Version) {
	var share uint64
	if s.endpoints != 0 {
		share = shard.SplitMix(user ^ shard.SplitMix(s.endpoints) ^ shard.SplitMix(uint64(newest)+1))
	}
	sums.Change(uint16(user%shard.Count), s.counted, share)
	s.counted = share
}
