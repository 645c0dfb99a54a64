package node

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/pause"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/node/roster"
	"rollcall/node/serving"
)

// This file reports the node's facts to the package serving, and carries out what that decides.

const (
	judgeEvery = 250 * time.Millisecond
	// judgeSoon applies while the node waits for something that usually takes a moment.
	judgeSoon = 20 * time.Millisecond
	// learnTime is how long the rosters may take to agree after a change of the members.
	learnTime = 2 * time.Second
	// startTime is how long a node may take to start before its log says what it waits for.
	startTime = 10 * time.Second
)

// status holds the node's serving.Status.
type status struct {
	mu      sync.Mutex // held while the next status is judged
	current atomic.Pointer[serving.Status]

	admitted atomic.Pointer[admission] // nil until the node has joined
	expect   atomic.Int64
}

// admission has the members of the newest shard table, from just before that table is in force.
type admission struct {
	members []topology.Member
	at      time.Time
}

// judge brings the status up to date and returns it. A full disk is no reason to stop serving: the disks of a cluster fill up
// together, and reads and watches still work.
func (n *Node) judge() serving.Status {
	n.status.mu.Lock()
	defer n.status.mu.Unlock()
	facts := n.facts()
	next := n.status.current.Load().Next(facts)
	n.status.current.Store(&next)
	// Beside another storing member, which may expect fewer members, this node's users can have watchers.
	n.actors.SetCutOff(next.State == serving.CutOff && facts.Reach.Stores == 1)
	return next
}

func (n *Node) facts() *serving.Facts {
	f := &serving.Facts{Draining: n.closing.Load() || n.drain.draining(), Clock: n.clockGuard.Err(), Reach: n.reach()}
	f.Fetched = n.roster.Known() && n.actors.Data.Table.Fetched() // after the reach, so that it covers all those members
	if n.self.Roles&topology.Gateway != 0 {
		f.Credentials = n.Front.Verifier.Ready()
		if n.renewer != nil {
			f.Credentials = cmp.Or(n.renewer.Ready(), f.Credentials)
		}
	}
	if n.cluster == nil {
		return f
	}
	g := n.gossip.Load()
	if g == nil {
		f.Search = serving.Start().Reason
		return f
	}
	g.SetExpect(f.Reach.Least()) // for its search, and for the reports and alerts
	f.Refusal, f.Search = g.Exclusion(), g.Search()
	if obstacle := n.identity.Obstacle(); roster.IsRefusal(obstacle) {
		f.Refusal = cmp.Or(f.Refusal, obstacle)
	} else {
		f.Application = cmp.Or(obstacle, n.cluster.admission.Waiting())
	}
	return f
}

// reach compares the members that take part with the roster. A member counts from when it is in the shard table until it is
// about to leave that. Before the node has joined, only the node itself does. applicants are the peer addresses of empty
// nodes that wait to be filled.
func (n *Node) reach(applicants ...string) serving.Reach {
	present := []topology.Member{n.self}
	admitted := n.status.admitted.Load()
	justChanged := admitted != nil && time.Since(admitted.at) < learnTime
	if admitted != nil {
		table := n.actors.Table()
		for _, m := range admitted.members {
			if _, inForce := table.Member(m.ID); inForce && m.ID != n.self.ID {
				present = append(present, m)
			}
		}
	}
	r := serving.Reach{Members: len(present), Expect: int(n.status.expect.Load())}
	r.Behind = n.self.Roles&topology.Presence != 0 && !n.roster.Filled()
	for _, m := range present {
		if m.Roles&topology.Presence == 0 {
			continue
		}
		r.Stores++
		if n.identity.LacksUsers(m.ID) {
			r.Newcomers++
		} else if n.actors.Cluster().Silent(m.ID) {
			r.Silent++
		}
	}
	for _, e := range n.roster.Members() {
		isPresent := slices.ContainsFunc(present, func(m topology.Member) bool { return m.ID == e.ID })
		if e.Stores && !isPresent && !e.Replaced {
			away := serving.Absent{Name: e.Label(), Outlived: e.Outlived, Alive: e.Live() && n.gossips(e.ID), JustGone: justChanged}
			away.Succeeded, applicants = n.takeSuccessor(e, applicants)
			r.Away = append(r.Away, away)
		}
	}
	return r
}

// takeSuccessor reports whether an applicant has a member's address or name, and returns the other applicants. A name need not
// be unique, so each applicant stands for one member.
func (n *Node) takeSuccessor(e roster.Entry, applicants []string) (found bool, rest []string) {
	i := slices.IndexFunc(applicants, func(addr string) bool {
		return addr == e.Addr || e.Name != "" && n.gossip.Load().NameOf(addr) == e.Name
	})
	if i < 0 {
		return false, applicants
	}
	return true, slices.Delete(applicants, i, i+1)
}

// mayStartAlone reports whether a member that has restarted can do without its seeds. A node whose roster has never had
// another member does not know what they lead to.
func (n *Node) mayStartAlone() bool {
	record, reach := n.roster.Record(), n.reach()
	return n.Accepted() && len(record.Entries)+len(record.Forgotten) > 1 && reach.Suffices()
}

// ready returns the reason why the node should get no traffic, or nil.
func (n *Node) ready() error { return n.judge().Reason }

// errNotServing has the code that makes the SDKs try another node. The reason names members and addresses, so it is left out.
var errNotServing = messages.ErrClosing.With(`this node does not serve now: try another. "rollcall ready" tells its operator why`)

// answers returns an error while the node answers no clients. It takes no lock.
func (n *Node) answers() error {
	if !n.status.current.Load().Answers() {
		return errNotServing
	}
	return nil
}

// obstacle returns the reason why the node answers no clients, or nil.
func (n *Node) obstacle() error {
	if s := n.judge(); !s.Answers() {
		return s.Reason
	}
	return nil
}

// Joined reports whether the node stands alone or works with its cluster. Until then that may still refuse its settings.
func (n *Node) Joined() bool {
	return n.cluster == nil || n.cluster.admission.Waiting() == nil && n.identity.Obstacle() == nil
}

// SetExpect changes serving.Reach.Expect. It has no effect on a standalone node.
func (n *Node) SetExpect(members int) {
	if n.cluster != nil {
		n.status.expect.Store(int64(members))
	}
}

// awaitStart gives a node that needs no other member the moment in which it begins to answer, so that it does not refuse
// the first request after its start.
func (n *Node) awaitStart(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for n.judge().State == serving.Fetching && pause.For(ctx, time.Millisecond) == nil {
	}
}

// followStatus keeps the status up to date until ctx is done. While the node does not answer, it lets the clients go, and
// logs each state once.
func (n *Node) followStatus(ctx context.Context) {
	defer n.panics.All("the node's status")
	began := time.Now()
	var answeredAt time.Time // when the node last answered
	logged := serving.Serving
	for {
		s, wait := n.judge(), judgeEvery
		starting := answeredAt.IsZero() && time.Since(began) < startTime
		switch {
		case s.Answers():
			if logged != serving.Serving {
				n.log.Info("this node serves clients")
			}
			answeredAt, logged = time.Now(), serving.Serving
		case starting, time.Since(answeredAt) < s.Patience():
			wait = judgeSoon
		default:
			if s.State != logged {
				n.log.Warn("this node serves no clients", "reason", s.Reason)
			}
			logged = s.State
			n.native.Dismiss()
		}
		if !wheel.Await(ctx, wait) {
			return
		}
	}
}
