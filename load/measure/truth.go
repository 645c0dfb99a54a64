package measure

import (
	"time"

	"rollcall/load/scenario"
	"rollcall/presence"
)

// Source is one of the things that publish for a user.
type Source uint8

// The sources.
const (
	Primary Source = iota // the user's first device, whose publishes pass through Ledger.Begin
	Phone                 // a phone beside a desktop
	Call                  // a call that the backend publishes
	sources
)

// sourceStatus says what a node has of a source.
type sourceStatus uint8

const (
	unpublished sourceStatus = iota
	published
	doubtful // a node may rightly have any state of it, or none
)

// intent is what the scenario has last made each source of a user publish.
type intent struct {
	status  [sources]sourceStatus
	states  [sources]scenario.State
	due     time.Duration // of the last publish, as an offset from Ledger.base
	before  uint64        // the user's newest version when the state that follows from the sources last changed
	inHello bool          // a state has been sent in a hello, so not every change has a known version
}

var offline = State{presence.Offline, presence.ActOffline}

// state returns what follows from the sources, and whether none of them is doubtful.
func (n *intent) state() (s State, known bool) {
	known = true
	var best scenario.State
	var found bool
	for source, status := range n.status {
		switch {
		case status == doubtful:
			known = false
		case status == published && (!found || n.states[source].Outranks(best)):
			best, found = n.states[source], true
		}
	}
	// A call does not show without a device.
	if n.status[Primary] == unpublished && n.status[Phone] == unpublished || !found {
		return offline, known
	}
	return StateOf(best.Availability(), best.Activity()), known
}

// with returns the state that follows if the primary device has published s.
func (n intent) with(s scenario.State) State {
	n.status[Primary], n.states[Primary] = published, s
	state, _ := n.state()
	return state
}

// explains reports whether a watcher's step from one version to another is the last change that the sources have caused.
func (n *intent) explains(had, version uint64, availability []byte) bool {
	if n.due == 0 || had > n.before || version <= n.before {
		return false
	}
	s, known := n.state()
	return known && string(availability) == s.Availability.String()
}

// SetInHello is like Set for a state that gets no answer.
func (l *Ledger) SetInHello(user int32, source Source, s scenario.State, due time.Time) {
	l.Set(user, source, s, due)
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	u.intent.inHello = true
}

// Set records that a source of the user sends a state.
func (l *Ledger) Set(user int32, source Source, s scenario.State, due time.Time) {
	l.intend(user, source, published, s, due)
}

// Clear records that a source of the user is being removed.
func (l *Ledger) Clear(user int32, source Source, due time.Time) {
	l.intend(user, source, unpublished, 0, due)
}

func (l *Ledger) intend(user int32, source Source, status sourceStatus, s scenario.State, due time.Time) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	n := &u.intent
	was, _ := n.state()
	n.status[source], n.states[source] = status, s
	n.due = max(n.due, due.Sub(l.base))
	if is, _ := n.state(); is != was {
		n.before = u.newest
	}
}

// Doubt records that the load tester cannot know a source's state until its next publish: a publish was refused, or the
// device is gone and its session will end at some time.
func (l *Ledger) Doubt(user int32, source Source) {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	u.intent.status[source] = doubtful
}

// EndLoad makes every watcher owe the changes that have been seen so far. Of later ones it owes only answered publishes. The
// others, such as the end of a lost device's session, may come too shortly before the end of the test.
func (l *Ledger) EndLoad() {
	for i := range l.users {
		u := &l.users[i]
		u.mu.Lock()
		u.owed = u.required()
		u.mu.Unlock()
	}
}

// Truth is what the others must show of a user at the end of a test.
type Truth struct {
	Needed  uint64 // a watcher with this version is current
	Enough  uint64 // so is one with this version that shows Newest
	Version uint64 // the highest that an answer or a watcher has had
	Newest  State  // the state of Version
	Seen    bool   // a watcher has confirmed Newest

	Expected State // what follows from the scenario, unless the user fades
	Known    bool  // false if Expected is in doubt
	ByState  bool  // versions do not tell whether a watcher is current, so it must show Expected
	Changed  int64 // when the user's last publish was due, in Unix microseconds
}

// Truth returns the present truth about a user.
func (l *Ledger) Truth(user int32) Truth {
	u := &l.users[user]
	u.mu.Lock()
	defer u.mu.Unlock()
	t := Truth{Needed: max(u.owed, u.answered()), Version: u.newest, Changed: l.base.Add(u.intent.due).UnixMicro()}
	t.Expected, t.Known = u.intent.state()
	t.ByState = t.Known && u.intent.inHello
	t.Enough = t.Needed
	if u.visible.version >= u.newest {
		t.Newest, t.Enough = u.visible.state, min(u.answered(), u.required())
		t.Seen = u.visible.seen == u.newest && u.newest > 0
	}
	return t
}

// Behind reports whether a watcher with the given version and state lacks a change. One that shows the newest state may have a
// lower version: a later one may look the same, and after a fault a gateway may send another watcher an old state and then the
// current one, both under raised versions.
func (t *Truth) Behind(version uint64, shown State) bool {
	return version < t.Needed && (version < t.Enough || shown != t.Newest)
}

// Contradicts reports whether a watcher has received another state under the same version.
func (t *Truth) Contradicts(version uint64, shown State) bool {
	return t.Seen && version == t.Version && shown != t.Newest
}
