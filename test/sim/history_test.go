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

	application = -2 // in place of a watcher: a viewer whom nobody can block
)

// history is what really happened, and what the watchers showed. Its times count from the start of the simulation.
type history struct {
	grace      time.Duration
	skew       time.Duration   // the largest difference of two clocks
	slowDrops  bool            // a node is lost in one direction only, or after it has failed repeatedly
	moments    []moment        // one for each tick
	events     []time.Duration // at which a node or a link failed, changed or returned
	writes     map[element][]*write
	departures []*departure
	stays      []*stay
	outages    []outage
	sightings  [numPeople][numWatchers][numViews]sightings
	audits     [numWatchers][]audit
	glances    []glance
	readings   []reading
	probes     []probe
	remains    []remnant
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

// ever reports whether a condition held at some time between from and to.
func (h *history) ever(from, to time.Duration, holds func(*moment) bool) bool {
	for t := to; t >= from; t -= tick {
		if holds(h.at(t)) {
			return true
		}
	}
	return false
}

// lastGap returns the last time up to t at which a person's device was not connected.
func (h *history) lastGap(person int, t time.Duration) time.Duration {
	return h.last(t, func(m *moment) bool { return !m.devices[person].up })
}

// wasStranded reports whether a node's side of a partition had no copy of a person at some time between from and to.
func (h *history) wasStranded(person, node int, from, to time.Duration) bool {
	return h.ever(from, to+tick, func(m *moment) bool { return m.stranded[person][node] })
}

type moment struct {
	nodes    [maxNodes]nodeState
	devices  [numPeople]connection
	said     [numPeople]statement
	watchers [numWatchers]connection
	stranded [numPeople][maxNodes]bool // a partition separates the node from all that stored the person when it began
}

type nodeState struct {
	runs            bool
	side            int
	unplugged       bool // it reaches nobody, not even clients
	stores, gateway bool
}

type connection struct {
	node    int // of the present or last connection
	up      bool
	silent  bool // no packet passes, so the node does not see the connection end
	unaware bool // it is lost, and the SDK has not said so
	knocks  bool // the client wants a connection, and the network lets it reach the node that it has tried last

	quiet    bool // the client has asked to be quiet
	wasQuiet bool // it has done so at some time on this connection
}

// statement is what a device has last tried to say.
type statement struct {
	availability presence.Availability
	roomData     string // empty outside the room
}

// apart reports whether a partition separates two nodes. An unplugged node is a side of its own.
func (m *moment) apart(a, b int) bool {
	return a != b && (m.nodes[a].side != m.nodes[b].side || m.nodes[a].cutOff() || m.nodes[b].cutOff())
}

func (n nodeState) cutOff() bool    { return n.runs && n.unplugged }
func (n nodeState) reachable() bool { return n.runs && !n.unplugged }

func (m *moment) divided() bool {
	return slices.ContainsFunc(m.nodes[:], func(n nodeState) bool { return n.side != 0 || n.cutOff() })
}

func (m *moment) strand(copies *[numPeople][maxNodes]bool) {
	for person := range copies {
		for node := range maxNodes {
			m.stranded[person][node] = m.count(node, func(i int) bool { return copies[person][i] }) == 0
		}
	}
}

// sees reports whether a person's device is connected on a node's side.
func (m *moment) sees(node, person int) bool {
	return m.devices[person].up && !m.apart(m.devices[person].node, node)
}

// count returns how many of the chosen nodes run on a node's side.
func (m *moment) count(node int, chosen func(node int) bool) (n int) {
	for i := range m.nodes {
		if m.nodes[i].runs && !m.apart(i, node) && chosen(i) {
			n++
		}
	}
	return n
}

func (m *moment) stores(node int) int {
	return m.count(node, func(i int) bool { return m.nodes[i].stores })
}

// healthy reports whether a node has to serve, because its side has two nodes that store users.
func (m *moment) healthy(node int) bool { return m.nodes[node].runs && m.stores(node) >= 2 }

// mustServe reports whether any gateway has to accept clients.
func (m *moment) mustServe() bool {
	for i, n := range m.nodes {
		if n.gateway && m.healthy(i) {
			return true
		}
	}
	return false
}

func (m *moment) hasClient() bool {
	return slices.ContainsFunc(slices.Concat(m.devices[:], m.watchers[:]), func(c connection) bool { return c.up })
}

// canTell reports whether a watcher is connected to a healthy node.
func (m *moment) canTell(watcher int) bool {
	c := m.watchers[watcher]
	return c.up && m.healthy(c.node)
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

// sighting is a change of a person in a view.
type sighting struct {
	time      time.Duration
	shown     presence.Availability
	untold    bool          // PresenceUnknown means only that the view does not list the person, or says that states are pending
	node      int           // the watcher's gateway
	connected time.Duration // when the watcher came there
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

// turns returns the sightings at which the person went from online to Offline, and back. It passes over PresenceUnknown.
func (list sightings) turns() (off, on []sighting) {
	last := presence.PresenceUnknown
	for _, s := range list {
		switch {
		case s.shown == presence.PresenceUnknown:
			continue
		case online(last) && !online(s.shown):
			off = append(off, s)
		case last == presence.Offline && online(s.shown):
			on = append(on, s)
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
