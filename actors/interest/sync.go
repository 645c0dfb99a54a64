package interest

import (
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/actors/env"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/presence/shard"
)

const (
	DigestEvery  = 60 * time.Second
	RecheckAfter = 2 * time.Second // the delay before differing checksums are compared again
	maxRechecks  = 20              // enough to last until about the next periodic comparison
)

// Sync finds registrations that were lost between this gateway and the owners. Every minute, and soon after any
// sign of a fault, it asks each owner in which shards their checksums differ. A difference may only mean that
// registrations are in flight, so Sync asks a second time. If a shard's checksums still differ by the same
// amount, the endpoints register again with that shard's users.
//
// A second Sync does the same for the sessions of the gateway's devices.
type Sync struct {
	env         *env.Env
	gateway     Gateway
	timer       wheel.Timer
	sent        atomic.Uint64
	differences atomic.Uint64
	soon        atomic.Bool // CompareSoon has set the timer

	mu       sync.Mutex
	rechecks map[*recheck]struct{} // the rechecks whose timers are running, so that Close can stop them
	closed   bool
}

// Gateway is the part of the local gateway that a Sync uses.
type Gateway struct {
	Sums       *Sums
	Sessions   bool            // the sums are over sessions
	Busy       func() bool     // reports whether endpoints are still waiting to register again
	Reregister func(shard.Set) // makes the endpoints register again with the users of the shards
}

// NewSync returns a Sync that is idle until Start or CompareAfter is called.
func NewSync(e *env.Env, g Gateway) *Sync {
	d := &Sync{env: e, gateway: g, rechecks: map[*recheck]struct{}{}}
	d.timer.Target = d
	return d
}

// Start schedules the first periodic comparison.
func (d *Sync) Start() { d.schedule(d.env.Now()) }

func (d *Sync) schedule(now time.Time) {
	d.env.Wheel.Schedule(&d.timer, now.Add(wheel.Jitter(DigestEvery, shard.SplitMix(uint64(now.UnixNano())))))
}

// Fire implements wheel.Target.
func (d *Sync) Fire(_ *wheel.Timer, now time.Time) {
	d.schedule(now)
	d.soon.Store(false)
	d.env.Node.Go(d.compareInterest)
}

// CompareSoon asks for a comparison within RecheckAfter. Further calls do not postpone it.
func (d *Sync) CompareSoon() {
	if !d.soon.Swap(true) {
		d.CompareAfter(RecheckAfter)
	}
}

// Counts returns the number of digests sent and of shards registered again since the start.
func (d *Sync) Counts() (digests, differences uint64) { return d.sent.Load(), d.differences.Load() }

// CompareAfter sets the time until the next comparison.
func (d *Sync) CompareAfter(delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.closed {
		d.env.Wheel.Schedule(&d.timer, d.env.Now().Add(delay))
	}
}

// Close stops all timers.
func (d *Sync) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	d.env.Wheel.Stop(&d.timer)
	for l := range d.rechecks {
		d.env.Wheel.Stop(&l.timer)
	}
}

// sumDifference is a shard's checksum at this gateway minus that at its owner. Changes that reach both sides leave it as
// it is, so a loss is found in a busy shard too.
type sumDifference uint64

// recheck is a scheduled second comparison of the shards whose checksums differed.
type recheck struct {
	sync      *Sync
	owner     string
	differ    map[uint16]sumDifference
	remaining int // the number of rechecks that may follow this one
	timer     wheel.Timer
}

// Fire compares the checksums again. For shards that still differ in exactly the same way, it has the registrations
// dropped and repeated.
func (l *recheck) Fire(*wheel.Timer, time.Time) {
	d := l.sync
	d.mu.Lock()
	delete(d.rechecks, l)
	d.mu.Unlock()
	var shards shard.Set
	for shard := range l.differ {
		shards.Add(shard)
	}
	d.env.Node.Go(func() {
		d.askOwner(l.owner, &shards, func(differ map[uint16]sumDifference) {
			var lost shard.Set
			for shard, now := range differ {
				if now == l.differ[shard] {
					lost.Add(shard)
					delete(differ, shard)
				}
			}
			d.reset(l.owner, &lost)
			d.recheckLater(l.owner, differ, l.remaining-1)
		})
	})
}

func (d *Sync) recheckLater(owner string, differ map[uint16]sumDifference, left int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed || len(differ) == 0 || left < 0 {
		return
	}
	l := &recheck{sync: d, owner: owner, differ: differ, remaining: left}
	l.timer.Target = l
	d.rechecks[l] = struct{}{}
	d.env.Wheel.Schedule(&l.timer, d.env.Now().Add(RecheckAfter))
}

// compareInterest sends this gateway's sums to every owner.
func (d *Sync) compareInterest() {
	t := d.env.Node.Table()
	shards := map[string]*shard.Set{}
	for i := range uint16(len(shard.Set{}) * 64) {
		o, ok := t.Owner(i)
		if !ok {
			return
		}
		set := shards[o.ID]
		if set == nil {
			set = &shard.Set{}
			shards[o.ID] = set
		}
		set.Add(i)
	}
	for owner, set := range shards {
		d.askOwner(owner, set, func(differ map[uint16]sumDifference) {
			// The checksums are bound to differ while endpoints wait to register. A recheck goes ahead all the same, or the
			// repair at one owner would postpone that at all others.
			if !d.gateway.Sessions && d.gateway.Busy() {
				d.CompareAfter(RecheckAfter)
				return
			}
			d.recheckLater(owner, differ, maxRechecks)
		})
	}
}

// askOwner sends checksums to an owner, and passes the shards that differ to the callback.
func (d *Sync) askOwner(owner string, shards *shard.Set, then func(map[uint16]sumDifference)) {
	m := &messages.InterestDigest{Gateway: d.env.Node.Name, Shards: shards.Bytes(), Sessions: d.gateway.Sessions, Contents: true}
	m.Sums = make([]uint64, 0, shards.Len())
	here := new([shard.Count]uint64)
	for shard := range shards.All() {
		here[shard] = d.gateway.Sums[shard].Load()
		m.Sums = append(m.Sums, here[shard])
	}
	d.sent.Add(1)
	d.env.Node.AskNode(owner, m, env.ControlTime, func(a any, err error) {
		diff, ok := a.(*messages.InterestDiff)
		if err != nil || !ok {
			d.CompareSoon()
			return
		}
		if diff.Unsettled { // the owner could not compare all shards
			d.CompareAfter(RecheckAfter)
		}
		set, err := shard.ParseSet(diff.Shards)
		if err != nil && len(diff.Shards) > 0 || set.Len() != len(diff.Sums) {
			return
		}
		differ, i := make(map[uint16]sumDifference, len(diff.Sums)), 0
		for shard := range set.All() {
			differ[shard] = sumDifference(here[shard] - diff.Sums[i])
			i++
		}
		then(differ)
	})
}

// Compare runs at an owner, and answers a gateway's checksums with the shards in which the owner's own differ. known
// holds the owner's checksums for that gateway, and is nil if the gateway has no registrations here.
func Compare(e *env.Env, m *messages.InterestDigest, known *Sums) proto.Message {
	var differ shard.Set
	set, err := shard.ParseSet(m.Shards)
	if err != nil || len(m.Sums) != set.Len() {
		e.Metrics.Dropped.Inc()
		return &messages.InterestDiff{Shards: differ.Bytes()}
	}
	if st := e.Node.Status(); st.Waiting+st.Importing > 0 { // shards are still moving here, and their old owners hold the registrations
		return &messages.InterestDiff{Shards: differ.Bytes(), Unsettled: true}
	}
	diff := &messages.InterestDiff{}
	t, i := e.Node.Table(), 0
	for shard := range set.All() {
		var mine uint64
		if known != nil {
			mine = known[shard].Load()
		}
		switch o, ok := t.Owner(shard); {
		case !ok || o.ID != e.Node.ID:
			// One of the two nodes has yet to learn of a change of the members.
			diff.Unsettled = true
		case mine != m.Sums[i]:
			differ.Add(shard)
			diff.Sums = append(diff.Sums, mine)
		}
		i++
	}
	if len(diff.Sums) > 0 {
		diff.Shards = differ.Bytes()
	}
	return diff
}

// reset makes an owner drop this gateway's registrations in the shards, and has the endpoints register again.
func (d *Sync) reset(owner string, shards *shard.Set) {
	if shards.Len() == 0 {
		return
	}
	d.differences.Add(uint64(shards.Len()))
	m := &messages.InterestReset{Gateway: d.env.Node.Name, Shards: shards.Bytes(), Sessions: d.gateway.Sessions}
	if d.env.Node.TellNode(owner, m) != nil {
		d.env.Metrics.Dropped.Inc() // the owner has left the cluster, and its registrations are gone with it
	}
	d.gateway.Reregister(*shards)
}
