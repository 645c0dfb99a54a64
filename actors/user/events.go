package user

import (
	"hash/maphash"
	"maps"
	"slices"
	"sync"

	"rollcall/cluster/mailbox"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/presence/shard"
)

// This file finds the active users whom an event concerns. A node may have a million, so no event visits all of them
// unless it concerns them all.

// Messages that are broadcast to users.
type (
	// gatewaysLost names dead gateway processes.
	gatewaysLost struct{ names []string }
	// forgetGateway makes users drop one gateway's registrations, or ask about their sessions.
	forgetGateway struct {
		name     string
		sessions bool
	}
)

// The marks of users. The other bits stand for gateways.
const (
	choicesMark    = 1 << 63 // the user has blocks or favourites
	backgroundMark = 1 << 62 // the user has had a device in the background
)

var markSeed = maphash.MakeSeed()

// gatewayMark returns the mark of the users who have a watcher, a device or a session at a gateway process. Several
// gateways may share a mark.
func gatewayMark(name string) uint64 { return 1 << (maphash.String(markSeed, name) % 62) }

func (o *Owner) tell(a mailbox.Audience, msg any) {
	a.Kind = mailbox.UserKind
	o.Node.Broadcast(o.Node.Select(a), msg)
}

// tellLost tells the users of the gateways that are dead, or that have only been silent for too long.
func (o *Owner) tellLost(dead, silent []string) {
	var marks uint64
	for _, name := range slices.Concat(dead, silent) {
		marks |= gatewayMark(name)
	}
	if marks != 0 {
		o.tell(mailbox.Audience{Marks: marks}, gatewaysLost{dead})
	}
}

func (o *Owner) tellDifference(gateway string, shards *shard.Set, sessions bool) {
	o.tell(mailbox.Audience{Shards: shards, Marks: gatewayMark(gateway)}, &forgetGateway{gateway, sessions})
}

// Renamed makes the users with blocks or favourites look for people who have a new id.
func (o *Owner) Renamed() { o.tell(mailbox.Audience{Marks: choicesMark}, new(messages.Recheck)) }

// PolicyChanged makes the users of a tenant, and those whom it watches, decide again what each viewer may see. The zero
// id stands for all tenants.
func (o *Owner) PolicyChanged(t presence.TenantID) {
	if msg := (&messages.Recheck{Tenant: t[:]}); t == (presence.TenantID{}) {
		o.tell(mailbox.Audience{}, msg)
	} else {
		o.Node.Broadcast(o.followers.of(t), msg)
	}
}

// followers holds, by tenant, the active users who depend on its policy.
type followers struct {
	mu       sync.Mutex
	byTenant map[presence.TenantID]map[*mailbox.Mailbox]struct{}
}

// add reports whether the user is new among the tenant's followers.
func (f *followers) add(t presence.TenantID, user *mailbox.Mailbox) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	set := f.byTenant[t]
	if set == nil {
		set = map[*mailbox.Mailbox]struct{}{}
		f.byTenant[t] = set
	}
	before := len(set)
	set[user] = struct{}{}
	return len(set) > before
}

func (f *followers) remove(t presence.TenantID, user *mailbox.Mailbox) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if delete(f.byTenant[t], user); len(f.byTenant[t]) == 0 {
		delete(f.byTenant, t)
	}
}

func (f *followers) of(t presence.TenantID) []*mailbox.Mailbox {
	f.mu.Lock()
	defer f.mu.Unlock()
	set := f.byTenant[t]
	return slices.AppendSeq(make([]*mailbox.Mailbox, 0, len(set)), maps.Keys(set))
}

// followTenant makes the user hear of the changes of a viewer's policy until its actor stops. Call it before reading that policy.
func (u *user) followTenant(t presence.TenantID) {
	if t != u.record.id.Tenant && t != (presence.TenantID{}) && u.owner.followers.add(t, u.mailbox) {
		if u.otherTenants == nil {
			u.otherTenants = new([]presence.TenantID)
		}
		*u.otherTenants = append(*u.otherTenants, t)
	}
}

func (u *user) unfollowAll() {
	u.owner.followers.remove(u.record.id.Tenant, u.mailbox)
	if u.otherTenants != nil {
		for _, t := range *u.otherTenants {
			u.owner.followers.remove(t, u.mailbox)
		}
	}
}
