package user

import (
	"strings"
	"sync"
	"sync/atomic"

	"rollcall/actors/env"
	"rollcall/actors/interest"
	"rollcall/actors/online"
	"rollcall/cluster/mailbox"
)

// holders is what all users on this node know of the gateway processes that their sessions name.
type holders struct {
	env          *env.Env
	loginsUntil  atomic.Int64 // see online.Facts
	mendingUntil atomic.Int64 // until when more gateways are expected back from a partition, by the cluster's clock
	cutOff       atomic.Bool  // see Owner.SetCutOff

	mu     sync.RWMutex
	byName map[string]*holder
}

type holder struct {
	sums interest.Sums // over the sessions that are here at the gateway

	dropped atomic.Bool // the gateway was a member, and has not returned

	mu      sync.Mutex
	gateway online.Gateway
}

func (h *holder) update(change func(*online.Gateway)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change(&h.gateway)
}

func (h *holder) known() online.Gateway {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.gateway
}

func (h *holder) lost() int64 { return h.known().Lost }

func (all *holders) now() int64 { return all.env.Latest(all.env.Now()).UnixMilli() }

func (all *holders) of(name string) *holder {
	all.mu.RLock()
	h := all.byName[name]
	all.mu.RUnlock()
	if h != nil {
		return h
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if h = all.byName[name]; h == nil {
		h = &holder{}
		h.gateway.List(all.env.IsMember(name), all.now())
		all.byName[strings.Clone(name)] = h
	}
	return h
}

// undated stands for the time of a message that has none. Such a message shows that a member runs, but does not move the
// loss of a gateway, because a broken link may have held it up.
const undated = 0

// hear records a message that a gateway has sent at the given time.
func (all *holders) hear(name string, sent int64) {
	now := all.now()
	all.of(name).update(func(g *online.Gateway) { g.Hear(min(sent, now), now) })
}

// learnLosses takes the result of another node's LostGateways.
func (all *holders) learnLosses(losses map[string]int64) {
	for name, at := range losses {
		all.of(name).update(func(g *online.Gateway) { g.Tell(at) })
	}
}

// expectLogins records for how long a gateway still expects logins. An owner that has just joined, or was cut off, has
// missed that gateway's announcements.
func (all *holders) expectLogins(ms int64) {
	for until := all.now() + ms; ms > 0; {
		if known := all.loginsUntil.Load(); known >= until || all.loginsUntil.CompareAndSwap(known, until) {
			return
		}
	}
}

// drop records that a gateway is no longer a member. Its grace begins now, also for users that are loaded later.
func (all *holders) drop(name string) {
	h, now := all.of(name), all.now()
	h.update(func(g *online.Gateway) { g.Drop(now) })
	h.dropped.Store(true)
}

// review compares the gateways with the members, and returns those that are newly lost. It forgets those whose sessions
// have long ended.
func (all *holders) review() (lost []string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	now, returned, missing := all.now(), false, false
	for name, h := range all.byName {
		before, member := h.lost(), all.env.IsMember(name)
		if member && h.dropped.Swap(false) {
			returned = true
		}
		missing = missing || h.dropped.Load()
		h.update(func(g *online.Gateway) { g.List(member, now) })
		if before == 0 && h.lost() != 0 {
			lost = append(lost, name)
		}
		if !member && !all.cutOff.Load() && now-h.lost() > online.MaxSilence.Milliseconds() {
			delete(all.byName, name)
		}
	}
	if returned && missing { // a node finds the other side of a partition one member at a time
		all.mendingUntil.Store(now + online.AnswerTime.Milliseconds())
	}
	return lost
}

// LostGateways returns by name when this node has lost gateways in the last minutes, in unix ms of the cluster's clock. An
// owner that has started since would otherwise begin their devices' grace anew.
func (o *Owner) LostGateways() (losses map[string]int64) {
	o.holders.mu.RLock()
	defer o.holders.mu.RUnlock()
	for name, h := range o.holders.byName {
		if g := h.known(); g.Witnessed() {
			if losses == nil {
				losses = map[string]int64{}
			}
			losses[name] = g.Lost
		}
	}
	return losses
}

// NoteSilent records that a member has stopped answering.
func (o *Owner) NoteSilent(id string) {
	if m, ok := o.Node.Table().Member(id); ok {
		now := o.holders.now()
		o.holders.of(m.Name()).update(func(g *online.Gateway) { g.Silent = now })
	}
}

// SetCutOff tells whether this node does not serve for lack of another that stores users. Meanwhile it ends no session,
// because the devices are probably connected to the others. It does not block.
func (o *Owner) SetCutOff(cutOff bool) {
	was := o.holders.cutOff.Swap(cutOff)
	if was && !cutOff {
		o.tell(mailbox.Audience{}, tick{})
	}
}

// NoteLoginsQueued records that some gateway keeps logins waiting.
func (o *Owner) NoteLoginsQueued() {
	o.holders.loginsUntil.Store(o.holders.now() + online.LoginQueueMemory.Milliseconds())
}
