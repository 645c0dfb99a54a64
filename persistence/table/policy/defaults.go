package policy

import (
	"context"
	"math"
	"time"

	"rollcall/internal/pause"
	"rollcall/messages"
	"rollcall/persistence/table"
	"rollcall/presence"
	"rollcall/presence/restriction"
)

// The default policy consists of the built-in values, the settings that nodes have stored as rows, and this node's own
// Defaults, each overriding the former. So a node that was started without the setting follows the others, and a setting
// that is left out reopens nothing.
//
// A stored policy has all settings, and does not say which were chosen. One that is newer than a row was derived from that
// row, and counts as it is. An older one inherits the row's setting, unless its own differs from the built-in value.
// Only the federation says whether it was chosen, and is inherited until it is.

// DefaultPrefix begins the key of a row that holds one setting of the default policy. The setting's number completes it.
const DefaultPrefix = 'D'

// allTenants stands for the tenant in the default policy.
var allTenants presence.TenantID

// someTenant is the tenant in the rows of the default policy, because a stored policy must have one.
var someTenant = presence.TenantID{1}

// Defaults is a node's choice for all tenants. The zero value chooses nothing.
type Defaults struct {
	Policy presence.Policy
	Names  restriction.Names // the settings of Policy that count
	// Demo shows tenants to each other unless a policy says otherwise, as development mode does. It is never stored.
	Demo bool
}

func defaultKey(number int) []byte { return []byte{DefaultPrefix, byte(number)} }

// fallback is the default policy. It is immutable.
type fallback struct {
	Compiled
	chosen   []chosenSetting
	unstored map[int]presence.Policy // this node's own settings that differ from the rows, by number
}

// chosenSetting is a setting whose default was chosen.
type chosenSetting struct {
	setting
	since presence.Version
}

func (p *Policies) defaultRow(key []byte) *messages.Row {
	if item := p.defaultRows.Get(key); item != nil {
		return item.Row
	}
	return nil
}

// readDefaults derives the default policy from the rows and a node's own settings.
func readDefaults(rowOf func(key []byte) *messages.Row, own Defaults) *fallback {
	f := &fallback{Compiled: Compiled{Policy: presence.DefaultPolicy(allTenants)}, unstored: map[int]presence.Policy{}}
	for number, s := range settings {
		row, since := rowOf(defaultKey(number)), presence.Version(0)
		if stored, err := parse(row); err == nil {
			s.copy(&f.Policy, &stored)
			if number == federationRow && saysOpen(row) {
				f.Federation = presence.Open
			}
			since = presence.Version(row.Version)
			f.Version = max(f.Version, since)
		}
		// A row may hold several values, of which this node names only some.
		wanted := restriction.KeepPolicy(f.Policy, own.Policy, own.Names)
		if s.isAmong(own.Names) && (row == nil || s.differs(&f.Policy, &wanted)) {
			s.copy(&f.Policy, &wanted)
			wanted.Tenant = someTenant
			since, f.unstored[number] = math.MaxUint64, s.only(&wanted)
		}
		if since != 0 {
			f.chosen = append(f.chosen, chosenSetting{s, since})
		}
	}
	if f.Federation == presence.Unchosen {
		f.List = nil // it has no effect, but would look like an allow list
		if own.Demo {
			f.Federation = presence.Open
		}
	}
	f.trust = presence.CompileShared(&f.Policy)
	return f
}

// inForce returns a stored policy with the settings that it inherits. rowOf finds the rows of its settings.
func (f *fallback) inForce(stored *Compiled, rowOf func(key []byte) *messages.Row) *Compiled {
	p, builtIn := stored.Policy, presence.DefaultPolicy(stored.Tenant)
	for _, s := range f.chosen {
		if stored.Version < s.since && !s.differs(&p, &builtIn) {
			s.copy(&p, &f.Policy)
		}
	}
	if p.Federation == presence.Unchosen {
		if openedByName(&stored.Policy, rowOf) {
			p.Federation = presence.Open
		} else {
			settings[federationRow].copy(&p, &f.Policy)
		}
	}
	p.Version = max(p.Version, f.Version)
	return &Compiled{Policy: p, trust: presence.Compile(&p), stored: stored}
}

// UseDefaults puts this node's own choice in force. Call it at most once, before the node serves.
func (p *Policies) UseDefaults(d Defaults) {
	p.indexing.Lock()
	p.own = d
	p.indexing.Unlock()
	p.ownPending.Store(len(d.Names) > 0)
	p.reindex()
}

// HasDefaults reports whether any node has chosen a setting for all tenants.
func (p *Policies) HasDefaults() bool { return len(p.current.Load().fallback.chosen) > 0 }

// Default returns the policy of a tenant that has stored none. The result has no tenant.
func (p *Policies) Default() presence.Policy { return p.current.Load().fallback.Policy }

// storeDefaultsEvery is the pause between attempts to store a node's own defaults.
const storeDefaultsEvery = 200 * time.Millisecond

// StoreDefaults writes this node's own choice for the other nodes, and returns when that is done or ctx has ended.
func (p *Policies) StoreDefaults(ctx context.Context) {
	for p.FlushDefaults(ctx) != nil {
		if pause.For(ctx, storeDefaultsEvery) != nil {
			return
		}
	}
}

// FlushDefaults makes one attempt to write this node's own choice, unless that is done. Call it before a write of a policy,
// which would otherwise be older than the rows and inherit their settings.
func (p *Policies) FlushDefaults(ctx context.Context) error {
	if !p.ownPending.Load() {
		return nil
	}
	if err := p.writeCutoffs(ctx, p.defaultCutoffRows); err != nil {
		return err
	}
	if err := p.defaultRows.Write(ctx, p.putDefaults); !table.InForce(err) {
		return err
	}
	p.ownPending.Store(false)
	return nil
}

func (p *Policies) putDefaults(tx *table.Tx) error {
	for number, own := range p.current.Load().fallback.unstored {
		tx.Put(settingRow(defaultKey(number), 0, own))
	}
	return nil
}
