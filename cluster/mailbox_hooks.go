package cluster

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
