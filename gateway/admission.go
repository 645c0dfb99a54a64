package gateway

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"rollcall/cluster/topology"
	"rollcall/panics"
)

// admission decides which of the members that gossip knows take part. The gossip key is
// enough to appear as a member, so shards are given only to members whose data port was
// reached once, with the certificate that it asks for. A node that joins waits a moment
// for all members, so that it does not take itself for alone, and for as long as it takes
// while there is one whose release is too old for it.
type admission struct {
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

func newAdmission(p *panics.Log, log *slog.Logger, self string, now func() time.Time) *admission {
	return &admission{panics: p, log: log, self: self, now: now, kick: make(chan struct{}, 1)}
}

// peersView is what admission asks of the other parts of the node, and tells them.
type peersView struct {
	connect    func([]topology.Member) // to all that gossip knows
	reached    func(id string) bool    // the member was connected to
	clockKnown func(id string) bool    // the member has told its time
	clockRight func() bool             // this node's clock agrees with the others'
	admit      func([]topology.Member) // they take part
}

func (a *admission) start(c peersView) {
	ctx, stop := context.WithCancel(context.Background())
	a.stop = stop
	a.wg.Go(func() { a.run(ctx, c) })
}

func (a *admission) close() {
	a.once.Do(func() {
		if a.stop != nil {
			a.stop()
		}
		a.wg.Wait()
	})
}

// changed takes the members that gossip knows.
func (a *admission) changed(list []topology.Member) {
	a.mu.Lock()
	a.list, a.older = a.understood(list)
	if a.since.IsZero() {
		a.since = a.now()
	}
	a.mu.Unlock()
	a.wake()
}

// wake has the list looked at again: a member was reached, say.
func (a *admission) wake() {
	select {
	case a.kick <- struct{}{}:
	default: // it is awake
	}
}

// run is the one goroutine that changes the members of the others.
func (a *admission) run(ctx context.Context, c peersView) {
	defer a.panics.All("the list of members")
	var known []topology.Member
	tick := time.NewTicker(meetTime / 10)
	defer tick.Stop()
	for {
		select {
		case <-a.kick:
		case <-tick.C:
			a.warn(c.reached)
			if a.ready() == nil {
				continue
			}
		case <-ctx.Done():
			return
		}
		a.mu.Lock()
		list := a.list
		a.mu.Unlock()
		if len(list) == 0 {
			continue
		}
		if !slices.Equal(list, known) {
			c.connect(list)
			known = list
		}
		if admitted, ok := a.admit(list, &c); ok {
			c.admit(admitted)
		}
	}
}

// admit picks those that take part; false while a node that joins should wait.
func (a *admission) admit(list []topology.Member, c *peersView) ([]topology.Member, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	admitted := slices.DeleteFunc(slices.Clone(list), func(m topology.Member) bool {
		return m.ID != a.self && !c.reached(m.ID)
	})
	if !a.admitted && (a.older.ID != "" || a.mustWait(len(list), admitted, c) || !c.clockRight()) {
		return nil, false
	}
	a.admitted = true
	return admitted, true
}

// mustWait reports whether a node that joins should wait for more of the others.
func (a *admission) mustWait(all int, admitted []topology.Member, c *peersView) bool {
	timed := 1 // this one
	for _, m := range admitted {
		if m.ID != a.self && c.clockKnown(m.ID) {
			timed++
		}
	}
	return len(admitted) < all && len(admitted) == 1 || timed < all && a.now().Sub(a.since) < meetTime
}

// warn names each member that has not been reached within reachTime, once.
func (a *admission) warn(reached func(string) bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	before := a.unreached
	a.unreached = map[string]time.Time{}
	for _, m := range a.list {
		if m.ID == a.self || reached(m.ID) {
			continue
		}
		due, known := before[m.Name()]
		if !known {
			due = a.now().Add(reachTime)
		} else if !due.IsZero() && !a.now().Before(due) {
			due = time.Time{}
			a.log.Warn("a member takes no part before its data port is reached", "id", m.ID, "addr", m.Addr)
		}
		a.unreached[m.Name()] = due
	}
}

// ready says whether the node knows with whom it works.
func (a *admission) ready() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.admitted:
		return nil
	case a.older.ID != "":
		return notUnderstood(a.older)
	case a.since.IsZero() || a.now().Sub(a.since) < meetTime:
		return errMeeting
	}
	return errUnmet
}
