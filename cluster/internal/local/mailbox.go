package local

import (
	"errors"
	"math/bits"
	"slices"
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"rollcall/messages"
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

	runtime *Runtime
	hooks   TurnHooks // may be nil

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
		return messages.ErrClosing
	}
	if m.waiting() >= maxQueued {
		m.runtime.config.Metrics.Overflows.Inc()
		return messages.ErrOverloaded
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
		m.runtime.run.queues[m.queue].push(&m.link)
	}
}

// PostUserMessage is protoactor's way in. A virtual actor that closed in the
// meantime is activated again, here or where its shard is now, so nothing is
// lost.
func (m *Mailbox) PostUserMessage(msg any) {
	err := m.Post(msg)
	if errors.Is(err, messages.ErrClosing) && m.slot != nil {
		m.runtime.config.Resend(m.addr, msg)
		return
	}
	if err != nil {
		m.runtime.config.Metrics.Dropped.Inc()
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
		m.runtime.run.queues[m.queue].flushes.push(m)
	}
}

func (m *Mailbox) flushed() {
	m.flushing = false
	m.guard(TurnHooks.Flushed)
}

// stopActor makes protoactor stop the activation. The invoker is the actor's context.
func (m *Mailbox) stopActor() { m.runtime.config.System.Root.Stop(m.invoker.(actor.Context).Self()) }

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

func (m *Mailbox) handle(batch []any) {
	for i, msg := range batch {
		batch[i], m.remaining = nil, int32(len(batch)-i-1)
		if !m.invoke(msg) {
			m.abandon(batch[i+1:])
			return
		}
		if m.leaving != nil {
			m.leave(batch[i+1:])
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
			m.runtime.config.Metrics.Dropped.Add(float64(len(m.close())))
			m.runtime.panicked(r, msg)
			m.stopActor()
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
			m.runtime.panicked(r, msg)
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
			m.runtime.panicked(r, nil)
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

// TurnHooks are what a mailbox calls in its actor's turns besides Receive. With thousands of actors each
// pointer on the way to one is a cache miss, so the busiest implement this themselves.
type TurnHooks interface {
	// Shortcut may handle a message without protoactor's context, and reports whether it has.
	Shortcut(msg any) bool
	// Drained follows each burst.
	Drained()
	// Flushed is what Mailbox.Flush asks for.
	Flushed()
}

// SetHooks is called by the actor while it starts, instead of OnDrained and OnFlush.
func (m *Mailbox) SetHooks(h TurnHooks) { m.hooks = h }

// OnDrained sets TurnHooks.Drained alone.
func (m *Mailbox) OnDrained(f func()) { m.hookFuncs().drained = f }

// OnFlush sets TurnHooks.Flushed alone.
func (m *Mailbox) OnFlush(f func()) { m.hookFuncs().flushed = f }

type hookFuncs struct{ drained, flushed func() }

func (m *Mailbox) hookFuncs() *hookFuncs {
	h, ok := m.hooks.(*hookFuncs)
	if !ok {
		h = &hookFuncs{drained: func() {}}
		m.hooks = h
	}
	return h
}

func (*hookFuncs) Shortcut(any) bool { return false }
func (h *hookFuncs) Drained()        { h.drained() }
func (h *hookFuncs) Flushed()        { h.flushed() }

// PostAll is Post to up to 64 mailboxes of one node, with one visit to each run queue. refused gets the index
// of each that is nil or has not taken the message.
func PostAll(boxes []*Mailbox, msg any, refused func(i int)) {
	var queues [64]*runQueue
	for i, m := range boxes { // before any lock, so that the waits for memory overlap
		if m != nil {
			queues[i] = &m.runtime.run.queues[m.queue]
		}
	}
	var woken, failed uint64 // a bit for each
	for i, m := range boxes {
		if taken, wake := m.offer(msg); !taken {
			failed |= 1 << i
		} else if wake {
			woken |= 1 << i
		}
	}
	for woken != 0 {
		first := bits.TrailingZeros64(woken)
		last := &boxes[first].link
		woken &= woken - 1
		for rest := woken; rest != 0; rest &= rest - 1 {
			if i := bits.TrailingZeros64(rest); queues[i] == queues[first] {
				last.next = &boxes[i].link
				last, woken = last.next, woken&^(1<<i)
			}
		}
		queues[first].pushChain(&boxes[first].link, last)
	}
	for ; failed != 0; failed &= failed - 1 {
		refused(bits.TrailingZeros64(failed))
	}
}

// offer is Post, but with wake it is the caller who puts the mailbox into its run queue.
func (m *Mailbox) offer(msg any) (taken, wake bool) {
	if m == nil {
		return false, false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	was := m.running
	m.running = true
	taken = m.post(msg) == nil
	wake = taken && m.started && !was
	m.running = was || wake
	return taken, wake
}

// abandon closes the mailbox after a panic and hands the messages of others to the next
// activation.
func (m *Mailbox) abandon(rest []any) {
	if m.slot != nil {
		m.runtime.dir.replace(m, rest)
	} else {
		m.close()
	}
	m.stopActor()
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
	m.runtime.config.Metrics.Passivations.Inc()
	m.stopActor()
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
	m.stopActor()
}

// Leave ends the activation of a virtual actor whose shard has moved away. Waiting
// messages, and before them those that the actor has kept, follow to the new owner. The
// actor calls it while it handles a message, which is then its last.
func (m *Mailbox) Leave(kept []any) { m.leaving = &kept }

// leave sends the rest of the burst, and all messages since, to the shard's new owner.
func (m *Mailbox) leave(rest []any) {
	for _, msg := range slices.Concat(*m.leaving, rest, m.close()) {
		if !isOwn(msg) {
			m.runtime.config.Resend(m.addr, msg)
		}
	}
	m.stopActor()
}

// Closed says whether the activation has ended.
func (m *Mailbox) Closed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.closed
}
