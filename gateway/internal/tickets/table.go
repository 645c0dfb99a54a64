package tickets

import (
	"crypto/subtle"
	"maps"
	"sync"
	"time"

	"rollcall/gateway/auth"
	"rollcall/messages"
)

// minSweep is the size below which a table is not searched for expired tickets.
const minSweep = 1000

// table holds the tickets that this node has issued.
type table struct {
	mu      sync.Mutex
	byText  map[string]*ticket
	sweepAt int // the size at which expired tickets are removed next
}

type ticket struct {
	holder  *auth.Identity
	expires time.Time
	claimed bool   // a stream has begun, or is about to
	session string // id of that stream's session, once the stream has begun
}

func (t *table) add(text string, holder *auth.Identity, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.byText) >= t.sweepAt {
		maps.DeleteFunc(t.byText, func(_ string, one *ticket) bool { return !now.Before(one.expires) })
		t.sweepAt = max(minSweep, 2*len(t.byText))
	}
	if t.byText == nil {
		t.byText = make(map[string]*ticket)
	}
	t.byText[text] = &ticket{holder: holder, expires: now.Add(min(Life, holder.Expires.Sub(now)))}
}

// apply performs an operation. holder is nil unless it is a check or a claim that succeeds. first
// reports whether the operation has claimed an unused ticket.
func (t *table) apply(m *messages.TicketUse, now time.Time) (holder *auth.Identity, first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	one := t.byText[m.Ticket]
	if one == nil {
		return nil, false
	}
	switch m.Operation {
	case messages.TicketUse_OPERATION_CHECK, messages.TicketUse_OPERATION_CLAIM:
		if !one.admits(m.Session, now) {
			return nil, false
		}
		first = !one.claimed && m.Operation == messages.TicketUse_OPERATION_CLAIM
		one.claimed = one.claimed || first
		return one.holder, first
	case messages.TicketUse_OPERATION_RELEASE:
		one.claimed = one.session != ""
	case messages.TicketUse_OPERATION_BIND:
		one.claimed, one.session, one.expires = true, m.Session, one.holder.Expires
	case messages.TicketUse_OPERATION_REVOKE:
		delete(t.byText, m.Ticket)
	}
	return nil, false
}

// admits reports whether the ticket opens a stream for a client that has read session.
func (t *ticket) admits(session string, now time.Time) bool {
	returns := t.session != "" && subtle.ConstantTimeCompare([]byte(session), []byte(t.session)) == 1
	return now.Before(t.expires) && (!t.claimed || returns)
}
