package replication

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/replication/protocol"
)

// States of the local write of a commit.
const (
	calling  int32 = iota // Disk.Commit has not returned
	answered              // it has called done before it returned
	returned              // it has returned, done comes or has come from elsewhere
)

// errBacklogged is for a user of whom so much is stored that it would take too long.
var errBacklogged = messages.ErrOverloaded.With("this was not done: too much waits for the disk, try again shortly")

// commit is one Commit under way.
type commit struct {
	persistence.Commit
	replicator *Replicator
	id         uint64
	shard      uint16
	startedAt  time.Time
	done       func(int, error)

	// Guarded by the order of the shard.
	encoded   []piece
	encodedID uint64

	write    atomic.Int32
	earlyErr error // of a write that was answered at once

	// Guarded by Replicator.mu.
	diskAnswered   bool
	refusal        error             // of the local write
	sent           int               // deltas
	refused        int               // of them
	parts          []uint64          // ids of pieces that go before the last
	refusedBy      []protocol.Member // who has refused one of these
	reportedFailed bool              // the caller was told so
}

// piece is a delta, or a part of one that is too large for a message.
type piece struct {
	id uint64
	b  []byte
}

// Commit stores a change on the nodes that hold the user. done is called
// once, by any goroutine, with the number of nodes that have it on their disks.
// It must not block. After messages.ErrUnconfirmed the change may be stored or
// not; it may be committed again. announced says that cm.State is a visible
// change: it is numbered and enters the feed. The contents of cm must not be changed
// any more.
func (c *Replicator) Commit(cm persistence.Commit, announced bool, done func(copies int, err error)) {
	if cm.Version != 0 && c.cfg.Disk.Backlogged(cm.User) { // before anybody has it
		c.metrics.commit(errBacklogged, 0)
		done(0, errBacklogged)
		return
	}
	u := &commit{Commit: cm, replicator: c, shard: cm.User.Shard(), done: done}
	c.mu.Lock()
	if c.closing {
		c.mu.Unlock()
		done(0, messages.ErrClosing)
		return
	}
	now := c.cfg.Now()
	c.lastID++
	u.id, u.startedAt = c.lastID, now
	if announced {
		u.Feed = &persistence.FeedEntry{At: now, User: cm.User, State: cm.State, Version: cm.Version}
	}
	c.commits[u.id] = u
	c.machine.Commit(now, u.id, u.shard, nameUser(cm.User), u)
	todo := c.collect(now)
	c.mu.Unlock()
	c.carryOut(todo)
}

// nameUser is how the machine calls a user.
func nameUser(u presence.UserID) protocol.User {
	return protocol.User(string(u.Tenant[:]) + u.MRI)
}

func userOf(name protocol.User) (u presence.UserID) {
	u.MRI = string(name[copy(u.Tenant[:], name):])
	return u
}

// orderOf is the lock under which a shard's commits go out.
func (c *Replicator) orderOf(shard uint16) *sync.Mutex { return &c.order[shard%orders] }

// store gives the commit to the disk, which numbers its entry in the feed;
// called with the order of the shard held. written must be called behind it,
// without.
func (cm *commit) store() {
	given := false
	defer func() {
		if !given && cm.write.Load() == calling {
			cm.stored(messages.ErrInternal)
		}
	}()
	defer cm.replicator.panics.One("a change for the disk")
	cm.replicator.cfg.Disk.Commit(cm.Commit, cm.stored)
	given = true
}

// stored takes the disk's answer. One that comes before Disk.Commit returns
// waits for written: locks are held.
func (cm *commit) stored(err error) {
	cm.earlyErr = err
	if !cm.write.CompareAndSwap(calling, answered) {
		cm.onWritten(err)
	}
}

func (cm *commit) onHandedOver() {
	if !cm.write.CompareAndSwap(calling, returned) {
		cm.onWritten(cm.earlyErr)
	}
}

// onWritten takes what has become of the write here. A caller that was told the outcome is unknown
// has read the user without it, and hears of it as of another node's change.
func (cm *commit) onWritten(err error) {
	c := cm.replicator
	if err == nil {
		c.cfg.History.Append(cm.History)
	}
	var merged func(persistence.Commit)
	c.step(func(m *protocol.Machine, now time.Time) {
		if err == nil && cm.reportedFailed {
			merged = c.onRemoteChange
		}
		cm.refusal, cm.diskAnswered = err, true
		c.unwritten.remove(cm)
		c.diskFull.noteError(cm.shard, err, now)
		m.Wrote(now, cm.id, err == nil)
	})
	if merged != nil {
		c.callBack(func() { merged(cm.Commit) })
	}
}

// delta is the commit as it goes to every other holder, after store where this
// node is one: an entry that has no number is numbered by who gets it. Called
// with the order of the shard held.
func (cm *commit) delta(id uint64) (encoded []piece, err error) {
	if cm.encoded != nil && cm.encodedID == id {
		return cm.encoded, nil
	}
	defer func() {
		if p := recover(); p != nil { // of the encoder: it costs this commit alone
			encoded, err = nil, fmt.Errorf("panic: %v", p)
		}
	}()
	all := inPieces(fromCommit(&cm.Commit))
	encoded = make([]piece, len(all))
	ids := cm.replicator.newPartIDs(cm, len(all)-1)
	for i, part := range all {
		encoded[i].id = id
		if i < len(ids) {
			encoded[i].id = ids[i]
		}
		d := messages.Delta{Id: encoded[i].id, Copy: part}
		if encoded[i].b, err = d.MarshalVT(); err != nil {
			return nil, err
		}
	}
	cm.encoded, cm.encodedID = encoded, id
	return encoded, nil
}

// newPartIDs gives ids to the parts of a commit that go before its last one.
func (c *Replicator) newPartIDs(cm *commit, n int) (ids []uint64) {
	if n == 0 {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for range n {
		c.lastID++
		ids = append(ids, c.lastID)
		if c.commits[cm.id] == cm {
			c.byPart[c.lastID] = cm
		}
	}
	cm.parts, cm.refusedBy = append(cm.parts, ids...), nil
	return ids
}

// result is what the caller gets; called with Replicator.mu held.
func (cm *commit) result(d *protocol.Done) error {
	switch {
	case d.Err == nil:
		return nil
	case errors.Is(d.Err, protocol.ErrTooFew):
		return messages.ErrTooFew
	case errors.Is(d.Err, protocol.ErrBusy):
		return messages.ErrOverloaded
	case cm.refusal != nil && cm.refused >= cm.sent: // nobody has it
		return cm.refusal
	}
	return messages.ErrUnconfirmed
}

// finished is a commit or a read repair whose callback is due.
type finished struct {
	commit  *commit
	copies  int
	err     error
	loaders []loader
	repairResult
}

func (e *finished) callBack(c *Replicator) {
	if e.commit != nil {
		c.callBack(func() { e.commit.done(e.copies, e.err) })
	}
	for _, then := range e.loaders {
		c.callBack(func() { then(e.repairResult, nil) })
	}
}

// callBack tells one caller: later callers are told whatever it does.
func (c *Replicator) callBack(tell func()) {
	defer c.panics.One("an answer")
	tell()
}

// finish takes a commit or a read repair out of the tables; called with mu held.
func (c *Replicator) finish(d *protocol.Done, now time.Time) (finished, bool) {
	cm, ok := c.commits[d.ID]
	if !ok {
		e := c.readRepairs.end(d, now)
		c.metrics.readRepair(d.Provisional)
		return e, len(e.loaders) > 0
	}
	delete(c.commits, d.ID)
	for _, id := range cm.parts {
		delete(c.byPart, id)
	}
	if c.closing && len(c.commits) == 0 {
		close(c.idle)
	}
	err := cm.result(d)
	cm.reportedFailed = err != nil
	if err == nil && !cm.diskAnswered {
		c.unwritten[cm.User] = append(c.unwritten[cm.User], cm)
	}
	c.metrics.commit(err, now.Sub(cm.startedAt))
	return finished{commit: cm, copies: d.Copies, err: err}, true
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

// unwritten are the commits that have succeeded by the disks of other nodes and still wait for the one here, whose
// queue bounds them. A read without them would go back behind an answer: the next change of a list would undo the last.
type unwritten map[presence.UserID][]*commit

func (w unwritten) remove(cm *commit) {
	if left := slices.DeleteFunc(w[cm.User], func(x *commit) bool { return x == cm }); len(left) > 0 {
		w[cm.User] = left
	} else {
		delete(w, cm.User)
	}
}

// including gives a loader the user's unwritten commits with what other nodes have.
func (w unwritten) including(u presence.UserID, then loader) loader {
	if len(w[u]) == 0 {
		return then
	}
	commits := slices.Clone(w[u])
	return func(r repairResult, err error) {
		r.found = slices.Clip(r.found) // other loaders share it
		for _, cm := range commits {
			r.found = append(r.found, cm.Commit)
		}
		then(r, err)
	}
}
