package usage

import (
	"context"
	"net/netip"
	"sync/atomic"

	"rollcall/gateway/auth"
	"rollcall/presence"
)

// Measure is what is counted.
type Measure int

// The measures. Those before Fanout are a Meter's.
const (
	Publishes  Measure = iota
	Deliveries         // states sent to the caller
	Refusals           // errors that the caller got
	Bytes              // of frames and bodies, both ways
	Fanout             // states of a user that went to watchers
	Watchers           // now: the endpoints that watch a user; of the other kinds, their open meters
	measures
)

// Measures are the measures' names.
var Measures = [measures]string{"publishes", "deliveries", "refusals", "bytes", "fanout", "watchers"}

// Meter counts for one connection or request. After Init it is safe for concurrent use. A nil Meter
// counts nothing.
type Meter struct {
	counts [Fanout]atomic.Uint64
	caller atomic.Pointer[auth.Identity]
	from   netip.Addr
	ledger *Ledger
}

// Init binds the meter to a ledger and to the caller's address, which may be zero.
func (m *Meter) Init(l *Ledger, from netip.Addr) { m.ledger, m.from = l, from }

// Identify says whose the counts are. Without it they count for the address alone.
func (m *Meter) Identify(id *auth.Identity) {
	if m != nil {
		m.caller.Store(id)
	}
}

// Add counts n of a measure before Fanout.
func (m *Meter) Add(what Measure, n int) {
	if m != nil {
		m.counts[what].Add(uint64(n))
	}
}

// Published counts a publish. An application's also counts for the user whom it is about.
func (m *Meter) Published(about presence.UserID) {
	if m == nil {
		return
	}
	m.Add(Publishes, 1)
	if id := m.caller.Load(); id != nil && id.User != about {
		m.ledger.add(keys{Users: userKey(about)}, "", counts{Publishes: 1})
	}
}

// Open makes the meter a watcher's, which is collected until Close.
func (m *Meter) Open() {
	if m != nil {
		m.ledger.mu.Lock()
		defer m.ledger.mu.Unlock()
		m.ledger.open[m] = struct{}{}
	}
}

// Close hands in the last counts, also of a meter that was never opened.
func (m *Meter) Close() {
	m.collect()
	m.ledger.mu.Lock()
	defer m.ledger.mu.Unlock()
	delete(m.ledger.open, m)
}

func (m *Meter) collect() {
	var c counts
	for i := range m.counts {
		c[i] = m.counts[i].Swap(0)
	}
	if c != (counts{}) {
		k, name := m.keys()
		m.ledger.add(k, name, c)
	}
}

func (m *Meter) keys() (k keys, userName string) {
	if m.from.IsValid() {
		k[Addresses] = addressKey(m.from)
	}
	id := m.caller.Load()
	if id == nil {
		return k, ""
	}
	k[Users], k[Tenants] = userKey(id.User), key{id: id.Tenant}
	if id.App != "" {
		k[Applications] = key{id.Tenant, id.App}
	}
	return k, id.UserName
}

type meterKey struct{}

// With is a request's context with its meter.
func With(ctx context.Context, m *Meter) context.Context {
	return context.WithValue(ctx, meterKey{}, m)
}

// From is the meter of a request, or nil.
func From(ctx context.Context) *Meter {
	m, _ := ctx.Value(meterKey{}).(*Meter)
	return m
}
