package actors

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster/topology"
	"rollcall/internal/inbound"
	"rollcall/internal/order"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/trouter"
)

// watchRemote changes what an endpoint of another gateway watches: a client
// may send the request, which names its endpoint's URL, to any.
func (t *endpoints) watchRemote(ctx context.Context, u presence.UserID, a trouter.Address, c WatchChange) (Answer, error) {
	write, err := t.sys.NewWrite(inbound.FromContext(ctx))
	if err != nil {
		return Answer{}, err
	}
	got, err := t.sys.node.RequestNode(ctx, a.Node, &messages.EndpointWatch{
		User: messages.FromUser(u), Endpoint: a.Endpoint, Write: fromStamp(write.Stamp), Dated: write.ByClient(),
		Add: messages.FromUsers(c.Add), Remove: messages.FromUsers(c.Remove), Replace: c.Replace,
	})
	if err != nil && ctx.Err() != nil {
		return Answer{}, messages.ErrTimeout
	}
	if err != nil {
		return Answer{}, err
	}
	w, ok := got.(*messages.EndpointWatched)
	if !ok {
		return Answer{}, messages.ErrInternal
	}
	if err := w.Error.Err(); err != nil {
		return Answer{}, err
	}
	return Answer{Watching: int(w.Watching), Refused: w.Refused}, nil
}

// onEndpointWatch is the other end of watchRemote.
func (t *endpoints) onEndpointWatch(m *messages.EndpointWatch, reply func(proto.Message)) {
	refuse := func(err error) { reply(&messages.EndpointWatched{Error: messages.StatusOf(err)}) }
	var c WatchChange
	u, err := messages.ToUser(m.User)
	if err == nil {
		c.Add, err = messages.ToUsers(m.Add)
	}
	if err == nil {
		c.Remove, err = messages.ToUsers(m.Remove)
	}
	if err != nil {
		refuse(err)
		return
	}
	c.Replace = m.Replace
	e := t.secret(m.Endpoint)
	if e == nil || e.key.User != u {
		refuse(errNoEndpoint)
		return
	}
	w := t.sys.ownWrite() // a gateway of an earlier release sends no stamp
	if m.Write != nil {
		w = order.NewWrite(toStamp(m.Write), time.Time{}, m.Dated)
	}
	err = e.mailbox.Post(&watch{write: w, WatchChange: c, waits: func() bool { return true }, done: func(a Answer) {
		reply(&messages.EndpointWatched{
			Error: messages.StatusOf(a.Err), Watching: uint32(a.Watching), Refused: a.Refused,
		})
	}})
	if err != nil {
		refuse(err)
	}
}

// onSuperseded ends an endpoint that has connected to another gateway.
func (t *endpoints) onSuperseded(m *messages.Superseded) {
	u, err := messages.ToUser(m.User)
	if err != nil {
		t.sys.metrics.dropped.Inc()
		return
	}
	t.mu.Lock()
	e := t.byKey[EndpointKey{User: u, ID: m.Endpoint}]
	t.mu.Unlock()
	if e != nil {
		e.mailbox.PostOwn(supersededElsewhere{m.Attached})
	}
}

// isRemote says whether an address is one of another member's.
func (t *endpoints) isRemote(a trouter.Address) bool {
	_, ok := t.sys.node.Table().Member(topology.NodeOf(a.Node))
	return ok && a.Node != t.sys.node.ID
}
