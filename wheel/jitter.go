package wheel

import (
	"math"
	"time"

	"rollcall/shard"
)

// Jitter moves d by up to 20 % either way, evenly, so that what began together
// does not stay together. The same seed gives the same answer; neighbouring
// seeds give unrelated ones. A d of zero or less is returned as it is.
func Jitter(d time.Duration, seed uint64) time.Duration {
	fifth := d / 5
	if fifth <= 0 {
		return d
	}
	moved := d - fifth + time.Duration(shard.SplitMix(seed)%uint64(2*fifth+1))
	if moved < 0 {
		return math.MaxInt64
	}
	return moved
}
