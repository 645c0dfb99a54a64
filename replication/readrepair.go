package replication

import (
	"errors"
	"time"

	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/replication/protocol"
)

const (
	// readRepairTTL is how long a user's read repair counts for further loads of it.
	readRepairTTL = time.Second
	// maxWaiting bounds the loads that wait for one read repair.
	maxWaiting = 1024
)

// readRepair is the asking of others for one user, under way or just over.
type readRepair struct {
	user         presence.UserID
	id           uint64
	askSuspected bool // also on members that are suspected
	waiting      []loader
	found        []persistence.Commit // what others have and the disk here has not taken
	endedAt      time.Time            // zero while it is under way
}

// loader goes on when a read repair is over.
type loader func(repairResult, error)

// repairResult is what a read repair has brought beyond what the disk here has taken.
type repairResult struct {
	found      []persistence.Commit
	noAnswer   bool // nobody has said what it has, and it can be insisted on
	incomplete bool // what all have acknowledged may be missing here
}

// maxFound bounds what is kept of one user: a copy from each that was asked.
const maxFound = 16

// readRepairs are guarded by Replicator.mu.
type readRepairs struct {
	byUser map[presence.UserID]*readRepair
	byID   map[uint64]*readRepair // under way
	ended  []*readRepair          // over, oldest first
}

func (g *readRepairs) init() {
	g.byUser, g.byID = map[presence.UserID]*readRepair{}, map[uint64]*readRepair{}
}

// invalidate makes the next load of every user ask again: the members to ask have
// changed. Running repairs still answer their callers.
func (g *readRepairs) invalidate() {
	clear(g.byUser)
	g.ended = nil
}

// keep remembers a copy that the disk has not taken until its read repair is over.
func (g *readRepairs) keep(c persistence.Commit) {
	for _, one := range g.byID {
		if one.user == c.User && len(one.found) < maxFound {
			one.found = append(one.found, c)
		}
	}
}

// end takes one that is over.
func (g *readRepairs) end(d *protocol.Done, now time.Time) (e finished) {
	one, ok := g.byID[d.ID]
	if !ok {
		return e
	}
	delete(g.byID, d.ID)
	e.loaders, e.repairResult = one.waiting, repairResult{one.found, d.NoAnswer && !one.askSuspected, d.Incomplete}
	one.waiting, one.endedAt = nil, now
	switch {
	case g.byUser[one.user] != one:
	case d.Provisional: // the next load asks again
		delete(g.byUser, one.user)
	default:
		g.ended = append(g.ended, one)
	}
	return e
}

// expire forgets those that are over for too long.
func (g *readRepairs) expire(now time.Time) {
	n := 0
	for n < len(g.ended) && now.Sub(g.ended[n].endedAt) >= readRepairTTL {
		if one := g.ended[n]; g.byUser[one.user] == one {
			delete(g.byUser, one.user)
		}
		g.ended[n] = nil
		n++
	}
	g.ended = g.ended[n:]
}

// clear ends all and returns who waits.
func (g *readRepairs) clear() (waiting []loader) {
	for _, one := range g.byID {
		waiting = append(waiting, one.waiting...)
	}
	g.init()
	g.ended = nil
	return waiting
}

// readRepair calls then once this node has what the others know of a user, or
// could be made to say in time.
func (c *Replicator) readRepair(u presence.UserID, askSuspected bool, then loader) {
	shard := u.Shard()
	c.mu.Lock()
	then = c.unwritten.including(u, then)
	switch {
	case c.closing:
		c.mu.Unlock()
		then(repairResult{}, messages.ErrClosing)
		return
	case c.machine.InSync(shard):
		c.mu.Unlock()
		then(repairResult{}, nil)
		return
	}
	now := c.cfg.Now()
	g := &c.readRepairs
	g.expire(now)
	one, ok := g.byUser[u]
	switch {
	case ok && !one.endedAt.IsZero():
		found := one.found
		c.mu.Unlock()
		then(repairResult{found: found}, nil)
		return
	case ok && one.askSuspected != askSuspected: // begins one of its own
	case ok && len(one.waiting) >= maxWaiting:
		c.mu.Unlock()
		then(repairResult{}, messages.ErrOverloaded)
		return
	case ok:
		one.waiting = append(one.waiting, then)
		c.mu.Unlock()
		return
	}
	c.lastID++
	one = &readRepair{user: u, id: c.lastID, askSuspected: askSuspected, waiting: []loader{then}}
	g.byUser[u], g.byID[one.id] = one, one
	c.machine.ReadRepair(now, one.id, shard, nameUser(u), askSuspected)
	todo := c.collect(now)
	c.mu.Unlock()
	c.carryOut(todo)
}

// Load reads a user, after asking the other holders where this node may have
// missed something. done is as with persistence.Store.Load.
func (c *Replicator) Load(u presence.UserID, done func(persistence.Loaded, error)) {
	c.load(u, false, done)
}

func (c *Replicator) load(u presence.UserID, askSuspected bool, done func(persistence.Loaded, error)) {
	c.readRepair(u, askSuspected, func(others repairResult, err error) {
		if err != nil {
			done(persistence.Loaded{}, err)
			return
		}
		c.cfg.Disk.Load(u, func(l persistence.Loaded, err error) {
			if errors.Is(err, persistence.ErrQuarantined) { // the shard is not in sync any more
				c.load(u, askSuspected, done)
				return
			}
			if err == nil {
				err = c.joinAll(&l, others.found)
			}
			l.Incomplete = others.incomplete
			if err == nil && !l.Found && others.noAnswer {
				c.load(u, true, done)
				return
			}
			done(l, err)
		})
	})
}

// LoadWatch reads the list of one endpoint of u as Load does.
func (c *Replicator) LoadWatch(u presence.UserID, endpoint string, done func(presence.Element, bool, error)) {
	c.loadWatch(u, endpoint, false, done)
}

func (c *Replicator) loadWatch(u presence.UserID, endpoint string, askSuspected bool, done func(presence.Element, bool, error)) {
	c.readRepair(u, askSuspected, func(others repairResult, err error) {
		if err != nil {
			done(presence.Element{}, false, err)
			return
		}
		c.cfg.Disk.LoadWatch(u, endpoint, func(e presence.Element, ok bool, err error) {
			if errors.Is(err, persistence.ErrQuarantined) {
				c.loadWatch(u, endpoint, askSuspected, done)
				return
			}
			for i := range others.found {
				for _, other := range others.found[i].Elements {
					if other.Key == presence.WatchKey(endpoint) && (!ok || other.Stamp.Compare(e.Stamp) > 0) {
						e, ok = other, true
					}
				}
			}
			if err == nil && !ok && others.noAnswer {
				c.loadWatch(u, endpoint, true, done)
				return
			}
			done(e, ok && err == nil, err)
		})
	})
}

// joinAll is join for all that was found; the caller is told of a panic.
func (c *Replicator) joinAll(l *persistence.Loaded, found []persistence.Commit) (err error) {
	err = messages.ErrInternal
	defer c.panics.One("what other nodes have of a user")
	for i := range found {
		join(l, &found[i])
	}
	return nil
}

// join merges what the disk has not taken into what it has.
func join(l *persistence.Loaded, c *persistence.Commit) {
	for _, e := range c.Elements {
		if kind, _ := e.Key.Split(); kind != presence.KindWatch {
			l.Record.Merge(e)
		}
	}
	if c.Version > l.Version {
		l.State, l.Version, l.Wake, l.Found = c.State, c.Version, c.Wake, true
	}
}

// Subscriptions reads the lists of u whose changes are told by calls as Load does.
func (c *Replicator) Subscriptions(u presence.UserID, done func([]presence.Element, error)) {
	c.subscriptions(u, false, done)
}

func (c *Replicator) subscriptions(u presence.UserID, askSuspected bool, done func([]presence.Element, error)) {
	c.readRepair(u, askSuspected, func(others repairResult, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		c.cfg.Disk.Subscriptions(u, func(all []presence.Element, err error) {
			var r presence.Record
			for _, e := range all {
				r.Merge(e)
			}
			for i := range others.found {
				for _, e := range others.found[i].Elements {
					if _, ok := e.Key.SubscriptionID(); ok {
						r.Merge(e)
					}
				}
			}
			switch all = r.Elements(); {
			case errors.Is(err, persistence.ErrQuarantined):
				c.subscriptions(u, askSuspected, done)
			case err == nil && len(all) == 0 && others.noAnswer:
				c.subscriptions(u, true, done)
			default:
				done(all, err)
			}
		})
	})
}
