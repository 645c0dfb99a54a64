package actors

import (
	"sync/atomic"
	"time"

	"rollcall/shard"
)

// ownerGrace is the time in which the new owner of a shard waits for devices and other nodes
// before it calls a user offline.
type ownerGrace struct {
	sys     *System
	until   [shard.Count]atomic.Int64 // unix ms
	lostAt  [shard.Count]atomic.Int64 // unix ms
	movedAt [shard.Count]atomic.Int64 // unix ms at which gateways may last have lost registrations
}

// ownerGraceTime is that time after the death of the old owner, of which gateways learn within
// a second of each other, and after nodes have met that were apart.
const (
	ownerGraceTime = 2 * time.Second
	// ownerGraceMax is the same while another member still hands the shard over.
	ownerGraceMax   = 10 * time.Second
	ownerGraceCheck = 250 * time.Millisecond
)

// extend begins the grace of shards.
func (g *ownerGrace) extend(shards shard.Set) {
	until := g.sys.now().Add(ownerGraceTime).UnixMilli()
	for shard := range shards.All() {
		g.until[shard].Store(until)
	}
}

// noteMoved notes that another node may serve the shards now.
func (g *ownerGrace) noteMoved(shards shard.Set) {
	now := g.sys.now().UnixMilli()
	for shard := range shards.All() {
		g.movedAt[shard].Store(now)
	}
}

// ownersLost notes when the owners of shards died.
func (g *ownerGrace) ownersLost(shards shard.Set) {
	now := g.sys.now().UnixMilli()
	for shard := range shards.All() {
		g.lostAt[shard].Store(now)
	}
}

// end is when the grace of a shard ends.
func (g *ownerGrace) end(shard uint16) time.Time {
	until, now := time.UnixMilli(g.until[shard].Load()), g.sys.now()
	if most := until.Add(ownerGraceMax - ownerGraceTime); !now.Before(until) && now.Before(most) && g.sys.node.HeldElsewhere(shard) {
		return now.Add(ownerGraceCheck)
	}
	return until
}
