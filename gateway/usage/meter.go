package usage

import (
	"cmp"
	"context"
	"net/netip"
	"sync/atomic"

	"rollcall/gateway/auth"
	"rollcall/presence"
)

// Measure is a quantity that is counted, such as publishes or bytes.
type Measure int

// The measures. A Meter counts those listed before Fanout.
const (
	Publishes  Measure = iota
	Deliveries         // presence states sent to the caller
	Refusals           // errors returned to the caller
	Bytes              // size of frames and bodies, sent and received
	Fanout             // updates of a user's presence that were sent to the user's watchers
	Watchers           // a gauge: for a user, the endpoints that watch the user; for other kinds, the open connections
	measures
)

// Measures holds the name of each Measure.
var Measures = [measures]string{"publishes", "deliveries", "refusals", "bytes", "fanout", "watchers"}

// Meter counts the usage of one connection or request. After Init it is safe for concurrent use. A nil Meter counts
// nothing.
type Meter struct {
	counts [Fanout]atomic.Uint64
	caller atomic.Pointer[auth.Identity]
	from   netip.Addr
	ledger *Ledger
}

// Init binds the meter to a ledger and to the caller's address, which may be zero.
func (m *Meter) Init(l *Ledger, from netip.Addr) { m.ledger, m.from = l, from }

// Identify attributes the counts to a caller. Until it is called, they are attributed only to the address.
func (m *Meter) Identify(id *auth.Identity) {
	if m != nil {
		m.caller.Store(id)
	}
}

// Add adds n to a measure, which must be one of those listed before Fanout.
func (m *Meter) Add(what Measure, n int) {
	if m != nil {
		m.counts[what].Add(uint64(n))
	}
}

// Published counts a publish. If an application publishes for a user, it also counts for that user.
func (m *Meter) Published(about presence.UserID) {
	if m == nil {
		return
	}
	m.Add(Publishes, 1)
	if id := m.caller.Load(); id != nil && id.User != about {
		m.ledger.add(keys{Users: userKey(about)}, "", counts{Publishes: 1})
	}
}

// Open registers the meter of a long-lived connection, so that the ledger collects it periodically until Close.
func (m *Meter) Open() {
	if m != nil {
		m.ledger.mu.Lock()
		defer m.ledger.mu.Unlock()
		m.ledger.open[m] = struct{}{}
	}
}

// Close adds the remaining counts to the ledger. It must be called even if Open was not.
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
	return k, cmp.Or(id.UserName, id.Name)
}

type meterKey struct{}

// With returns a copy of ctx that carries m.
func With(ctx context.Context, m *Meter) context.Context {
	return context.WithValue(ctx, meterKey{}, m)
}

// From returns the meter that ctx carries, or nil.
func From(ctx context.Context) *Meter {
	m, _ := ctx.Value(meterKey{}).(*Meter)
	return m
}
