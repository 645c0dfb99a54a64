package roster

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/logging"
	"rollcall/internal/wheel"
)

// This file decides which of the members that gossip reports may take part in the cluster.
//
// It owns the list of admitted members and passes it on from one goroutine, so lists arrive in order. It never opens a
// connection and never assigns a shard.

// Gate decides which members take part in the cluster. The gossip key alone is enough to appear as a member, so a
// member is admitted only after its data port was reached once, which requires a valid certificate.
//
// A joining node waits briefly for all members, so that it does not act as if it were alone.
//
// Gossip keeps a member whose links are closed in one direction only, and one that has failed repeatedly, although no request
// to them is answered. The Gate leaves such a mute member out, so that the other parts see an ordinary partition.
type Gate struct {
	panics *logging.Panics

	log  *slog.Logger
	self string
	now  func() time.Time
	kick chan struct{}
	stop context.CancelFunc
	wg   sync.WaitGroup
	once sync.Once

	mu       sync.Mutex
	list     []topology.Member // the members that gossip reports
	since    time.Time         // when gossip first reported members
	admitted bool              // this node has joined: admit has succeeded at least once

	unreached map[string]time.Time // by member name, when to warn that it is unreachable; zero after the warning
}

// gateMeetTime is how long a joining node waits for all members before it proceeds with the members that it has reached.
const gateMeetTime = 3 * time.Second

// muteTime is how long a member takes part without answering. It is longer than TCP needs for several lost packets.
const muteTime = 5 * time.Second

// reachTime is how long the first connection to a member may take before a warning is logged.
const reachTime = 10 * time.Second

var (
	errMeeting = errors.New("the node is still connecting to the other members of its cluster")
	errUnmet   = errors.New("no other member of the cluster was reached on its data port: see the log for the reason")
)

// NewGate returns a Gate for the member with the id self.
func NewGate(p *logging.Panics, log *slog.Logger, self string, now func() time.Time) *Gate {
	return &Gate{panics: p, log: log, self: self, now: now, kick: make(chan struct{}, 1)}
}

// GateHooks connect a Gate to the other parts of the node.
type GateHooks struct {
	// Screen returns the nodes to connect to, and the members among them. It returns no members while this node must wait.
	Screen func([]topology.Member) (connect, members []topology.Member)

	Connect    func([]topology.Member)       // opens connections to the members that gossip reports
	Reached    func(id string) bool          // reports whether a connection to the member has ever succeeded
	Unanswered func(id string) time.Duration // returns for how long the member has not answered on its data port
	ClockKnown func(id string) bool          // reports whether the member has sent its time
	ClockRight func() bool                   // reports whether this node's clock agrees with the others
	Admit      func([]topology.Member)       // receives the members that take part
}

// Start begins to admit members.
func (g *Gate) Start(c GateHooks) {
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

// Changed replaces the list of members that gossip reports.
func (g *Gate) Changed(list []topology.Member) {
	g.mu.Lock()
	g.list = list
	if g.since.IsZero() {
		g.since = g.now()
	}
	g.mu.Unlock()
	g.Wake()
}

// Wake makes the Gate evaluate the members again, for example after one of them was reached.
func (g *Gate) Wake() {
	select {
	case g.kick <- struct{}{}:
	default: // an evaluation is already pending
	}
}

// run evaluates the members until ctx is done. It is the only goroutine that calls Connect and Admit.
func (g *Gate) run(ctx context.Context, c GateHooks) {
	defer g.panics.All("the list of members")
	var known []topology.Member
	var mute []string
	tick := wheel.Tick(wheel.Beat)
	for {
		select {
		case <-g.kick:
		case <-tick:
			tick = wheel.Tick(wheel.Beat)
			g.warn(known, c.Reached)
			before := mute
			mute = muteAmong(known, &c)
			if g.Waiting() == nil && slices.Equal(mute, before) {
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
		connect, members := c.Screen(list)
		if !slices.Equal(connect, known) {
			c.Connect(connect)
			known = connect
		}
		if len(members) == 0 {
			continue
		}
		if admitted, ok := g.admit(members, &c); ok {
			c.Admit(slices.DeleteFunc(admitted, func(m topology.Member) bool { return slices.Contains(mute, m.Name()) }))
		}
	}
}

// muteAmong returns the names of the members that have not answered for muteTime.
func muteAmong(connected []topology.Member, c *GateHooks) (names []string) {
	for _, m := range connected {
		if c.Unanswered(m.ID) >= muteTime {
			names = append(names, m.Name())
		}
	}
	return names
}

// admit returns the members that take part. The second result is false while a joining node should keep waiting.
func (g *Gate) admit(list []topology.Member, c *GateHooks) ([]topology.Member, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	admitted := slices.DeleteFunc(slices.Clone(list), func(m topology.Member) bool {
		return m.ID != g.self && !c.Reached(m.ID)
	})
	if !g.admitted && (g.mustWait(len(list), admitted, c) || !c.ClockRight()) {
		return nil, false
	}
	g.admitted = true
	return admitted, true
}

// mustWait reports whether a joining node should wait, because it has reached no other member yet or still lacks the
// time of some.
func (g *Gate) mustWait(all int, admitted []topology.Member, c *GateHooks) bool {
	timed := 1 // members whose time is known, starting with this node
	for _, m := range admitted {
		if m.ID != g.self && c.ClockKnown(m.ID) {
			timed++
		}
	}
	return len(admitted) < all && len(admitted) == 1 || timed < all && g.now().Sub(g.since) < gateMeetTime
}

// warn logs one warning for each member that has not been reached within reachTime.
func (g *Gate) warn(connected []topology.Member, reached func(string) bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	before := g.unreached
	g.unreached = map[string]time.Time{}
	for _, m := range connected {
		if m.ID == g.self || reached(m.ID) {
			continue
		}
		due, known := before[m.Name()]
		if !known {
			due = g.now().Add(reachTime)
		} else if !due.IsZero() && !g.now().Before(due) {
			due = time.Time{}
			g.log.Warn("a member is not admitted, because its data port cannot be reached", "id", m.ID, "addr", m.Addr)
		}
		g.unreached[m.Name()] = due
	}
}

// Waiting returns nil once the node takes part in the cluster, and otherwise the reason why it is waiting.
func (g *Gate) Waiting() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.admitted:
		return nil
	case g.since.IsZero() || g.now().Sub(g.since) < gateMeetTime:
		return errMeeting
	}
	return errUnmet
}
