package cluster

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/messages"
)

// abandon closes the mailbox after a panic and hands the messages of others to the next
// activation.
func (m *Mailbox) abandon(rest []any) {
	if m.slot != nil {
		m.node.dir.replace(m, rest)
	} else {
		m.close()
	}
	m.node.System.Root.Stop(m.self())
}

// close refuses further messages and returns those that waited.
func (m *Mailbox) close() []any {
	if m.slot != nil {
		m.slot.mu.Lock()
		defer m.slot.mu.Unlock()
	}
	return m.closeHeld()
}

// closeHeld is close with the slot's lock held.
func (m *Mailbox) closeHeld() []any {
	if m.slot != nil && m.slot.mailboxes[m.addr] == m {
		delete(m.slot.mailboxes, m.addr)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	var waiting []any
	if !m.empty() {
		waiting = m.burst().messages
	}
	m.closed, m.user = true, nil
	return waiting
}

// CloseIfEmpty ends a virtual actor's activation unless a message is waiting.
// It is called by the actor itself, in its own turn, when everything it holds
// is stored; the caller must then return. A message sent from now on activates
// the actor anew.
func (m *Mailbox) CloseIfEmpty() bool {
	if !m.closeIfEmpty() {
		return false
	}
	m.node.metrics.passivations.Inc()
	m.node.System.Root.Stop(m.self())
	return true
}

func (m *Mailbox) closeIfEmpty() bool {
	m.slot.mu.Lock()
	defer m.slot.mu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.remaining > 0 || !m.empty() || m.closed {
		return false
	}
	m.closed = true
	delete(m.slot.mailboxes, m.addr)
	return true
}

// Stop ends a plain actor: what waits is dropped, later posts get ErrClosed.
// The actor still gets protoactor's Stopping and Stopped.
func (m *Mailbox) Stop() {
	m.close()
	m.node.System.Root.Stop(m.self())
}

// resend sends a message again whose virtual actor has closed.
func (m *Mailbox) resend(envelope any) {
	_, msg, sender := actor.UnwrapEnvelope(envelope)
	p := &packet{to: m.addr, msg: msg, sender: sender}
	_, p.handoff = msg.(*messages.Adopt) // relayed it could reach its sender
	if !m.node.calls.follow(p) {
		return
	}
	if err := m.node.route(p); err != nil {
		m.node.fail(p, err)
	}
}

// Leave ends the activation of a virtual actor whose shard has moved away. Waiting
// messages, and before them those that the actor has kept, follow to the new owner. The
// actor calls it while it handles a message, which is then its last.
func (m *Mailbox) Leave(kept []any) { m.leaving = &kept }

// leave sends the rest of the burst, and all messages since, to the shard's new owner.
func (m *Mailbox) leave(rest []any) {
	for _, msg := range slices.Concat(*m.leaving, rest, m.close()) {
		if !isOwn(msg) {
			m.resend(msg)
		}
	}
	m.node.System.Root.Stop(m.self())
}

// Closed says whether the activation has ended.
func (m *Mailbox) Closed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.closed
}
