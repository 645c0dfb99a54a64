package native

import (
	"maps"
	"slices"
	"sync"
	"time"

	"rollcall/internal/logging"
	"rollcall/internal/wheel"
	"rollcall/presence"
)

// This file decides when the connections of a gateway are told that something has changed.
//
// Each such notice makes a client send several requests. So a pacer combines the changes that wait for one connection,
// and visits a bounded number of connections in each tick. No change is skipped: a visit follows each one. It
// keeps nothing on a disk, and does not know what a connection may see.

const (
	// paceTick is the interval between visits.
	paceTick = 100 * time.Millisecond
	// noticesPerTick bounds the visits of one tick for tenants' changes, and again those for accounts.
	noticesPerTick = 20
	// lookTicks is the interval at which a tenant's edition is read.
	lookTicks = 10
)

// pacedConn is a connection that wants notices.
type pacedConn interface {
	// Visit is called after the tenant's edition has changed or, with account set, the user's own data. It must not block.
	Visit(account bool)
}

// pacer is safe for concurrent use. It runs a goroutine only while it has connections.
type pacer[E comparable] struct {
	edition func(presence.TenantID) E
	panics  *logging.Panics
	running sync.WaitGroup

	mu       sync.Mutex
	ticking  bool
	tenants  map[presence.TenantID]*tenant[E]
	accounts []presence.UserID // the users whose data has changed, the oldest change first
	queued   map[presence.UserID]bool
}

type tenant[E comparable] struct {
	conns   map[presence.UserID][]pacedConn
	edition E                 // as of the beginning of the last round
	round   []presence.UserID // the users who are still to be visited for it
}

// newPacer returns a pacer. edition returns a value that differs after each change in a tenant, and must not block.
func newPacer[E comparable](edition func(presence.TenantID) E, p *logging.Panics) *pacer[E] {
	return &pacer[E]{edition: edition, panics: p, tenants: map[presence.TenantID]*tenant[E]{}, queued: map[presence.UserID]bool{}}
}

// Add makes c hear of all later changes.
func (p *pacer[E]) Add(u presence.UserID, c pacedConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tenants[u.Tenant]
	if t == nil {
		t = &tenant[E]{conns: map[presence.UserID][]pacedConn{}, edition: p.edition(u.Tenant)}
		p.tenants[u.Tenant] = t
	}
	t.conns[u] = append(t.conns[u], c)
	if !p.ticking {
		p.ticking = true
		p.running.Go(func() {
			defer p.panics.All("the notices of changes")
			p.run()
		})
	}
}

// Remove undoes Add. A visit that has begun may still arrive.
func (p *pacer[E]) Remove(u presence.UserID, c pacedConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tenants[u.Tenant]
	t.conns[u] = slices.DeleteFunc(t.conns[u], func(other pacedConn) bool { return other == c })
	if len(t.conns[u]) == 0 {
		delete(t.conns, u)
	}
	if len(t.conns) == 0 {
		delete(p.tenants, u.Tenant)
	}
}

// Wait returns within a tick after the last connection was removed.
func (p *pacer[E]) Wait() { p.running.Wait() }

// Has reports whether a tenant has connections.
func (p *pacer[E]) Has(t presence.TenantID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tenants[t] != nil
}

// AccountChanged schedules a visit of a user's connections.
func (p *pacer[E]) AccountChanged(u presence.UserID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.connsOf(u)) > 0 && !p.queued[u] {
		p.queued[u] = true
		p.accounts = append(p.accounts, u)
	}
}

func (p *pacer[E]) connsOf(u presence.UserID) []pacedConn {
	if t := p.tenants[u.Tenant]; t != nil {
		return t.conns[u]
	}
	return nil
}

func (p *pacer[E]) run() {
	var busy []*tenant[E] // the tenants whose round is under way, in the order of their turns
	for tick := 1; ; tick++ {
		<-wheel.Tick(paceTick)
		if p.endIfIdle() {
			return
		}
		for _, c := range p.dueAccounts() {
			c.Visit(true)
		}
		if tick%lookTicks == 0 {
			busy = append(busy, p.beginRounds()...)
		}
		var due []pacedConn
		due, busy = p.dueInRounds(busy)
		for _, c := range due {
			c.Visit(false)
		}
	}
}

func (p *pacer[E]) endIfIdle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ticking = len(p.tenants) > 0
	return !p.ticking
}

func (p *pacer[E]) dueAccounts() (due []pacedConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.accounts) > 0 && len(due) < noticesPerTick {
		u := p.accounts[0]
		p.accounts = p.accounts[1:]
		delete(p.queued, u)
		due = append(due, p.connsOf(u)...)
	}
	return due
}

// beginRounds returns the tenants that have changed. One whose round is under way must finish that first, or constant
// changes would starve some connections.
func (p *pacer[E]) beginRounds() (begun []*tenant[E]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, t := range p.tenants {
		if len(t.round) > 0 {
			continue
		}
		if edition := p.edition(id); edition != t.edition {
			t.edition, t.round = edition, slices.Collect(maps.Keys(t.conns))
			begun = append(begun, t)
		}
	}
	return begun
}

// dueInRounds takes one user from each busy tenant in turn, so that a large tenant does not hold up the others.
func (p *pacer[E]) dueInRounds(busy []*tenant[E]) (due []pacedConn, stillBusy []*tenant[E]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(busy) > 0 && len(due) < noticesPerTick {
		t := busy[0]
		busy = busy[1:]
		due = append(due, t.conns[t.round[0]]...)
		t.round = t.round[1:]
		if len(t.round) > 0 {
			busy = append(busy, t)
		}
	}
	return due, busy
}
