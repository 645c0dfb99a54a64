package actors

import (
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/shard"
	"rollcall/wheel"
)

const (
	digestEvery  = 60 * time.Second
	recheckAfter = 2 * time.Second // after the first, and so on
	maxRechecks  = 20              // then the next comparison has come
)

// interestSync finds registrations that were lost between gateways and owners. Both keep a sum
// per shard, and every minute, and soon after a member has joined or gone, a gateway asks the owners which
// sums differ. Registrations may be under way, so the gateway asks again, and registers anew
// where the sums differ and neither has changed since.
type interestSync struct {
	sys         *System
	sumTicker   ticker
	sent        atomic.Uint64
	differences atomic.Uint64

	mu       sync.Mutex
	rechecks map[*recheck]struct{} // waiting for their second look
	closed   bool
}

// ticker calls f every so often, with a jitter of 20 %.
type ticker struct {
	sys      *System
	interval time.Duration
	run      func()
	timer    wheel.Timer
}

func (c *ticker) start(s *System, every time.Duration, f func()) {
	c.sys, c.interval, c.run = s, every, f
	c.timer.Target = c
	c.schedule(s.now())
}

func (c *ticker) schedule(now time.Time) {
	c.sys.wheel.Schedule(&c.timer, now.Add(wheel.Jitter(c.interval, shard.SplitMix(uint64(now.UnixNano())))))
}

// Fire is called by the wheel.
func (c *ticker) Fire(_ *wheel.Timer, now time.Time) {
	c.schedule(now)
	c.sys.node.Go(c.run)
}

func (d *interestSync) init(s *System) {
	d.sys, d.rechecks = s, map[*recheck]struct{}{}
}

// start begins once the node has started.
func (d *interestSync) start() {
	d.sumTicker.start(d.sys, digestEvery, d.compareInterest)
}

// compareAfter sets the time until the next comparison.
func (d *interestSync) compareAfter(delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.closed {
		d.sys.wheel.Schedule(&d.sumTicker.timer, d.sys.now().Add(delay))
	}
}

func (d *interestSync) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	d.sys.wheel.Stop(&d.sumTicker.timer)
	for l := range d.rechecks {
		d.sys.wheel.Stop(&l.timer)
	}
}

// sumDifference are the sums of a shard at a gateway and at its owner.
type sumDifference struct{ here, there uint64 }

// recheck waits to ask an owner again about shards that differed.
type recheck struct {
	sys       *System
	owner     string
	differ    map[uint16]sumDifference
	remaining int // looks after this one
	timer     wheel.Timer
}

// Fire asks again.
func (l *recheck) Fire(*wheel.Timer, time.Time) {
	d := &l.sys.interest
	d.mu.Lock()
	delete(d.rechecks, l)
	d.mu.Unlock()
	var shards shard.Set
	for shard := range l.differ {
		shards.Add(shard)
	}
	l.sys.node.Go(func() {
		l.sys.interest.askOwner(l.owner, &shards, func(differ map[uint16]sumDifference) {
			var lost shard.Set
			for shard, now := range differ {
				if now == l.differ[shard] {
					lost.Add(shard)
					delete(differ, shard)
				}
			}
			l.sys.interest.reset(l.owner, &lost)
			d.recheckLater(l.owner, differ, l.remaining-1)
		})
	})
}

func (d *interestSync) recheckLater(owner string, differ map[uint16]sumDifference, left int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed || len(differ) == 0 || left < 0 {
		return
	}
	l := &recheck{sys: d.sys, owner: owner, differ: differ, remaining: left}
	l.timer.Target = l
	d.rechecks[l] = struct{}{}
	d.sys.wheel.Schedule(&l.timer, d.sys.now().Add(recheckAfter))
}

// compareInterest sends this gateway's sums to every owner.
func (d *interestSync) compareInterest() {
	t := d.sys.node.Table()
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
		d.askOwner(owner, set, func(differ map[uint16]sumDifference) { d.recheckLater(owner, differ, maxRechecks) })
	}
}

// askOwner calls then with the shards for which an owner's sums are others.
func (d *interestSync) askOwner(owner string, shards *shard.Set, then func(map[uint16]sumDifference)) {
	m := &messages.InterestDigest{Gateway: d.sys.node.Name, Shards: shards.Bytes()}
	m.Sums = make([]uint64, 0, shards.Len())
	here := new([shard.Count]uint64)
	for shard := range shards.All() {
		here[shard] = d.sys.watchedUsers.sums[shard].Load()
		m.Sums = append(m.Sums, here[shard])
	}
	d.sent.Add(1)
	d.sys.node.AskNode(owner, m, controlTime, func(a any, err error) {
		diff, ok := a.(*messages.InterestDiff)
		if err != nil || !ok {
			return // the next one finds it
		}
		if diff.Unsettled || d.sys.registrationPacer.busy() { // registrations are known to be missing
			d.compareAfter(recheckAfter)
			return
		}
		set, err := shard.ParseSet(diff.Shards)
		if err != nil || set.Len() != len(diff.Sums) {
			return
		}
		differ, i := make(map[uint16]sumDifference, len(diff.Sums)), 0
		for shard := range set.All() {
			differ[shard] = sumDifference{here[shard], diff.Sums[i]}
			i++
		}
		then(differ)
	})
}

// answer answers a gateway's digest with the shards of this owner whose sums
// are others.
func (d *interestSync) answer(m *messages.InterestDigest) proto.Message {
	var differ shard.Set
	set, err := shard.ParseSet(m.Shards)
	if err != nil || len(m.Sums) != set.Len() {
		d.sys.metrics.dropped.Inc()
		return &messages.InterestDiff{Shards: differ.Bytes()}
	}
	if st := d.sys.node.Status(); st.Waiting+st.Importing > 0 { // the old owners still have registrations
		return &messages.InterestDiff{Shards: differ.Bytes(), Unsettled: true}
	}
	var sums []uint64
	t, known, i := d.sys.node.Table(), d.sys.gateways.known(m.Gateway), 0
	for shard := range set.All() {
		var mine uint64
		if known != nil {
			mine = known.sums[shard].Load()
		}
		if o, ok := t.Owner(shard); ok && o.ID == d.sys.node.ID && mine != m.Sums[i] {
			differ.Add(shard)
			sums = append(sums, mine)
		}
		i++
	}
	return &messages.InterestDiff{Shards: differ.Bytes(), Sums: sums}
}

// reset makes an owner forget what this gateway has registered in some shards,
// and the endpoints here register anew.
func (d *interestSync) reset(owner string, shards *shard.Set) {
	if shards.Len() == 0 {
		return
	}
	d.differences.Add(uint64(shards.Len()))
	m := &messages.InterestReset{Gateway: d.sys.node.Name, Shards: shards.Bytes()}
	if d.sys.node.TellNode(owner, m) != nil {
		d.sys.metrics.dropped.Inc() // it is no member: its shards have another owner
	}
	d.sys.reregister.add(*shards)
}

func (d *interestSync) onReset(m *messages.InterestReset) {
	set, err := shard.ParseSet(m.Shards)
	if err != nil {
		d.sys.metrics.dropped.Inc()
		return
	}
	d.sys.node.Each(cluster.UserKind, &forgetGateway{m.Gateway, set})
}

// Interest is what this gateway has registered.
type Interest struct {
	Endpoints     int    `json:"endpoints"`
	Publishers    int    `json:"publishers"`    // users that are shown
	Registrations int    `json:"registrations"` // pairs of endpoint and user
	Waiting       int    `json:"waiting"`       // endpoints whose durable list is asked for when its turn comes
	Digests       uint64 `json:"digests"`       // comparisons since the start
	Differences   uint64 `json:"differences"`   // shards that were registered anew since the start
}

// Interest counts what this gateway has registered.
func (s *System) Interest() Interest {
	users, watches := s.watchedUsers.count()
	return Interest{
		Endpoints: s.endpoints.count(), Publishers: users, Registrations: watches, Waiting: s.listLimiter.count(),
		Digests: s.interest.sent.Load(), Differences: s.interest.differences.Load(),
	}
}
