package clustertest

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"rollcall/presence"
)

// shown is a user's visible state.
type shown struct {
	availability presence.Availability
	activity     presence.Activity
}

func (s shown) String() string { return fmt.Sprintf("%s/%s", s.availability, s.activity) }

// ack is a publish that a node has answered.
type ack struct {
	user    int
	due, at time.Time // when it should have been made; when the answer came
	version presence.Version
	state   shown
	owner   string // node that owned the user when it was sent, empty: not known
	gateway string // node that the user was connected to when it was due
}

// sight is an item that a watcher has received.
type sight struct {
	watcher, user int
	at            time.Time
	version       presence.Version
	state         shown
}

// record is all that the clients of a scenario lived through. Each user's acks
// and each watcher's sights are in the order of their times.
type record struct {
	mu       sync.Mutex
	acks     []ack
	sights   []sight
	reads    []sight             // by those without a connection
	refusals map[string]int      // publishes that had to be made again, by reason
	moved    map[int][]time.Time // when a user's connections ended
	faults   int
	returns  map[int][]time.Time // when a user's sessions began, except the first
}

func newRecord() *record {
	return &record{refusals: map[string]int{}, moved: map[int][]time.Time{}, returns: map[int][]time.Time{}}
}

func (r *record) acked(a ack) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.acks = append(r.acks, a)
}

func (r *record) saw(s sight) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sights = append(r.sights, s)
}

func (r *record) read(watcher int, at time.Time, items map[int]item) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, user := range sorted(items) {
		r.reads = append(r.reads, sight{watcher, user, at, items[user].version, items[user].state})
	}
}

func (r *record) refused(reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refusals[reason]++
}

// givenUp begins the reason of a publish that was not made again.
const givenUp = "given up after a minute: "

func (r *record) reconnected(user int, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.moved[user] = append(r.moved[user], at)
}

// beganSession records a connection that has not resumed a session.
func (r *record) beganSession(user int, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.returns[user] = append(r.returns[user], at)
}

// raised reports whether a version may be one with which a gateway has begun a returning watcher's session. Those count
// up from the middle of a millisecond. The caller holds r.mu.
func (r *record) raised(watcher int, v presence.Version) bool {
	const repeatedWithin, mostStates = 10 * time.Second, 1000
	return uint16(v)-1<<15 < mostStates && slices.ContainsFunc(r.returns[watcher], func(at time.Time) bool {
		after := time.UnixMilli(v.Millis()).Sub(at)
		return after > -presence.MaxAhead && after < repeatedWithin+presence.MaxAhead
	})
}

// storedSights returns the sights whose versions are not raised. The caller holds r.mu.
func (r *record) storedSights() []sight {
	return slices.DeleteFunc(slices.Clone(r.sights), func(s sight) bool { return r.raised(s.watcher, s.version) })
}

// lowered gives the standings that are raised above a read its version, so that only their states count. The caller holds
// r.mu.
func (r *record) lowered(have []standing, truth map[int]item) []standing {
	for i, s := range have {
		if r.raised(s.watcher, s.has.version) {
			have[i].has.version = min(s.has.version, truth[s.user].version)
		}
	}
	return have
}

// movedBetween reports whether a user lost a connection in that period or just before. The caller holds r.mu.
func (r *record) movedBetween(user int, from, to time.Time) bool {
	from = from.Add(-time.Second)
	return slices.ContainsFunc(r.moved[user], func(at time.Time) bool { return !at.Before(from) && !at.After(to) })
}

func (r *record) fault() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.faults++
}

// faulty reports whether the first fault has happened.
func (r *record) faulty() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.faults > 0
}
