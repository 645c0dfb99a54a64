package gossip

import (
	"encoding/binary"
	"time"
)

// The answer to a probe carries the time that the member's disk takes for a sync, in microseconds
// as a varint. Earlier releases send nothing and ignore it. Bytes after the number are skipped.

// syncTimeAge is how long a member's sync time counts.
const syncTimeAge = 1500 * time.Millisecond

func encodeSyncTime(d time.Duration) []byte {
	return binary.AppendUvarint(nil, uint64(d.Microseconds()))
}

// noteSyncTime reads the payload of a member's answer.
func (r *roster) noteSyncTime(name string, payload []byte) {
	micros, _ := binary.Uvarint(payload) // 0 if there is none
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.peers[name]; p != nil {
		p.syncTime = time.Duration(min(micros, uint64(time.Hour.Microseconds()))) * time.Microsecond
		p.syncTimeAt = r.now()
	}
}

// SyncTimes returns the current Config.SyncTime of some other members that own shards: of those
// that were probed last, about six at most.
func (g *Gossip) SyncTimes() (times []time.Duration) {
	r := &g.roster
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.now()
	for _, p := range r.peers {
		if p.syncTime > 0 && p.Owns() && now.Sub(p.syncTimeAt) < syncTimeAge {
			times = append(times, p.syncTime)
		}
	}
	return times
}
