package replication

import (
	"errors"
	"slices"
	"sync"
	"time"

	"rollcall/cluster/topology"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/replication/protocol"
)

// pendingWork is what is to be done after an input, outside the lock.
type pendingWork struct {
	outputs  []protocol.Output
	finished []finished
}

// collect collects what the machine wants done; called with mu held.
func (c *Replicator) collect(now time.Time) (t pendingWork) {
	t.outputs = c.machine.Take()
	for _, o := range t.outputs {
		switch o := o.(type) {
		case protocol.Done:
			if e, ok := c.finish(&o, now); ok {
				t.finished = append(t.finished, e)
			}
		case protocol.Send:
			if d, ok := o.Message.(protocol.Delta); ok {
				d.Data.(*commit).sent++
			}
		case protocol.Complete:
			c.feedSync.complete(c.cfg.Disk, o)
		}
	}
	c.rearm()
	return t
}

// carryOut does what the machine wants done. No lock may be held.
func (c *Replicator) carryOut(t pendingWork) {
	c.replicate(t.outputs)
	var group []mergeJob
	for _, o := range t.outputs {
		group = c.do(o, group)
	}
	c.mergeAll(group)
	for i := range t.finished {
		t.finished[i].callBack(c)
	}
}

// do is the boundary at which a panic over one of the outputs ends: the others are of
// other users.
func (c *Replicator) do(o protocol.Output, group []mergeJob) (grown []mergeJob) {
	grown = group
	defer c.panics.One("what is to be done for one user")
	switch o := o.(type) {
	case protocol.Send:
		c.send(&o)
	case protocol.Merge:
		return c.merge(group, &o)
	case protocol.ServeFetch:
		c.serveFetch(o)
	case protocol.ServePull:
		c.servePull(o)
	case protocol.Drop:
		c.drop(o)
	}
	return group
}

// replicate gives this node's commits to the disk and queues them for the others,
// each shard's in one order.
func (c *Replicator) replicate(outputs []protocol.Output) {
	for _, cm := range c.writeAndQueue(outputs) {
		cm.onHandedOver()
	}
}

// writeAndQueue gives them over, and returns those that the disk has been given.
func (c *Replicator) writeAndQueue(outputs []protocol.Output) (written []*commit) {
	var held *sync.Mutex
	defer func() {
		if held != nil {
			held.Unlock()
		}
	}()
	hold := func(shard uint16) {
		if order := c.orderOf(shard); order != held {
			if held != nil {
				held.Unlock()
			}
			held = order
			held.Lock()
		}
	}
	for _, o := range outputs {
		if w, ok := o.(protocol.Write); ok {
			cm := w.Data.(*commit)
			hold(cm.shard)
			cm.store()
			written = append(written, cm)
		}
	}
	for _, o := range outputs {
		if s, ok := o.(protocol.Send); ok {
			if d, ok := s.Message.(protocol.Delta); ok {
				hold(d.Shard)
				c.sendDelta(s.To, &d)
			}
		}
	}
	return written
}

func (c *Replicator) sendDelta(to protocol.Member, d *protocol.Delta) {
	cm := d.Data.(*commit)
	pieces, err := cm.delta(d.ID)
	if err != nil {
		c.cfg.Log.Error("a change could not be encoded for other nodes", "user", cm.User, "err", err)
		pieces = []piece{{id: d.ID}} // counts as refused
	}
	c.sender.delta(nodeID(to), pieces, c.isSpare(nodeID(to), d.Shard))
}

// isSpare reports whether a shard's commits end without a member as long as the members before it in the set
// answer. A node that stands in for the owner has no spare member: one of the set has failed already.
func (c *Replicator) isSpare(id string, shard uint16) bool {
	needed := max(c.cfg.Ack, c.cfg.Min)
	set := c.view.Load().table.ReplicaSet(shard)
	return c.cfg.Ack != 0 && needed < len(set) && set[0].ID == c.cfg.Self.ID && set[len(set)-1].ID == id
}

// nodeID is the id of a member.
func nodeID(m protocol.Member) string { return topology.NodeOf(string(m)) }

// mergeJob is one thing that is to be merged into the store. It has either a
// commit or a page.
type mergeJob struct {
	id      uint64
	from    protocol.Member
	shard   uint16
	commit  *persistence.Commit
	fetched bool // asked for by this node for one user
}

func (c *Replicator) merge(group []mergeJob, o *protocol.Merge) []mergeJob {
	switch data := o.Data.(type) {
	case *persistence.Commit:
		return append(group, mergeJob{id: o.ID, from: o.From, shard: o.Shard, commit: data})
	case *fetchedUser:
		if !data.found {
			c.step(func(m *protocol.Machine, now time.Time) { m.Wrote(now, o.ID, true) })
			return group
		}
		return append(group, mergeJob{o.ID, o.From, o.Shard, &data.commit, true})
	case *page:
		c.mergePage(o, data, nil)
	}
	return group
}

// mergeAll merges what has come in one message in one go, so that the disk is asked
// once. Users of whom much is stored go alone: nobody else is answered as late as
// they. Writes of one shard stay in order.
func (c *Replicator) mergeAll(group []mergeJob) {
	var small []mergeJob
	for i := range group {
		if !c.cfg.Disk.Large(group[i].commit.User) {
			small = append(small, group[i])
			continue
		}
		if slices.ContainsFunc(small, func(a mergeJob) bool { return a.shard == group[i].shard }) {
			c.mergeGroup(small)
			small = nil
		}
		c.mergeGroup(group[i : i+1])
	}
	c.mergeGroup(small)
}

func (c *Replicator) mergeGroup(group []mergeJob) {
	if len(group) == 0 {
		return
	}
	cs := make([]persistence.Commit, len(group))
	for i := range group {
		cs[i] = *group[i].commit
	}
	c.cfg.Disk.Merge(cs, nil, func(changed []bool, err error) { c.onMerged(group, cs, changed, err) })
}

func (c *Replicator) onMerged(group []mergeJob, cs []persistence.Commit, changed []bool, err error) {
	var refused persistence.Refused
	if errors.As(err, &refused) { // the others are stored
		err = nil
	}
	for i := range cs {
		if err == nil && refused[i] == nil {
			c.cfg.History.Append(cs[i].History)
		}
	}
	var merged func(persistence.Commit)
	c.step(func(m *protocol.Machine, now time.Time) {
		merged = c.onRemoteChange
		for i := range group {
			stored := err == nil && refused[i] == nil
			c.diskFull.noteError(group[i].shard, err, now)
			if f := cs[i].Feed; stored && f != nil && f.Seq == 0 {
				c.diskFull.compareSoon(group[i].shard, now)
			}
			if !stored && group[i].fetched {
				c.readRepairs.keep(cs[i])
			}
			m.Wrote(now, group[i].id, stored)
			if stored && c.feedGaps.setAside(c.cfg.Disk, &group[i], now) {
				m.Compare(now, group[i].from, group[i].shard)
			}
		}
	})
	for i, why := range refused {
		c.warnRefused(group[i].from, cs[i].User, why)
	}
	if merged == nil || err != nil {
		return
	}
	for i := range cs { // also what was fetched: it may have been for a list of a user who is active
		if changed[i] && refused[i] == nil {
			c.callBack(func() { merged(cs[i]) })
		}
	}
}

// warnRefused tells of a user whom the disk here cannot take.
func (c *Replicator) warnRefused(from protocol.Member, u presence.UserID, why error) {
	c.warnings.Warn(nodeID(from), "a user whom this node has sent cannot be stored here", "user", u, "err", why)
}
