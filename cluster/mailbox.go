package cluster

import (
	"errors"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
)

// maxQueued bounds the messages that wait in one mailbox.
const maxQueued = 10_000

// Mailbox is protoactor's Mailbox, scheduled on the node's run queues. One
// turn handles everything that was queued when it began and then calls the
// actor's Drained, so that an actor can answer a burst with one action.
type Mailbox struct {
	// The fields that a post touches lie in the first cache line.
	link
	mu        sync.Mutex
	only      any    // a message that waits alone, as most do
	user      *burst // several that wait, or nil
	queue     uint8  // of the node's run queues
	running   bool
	started   bool
	closed    bool
	suspended bool
	touched   bool   // posted to since the last sweep
	system    *[]any // hardly ever there

	node  *Node
	hooks TurnHooks // may be nil

	// The worker's own:
	nextFlush *Mailbox // in its list
	flushing  bool     // is in that list
	remaining int32    // messages of the current burst still to come
	leaving   *[]any   // what Leave was given; nil: it was not called

	slot    *slot // where a virtual actor is found; nil for a plain one
	invoker actor.MessageInvoker
	addr    Address
}

// burst is what waits in a mailbox; empty ones are shared by all.
type burst struct{ messages []any }

var bursts = sync.Pool{New: func() any { return new(burst) }}

// Post queues a message. It answers ErrOverloaded when the queue is full and
// ErrClosed when the actor has stopped; the caller still owns the message then.
func (m *Mailbox) Post(msg any) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.post(msg)
}

func (m *Mailbox) post(msg any) error {
	if m.closed {
		return ErrClosed
	}
	if m.waiting() >= maxQueued {
		m.node.metrics.overflows.Inc()
		return ErrOverloaded
	}
	m.touched = true
	m.push(msg)
	return nil
}

func (m *Mailbox) push(msg any) {
	if m.empty() && msg != nil {
		m.only = msg
	} else {
		b := m.burst()
		b.messages = append(b.messages, msg)
	}
	m.kick()
}

// burst has all messages that wait.
func (m *Mailbox) burst() *burst {
	if m.user == nil {
		m.user = bursts.Get().(*burst)
	}
	if m.only != nil {
		m.user.messages, m.only = append(m.user.messages, m.only), nil
	}
	return m.user
}

func (m *Mailbox) empty() bool { return m.only == nil && m.user == nil }

func (m *Mailbox) waiting() int {
	switch {
	case m.user != nil:
		return len(m.user.messages)
	case m.only != nil:
		return 1
	}
	return 0
}

// PostOwn queues what an activation is owed: the answer of the store, a tick of
// its timer. It is never refused for length, since each activation has but a
// few of these under way; it is dropped when the actor has ended, and no other
// activation gets it.
func (m *Mailbox) PostOwn(msg any) {
	if m.slot != nil {
		msg = own{msg}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.closed {
		m.push(msg)
	}
}

// own is a message to this activation of a virtual actor alone.
type own struct{ msg any }

func isOwn(msg any) bool {
	_, is := msg.(own)
	return is
}

// kick is called with mu held.
func (m *Mailbox) kick() {
	if m.started && !m.running {
		m.running = true
		m.node.run.queues[m.queue].push(&m.link)
	}
}

// PostUserMessage is protoactor's way in. A virtual actor that closed in the
// meantime is activated again, here or where its shard is now, so nothing is
// lost.
func (m *Mailbox) PostUserMessage(msg any) {
	err := m.Post(msg)
	if errors.Is(err, ErrClosed) && m.slot != nil {
		m.resend(msg)
		return
	}
	if err != nil {
		m.node.metrics.dropped.Inc()
	}
}

// Address is the virtual actor's.
func (m *Mailbox) Address() Address { return m.addr }

// PostSystemMessage is protoactor's; system messages are few and never refused.
func (m *Mailbox) PostSystemMessage(msg any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.system == nil {
		m.system = new([]any)
	}
	*m.system = append(*m.system, msg)
	m.kick()
}

// RegisterHandlers is called by protoactor while it spawns the actor.
func (m *Mailbox) RegisterHandlers(inv actor.MessageInvoker, _ actor.Dispatcher) {
	m.invoker = inv
}

// Start makes the mailbox run. Until then it only collects.
func (m *Mailbox) Start() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.started = true
	m.kick()
}

// UserMessageCount is the number of messages that wait.
func (m *Mailbox) UserMessageCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.waiting()
}

// Flush asks, from within the actor's turn, for its Flushed to be called once
// when nothing more urgent is waiting. Items that arrive until then go out with
// it: the busier the node, the more.
func (m *Mailbox) Flush() {
	if !m.flushing {
		m.flushing = true
		m.node.run.queues[m.queue].flushes.push(m)
	}
}

func (m *Mailbox) flushed() {
	m.flushing = false
	m.guard(TurnHooks.Flushed)
}

// self is the PID of the activation: the invoker is its context.
func (m *Mailbox) self() *actor.PID { return m.invoker.(actor.Context).Self() }

func (m *Mailbox) turn() {
	m.mu.Lock()
	for m.system != nil {
		system := *m.system
		m.system = nil
		m.mu.Unlock()
		for _, msg := range system {
			m.invokeSystem(msg)
		}
		m.mu.Lock()
	}
	var user *burst
	var only any
	if !m.suspended {
		user, only, m.user, m.only = m.user, m.only, nil, nil
	}
	m.mu.Unlock()
	if user != nil {
		m.handle(user.messages)
		user.release()
	} else if only != nil {
		m.handle([]any{only})
	}
	m.endTurn()
}

func (m *Mailbox) handle(messages []any) {
	for i, msg := range messages {
		messages[i], m.remaining = nil, int32(len(messages)-i-1)
		if !m.invoke(msg) {
			m.abandon(messages[i+1:])
			return
		}
		if m.leaving != nil {
			m.leave(messages[i+1:])
			return
		}
	}
	if m.hooks != nil {
		m.guard(TurnHooks.Drained)
	}
}

func (b *burst) release() {
	if cap(b.messages) > 1024 {
		return
	}
	clear(b.messages)
	b.messages = b.messages[:0]
	bursts.Put(b)
}

// endTurn ends the turn, or queues the next one behind the others.
func (m *Mailbox) endTurn() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running = false
	if m.system != nil || (!m.empty() && !m.suspended) {
		m.kick()
	}
}

func (m *Mailbox) invokeSystem(msg any) {
	switch msg.(type) {
	case *actor.SuspendMailbox:
		m.suspend(true)
	case *actor.ResumeMailbox:
		m.suspend(false)
	default:
		m.start(msg)
	}
}

// start handles the messages of protoactor that begin or end an actor. One that
// cannot start would not start again either: what waits for it is dropped.
func (m *Mailbox) start(msg any) {
	defer func() {
		if r := recover(); r != nil {
			m.node.metrics.dropped.Add(float64(len(m.close())))
			m.node.panicked(r, msg)
			m.node.System.Root.Stop(m.self())
		}
	}()
	m.invoker.InvokeSystemMessage(msg)
}

func (m *Mailbox) suspend(on bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.suspended = on
}

// invoke handles one message. A panic ends this activation: what it had in
// memory cannot be trusted, what was committed can.
func (m *Mailbox) invoke(msg any) (ok bool) {
	if o, is := msg.(own); is {
		msg = o.msg
	}
	defer func() {
		if r := recover(); r != nil {
			m.node.panicked(r, msg)
			ok = false
		}
	}()
	if m.hooks == nil || !m.hooks.Shortcut(msg) {
		m.invoker.InvokeUserMessage(msg)
	}
	return true
}

// guard runs a part of the actor that no message has started.
func (m *Mailbox) guard(f func(TurnHooks)) {
	defer func() {
		if r := recover(); r != nil {
			m.node.panicked(r, nil)
			m.abandon(nil)
		}
	}()
	f(m.hooks)
}

// sweep posts Idle to an actor that got nothing since the last sweep.
func (m *Mailbox) sweep() {
	m.mu.Lock()
	defer m.mu.Unlock()
	idle := !m.touched && !m.closed && m.empty()
	m.touched = false
	if idle {
		m.push(Idle{})
	}
}
