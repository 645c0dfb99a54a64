// Package policy holds a node's copy of every tenant's policy, as rows of the replicated table.
//
// A tenant that never set a policy has the default one, which shows it to no other tenant unless the operator has
// chosen otherwise.
// A missing policy could reveal users, so Trust and Known give no answer until the node has synced with all members.
// The package never decides on a change: the tenant's actor writes its policy.
package policy

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"rollcall/messages"
	"rollcall/persistence/table"
	"rollcall/presence"
)

// ErrUnknown is returned until the node has fetched the policies from the other members.
var ErrUnknown = messages.ErrOverloaded.With("the node asks the others for the tenants' policies")

// Store stores policies on this node's disk.
type Store interface {
	CommitPolicy(p presence.Policy, done func(error))
	Policies() ([]presence.Policy, error)
}

// Compiled is an immutable policy with its trust rules prepared for lookups.
type Compiled struct {
	presence.Policy
	trust  *presence.Trust
	stored *Compiled // the policy without what it inherits; nil in a row and in the default policy
}

func compile(p presence.Policy) *Compiled { return &Compiled{Policy: p, trust: presence.Compile(&p)} }

// Prefix begins the key of a policy's row, which the tenant completes.
const Prefix = 'P'

// Policies is this node's copy of all policies. Its methods are safe for concurrent use and never block.
type Policies struct {
	table       *table.Table
	rows        *table.Section
	defaultRows *table.Section
	settings    *table.Section
	cutoffs     *table.Section

	current    atomic.Pointer[index]
	indexing   sync.Mutex // serializes the changes of current
	own        Defaults
	ownPending atomic.Bool // own is not stored yet
}

// index holds the policies in force, for the reads of every fan-out. It is immutable.
type index struct {
	byTenant map[presence.TenantID]*Compiled
	fallback *fallback // shared by all other tenants, which therefore cost nothing
}

// Load adds the stored policies to the table. changed is called for each tenant whose newer policy has come into force,
// with the zero id for the default policy, and must not block.
func Load(shared *table.Table, store Store, changed func(presence.TenantID)) (p *Policies, err error) {
	p = &Policies{table: shared}
	if p.cutoffs, err = shared.Add(cutoffKind); err != nil {
		return nil, err
	}
	loaded := false
	p.settings, err = shared.Add(table.Kind{
		Prefix: SettingPrefix, Decode: decode,
		Resolve: func(b *table.Batch) { p.combine(b, b.Changed()) },
		Changed: func(_ *table.Section, items []*table.Item) {
			p.adopt(slices.Values(items))
			if loaded {
				p.reconsider(items, changed)
			}
		},
	})
	if err != nil {
		return nil, err
	}
	p.defaultRows, err = shared.Add(table.Kind{
		Prefix: DefaultPrefix, Decode: decode,
		Changed: func(*table.Section, []*table.Item) {
			if loaded {
				p.reindex()
				changed(allTenants)
			}
		},
	})
	if err != nil {
		return nil, err
	}
	p.rows, err = shared.Add(table.Kind{
		Prefix: Prefix, Decode: decode, Derived: true,
		Changed: func(_ *table.Section, items []*table.Item) {
			if loaded {
				p.add(items)
				for _, item := range items {
					changed(compiled(item).Tenant)
				}
				shared.Go(func(ctx context.Context) { p.recombine(ctx, slices.Values(items)) })
			}
		},
		Storage: &table.Storage{
			Load: func() ([]*messages.Row, error) { return read(store) },
			Commit: func(item *table.Item, done func(error)) {
				// After a crash, a policy without the rows of its settings would count as written whole.
				if err := p.settings.Flush(context.Background()); err != nil {
					done(err)
					return
				}
				store.CommitPolicy(compiled(item).Policy, done)
			},
		},
	})
	if err != nil {
		return nil, err
	}
	p.adopt(p.settings.Scan(nil))
	p.recombine(context.Background(), p.rows.Scan(nil)) // the store may have been restored from diverged copies
	p.reindex()
	loaded = true
	return p, nil
}

func read(store Store) (rows []*messages.Row, err error) {
	stored, err := store.Policies()
	for _, x := range stored {
		wire, invalid := messages.FromPolicy(x)
		if err = cmp.Or(err, invalid); invalid == nil {
			rows = append(rows, Row(wire))
		}
	}
	return rows, err
}

// Row returns the row that holds a policy.
func Row(p *messages.Policy) *messages.Row {
	value, _ := p.MarshalVT() // encoding into a new buffer cannot fail
	return &messages.Row{Key: append([]byte{Prefix}, p.GetTenant()...), Version: p.GetVersion(), Value: value}
}

func policyKey(t presence.TenantID) []byte { return append([]byte{Prefix}, t[:]...) }

func policyRow(p presence.Policy) *messages.Row {
	wire, _ := messages.FromPolicy(p) // quotas can always be encoded
	return Row(wire)
}

// parse returns the policy in a row. It fails for a nil row.
func parse(r *messages.Row) (presence.Policy, error) {
	var wire messages.Policy
	if err := wire.UnmarshalVT(r.GetValue()); err != nil {
		return presence.Policy{}, err
	}
	return messages.ToPolicy(&wire)
}

// decode does not apply Policy.Check, which has the limits for requests. A policy that was written under other limits
// must stay in force, because the default that would replace it may reveal more.
func decode(r *messages.Row) (any, error) {
	p, err := parse(r)
	if err != nil {
		return nil, err
	}
	return compile(p), nil
}

func compiled(item *table.Item) *Compiled { return item.Decoded.(*Compiled) }

// reindex derives all policies in force from the rows.
func (p *Policies) reindex() {
	p.indexing.Lock()
	defer p.indexing.Unlock()
	next := &index{map[presence.TenantID]*Compiled{}, readDefaults(p.defaultRow, p.own)}
	for item := range p.rows.Scan(nil) {
		next.put(item, p.storedSetting)
	}
	p.current.Store(next)
}

// add puts stored policies in force.
func (p *Policies) add(items []*table.Item) {
	p.indexing.Lock()
	defer p.indexing.Unlock()
	next := *p.current.Load()
	next.byTenant = maps.Clone(next.byTenant)
	for _, item := range items {
		next.put(item, p.storedSetting)
	}
	p.current.Store(&next)
}

func (x *index) put(item *table.Item, rowOf func(key []byte) *messages.Row) {
	x.byTenant[compiled(item).Tenant] = x.fallback.inForce(compiled(item), rowOf)
}

// Of returns the policy in force for a tenant: its own, or the default, whose field Tenant is zero.
func (p *Policies) Of(t presence.TenantID) *Compiled {
	x := p.current.Load()
	if own, ok := x.byTenant[t]; ok {
		return own
	}
	return &x.fallback.Compiled
}

// WithoutDevice returns the version of the policy of each tenant that has presence.Rules.WithoutDevice. The zero id
// stands for the default policy.
func (p *Policies) WithoutDevice() map[presence.TenantID]presence.Version {
	versions := map[presence.TenantID]presence.Version{}
	p.each(func(c *Compiled) {
		if c.Rules.WithoutDevice {
			versions[c.Tenant] = max(c.Version, 1)
		}
	})
	return versions
}

// WithOptIn returns the tenants that require consent. The zero id stands for the default policy.
func (p *Policies) WithOptIn() (tenants []presence.TenantID) {
	p.each(func(c *Compiled) {
		if c.Rules.OptIn {
			tenants = append(tenants, c.Tenant)
		}
	})
	return tenants
}

// each calls f with the default policy and all others.
func (p *Policies) each(f func(*Compiled)) {
	x := p.current.Load()
	f(&x.fallback.Compiled)
	for _, c := range x.byTenant {
		f(c)
	}
}

// Get returns a copy of the policy in force for a tenant.
func (p *Policies) Get(t presence.TenantID) presence.Policy {
	policy := p.Of(t).Policy
	policy.Tenant = t
	return policy
}

// Stored returns a tenant's policy without what it inherits from the default policy.
func (p *Policies) Stored(t presence.TenantID) presence.Policy {
	if item := p.rows.Get(policyKey(t)); item != nil {
		return compiled(item).Policy
	}
	return presence.DefaultPolicy(t)
}

// Known is like Get, but returns ErrUnknown until the node has synced with all members once.
func (p *Policies) Known(t presence.TenantID) (presence.Policy, error) {
	if !p.table.SyncedOnce() {
		return presence.Policy{}, ErrUnknown
	}
	return p.Get(t), nil
}

// Trust returns the rules for the tenants that t trusts. Until the node has synced with all members
// once, it returns nil, which trusts no other tenant.
func (p *Policies) Trust(t presence.TenantID) *presence.Trust {
	if !p.table.SyncedOnce() {
		return nil
	}
	return p.Of(t).trust
}

// WhenSynced calls f once the node has the other members' policies, or has waited table.MaxWait.
func (p *Policies) WhenSynced(f func()) { p.table.WhenSynced(f) }
