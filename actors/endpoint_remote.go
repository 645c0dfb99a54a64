package actors

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/internal/order"
	"rollcall/messages"
	"rollcall/presence"
)

// This file answers the requests that other gateways forward to this one's endpoints. Their half is in
// endpoint_forward.go. Nothing here blocks.

// onForwarded handles a request for an endpoint. A bare Status is a refusal.
func (t *endpoints) onForwarded(msg proto.Message, reply func(proto.Message)) {
	var err error
	switch m := msg.(type) {
	case *messages.FindEndpoint:
		reply(t.find(m))
	case *messages.EndpointAck:
		err = t.onEndpointAck(m, reply)
	case *messages.EndpointWatch:
		err = t.onEndpointWatch(m, reply)
	case *messages.EndpointPublish:
		err = t.onEndpointPublish(m, reply)
	}
	if err != nil {
		reply(messages.StatusOf(err))
	}
}

// find describes the endpoint with one of the ids, and prefers a connected one.
func (t *endpoints) find(m *messages.FindEndpoint) *messages.EndpointFound {
	best := &messages.EndpointFound{}
	u, err := messages.ToUser(m.User)
	if err != nil {
		t.sys.metrics.dropped.Inc()
		return best
	}
	for _, id := range m.Ids {
		e := t.keyed(EndpointKey{User: u, ID: id})
		if e == nil {
			continue
		}
		found := &messages.EndpointFound{Endpoint: e.secret.String(), Id: id, Connected: e.connected.Load(), Opened: e.openedAt.Load()}
		if found.Connected {
			return found
		}
		if best.Endpoint == "" {
			best = found
		}
	}
	return best
}

// owned returns the endpoint with the secret of a URL, if it belongs to the user.
func (t *endpoints) owned(user *messages.User, secret string) (*endpoint, error) {
	u, err := messages.ToUser(user)
	if err != nil {
		return nil, err
	}
	if e := t.secret(secret); e != nil && e.key.User == u {
		return e, nil
	}
	return nil, errNoEndpoint
}

func (t *endpoints) onEndpointAck(m *messages.EndpointAck, reply func(proto.Message)) error {
	e, err := t.owned(m.User, m.Endpoint)
	if err != nil {
		return err
	}
	if err := e.mailbox.Post(ack{seq: m.Seq}); err != nil {
		return err
	}
	reply(&messages.EndpointAcked{})
	return nil
}

// forwardedWrite returns a write that another gateway has stamped. Only that gateway knows whether
// the client still waits, so a refused stamp goes back to it: see neverRestamp.
func forwardedWrite(m *messages.WriteStamp) order.Write {
	return order.NewWrite(toStamp(m), time.Time{}, false)
}

// neverRestamp is the waits function of a forwarded write.
func neverRestamp() bool { return false }

func (t *endpoints) onEndpointWatch(m *messages.EndpointWatch, reply func(proto.Message)) error {
	e, err := t.owned(m.User, m.Endpoint)
	if err != nil {
		return err
	}
	w := &watch{write: forwardedWrite(m.Write), waits: neverRestamp, done: func(a Answer) {
		reply(&messages.EndpointWatched{Error: writeStatus(a.Err), Watching: uint32(a.Watching), Refused: a.Refused})
	}}
	if m.Write == nil { // from a gateway of an earlier release
		w.write, w.waits = t.sys.ownWrite(), func() bool { return true }
	}
	w.Replace = m.Replace
	if w.Add, err = messages.ToUsers(m.Add); err != nil {
		return err
	}
	if w.Remove, err = messages.ToUsers(m.Remove); err != nil {
		return err
	}
	return e.mailbox.Post(w)
}

func (t *endpoints) onEndpointPublish(m *messages.EndpointPublish, reply func(proto.Message)) error {
	e, err := t.owned(m.User, m.Endpoint)
	if err != nil {
		return messages.ErrMoved.With("the endpoint has just ended or moved to another node, send it again")
	}
	if m.Publish.GetWrite() == nil {
		return messages.ErrBadRequest
	}
	var ms []presence.Mutation
	if ms, err = mutations(m.Publish); err != nil {
		return err
	}
	p := Publish{Device: e.key.ID, Mutations: ms, Received: time.Unix(0, m.Publish.Received)}
	p.span = t.sys.tracer.Child(m.Publish.Trace, spanPublish, t.sys.now())
	done := func(a *messages.Published, err error) {
		if a == nil {
			a = &messages.Published{Error: messages.StatusOf(cmp.Or(err, error(messages.ErrInternal)))}
		}
		reply(a)
	}
	return e.mailbox.Post(&publish{write: forwardedWrite(m.Publish.Write), forwarded: true, Publish: p, waits: neverRestamp, done: done})
}

// onSuperseded ends an endpoint that has connected to another gateway.
func (t *endpoints) onSuperseded(m *messages.Superseded) {
	u, err := messages.ToUser(m.User)
	if err != nil {
		t.sys.metrics.dropped.Inc()
		return
	}
	if e := t.keyed(EndpointKey{User: u, ID: m.Endpoint}); e != nil {
		e.mailbox.PostOwn(supersededElsewhere{m.Attached})
	}
}
