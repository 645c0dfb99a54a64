package measure

import (
	"slices"
	"sync"
	"time"

	"rollcall/load/scenario"
)

// Ledger records each user's publishes, their due times and the resulting versions. A user has at most one publish in
// flight, so a change that reaches a watcher before the node's response can be attributed to that publish.
type Ledger struct {
	base  time.Time // due times are stored as offsets from base
	users []publisher
}

// Publish is one publish of a user, with the time at which it was due.
type Publish struct {
	Due        time.Time
	State      scenario.State
	ClosedLoop bool // the next publish starts only when this one completes
	Replaced   int  // number of unsent earlier publishes merged into this one; Due is that of the first
}

// replace takes the state of a later publish and keeps the due time.
func (p *Publish) replace(later Publish) {
	p.State, p.ClosedLoop = later.State, p.ClosedLoop || later.ClosedLoop
	p.Replaced += 1 + later.Replaced
}

// keptAnswers is the number of answered publishes remembered per user. A watcher that is further behind is measured
// against the oldest of them.
const keptAnswers = 8

type publisher struct {
	mu           sync.Mutex
	newest       uint64            // the highest version seen in a response or by any watcher
	answeredRing []answeredPublish // ring buffer of up to keptAnswers entries, starting at the index oldest
	oldest       uint8
	open         bool // a publish is in flight, and the field inFlight holds it
	inFlight     Publish
	before       uint64 // the value of newest when inFlight began
	waiting      bool   // another publish, in the field next, waits for the response to inFlight
	next         Publish
	visible      visibleState
	intent       intent
	owed         uint64 // the required version at the end of the load

	firstAnswered uint64 // the version in the first answer
}

// answeredPublish records a publish that a node has acknowledged.
type answeredPublish struct {
	version uint64
	due     time.Duration // offset from Ledger.base
}

// NewLedger returns an empty ledger for the given number of users. Times are stored as offsets from base, which can be
// any time.
func NewLedger(users int, base time.Time) *Ledger {
	return &Ledger{base: base, users: make([]publisher, users)}
}

// Begin records that a publish is due. If the result send is true, the caller must send it now. Otherwise it is queued
// behind the one in flight, and the result replaced tells whether it was merged into an already queued one.
func (l *Ledger) Begin(user int32, p Publish) (send, replaced bool) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.open {
		u.open, u.inFlight, u.before = true, p, u.newest
		return true, false
	}
	if u.waiting {
		u.next.replace(p)
		return false, true
	}
	u.next, u.waiting = p, true
	return false, false
}

// Collapse merges the queued publish into the one in flight, before that is sent again. It reports whether a publish
// was queued.
func (l *Ledger) Collapse(user int32) bool {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.waiting {
		return false
	}
	u.inFlight.replace(u.next)
	u.waiting = false
	return true
}

// Open returns the user's publish in flight, and whether there is one.
func (l *Ledger) Open(user int32) (Publish, bool) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.inFlight, u.open
}

// Answered records that the user's publish in flight was stored with the given version. It returns that publish, and
// the queued publish that is now in flight, if there was one. ok is false if no publish was in flight.
func (l *Ledger) Answered(user int32, version uint64) (was Publish, next *Publish, ok bool) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.open {
		return was, nil, false
	}
	was = u.inFlight
	u.store(answeredPublish{version, was.Due.Sub(l.base)}, u.intent.with(was.State))
	return was, u.advance(), true
}

// Stored records the answer to a publish that has not passed through Begin.
func (l *Ledger) Stored(user int32, version uint64, due time.Time) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	state, _ := u.intent.state()
	u.store(answeredPublish{version, due.Sub(l.base)}, state)
}

// store records an answer, whose version should show the given state. u.mu must be held.
func (u *publisher) store(p answeredPublish, s State) {
	if u.firstAnswered == 0 {
		u.firstAnswered = p.version
	}
	if p.version > u.answered() {
		u.keep(p)
	}
	if p.version > u.newest {
		u.visible.observe(p.version, s)
		u.newest = p.version
	}
}

// Postpone moves the due times of the user's pending publishes forward to now. Use it when the user could not send
// earlier, for example without a network.
func (l *Ledger) Postpone(user int32, now time.Time) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.open && u.inFlight.Due.Before(now) {
		u.inFlight.Due = now
	}
	u.next.Due = Later(u.next.Due, now)
}

// Note records that a version of the user exists, without measuring a latency.
func (l *Ledger) Note(user int32, version uint64) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	u.newest = max(u.newest, version)
}

// Refused records that the publish in flight was refused or abandoned. Its results are the same as Answered's.
func (l *Ledger) Refused(user int32) (was Publish, next *Publish, ok bool) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.open {
		return was, nil, false
	}
	was = u.inFlight
	return was, u.advance(), true
}

// advance ends the publish in flight, and starts and returns the queued one, if any. u.mu must be held.
func (u *publisher) advance() *Publish {
	u.open = false
	if !u.waiting {
		return nil
	}
	u.open, u.inFlight, u.before = true, u.next, u.newest
	u.waiting = false
	p := u.inFlight
	return &p
}

// keep adds p to the ring of answered publishes. u.mu must be held.
func (u *publisher) keep(p answeredPublish) {
	if len(u.answeredRing) < keptAnswers {
		u.answeredRing = append(u.answeredRing, p)
		return
	}
	u.answeredRing[u.oldest] = p
	u.oldest = (u.oldest + 1) % keptAnswers
}

// answered returns the version of the latest answered publish, or 0. u.mu must be held.
func (u *publisher) answered() uint64 {
	if len(u.answeredRing) == 0 {
		return 0
	}
	return u.answeredRing[(int(u.oldest)+len(u.answeredRing)-1)%len(u.answeredRing)].version
}

// Delivery relates a version that a watcher received to the user's publishes.
type Delivery struct {
	Due     time.Time // due time of the matching publish (or of the oldest one remembered); zero if none matches
	First   time.Time // due time of the oldest publish that the watcher lacked, or zero
	Skipped int       // answered publishes between the watcher's last version and this one
}

// Delivered records that a watcher who had one version of the user has received a higher one, with the given
// availability. It returns the due times of the publishes that this delivery covers.
func (l *Ledger) Delivered(user int32, had, version uint64, availability []byte) Delivery {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	var s Delivery
	if u.open && version > u.answered() && string(availability) == u.intent.with(u.inFlight.State).Availability.String() {
		s.Due = u.inFlight.Due
	}
	if len(u.answeredRing) == keptAnswers && version < u.answeredRing[u.oldest].version {
		s.Due = l.base.Add(u.answeredRing[u.oldest].due)
	}
	for i := range u.answeredRing {
		switch p := &u.answeredRing[i]; {
		case p.version <= had || p.version > version:
		case p.version == version:
			s.Due = l.base.Add(p.due)
		default:
			s.Skipped++
			if due := l.base.Add(p.due); s.First.IsZero() || due.Before(s.First) {
				s.First = due
			}
		}
	}
	if s.Due.IsZero() && u.intent.explains(had, version, availability) {
		// The change is of a phone or a call whose answer has not come, or of a hello, which gets none.
		s.Due = l.base.Add(u.intent.due)
	}
	if s.First.IsZero() {
		s.First = s.Due
	}
	u.newest = max(u.newest, version)
	return s
}

// Newest returns the highest known version of the user, or 0.
func (l *Ledger) Newest(user int32) uint64 {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.newest
}

// Behind returns how long a watcher that has the given version has been missing a stored change, or 0 if it is up to
// date. It ignores publishes that were due before the watcher connected, at the time since.
func (l *Ledger) Behind(user int32, has uint64, since, now time.Time) time.Duration {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	if has >= u.required() {
		return 0
	}
	var oldest time.Duration
	for i := range u.answeredRing {
		if due := l.base.Add(u.answeredRing[i].due); u.answeredRing[i].version > has && due.After(since) {
			oldest = max(oldest, now.Sub(due))
		}
	}
	return oldest
}

// Lacking returns the due times of the user's publishes, answered or not, that are newer than a watcher's version. An
// unanswered publish counts as due no earlier than the last argument: the time when the user got a network.
func (l *Ledger) Lacking(user int32, has uint64, online time.Time) (due []time.Time) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, p := range u.answeredRing {
		if p.version > has && has < u.required() {
			due = append(due, l.base.Add(p.due))
		}
	}
	if u.open && has <= u.before {
		due = append(due, Later(u.inFlight.Due, online))
	}
	if u.waiting {
		due = append(due, Later(u.next.Due, online))
	}
	return due
}

// Later returns the later of two times.
func Later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// Unanswered returns the due times of all publishes without a response, including those merged into a later one.
func (l *Ledger) Unanswered() (due []time.Time) {
	for i := range l.users {
		u := &l.users[i]
		u.mu.Lock()
		if u.open {
			due = append(due, slices.Repeat([]time.Time{u.inFlight.Due}, 1+u.inFlight.Replaced)...)
		}
		if u.waiting {
			due = append(due, slices.Repeat([]time.Time{u.next.Due}, 1+u.next.Replaced)...)
		}
		u.mu.Unlock()
	}
	return due
}
