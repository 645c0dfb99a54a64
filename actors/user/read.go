package user

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/actors/write"
	"rollcall/cluster"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/presence"
)

// This file reads many users at once. The actors of this node write their answers straight into the result, and each other
// node gets one message for its users. Whenever that does not work, the user is asked with a Read of its own, which waits
// for the store, follows a user who moves, and goes to a replica if the owner is silent.

const (
	// maxReads bounds the users in one Reads, so that the answer fits into a message.
	maxReads = 256
	// readsPatience is how long another node may take for a Reads, before its users are asked one by one.
	readsPatience = 500 * time.Millisecond
)

// batch is a read of many users for one viewer.
type batch struct {
	node     *cluster.Node
	read     *messages.Read
	viewer   presence.UserID
	deadline time.Time
	done     func(*batch) // called when the last item has ended, which may never be if an actor panics; must not block

	items     []batchItem
	snapshots []write.Snapshot // one for each item
	open      atomic.Int32     // the items that have not ended
}

// batchItem is one user of a batch. One goroutine at a time has it, and writes its snapshot and its error before it ends it.
type batchItem struct {
	batch    *batch
	snapshot *write.Snapshot
	err      error
	ended    atomic.Bool
}

func newBatch(n *cluster.Node, m *messages.Read, users []presence.UserID, deadline time.Time, done func(*batch)) *batch {
	b := &batch{
		node: n, read: m, viewer: viewerID(m.GetViewer()), deadline: deadline, done: done,
		items: make([]batchItem, len(users)), snapshots: make([]write.Snapshot, len(users)),
	}
	for i, u := range users {
		b.snapshots[i].User = u
		b.items[i].batch = b
		b.items[i].snapshot = &b.snapshots[i]
	}
	b.open.Store(int32(len(users)))
	if len(users) == 0 {
		done(b)
	}
	return b
}

// start sends each item to the node that serves its user. A concealed user stays PresenceUnknown.
func (b *batch) start(concealed func(presence.UserID) bool) {
	elsewhere := map[string][]*batchItem{}
	for i := range b.items {
		item := &b.items[i]
		u := item.snapshot.User
		if concealed(u) {
			item.end(nil)
			continue
		}
		shard := u.Shard()
		if to := b.node.Towards(shard); to != b.node.ID {
			elsewhere[to] = append(elsewhere[to], item)
		} else {
			b.node.TellHere(mailbox.User(u), shard, item)
		}
	}
	for to, all := range elsewhere {
		for items := range slices.Chunk(all, maxReads) {
			b.askNode(to, items)
		}
	}
}

func (b *batch) askNode(to string, items []*batchItem) {
	if m, known := b.node.Table().Member(to); !known || m.Protocol < topology.ReadsProtocol || len(items) == 1 {
		for _, item := range items {
			item.askAlone()
		}
		return
	}
	users := make([]presence.UserID, len(items))
	for i, item := range items {
		users[i] = item.snapshot.User
	}
	patience := min(readsPatience, time.Until(b.deadline)/2)
	b.node.AskNode(to, &messages.Reads{Read: b.read, Users: messages.FromUsers(users)}, patience, func(a any, _ error) {
		answer, _ := a.(*messages.Presences) // nil after an error
		found := answer.GetItems()
		for i, item := range items {
			if len(found) == len(items) && found[i].GetState() != nil {
				item.take(found[i])
			} else {
				item.askAlone()
			}
		}
	})
}

// results returns the snapshots. It returns an error too if no item has succeeded.
func (b *batch) results() ([]write.Snapshot, error) {
	snapshots, complete := b.snapshots, b.open.Load() == 0
	if !complete {
		// The open items may still be written to.
		snapshots = make([]write.Snapshot, len(b.items))
	}
	var firstErr error
	succeeded := false
	for i := range b.items {
		item := &b.items[i]
		if !item.ended.Load() {
			snapshots[i].User = item.snapshot.User
			firstErr = cmp.Or(firstErr, error(messages.ErrTimeout))
			continue
		}
		if !complete {
			snapshots[i] = *item.snapshot
		}
		if item.err == nil {
			succeeded = true
		} else if firstErr == nil {
			firstErr = item.err
		}
	}
	if succeeded {
		return snapshots, nil
	}
	return snapshots, firstErr
}

// Undelivered implements cluster.Local.
func (item *batchItem) Undelivered() { item.askAlone() }

func (item *batchItem) askAlone() {
	b := item.batch
	b.node.Ask(mailbox.User(item.snapshot.User), b.read, time.Until(b.deadline), func(a any, err error) {
		if p, ok := a.(*messages.Presence); ok {
			item.take(p)
		} else {
			item.end(err)
		}
	})
}

// take ends the item with an owner's answer.
func (item *batchItem) take(p *messages.Presence) {
	s := item.snapshot
	s.Version, s.State = presence.Version(p.Version), messages.ToState(p.State)
	s.Since, s.FreeAt, s.LocationUntil, s.TimeZone = p.Since, p.FreeAt, p.LocationUntil, p.TimeZone
	s.Devices = messages.ToDevices(p.Devices)
	item.end(nil)
}

func (item *batchItem) end(err error) {
	item.err = err
	item.ended.Store(true)
	if b := item.batch; b.open.Add(-1) == 0 {
		b.done(b)
	}
}

// presenceOf is the inverse of take.
func presenceOf(s *write.Snapshot) *messages.Presence {
	return &messages.Presence{
		Version: uint64(s.Version), State: messages.FromState(s.State),
		Since: s.Since, FreeAt: s.FreeAt, LocationUntil: s.LocationUntil, TimeZone: s.TimeZone,
		Devices: messages.FromDevices(s.Devices),
	}
}

// onReads answers another node's batch. An item that has failed has no state.
func (o *Owner) onReads(_ string, m *messages.Reads, reply func(proto.Message)) {
	users, err := messages.ToUsers(m.Users)
	if err != nil || m.Read == nil || len(users) > maxReads {
		reply(messages.StatusOf(messages.ErrBadRequest))
		return
	}
	for i := range users {
		users[i].MRI = strings.Clone(users[i].MRI) // an actor that this read activates must not keep the others' ids in memory
	}
	b := newBatch(o.Node, m.Read, users, time.Now().Add(readsPatience), func(b *batch) {
		answer := &messages.Presences{Items: make([]*messages.Presence, len(b.items))}
		for i := range b.items {
			if item := &b.items[i]; item.err != nil {
				answer.Items[i] = &messages.Presence{Error: messages.StatusOf(item.err)}
			} else {
				answer.Items[i] = presenceOf(item.snapshot)
			}
		}
		reply(answer)
	})
	for i, u := range users {
		o.Node.TellHere(mailbox.User(u), u.Shard(), &b.items[i])
	}
}

func (u *user) onBatchItem(item *batchItem) {
	if !u.canShow() {
		item.askAlone()
		return
	}
	u.read(item.batch.viewer, item.batch.read, item.snapshot)
	item.end(nil)
}

func (u *user) onRead(m *messages.Read) *messages.Presence {
	var s write.Snapshot
	u.read(viewerID(m.Viewer), m, &s)
	answer := presenceOf(&s)
	answer.User = messages.FromUser(u.record.id)
	return answer
}

// read sets s, except for its User, to what m asks for.
func (u *user) read(viewer presence.UserID, m *messages.Read, s *write.Snapshot) {
	u.watchers.read(viewer, m.Times, s)
	if m.Devices {
		s.Devices = u.devicesFor(viewer)
	}
}

// devicesFor returns the user's devices as a viewer may see them, or nil if the user is unknown to that viewer.
func (u *user) devicesFor(viewer presence.UserID) *presence.Devices {
	r := &u.record
	switch view := u.watchers.decide(viewer); {
	case viewer.Tenant != r.id.Tenant || view == presence.Unknown || r.withheld():
		return nil
	case view == presence.Hidden || r.gone:
		// The user looks like anybody who is offline.
		return &presence.Devices{}
	}
	now := r.env.Now()
	return new(r.Devices(now, r.rules(), u.sessions.present(now)))
}
