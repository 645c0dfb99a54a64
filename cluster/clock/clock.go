// Package clock gives a node a time that its own wrong clock does not spoil.
//
// It owns the decision whether a jump of the machine's clock is followed, and
// the knowledge of the other nodes' clocks, which is the ground for it:
//
//	machine's clock --> Clock.Now --> stamps, leases, timers
//	                      ^
//	other nodes' ---------+  Heard, with every envelope
//
// A jump is one against the monotonic clock. It is followed unless more of the
// other nodes' clocks agree with the time that goes on as before than with the
// new one. So a clock that is set wrong, or runs too fast, does no harm, one that
// is set right, or a machine that was suspended, is followed, and a node alone
// follows always. A time that was wrong from the start cannot be mended so: Off
// finds it, by the majority of the others, and the node has to keep out of their
// way.
//
// Times of Now have the machine's monotonic reading, so that differences are
// right, whatever is followed.
package clock

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// step is how far the machine's clock may move at once without it being a jump.
	step = 500 * time.Millisecond
	// judgeEvery bounds the age of a judgement: a clock that runs too fast is found
	// by then.
	judgeEvery = time.Second
	// near is how far apart clocks may be that agree: less than what nodes refuse.
	near = 4500 * time.Millisecond
	// rememberTime is how long a peer's clock is remembered.
	rememberTime = 10 * time.Minute
	maxPeers     = 1024
	// maxUnix and maxOffset bound what a peer may say, in ms.
	maxUnix, maxOffset = 1 << 48, 1 << 40
)

// Clock is a node's time. All methods may be called from any goroutine.
type Clock struct {
	read      func() time.Time
	log       *slog.Logger
	reference atomic.Pointer[reference] // never nil
	lead      atomic.Pointer[lead]      // nil: no other clock has been ahead

	mu    sync.Mutex
	peers map[string]peerClock
}

// reference is the last judgement.
type reference struct {
	at      time.Time     // Now, then
	offset  time.Duration // how far the machine's clock was ahead of it
	holding bool          // it is not followed
}

// peerClock is what another node's clocks showed.
type peerClock struct {
	at     time.Time // by this machine's monotonic clock
	time   time.Time // its Now
	offset time.Duration
}

// New reads the machine's clock by read.
func New(read func() time.Time, log *slog.Logger) *Clock {
	c := &Clock{read: read, log: log, peers: map[string]peerClock{}}
	c.reference.Store(&reference{at: read()})
	return c
}

// Now is the time.
func (c *Clock) Now() time.Time {
	now := c.read()
	a := c.reference.Load()
	passed := now.Sub(a.at)
	offset := time.Duration(now.UnixNano()-a.at.UnixNano()) - passed // as withoutJumps has it, with less arithmetic
	switch {
	case abs(offset-a.offset) > step || passed >= judgeEvery:
		return c.judge()
	case a.holding:
		return a.at.Add(passed)
	}
	return now
}

// Offset is how far the machine's clock is ahead of Now while it is not followed,
// as last judged.
func (c *Clock) Offset() time.Duration { return c.reference.Load().offset }

// withoutJumps is the time without jumps since the judgement, and how far the machine's
// clock is ahead of it.
func (r *reference) withoutJumps(now time.Time) (monotonic time.Time, offset time.Duration) {
	monotonic = r.at.Add(now.Sub(r.at))
	return monotonic, now.Round(0).Sub(monotonic.Round(0))
}

// judge decides anew.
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

// holds says whether the other machines' clocks speak for the time that goes on
// as before: more of them agree with it, or none agrees with either and it is the
// nearer one. Called with mu held.
func (c *Clock) holds(now, monotonic time.Time) bool {
	with, against := 0, 0
	var off []time.Duration // by which monotonic is ahead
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

// Heard notes what another node's clock shows now: its Now, as unix ms, and how
// many ms its machine's clock is ahead of that. It reports whether nothing was known
// of that clock before.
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
		shown = earlier // one reading alone may be wrong
	}
	c.follow(shown, now)
	return !known
}

// Forget drops the clocks of nodes that are not kept.
func (c *Clock) Forget(keep func(peer string) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.peers {
		if !keep(id) {
			delete(c.peers, id)
		}
	}
}

// Knows says whether a node's clock was heard of.
func (c *Clock) Knows(peer string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.peers[peer]
	return ok
}

// Off is how far Now is ahead of the other nodes' when that is more than most and
// more of them agree on another time than on this one; else 0. A node that serves
// has a say of its own, one that is new to them has not. Those for whom counts is
// false are not asked.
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

// leadDecay is the inverse of the rate at which Latest falls back to Now when no clock is ahead any
// more: 5 ms a second. It is slow, so that nodes which notice this at different times still agree.
const leadDecay = 200

// lead is the last reading of another node's clock that was ahead of Latest.
type lead struct {
	at   time.Time // by this machine's monotonic clock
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

// follow raises Latest to the time that another node's clock shows. read is a reading of this
// machine's clock. It is called with mu held.
func (c *Clock) follow(shown, read time.Time) {
	now := read
	if r := c.reference.Load(); r.holding {
		now, _ = r.withoutJumps(read)
	}
	if shown.After(c.Latest(now).Round(0)) && shown.Sub(now.Round(0)) <= near {
		c.lead.Store(&lead{at: now, time: shown})
	}
}
