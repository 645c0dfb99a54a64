// Package admission decides which of the members that gossip reports may take part in the cluster.
//
// It owns the list of admitted members and passes it on from one goroutine, so lists arrive in order. It never opens a
// connection and never assigns a shard.
package admission

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"rollcall/cluster/peers"
	"rollcall/cluster/topology"
	"rollcall/panics"
)

// Gate decides which of the members that gossip knows take part. The gossip key is
// enough to appear as a member, so shards are given only to members whose data port was
// reached once, with the certificate that it asks for. A node that joins waits a moment
// for all members, so that it does not take itself for alone, and for as long as it takes
// while there is one whose release is too old for it.
type Gate struct {
	panics *panics.Log

	log  *slog.Logger
	self string
	now  func() time.Time
	kick chan struct{}
	stop context.CancelFunc
	wg   sync.WaitGroup
	once sync.Once

	mu       sync.Mutex
	list     []topology.Member // all but those whose release is too old
	older    topology.Member   // one of these
	since    time.Time         // when the first list came
	admitted bool              // members were admitted: this node takes part
	warned   string            // name of the older member that was warned of last

	unreached map[string]time.Time // by a member's name, when to warn of it; zero: that was done
}

// meetTime is how long a node that joins waits for all members before it goes on
// with those that it has reached.
const meetTime = 3 * time.Second

// reachTime is how long the first connection to a member may take before it is worth a warning.
const reachTime = 10 * time.Second

var (
	errMeeting = errors.New("the node meets the other members of its cluster")
	errUnmet   = errors.New("no other member of the cluster was reached on its data port: see the log for the reason")
)

// New returns a Gate for the member with the id self.
func New(p *panics.Log, log *slog.Logger, self string, now func() time.Time) *Gate {
	return &Gate{panics: p, log: log, self: self, now: now, kick: make(chan struct{}, 1)}
}

// Hooks is what admission asks of the other parts of the node, and tells them.
type Hooks struct {
	Connect    func([]topology.Member) // to all that gossip knows
	Reached    func(id string) bool    // the member was connected to
	ClockKnown func(id string) bool    // the member has told its time
	ClockRight func() bool             // this node's clock agrees with the others'
	Admit      func([]topology.Member) // they take part
}

// Start begins to admit members.
func (g *Gate) Start(c Hooks) {
	ctx, stop := context.WithCancel(context.Background())
	g.stop = stop
	g.wg.Go(func() { g.run(ctx, c) })
}

// Close stops the Gate and waits for its goroutine.
func (g *Gate) Close() {
	g.once.Do(func() {
		if g.stop != nil {
			g.stop()
		}
		g.wg.Wait()
	})
}

// Changed takes the members that gossip knows.
func (g *Gate) Changed(list []topology.Member) {
	g.mu.Lock()
	g.list, g.older = g.understood(list)
	if g.since.IsZero() {
		g.since = g.now()
	}
	g.mu.Unlock()
	g.Wake()
}

// Wake has the list looked at again: a member was reached, say.
func (g *Gate) Wake() {
	select {
	case g.kick <- struct{}{}:
	default: // it is awake
	}
}

// run is the one goroutine that changes the members of the others.
func (g *Gate) run(ctx context.Context, c Hooks) {
	defer g.panics.All("the list of members")
	var known []topology.Member
	tick := time.NewTicker(meetTime / 10)
	defer tick.Stop()
	for {
		select {
		case <-g.kick:
		case <-tick.C:
			g.warn(c.Reached)
			if g.Ready() == nil {
				continue
			}
		case <-ctx.Done():
			return
		}
		g.mu.Lock()
		list := g.list
		g.mu.Unlock()
		if len(list) == 0 {
			continue
		}
		if !slices.Equal(list, known) {
			c.Connect(list)
			known = list
		}
		if admitted, ok := g.admit(list, &c); ok {
			c.Admit(admitted)
		}
	}
}

// admit picks those that take part; false while a node that joins should wait.
func (g *Gate) admit(list []topology.Member, c *Hooks) ([]topology.Member, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	admitted := slices.DeleteFunc(slices.Clone(list), func(m topology.Member) bool {
		return m.ID != g.self && !c.Reached(m.ID)
	})
	if !g.admitted && (g.older.ID != "" || g.mustWait(len(list), admitted, c) || !c.ClockRight()) {
		return nil, false
	}
	g.admitted = true
	return admitted, true
}

// mustWait reports whether a node that joins should wait for more of the others.
func (g *Gate) mustWait(all int, admitted []topology.Member, c *Hooks) bool {
	timed := 1 // this one
	for _, m := range admitted {
		if m.ID != g.self && c.ClockKnown(m.ID) {
			timed++
		}
	}
	return len(admitted) < all && len(admitted) == 1 || timed < all && g.now().Sub(g.since) < meetTime
}

// warn names each member that has not been reached within reachTime, once.
func (g *Gate) warn(reached func(string) bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	before := g.unreached
	g.unreached = map[string]time.Time{}
	for _, m := range g.list {
		if m.ID == g.self || reached(m.ID) {
			continue
		}
		due, known := before[m.Name()]
		if !known {
			due = g.now().Add(reachTime)
		} else if !due.IsZero() && !g.now().Before(due) {
			due = time.Time{}
			g.log.Warn("a member takes no part before its data port is reached", "id", m.ID, "addr", m.Addr)
		}
		g.unreached[m.Name()] = due
	}
}

// Ready says whether the node knows with whom it works.
func (g *Gate) Ready() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.admitted:
		return nil
	case g.older.ID != "":
		return notUnderstood(g.older)
	case g.since.IsZero() || g.now().Sub(g.since) < meetTime:
		return errMeeting
	}
	return errUnmet
}

// understood are those of the members whose protocol this node reads; alien is one
// of the others, if there are any. Called with mu held.
func (g *Gate) understood(all []topology.Member) (list []topology.Member, alien topology.Member) {
	for _, m := range all {
		if m.ID == g.self || m.Protocol >= peers.Oldest {
			list = append(list, m)
			continue
		}
		alien = m
	}
	if alien.ID != "" && g.warned != alien.Name() {
		g.warned = alien.Name()
		g.log.Error("a member of an older release and this node cannot work together", "id", alien.ID, "addr", alien.Addr, "reason", notUnderstood(alien))
	}
	return list, alien
}

// notUnderstood is why a node that joins keeps out of the way.
func notUnderstood(m topology.Member) error {
	return fmt.Errorf("member %s speaks version %d of the protocol between nodes, and this node %d and later: "+
		"run a release between the two on all nodes first, or stop all of the older one", m.ID, m.Protocol, peers.Oldest)
}
