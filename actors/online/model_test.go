package online

import (
	"fmt"
	"slices"
	"time"

	"rollcall/presence"
)

// The model has one device and two nodes. Each node is a gateway, and both act as the user's owner all the time.
// Statements may be lost, repeated and reordered. Time is abstract: each step is a moment, and a grace may end at any.
type model struct {
	nodes       [2]modelNode
	device      int8  // the node that the device is connected to, or -1
	connections int64 // how many it has opened
	said        [maxConnections + 1][2]presence.Statement
	writes      presence.Version
	cut         bool
	faults      int
}

type modelNode struct {
	name       string
	memory     Session
	disk       presence.Element
	word       presence.Statement // of its endpoint; zero if it has none
	listsOther bool
}

const (
	maxConnections = 2
	modelKey       = presence.Key("session/phone")
	modelNow       = 1000
	modelWrite     = 100 << 16 // the distance between the versions of two writes, which are of different milliseconds
)

// rules lets a test leave one rule out.
type rules struct{ noInquiry, noContest, noPing, noDigest bool }

func (n *modelNode) shows() bool { return n.memory.State.Counts() }

func (n *modelNode) store(e presence.Element) {
	var r presence.Record
	r.Merge(n.disk)
	r.Merge(e)
	n.disk, _ = r.Get(modelKey)
}

// apply passes an event to the session of the owner i, and stores the result if the effects say so.
func (m *model) apply(i int, event Event) Effects {
	n := &m.nodes[i]
	next, effects := Next(n.memory, event, m.facts(i, GatewayOf(n.memory, event)))
	n.memory = next
	if effects.Store != StoreNothing {
		n.store(next.Element())
	}
	if Decode(next.Element()) != next {
		panic(fmt.Sprintf("the encoding loses a part of %+v", next))
	}
	return effects
}

func (m *model) reaches(i, j int) bool { return i == j || !m.cut && m.nodes[i].listsOther }

func (m *model) facts(i int, gateway string) *Facts {
	n, f := &m.nodes[i], &Facts{Now: time.UnixMilli(modelNow), IdleAfter: time.Minute}
	if gateway != "" && gateway != n.name && (gateway != m.nodes[1-i].name || !n.listsOther) {
		f.GatewayLost = 1
	}
	return f
}

// publish stores the session of the gateway j at the owner i, under a new stamp.
func (m *model) publish(i, j int) {
	m.writes += modelWrite
	n, word := &m.nodes[i], m.nodes[j].word
	n.memory = DecodeCopy(presence.Element{Key: modelKey, Stamp: presence.Stamp{Version: m.writes}, Value: presence.Session{Leased: true, Statement: word}})
	m.apply(i, Published{Word: word, Replaced: n.memory}) // the model has no time, so no publish is late
	n.store(n.memory.Element())
}

func (m *model) connect(i int) {
	m.connections++
	m.device, m.nodes[i].word = int8(i), presence.Statement{Gateway: m.nodes[i].name, Opened: m.connections, At: 1}
	m.said[m.connections][0] = m.nodes[i].word
}

func (m *model) notice(i int) {
	if w := &m.nodes[i].word; w.Here() && int(m.device) != i {
		w.At, w.Until = 2, 1
		m.said[w.Opened][1] = *w
	}
}

// restate is a statement of the gateway j with its consequences: if the owner i needs proof, the client is pinged.
func (m *model) restate(i, j int, r rules) (fault string) {
	if !m.apply(i, Stated{Word: m.nodes[j].word}).Republish {
		return ""
	}
	if !r.noPing {
		m.notice(j)
	}
	if !m.nodes[j].word.Here() {
		return ""
	}
	if m.publish(i, j); m.device < 0 {
		return "a departed device is published again"
	}
	return ""
}

func (m *model) inquire(i int, r rules) {
	n := &m.nodes[i]
	q := Asked{Began: modelNow, About: n.memory.Statement()}
	for j, g := range m.nodes {
		if m.reaches(i, j) && !r.noInquiry {
			m.apply(i, Stated{Word: g.word})
			q.Reached = q.Reached || g.name == q.About.Gateway
			q.Denied = q.Denied || g.name == q.About.Gateway && g.word.Gateway == ""
		}
	}
	m.apply(i, q)
}

func (m *model) replicate(i int, r rules) {
	n, e := &m.nodes[i], m.nodes[1-i].disk
	n.store(e)
	if r.noContest {
		n.memory = DecodeCopy(n.disk)
	} else {
		m.apply(i, Copied{Copy: DecodeCopy(e)})
	}
}

type step struct {
	name     string
	possible bool
	take     func(*model)
}

func (m *model) stepsOf(i int, r rules, fault *string) []step {
	n, link := &m.nodes[i], m.reaches(i, 1-i)
	connects := m.device < 0 && m.connections < maxConnections && (m.connections > 0 || i == 0) // the nodes are symmetric
	steps := []step{
		{"the device publishes", connects, func(m *model) { m.connect(i); m.publish(i, i) }},
		{"the device resumes", connects && m.connections > 0, func(m *model) { m.connect(i) }},
		{"the departure is noticed", true, func(m *model) { m.notice(i) }},
		{"the endpoint ends", n.word.Until != 0, func(m *model) { m.nodes[i].word = presence.Statement{} }},
		{"gossip catches up", true, func(m *model) { m.nodes[i].listsOther = !m.cut }},
		{"an inquiry", n.shows(), func(m *model) { m.inquire(i, r) }},
		{"a copy arrives", link, func(m *model) { m.replicate(i, r) }},
		{"a restart", m.faults > 0, func(m *model) {
			m.faults--
			m.nodes[i], m.nodes[1-i].listsOther = modelNode{name: n.name + "'", memory: DecodeCopy(n.disk), disk: n.disk}, false
			m.apply(i, Loaded{})
			if int(m.device) == i {
				m.device = -1
			}
		}},
	}
	for j := range m.nodes {
		steps = append(steps, step{"a restatement", m.reaches(i, j) && m.writes < 3*modelWrite, func(m *model) { *fault = m.restate(i, j, r) }})
	}
	for _, words := range m.said[1 : m.connections+1] {
		for _, word := range words {
			steps = append(steps, step{"an old statement arrives", n.shows() && link, func(m *model) { m.apply(i, Stated{Word: word}) }})
		}
	}
	steps = slices.DeleteFunc(steps, func(s step) bool { return !s.possible })
	for j := range steps {
		steps[j].name += " at " + n.name
	}
	return steps
}

// heals reports whether both nodes show the truth once the faults have ended.
func (m model) heals(r rules) bool {
	m.cut, m.nodes[0].listsOther, m.nodes[1].listsOther = false, true, true
	m.notice(0)
	m.notice(1)
	for _, i := range []int{0, 1, 0, 1} {
		m.replicate(i, r)
		if !r.noDigest {
			m.restate(i, 0, r)
			m.restate(i, 1, r)
		}
		s := m.nodes[i].memory
		if !r.noDigest || s.State.IsOpen() && !new(Inquirer).Due(s, m.facts(i, s.Statement().Gateway)).IsZero() {
			m.inquire(i, r)
		}
	}
	return m.nodes[0].shows() == (m.device >= 0) && m.nodes[1].shows() == (m.device >= 0)
}

// explore visits all states, and returns their number and the shortest history that ends in a fault.
func explore(r rules) (states int, history string) {
	none := presence.Element{Key: modelKey}
	first := model{device: -1, faults: 1, nodes: [2]modelNode{{"A", Decode(none), none, presence.Statement{}, true}, {"B", Decode(none), none, presence.Statement{}, true}}}
	paths := map[model]string{first: ""}
	for queue := []model{first}; len(queue) > 0; queue = queue[1:] {
		m, fault := queue[0], ""
		if !m.heals(r) {
			return len(paths), paths[m] + "wrong for good"
		}
		for _, s := range slices.Concat(m.stepsOf(0, r, &fault), m.stepsOf(1, r, &fault), []step{
			{"the device leaves", true, func(m *model) { m.device = -1 }},
			{"a cut", !m.cut && m.faults > 0, func(m *model) { m.cut, m.faults = true, m.faults-1 }},
			{"the cut heals", true, func(m *model) { m.cut = false }},
		}) {
			next := m
			if s.possible {
				s.take(&next)
			}
			for i := range m.nodes {
				restarted := m.nodes[i].name != next.nodes[i].name
				if m.nodes[i].shows() && !next.nodes[i].shows() && !restarted && next.device >= 0 && next.reaches(i, int(next.device)) {
					fault = "a false Offline"
				}
			}
			if fault != "" {
				return len(paths), paths[m] + s.name + "; " + fault
			}
			if next != m && paths[next] == "" && next != first {
				paths[next], queue = paths[m]+s.name+"; ", append(queue, next)
			}
		}
	}
	return len(paths), ""
}
