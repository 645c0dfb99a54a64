package topology

import (
	"cmp"
	"encoding/binary"
	"fmt"
)

// This file describes which cluster a data directory belongs to.
//
// It owns the file "cluster" in that directory, the form in which gossip carries an identity, and the rules that compare
// two identities. It never contacts a node or reads a clock. A write of the file is atomic and durable.

// ClusterID is the random number that names a cluster.
type ClusterID uint64

// UnnamedCluster stands for the cluster of a directory of release 1.0.0 or earlier, which has no identity.
const UnnamedCluster ClusterID = 1

func (id ClusterID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// Identity is what a node knows of the cluster that its data belongs to. Times are in Unix milliseconds.
type Identity struct {
	ID        ClusterID `json:"id,string"` // 0 until the node has founded a cluster or been accepted by one
	Founded   int64     `json:"founded,omitempty"`
	Inherited bool      `json:"inherited,omitempty"` // the cluster is older than its identity, which it gained in an upgrade

	// Final means that the cluster merges with no other. Until then it may be one of several groups of nodes that have
	// started together and not met yet.
	Final bool `json:"final,omitempty"`
	// Filled means that this node is a member: it has founded the cluster, or a member has checked and filled it.
	Filled bool `json:"filled,omitempty"`
	// LacksUsers means that this node has joined a cluster with data, and has yet to fetch the users that it is to store.
	LacksUsers bool `json:"lacksUsers,omitempty"`

	Restored int64     `json:"restored,omitempty"`        // when the data was restored from a backup
	Replaced ClusterID `json:"replaced,omitempty,string"` // the cluster whose directory that restore has replaced
}

// Established reports whether the cluster is known to be more than a group of new nodes.
func (a Identity) Established() bool { return a.Final || a.Inherited }

// Replaces reports whether a comes from a restore that has replaced a directory of b's cluster.
func (a Identity) Replaces(b Identity) bool {
	return a.Replaced != 0 && (a.Replaced == b.ID || a.Replaced == UnnamedCluster && b.Inherited && !b.Final)
}

// Supersedes reports whether a comes from a restore that the data of b would undo. ranThrough reports whether b's
// node stores users and has been running since before that restore.
//
// To go back in time, an operator stops all such nodes. So if one has kept running, a restored directory that has not
// served yet is meant to bring lost data back into that cluster.
func (a Identity) Supersedes(b Identity, ranThrough bool) bool {
	if a.Restored == 0 || b.ID == 0 || b.ID == a.ID {
		return false
	}
	if b.Replaces(a) { // whatever the times say, since a clock may have been wrong at either restore
		return false
	}
	older, recovery := b.Inherited || b.Founded < a.Restored, a.ID == 0 && ranThrough
	return a.Replaces(b) || older && !recovery
}

// CompareIdentities orders identities by precedence. When two groups of nodes merge, they keep the identity that comes first.
func CompareIdentities(a, b Identity) int {
	return cmp.Or(
		cmp.Compare(b.flags()&(flagFinal|flagInherited), a.flags()&(flagFinal|flagInherited)),
		cmp.Compare(b.Restored, a.Restored), cmp.Compare(a.Founded, b.Founded), cmp.Compare(a.ID, b.ID),
	)
}

// A badge is a byte of flags, followed by four big-endian numbers. Later releases may append to it.
const (
	flagFilled = 1 << iota
	flagInherited
	flagFinal
	flagLacksUsers

	badgeSize = 1 + 4*8
)

func (a Identity) flags() (flags byte) {
	for bit, set := range []bool{a.Filled, a.Inherited, a.Final, a.LacksUsers} {
		if set {
			flags |= 1 << bit
		}
	}
	return flags
}

// Badge returns the identity in the form that gossip carries.
func (a Identity) Badge() string {
	b := []byte{a.flags()}
	for _, n := range []uint64{uint64(a.ID), uint64(a.Founded), uint64(a.Restored), uint64(a.Replaced)} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return string(b)
}

// IdentityFromBadge is the inverse of Badge. A node without a badge has no identity.
func IdentityFromBadge(badge string) Identity {
	if len(badge) < badgeSize {
		return Identity{}
	}
	b := []byte(badge)
	number := func(i int) uint64 { return binary.BigEndian.Uint64(b[1+8*i:]) }
	return Identity{
		ID: ClusterID(number(0)), Founded: int64(number(1)), Restored: int64(number(2)), Replaced: ClusterID(number(3)),
		Filled: b[0]&flagFilled != 0, Inherited: b[0]&flagInherited != 0, Final: b[0]&flagFinal != 0,
		LacksUsers: b[0]&flagLacksUsers != 0,
	}
}
