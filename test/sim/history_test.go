package sim

import (
	"slices"
	"time"

	"rollcall/presence"
)

const (
	tick      = 100 * time.Millisecond
	never     = 1000 * time.Hour
	everybody = -1 // in place of a person or a watcher
)

// history is what really happened, and what the watchers showed. Its times count from the start of the simulation.
type history struct {
	grace      time.Duration
	moments    []moment // one for each tick
	departures []*departure
	outages    []outage
	sightings  [numPeople][numWatchers][numViews]sightings
	audits     [numWatchers][]audit
	probes     []probe
}

func (h *history) end() time.Duration { return time.Duration(len(h.moments)) * tick }

func (h *history) at(t time.Duration) *moment {
	return &h.moments[min(max(int(t/tick), 0), len(h.moments)-1)]
}

// last returns the last time up to t at which a condition held, or a negative time.
func (h *history) last(t time.Duration, holds func(*moment) bool) time.Duration {
	for ; t >= 0; t -= tick {
		if holds(h.at(t)) {
			return t
		}
	}
	return -never
}

// lastGap returns the last time up to t at which a person's device was not connected.
func (h *history) lastGap(person int, t time.Duration) time.Duration {
	return h.last(t, func(m *moment) bool { return !m.devices[person].up })
}

type moment struct {
	nodes    [maxNodes]nodeState
	devices  [numPeople]connection
	watchers [numWatchers]connection
	stranded [numPeople]bool // the smaller side of a partition has no copy of the person
}

type nodeState struct {
	side   int
	serves bool // it runs, and clients reach it
	stores bool
	alone  bool // it runs, and reaches nobody
}

type connection struct {
	node   int // of the present or last connection
	up     bool
	silent bool // no packet passes, so the node does not see the connection end
}

// apart reports whether a partition separates two nodes.
func (m *moment) apart(a, b int) bool { return m.nodes[a].side != m.nodes[b].side }

func (m *moment) hasStore(side int) bool {
	return slices.ContainsFunc(m.nodes[:], func(n nodeState) bool { return n.serves && n.stores && n.side == side })
}

func (m *moment) hasClient() bool {
	return slices.ContainsFunc(slices.Concat(m.devices[:], m.watchers[:]), func(c connection) bool { return c.up })
}

// canTell reports whether a watcher is connected, and its gateway reaches a node that stores users.
func (m *moment) canTell(watcher int) bool {
	c := m.watchers[watcher]
	return c.up && m.hasStore(m.nodes[c.node].side)
}

// outage is a stop of all nodes.
type outage struct {
	began time.Duration
	saved time.Duration // the time of the data with which they start again
}

type manner string

const (
	closes      manner = "closes"
	fallsSilent manner = "falls silent"
	signsOut    manner = "signs out"
	sleeps      manner = "sleeps"
)

type departure struct {
	person    int
	how       manner
	at, until time.Duration
	took      time.Duration // how long the device waited for an answer
	heard     bool          // its gateway has got the news
}

type view int

const (
	inWatch view = iota
	inGroup
	inRoom
	numViews
)

func (v view) String() string { return [...]string{"watch", "group", "room"}[v] }

// sighting is a change of a person in a view. One who is no member of the group or the room is PresenceUnknown.
type sighting struct {
	time  time.Duration
	shown presence.Availability
}

type sightings []sighting

func (list sightings) at(t time.Duration) presence.Availability {
	for _, s := range slices.Backward(list) {
		if s.time <= t {
			return s.shown
		}
	}
	return presence.PresenceUnknown
}

// turns returns the times at which the person went from online to Offline, and back. It passes over PresenceUnknown.
func (list sightings) turns() (off, on []time.Duration) {
	last := presence.PresenceUnknown
	for _, s := range list {
		switch {
		case s.shown == presence.PresenceUnknown:
			continue
		case online(last) && !online(s.shown):
			off = append(off, s.time)
		case last == presence.Offline && online(s.shown):
			on = append(on, s.time)
		}
		last = s.shown
	}
	return off, on
}

func online(a presence.Availability) bool {
	return a != presence.Offline && a != presence.PresenceUnknown
}

// audit is the result of comparing a watcher's screen with a read.
type audit struct {
	time  time.Duration
	wrong map[item]string
}
