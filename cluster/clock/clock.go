// Package clock gives a node a time that is not spoiled when its machine's clock goes wrong, and detects pauses of the
// process. It tracks the other nodes' clocks and uses them to decide whether to follow a jump of the machine's clock:
//
//	machine's clock --> Clock.Now --> stamps, leases, timers
//	                      ^
//	other nodes' ---------+  Heard, with every envelope
//
// A jump is a change of the wall clock relative to the monotonic clock. It is followed unless more of the other nodes
// agree with the time from before the jump. So a clock that is set wrong or runs too fast does no harm, while a
// corrected clock or a resumed machine is followed. A node that is alone follows every jump. A clock that was wrong
// from the start cannot be corrected in this way: Off detects it, and the node must then stay out of the cluster.
//
// The results of Now keep the machine's monotonic reading, so differences between them are always right.
package clock

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// step is the largest sudden change of the machine's clock that does not count as a jump.
	step = 500 * time.Millisecond
	// judgeEvery is the longest time between two checks of the machine's clock, so a fast clock is soon noticed.
	judgeEvery = time.Second
	// near is the largest difference at which two clocks count as agreeing. It is below the difference at which nodes
	// refuse each other.
	near = 4500 * time.Millisecond
	// rememberTime is how long a peer's clock is remembered.
	rememberTime = 10 * time.Minute
	maxPeers     = 1024
	// maxUnix and maxOffset limit the time and the offset that a peer may report, in milliseconds.
	maxUnix, maxOffset = 1 << 48, 1 << 40
)

// Clock is a node's source of time. It is safe for concurrent use.
type Clock struct {
	read      func() time.Time
	log       *slog.Logger
	reference atomic.Pointer[reference] // never nil
	lead      atomic.Pointer[lead]      // nil until another node's clock has been ahead

	mu     sync.Mutex
	peers  map[string]peerClock
	former map[string]peerClock // the readings that Forget has dropped; only Covers uses them
}

// reference is the result of the last check for a jump of the machine's clock (see Clock.judge).
type reference struct {
	at      time.Time     // the result of Now at the time of the check
	offset  time.Duration // how far the machine's clock was ahead of Now at that time
	holding bool          // true if Now ignores the machine's wall clock
}

// peerClock is the last time that another node has reported.
type peerClock struct {
	at     time.Time // when the report arrived, by this machine's monotonic clock
	time   time.Time // the value of the other node's Now
	offset time.Duration
}

// New returns a Clock that calls read to get the machine's time.
func New(read func() time.Time, log *slog.Logger) *Clock {
	c := &Clock{read: read, log: log, peers: map[string]peerClock{}, former: map[string]peerClock{}}
	c.reference.Store(&reference{at: read()})
	return c
}

// Now returns the machine's time, or the time without the machine's jumps if the other nodes disagree with those.
func (c *Clock) Now() time.Time {
	now := c.read()
	a := c.reference.Load()
	passed := now.Sub(a.at)
	offset := time.Duration(now.UnixNano()-a.at.UnixNano()) - passed // how far the wall clock has jumped since the last check
	switch {
	case abs(offset-a.offset) > step || passed >= judgeEvery:
		return c.judge()
	case a.holding:
		return a.at.Add(passed)
	}
	return now
}

// Offset returns how far the machine's clock is ahead of Now. It is 0 while Now follows the machine's clock.
func (c *Clock) Offset() time.Duration { return c.reference.Load().offset }

// withoutJumps returns r.at advanced by the monotonic clock, and how far the machine's wall clock is ahead of that.
func (r *reference) withoutJumps(now time.Time) (monotonic time.Time, offset time.Duration) {
	monotonic = r.at.Add(now.Sub(r.at))
	return monotonic, now.Round(0).Sub(monotonic.Round(0))
}

// judge decides whether Now follows the machine's clock, and returns the resulting time.
func (c *Clock) judge() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.read()
	a := c.reference.Load()
	monotonic, offset := a.withoutJumps(now)
	next := &reference{at: now}
	if c.holds(now, monotonic) {
		next = &reference{at: monotonic, offset: offset, holding: true}
	}
	c.reference.Store(next)
	switch {
	case next.holding && !a.holding:
		c.log.Error("this machine's clock is not followed: the other nodes' clocks show another time, set it right (NTP)", "ahead", offset)
	case a.holding && !next.holding:
		c.log.Info("this machine's clock is followed again", "changed", offset)
	}
	return next.at
}

// holds reports whether to ignore a jump of the machine's clock. now is the time with the jump, and monotonic the time
// without it. The jump is ignored if more peers agree with monotonic than with now. If no peer agrees with either time,
// the jump is ignored if monotonic is closer than now to the median of the peers' clocks. c.mu must be held.
func (c *Clock) holds(now, monotonic time.Time) bool {
	with, against := 0, 0
	var off []time.Duration // how far monotonic is ahead of each peer's clock
	for id, s := range c.peers {
		since := now.Sub(s.at)
		if since > rememberTime {
			delete(c.peers, id)
			continue
		}
		shown := s.time.Add(since + s.offset)
		ahead := monotonic.Round(0).Sub(shown)
		off = append(off, ahead)
		if abs(ahead) <= near {
			with++
		}
		if abs(now.Round(0).Sub(shown)) <= near {
			against++
		}
	}
	if with+against > 0 || len(off) == 0 {
		return with > against
	}
	slices.Sort(off)
	ahead := off[len(off)/2]
	return abs(ahead) < abs(ahead+now.Round(0).Sub(monotonic.Round(0)))
}

// Heard records another node's time. unix is that node's Now in Unix milliseconds, and offset is its Offset in
// milliseconds. Heard reports whether this is the first known reading of that node's clock.
func (c *Clock) Heard(peer string, unix, offset int64) (first bool) {
	now := c.read()
	c.mu.Lock()
	defer c.mu.Unlock()
	before, known := c.peers[peer]
	if !known && len(c.peers) >= maxPeers || unix <= 0 || unix >= maxUnix || offset <= -maxOffset || offset >= maxOffset {
		return false
	}
	c.peers[peer] = peerClock{at: now, time: time.UnixMilli(unix), offset: time.Duration(offset) * time.Millisecond}
	shown := time.UnixMilli(unix)
	if earlier := before.time.Add(now.Sub(before.at)); known && earlier.Before(shown) {
		// A single reading may be wrong, so use the earlier of this reading and the previous one, advanced to now.
		shown = earlier
	}
	c.follow(shown, now)
	return !known
}

// Forget drops the clocks of the nodes for which keep returns false.
func (c *Clock) Forget(keep func(peer string) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.read()
	maps.DeleteFunc(c.former, func(_ string, s peerClock) bool { return now.Sub(s.at) > rememberTime })
	for id, s := range c.peers {
		if !keep(id) {
			c.former[id] = s
			delete(c.peers, id)
		}
	}
}

// Knows reports whether a reading of a node's clock is on record.
func (c *Clock) Knows(peer string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.peers[peer]
	return ok
}

// Off detects that this node's clock is wrong. If more nodes agree on some other time than agree with Now, it returns
// how far Now is ahead of that other time. Otherwise it returns 0. Two clocks agree if they differ by no more than
// most. This node itself is counted only if serves is true, and a peer only if counts(peer) is true.
func (c *Clock) Off(most time.Duration, serves bool, counts func(peer string) bool) time.Duration {
	now := c.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	var off []time.Duration
	agree := 0
	if serves {
		agree = 1
	}
	for id, s := range c.peers {
		since := now.Sub(s.at)
		ahead := now.Round(0).Sub(s.time.Add(since))
		switch {
		case since > rememberTime || !counts(id):
		case abs(ahead) <= most:
			agree++
		default:
			off = append(off, ahead)
		}
	}
	if len(off) <= agree {
		return 0
	}
	slices.Sort(off)
	median := off[len(off)/2]
	others := 0
	for _, d := range off {
		if abs(d-median) <= most {
			others++
		}
	}
	if others <= agree {
		return 0
	}
	return median
}

func abs(d time.Duration) time.Duration { return max(d, -d) }

// leadDecay makes Latest fall back towards Now by 1/200 of the elapsed time (5 ms a second) once no clock is ahead. The
// decay is slow so that nodes that notice this at different times still agree.
const leadDecay = 200

// lead is the last reading of another node's clock that was ahead of Latest.
type lead struct {
	at   time.Time // when the reading arrived, by this machine's monotonic clock
	time time.Time
}

// Latest returns the time of the node whose clock is furthest ahead, given this node's Now. Nodes that
// have heard each other agree on it within the latency of the network, even if their clocks differ
// by seconds. A clock that is further ahead than nodes tolerate is ignored.
func (c *Clock) Latest(now time.Time) time.Time {
	l := c.lead.Load()
	if l == nil {
		return now
	}
	passed := now.Sub(l.at)
	ahead := l.time.Add(passed - passed/leadDecay).Sub(now.Round(0))
	if ahead <= 0 || ahead > near {
		return now
	}
	return now.Add(ahead)
}

// Lead returns how far Latest is ahead of Now.
func (c *Clock) Lead() time.Duration {
	if c.lead.Load() == nil {
		return 0
	}
	now := c.Now()
	return c.Latest(now).Sub(now)
}

// Reach makes Latest catch up with a time that the cluster's clock is known to have reached, as by another node's Latest. So
// nodes agree on it even if some have never heard the clock that is furthest ahead.
func (c *Clock) Reach(latest time.Time) {
	read := c.read()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.follow(latest.Round(0), read)
}

// follow makes Latest catch up with a peer's clock, unless that clock is too far ahead. shown is the peer's time, and
// read is the machine's own. c.mu must be held.
func (c *Clock) follow(shown, read time.Time) {
	now := read
	if r := c.reference.Load(); r.holding {
		now, _ = r.withoutJumps(read)
	}
	if shown.After(c.Latest(now).Round(0)) && shown.Sub(now.Round(0)) <= near {
		c.lead.Store(&lead{at: now, time: shown})
	}
}
