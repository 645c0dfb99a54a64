package actors

import (
	"cmp"
	"errors"
	"sync"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
)

// onBye signs out once the client's earlier requests are answered. Later ones are ignored.
func (e *endpoint) onBye(m bye) {
	if e.takes(m.epoch) {
		e.bye = &m
	}
}

// takes reports whether the endpoint acts on a request of the connection with this epoch.
func (e *endpoint) takes(epoch uint32) bool { return e.bye == nil && e.client.isCurrent(epoch) }

// signOut ends the endpoint, and has the owner clear its session and its durable list. A client that
// wants an answer keeps its connection until both are stored.
func (e *endpoint) signOut() {
	m := e.bye
	e.signedOut.Store(true)
	conn, gateway, openedAt := e.client.conn, e.sys.node.Name, e.client.openedAt
	var writes []writeRequest
	if e.session.alive || m.id != 0 && !e.key.User.Application() { // a session may be on its way from another gateway
		writes = append(writes, e.session.publication(presence.Mutation{Op: presence.Clear, Key: presence.SessionKey(e.key.ID)}).message)
	}
	writes = append(writes, func(at *messages.WriteStamp) any {
		return &messages.Subscribe{Endpoint: e.key.ID, Replace: true, End: true, Gateway: gateway, Attached: openedAt, Write: at}
	})
	e.session.alive = false
	e.client.onDetach(detach{e.client.epoch})
	e.end()
	f := &farewell{conn: conn, id: m.id, pending: len(writes)}
	if m.id == 0 {
		f.finish()
		f.conn = nil
	}
	for _, request := range writes {
		e.sys.sendWrite(m.write, cluster.User(e.key.User), request, func() bool { return isOpen(conn) }, f.onAnswer)
	}
}

// farewell answers a bye after its endpoint has ended, and closes the connection.
type farewell struct {
	conn Conn // nil: there is none
	id   uint64

	mu      sync.Mutex
	pending int // writes without an answer
	err     error
}

func (f *farewell) onAnswer(a any, err error) {
	if answer, ok := a.(writeAnswer); ok {
		err = answer.GetError().Err()
	}
	if errors.Is(err, messages.ErrPublishRate) {
		err = nil // the end of a session is never counted, so there was none
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = cmp.Or(f.err, err)
	if f.pending--; f.pending == 0 {
		f.finish()
	}
}

func (f *farewell) finish() {
	if f.conn == nil {
		return
	}
	f.conn.Answer(f.id, Answer{Err: f.err})
	f.conn.Flush()
	if f.err != nil {
		f.conn.Close(CloseGoingAway) // the client may connect and sign out again
		return
	}
	f.conn.Close(CloseEnded)
}
