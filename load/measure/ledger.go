package measure

import (
	"slices"
	"sync"
	"time"

	"rollcall/load/population"
)

// Ledger knows, of every user, what they published when, and which version of
// them there is. A user has one publish under way at a time, so that a change
// which nobody has answered for yet is known to be theirs.
type Ledger struct {
	base  time.Time // from which moments are counted
	users []publisher
}

// Publish is one publish of a user, from the moment it was due.
type Publish struct {
	Due        time.Time
	State      population.State
	ClosedLoop bool // of a closed loop: its end lets the next one go
	Replaced   int  // number of earlier states that State has replaced; Due is that of the first
}

// replace takes the state of a later publish and keeps the due time.
func (p *Publish) replace(later Publish) {
	p.State, p.ClosedLoop = later.State, p.ClosedLoop || later.ClosedLoop
	p.Replaced += 1 + later.Replaced
}

// keptAnswers is how many answered publishes are kept of a user: a watcher further
// behind than that is counted as this far behind.
const keptAnswers = 8

type publisher struct {
	mu           sync.Mutex
	newest       uint64            // version, by an answer or at any watcher
	answeredRing []answeredPublish // up to keptAnswers of them; of a full one the latest is before oldest
	oldest       uint8
	open         bool // a publish is under way
	inFlight     Publish
	before       uint64 // newest, when inFlight began
	waiting      bool   // next waits for the answer to inFlight
	next         Publish
	visible      visibleState
}

// answeredPublish is what is kept of one.
type answeredPublish struct {
	version uint64
	due     time.Duration // after the ledger's base
}

// NewLedger has so many users of whom nothing is known. Moments are kept as
// distances from base, which may be any.
func NewLedger(users int, base time.Time) *Ledger {
	return &Ledger{base: base, users: make([]publisher, users)}
}

// Begin records that a publish is due. With send it is in flight and the caller must send it.
// Otherwise it waits for the one in flight, and replaces the state of a publish that already waits.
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

// Collapse gives the publish in flight the state of the waiting one, before it is sent again.
// It reports whether one was waiting.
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

// Open is the publish that is under way; false when none is.
func (l *Ledger) Open(user int32) (Publish, bool) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.inFlight, u.open
}

// Answered says that the publish under way is stored, with the version that the
// user has now. It gives the publish, and the next one if one waits: it is under
// way from now on. ok is false when none was under way.
func (l *Ledger) Answered(user int32, version uint64) (was Publish, next *Publish, ok bool) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.open {
		return was, nil, false
	}
	was = u.inFlight
	if version > u.answered() {
		u.keep(answeredPublish{version, was.Due.Sub(l.base)})
	}
	if version > u.newest {
		u.visible.observe(version, StateOf([]byte(was.State.Availability()), []byte(was.State.Activity())))
		u.newest = version
	}
	return was, u.advance(), true
}

// Postpone says that what is due of a user could not be sent before now for a
// reason of the user's own, as a phone without a network: it is due only now.
func (l *Ledger) Postpone(user int32, now time.Time) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.open && u.inFlight.Due.Before(now) {
		u.inFlight.Due = now
	}
	u.next.Due = Later(u.next.Due, now)
}

// Note says that there is a version of a user, without anything to be timed.
func (l *Ledger) Note(user int32, version uint64) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	u.newest = max(u.newest, version)
}

// Refused says that the publish under way was not taken, or never will be; the
// rest is as for Answered.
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

// advance ends the publish in flight and begins the next; u.mu is held.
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

// keep notes an answered publish; u.mu is held.
func (u *publisher) keep(p answeredPublish) {
	if len(u.answeredRing) < keptAnswers {
		u.answeredRing = append(u.answeredRing, p)
		return
	}
	u.answeredRing[u.oldest] = p
	u.oldest = (u.oldest + 1) % keptAnswers
}

// answered is the version of the newest answered publish; u.mu is held.
func (u *publisher) answered() uint64 {
	if len(u.answeredRing) == 0 {
		return 0
	}
	return u.answeredRing[(int(u.oldest)+len(u.answeredRing)-1)%len(u.answeredRing)].version
}

// Delivery is what a watcher's new version of somebody means.
type Delivery struct {
	Due     time.Time // of the publish that it shows, or of a later one where that is forgotten; zero: no publish explains it
	First   time.Time // of the oldest publish that the watcher lacked, skipped or not; zero: none
	Skipped int       // answered publishes between the watcher's last version and this one
}

// Delivered says that a watcher who had one version of a user now has another, higher
// one, which shows the availability.
func (l *Ledger) Delivered(user int32, had, version uint64, availability []byte) Delivery {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	var s Delivery
	if u.open && version > u.answered() && string(availability) == u.inFlight.State.Availability() {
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
	if s.First.IsZero() {
		s.First = s.Due
	}
	u.newest = max(u.newest, version)
	return s
}

// Newest is the highest version that is known of a user, 0 for none.
func (l *Ledger) Newest(user int32) uint64 {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.newest
}

// Behind is for how long, at now, something is stored of a user that a watcher
// with a version does not have; 0 when it has everything. A publish due before
// since does not count: the watcher was not connected.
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

// Lacking is when the publishes of a user were due that a watcher with a version does not
// have, answered or not. One without an answer is due at online at the earliest: the user
// had no network before.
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

// Later is the later of two times.
func Later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// Stored is the version of a user's newest answered publish, 0 for none.
func (l *Ledger) Stored(user int32) uint64 {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.answered()
}

// Unanswered returns the due times of the publishes that are in flight or waiting, with those they replaced.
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
