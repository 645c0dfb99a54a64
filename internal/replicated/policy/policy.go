// Package policy holds a node's copy of every tenant's policy, as rows of the replicated table.
//
// A tenant that never set a policy has the default one, which is open to all. A missing policy could
// therefore reveal users, so Trust and Known give no answer until the node has synced with all members.
// The package never decides on a change: the tenant's actor writes its policy.
package policy

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"rollcall/internal/replicated"
	"rollcall/messages"
	"rollcall/presence"
)

// maxDefaults limits the cache of compiled default policies, because a client can name any tenant.
const maxDefaults = 10_000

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
	trust *presence.Trust
}

func compile(p presence.Policy) *Compiled { return &Compiled{Policy: p, trust: presence.Compile(&p)} }

// Prefix begins the key of a policy's row, which the tenant completes.
const Prefix = 'P'

// Policies is this node's copy of all policies. Its methods are safe for concurrent use and never block.
type Policies struct {
	table    *replicated.Table
	rows     *replicated.Section
	byTenant atomic.Pointer[map[presence.TenantID]*Compiled] // indexes rows for the reads of every fan-out

	settings  *replicated.Section
	combining sync.Mutex

	defaultsMu sync.RWMutex
	defaults   map[presence.TenantID]*Compiled
}

// Load adds the stored policies to the table. changed is called whenever newer policies have come into force, and must
// not block. If several policies arrive together, it gets the tenant of only one.
func Load(table *replicated.Table, store Store, changed func(presence.TenantID)) (p *Policies, err error) {
	p = &Policies{table: table}
	p.byTenant.Store(&map[presence.TenantID]*Compiled{})
	loaded := false
	combine := func(_ *replicated.Section, items []*replicated.Item) {
		if loaded {
			table.Go(func(ctx context.Context) { p.combine(ctx, slices.Values(items)) })
		}
	}
	if p.settings, err = table.Add(replicated.Kind{Prefix: SettingPrefix, Protocol: replicated.Protocol, Decode: decode, Changed: combine}); err != nil {
		return nil, err
	}
	p.rows, err = table.Add(replicated.Kind{
		Prefix: Prefix, Decode: decode,
		Changed: func(s *replicated.Section, items []*replicated.Item) {
			if p.index(slices.Values(items)); loaded {
				changed(compiled(items[0]).Tenant)
			}
			combine(s, items)
		},
		Storage: &replicated.Storage{
			Load:   func() ([]*messages.Row, error) { return read(store) },
			Commit: func(item *replicated.Item, done func(error)) { store.CommitPolicy(compiled(item).Policy, done) },
		},
	})
	if err != nil {
		return nil, err
	}
	p.index(p.rows.Scan(nil))
	p.combine(context.Background(), p.rows.Scan(nil)) // the store may have been restored from diverged copies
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

// decode does not apply Policy.Check, which has the limits for requests. A policy that was written under other limits
// must stay in force, because the default that would replace it is open to all.
func decode(r *messages.Row) (any, error) {
	var wire messages.Policy
	if err := wire.UnmarshalVT(r.Value); err != nil {
		return nil, err
	}
	p, err := messages.ToPolicy(&wire)
	if err != nil {
		return nil, err
	}
	return compile(p), nil
}

func compiled(item *replicated.Item) *Compiled { return item.Decoded.(*Compiled) }

func (p *Policies) index(items iter.Seq[*replicated.Item]) {
	next := maps.Clone(*p.byTenant.Load())
	for item := range items {
		next[compiled(item).Tenant] = compiled(item)
	}
	p.byTenant.Store(&next)
}

// Of returns the policy in force for a tenant: its own, or the default.
func (p *Policies) Of(t presence.TenantID) *Compiled {
	if own, ok := (*p.byTenant.Load())[t]; ok {
		return own
	}
	p.defaultsMu.RLock()
	cached, ok := p.defaults[t]
	p.defaultsMu.RUnlock()
	if ok {
		return cached
	}
	return p.addDefault(t)
}

func (p *Policies) addDefault(t presence.TenantID) *Compiled {
	c := compile(presence.DefaultPolicy(t))
	p.defaultsMu.Lock()
	defer p.defaultsMu.Unlock()
	if p.defaults == nil || len(p.defaults) >= maxDefaults {
		p.defaults = map[presence.TenantID]*Compiled{}
	}
	p.defaults[t] = c
	return c
}

// WithoutDevice returns the version of the policy of each tenant that has presence.Rules.WithoutDevice.
func (p *Policies) WithoutDevice() map[presence.TenantID]presence.Version {
	versions := map[presence.TenantID]presence.Version{}
	for t, c := range *p.byTenant.Load() {
		if c.Rules.WithoutDevice {
			versions[t] = c.Version
		}
	}
	return versions
}

// Get returns a copy of the policy in force for a tenant.
func (p *Policies) Get(t presence.TenantID) presence.Policy { return p.Of(t).Policy }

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

// WhenSynced calls f once the node has the other members' policies, or has waited replicated.MaxWait.
func (p *Policies) WhenSynced(f func()) { p.table.WhenSynced(f) }

// Any reports whether some tenant's policy has rules for which has returns true.
func (p *Policies) Any(has func(presence.Rules) bool) bool {
	for _, c := range *p.byTenant.Load() {
		if has(c.Rules) {
			return true
		}
	}
	return false
}

// Write writes a policy whose version is the stamp of its request, and calls done with the result of
// replicated.Section.Write.
func (p *Policies) Write(x *messages.Policy, done func(error)) {
	started := p.table.Go(func(ctx context.Context) {
		err := error(messages.ErrInternal) // the result after a panic
		defer func() { done(err) }()
		err = p.rows.Write(ctx, func(tx *replicated.Tx) error {
			tx.Merge(Row(x))
			return nil
		})
	})
	if !started {
		done(messages.ErrClosing)
	}
}
