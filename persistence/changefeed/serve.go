package changefeed

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/internal/logging"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/persistence/feed"
	"rollcall/presence"
	"rollcall/presence/shard"
)

const (
	// maxReads limits the concurrent disk reads for Serve. maxWaits limits all requests in progress, including long
	// polls.
	maxReads, maxWaits = 64, 4096
	// pageBytes limits the size of one page.
	pageBytes = 64 << 10
	// maxLongPoll limits how long a read waits for a new change.
	maxLongPoll = 5 * time.Second
	// maxMarks limits the number of marks in one page.
	maxMarks = 64
)

// Peers gives a Server access to the other nodes.
type Peers struct {
	Node    *cluster.Node
	Panics  *logging.Panics
	Dropped func() // counts an invalid answer
}

// Join lets followers read the logs of other nodes. Call it once, before the first Follow or Serve.
func (n *Server) Join(p Peers) { n.peers = &p }

// Register makes node pass requests for its log to Serve. Call it after Join and before the node joins others.
func (n *Server) Register(node *cluster.Node) {
	cluster.Handle(node, func(_ string, m *messages.FeedRead, reply func(proto.Message)) { n.Serve(m, reply) })
}

// Close makes Serve refuse new requests, and waits for those in progress.
func (n *Server) Close() {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.cancel()
	n.serving.Wait()
}

// Serve answers a request for a page of this node's log, from another node or this one. It does not block.
func (n *Server) Serve(m *messages.FeedRead, reply func(proto.Message)) {
	q, err := parseQuery(m)
	if err == nil {
		err = n.begin()
	}
	if err != nil {
		reply(&messages.FeedPage{Error: messages.StatusOf(err)})
		return
	}
	go func() {
		defer n.end()
		defer n.peers.Panics.One("the change feed")
		ctx, cancel := context.WithTimeout(n.ctx, min(time.Duration(m.WaitMs)*time.Millisecond, maxLongPoll))
		defer cancel()
		reply(n.tryRead(ctx, q))
	}()
}

// begin admits a request, unless the server is closed or already has maxWaits requests. If it returns nil, end must be
// called.
func (n *Server) begin() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.closed:
		return messages.ErrClosing
	case n.waits >= maxWaits:
		return messages.ErrOverloaded.With("the node is serving too many reads of its feed")
	}
	n.waits++
	n.serving.Add(1)
	return nil
}

func (n *Server) end() {
	n.mu.Lock()
	n.waits--
	n.mu.Unlock()
	n.serving.Done()
}

// tryRead calls read and turns a panic into a page with an error.
func (n *Server) tryRead(ctx context.Context, q feed.FeedQuery) (page *messages.FeedPage) {
	page = &messages.FeedPage{Error: messages.StatusOf(messages.ErrInternal)}
	defer n.peers.Panics.One("the change feed")
	return n.read(ctx, q)
}

// read returns the changes after q's position. If there are none, it waits for one until ctx ends.
func (n *Server) read(ctx context.Context, q feed.FeedQuery) *messages.FeedPage {
	for {
		part, err := n.readOnce(q)
		if err == nil && len(part.Changes) == 0 && !part.More && q.From != feed.FeedNewest && ctx.Err() == nil {
			q.From, q.At = feed.FeedAfter, part.Next
			if part.Approximate {
				q.From = feed.FeedSeen
			}
			if n.log.FeedArrived(ctx, q.Tenant, part.Next) == nil {
				continue
			}
		}
		switch {
		case errors.Is(err, feed.ErrResync):
			return &messages.FeedPage{Resync: true}
		case err != nil:
			return &messages.FeedPage{Error: messages.StatusOf(persistence.ClientError(err))}
		}
		return toMessage(&part)
	}
}

func (n *Server) readOnce(q feed.FeedQuery) (feed.FeedPart, error) {
	n.reads <- struct{}{}
	defer func() { <-n.reads }()
	return n.log.FeedRead(q)
}

func parseQuery(m *messages.FeedRead) (q feed.FeedQuery, err error) {
	set, err := shard.ParseSet(m.Shards)
	if err != nil || len(m.Tenant) != len(q.Tenant) && len(m.Tenant) != 0 || m.From > uint32(feed.FeedNewest) || m.Limit == 0 {
		return q, messages.ErrBadRequest
	}
	copy(q.Tenant[:], m.Tenant)
	if len(m.Wanted) > 0 {
		wanted, err := shard.ParseSet(m.Wanted)
		if err != nil {
			return q, messages.ErrBadRequest
		}
		q.Wanted = &wanted
	}
	return feed.FeedQuery{
		Tenant: q.Tenant, From: feed.FeedFrom(m.From), At: m.At, Until: m.Until,
		Shards: set, Wanted: q.Wanted, Limit: int(min(m.Limit, pageSize)), Bytes: pageBytes,
	}, nil
}

func toMessage(p *feed.FeedPart) *messages.FeedPage {
	m := &messages.FeedPage{Next: p.Next, Loose: p.Approximate, More: p.More}
	for i := range p.Changes {
		c := &p.Changes[i]
		m.Changes = append(m.Changes, &messages.FeedChange{
			User: messages.FromUser(c.User), State: messages.FromState(c.State), Version: uint64(c.Version),
			At: c.At.UnixMilli(), Position: c.Position,
		})
	}
	for _, k := range p.Marks {
		m.Seen = append(m.Seen, &messages.FeedSeen{Node: k.Node, Position: k.Seen})
	}
	return m
}

// errInvalidPage is the error for a malformed page from another node.
var errInvalidPage = messages.ErrInternal.With("a node sent an invalid page of the feed")

// parsePage decodes the answer to q. It returns errInvalidPage if the page is malformed or does not match q.
func parsePage(m *messages.FeedPage, q *feed.FeedQuery) (p feed.FeedPart, err error) {
	if m.Resync {
		return p, feed.ErrResync
	}
	if err := m.Error.Err(); err != nil {
		return p, err
	}
	placed := q.From == feed.FeedAfter || q.From == feed.FeedSeen
	if len(m.Changes) > pageSize || len(m.Seen) > maxMarks || m.Next == 0 && len(m.Changes) > 0 ||
		q.From == feed.FeedAfter && m.Next < q.At || q.From == feed.FeedNewest && len(m.Changes) > 0 {
		return p, errInvalidPage
	}
	p = feed.FeedPart{Next: m.Next, Approximate: m.Loose, More: m.More}
	var last uint64
	if placed {
		last = q.At
	}
	for _, c := range m.Changes {
		item, ok := parseChange(c, q)
		if !ok || item.Position <= last || item.Position > m.Next {
			return p, errInvalidPage
		}
		last = item.Position
		p.Changes = append(p.Changes, item)
	}
	for _, k := range m.Seen {
		if k.GetNode() == 0 || k.GetPosition() == 0 {
			return p, errInvalidPage
		}
		p.Marks = append(p.Marks, feed.FeedMark{Node: k.Node, Seen: k.Position})
	}
	slices.SortFunc(p.Marks, byNode)
	if len(slices.CompactFunc(slices.Clone(p.Marks), sameNode)) != len(p.Marks) {
		return p, errInvalidPage
	}
	return p, nil
}

func parseChange(m *messages.FeedChange, q *feed.FeedQuery) (c feed.FeedItem, ok bool) {
	if m == nil || m.State == nil {
		return c, false
	}
	u, err := messages.ToUser(m.User)
	if err != nil || u.Tenant != q.Tenant && q.Tenant != allTenants || !q.Shards.Has(u.Shard()) || m.Version == 0 {
		return c, false
	}
	c.User, c.State, c.Version = u, messages.ToState(m.State), presence.Version(m.Version)
	c.At, c.Position = time.UnixMilli(m.At), m.Position
	return c, true
}
