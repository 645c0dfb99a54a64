package actors

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/limit"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/shard"
)

// Every node stores and knows every tenant's policy. A change is sent to all at
// once; what a node has missed it learns when sums are compared, every few
// seconds, and when it meets a member for the first time.

// enforce puts policies in force on this node: users decide again what each
// viewer may see.
func (h *policySync) enforce(list ...presence.Policy) {
	if h.sys.policies.put(list...) {
		h.sys.node.Each(cluster.UserKind, &messages.Recheck{Tenant: list[0].Tenant[:]})
	}
}

// spread sends a policy to every other member and says once, with nil, that
// one of them has stored it, or that nobody has.
func (h *policySync) spread(p *messages.Policy, safe func(error)) {
	var others []string
	for _, m := range h.sys.node.Table().Members {
		if m.ID != h.sys.node.ID {
			others = append(others, m.ID)
		}
	}
	if len(others) == 0 {
		safe(nil)
		return
	}
	var once sync.Once
	var left atomic.Int64
	left.Store(int64(len(others)))
	for _, id := range others {
		page := &messages.Policies{Policies: []*messages.Policy{p}}
		h.sys.node.AskNode(id, page, controlTime, func(a any, err error) {
			stored, ok := a.(*messages.PoliciesStored)
			if err == nil && ok && stored.Error.Err() == nil {
				once.Do(func() { safe(nil) })
			} else {
				h.sys.metrics.dropped.Inc() // the sums tell
			}
			if left.Add(-1) == 0 {
				once.Do(func() { safe(messages.ErrTimeout) })
			}
		})
	}
}

// compare asks every other member for what this node does not know, and
// stores what its disk has refused before.
func (h *policySync) compare() {
	h.store(h.sys.policies.unsaved(), func(error) {})
	h.sys.revocations.tidy()
	if !h.complete.Load() {
		return // everybody is being asked
	}
	for _, m := range h.sys.node.Table().Members {
		if m.ID != h.sys.node.ID {
			h.ask(m.ID, nil, func(bool, error) {}) // the next one finds what is missing
		}
	}
}

// ask learns a member's policies and revocations, page by page. After each page, or what
// came instead, it says whether that was all.
func (h *policySync) ask(member string, after []byte, done func(all bool, err error)) {
	m := &messages.PolicyDigest{Sum: h.sys.policies.sum(), After: after}
	h.sys.node.AskNode(member, m, controlTime, func(a any, err error) {
		page, ok := a.(*messages.Policies)
		if err == nil && !ok {
			err = messages.ErrInternal
		}
		if err != nil {
			done(false, err)
			return
		}
		h.learn(page, func(error) { // what this node could not store it knows all the same
			n := len(page.Policies)
			if !page.More || n == 0 {
				h.sys.revocations.catchUp(member, page.Revocations, "", func(err error) { done(err == nil, err) })
				return
			}
			done(false, nil)
			h.ask(member, page.Policies[n-1].Tenant, done)
		})
	})
}

// learn puts policies of other nodes in force that are newer than what is known,
// and says when they are stored, with one of the errors.
func (h *policySync) learn(page *messages.Policies, done func(error)) {
	h.sys.node.Go(func() {
		learnt := false
		defer func() {
			if !learnt {
				done(messages.ErrInternal)
			}
		}()
		defer h.sys.panics.One("the policies of tenants")
		news, bad := h.newer(page)
		if len(news) > 0 {
			h.enforce(news...) // also if the disk is slow or full: a user hidden elsewhere is hidden here
		}
		if learnt = true; len(news) == 0 {
			done(bad)
			return
		}
		h.store(news, func(err error) { done(cmp.Or(err, bad)) })
	})
}

// newer are the policies of a page that this node does not know, with one of the errors
// of those that are none.
func (h *policySync) newer(page *messages.Policies) (news []presence.Policy, bad error) {
	for _, m := range page.Policies {
		p, err := messages.ToPolicy(m)
		if err == nil {
			err = p.Check()
		}
		if err != nil {
			h.sys.metrics.dropped.Inc()
			bad = err
		} else if h.sys.policies.of(p.Tenant).Version < p.Version {
			news = append(news, p)
		}
	}
	return news, bad
}

// store says with one of the errors when the store has taken, or refused,
// policies that other nodes have.
func (h *policySync) store(list []presence.Policy, done func(error)) {
	var failed atomic.Pointer[error]
	var left atomic.Int64
	left.Store(int64(len(list)))
	for _, p := range list {
		h.sys.store.CommitPolicy(p, func(err error) {
			h.sys.policies.saved(p.Tenant, err == nil)
			if err != nil {
				h.sys.metrics.storeErrors.Inc()
				err = persistence.ClientError(err)
				failed.Store(&err)
			}
			if left.Add(-1) > 0 {
				return
			}
			if err := failed.Load(); err != nil {
				done(*err)
				return
			}
			done(nil)
		})
	}
}

// pageAfter answers a digest with as many policies as go into a message.
func (h *policySync) pageAfter(m *messages.PolicyDigest) proto.Message {
	answer := &messages.Policies{Revocations: h.sys.revocations.Sum()}
	if len(m.After) == 0 && m.Sum == h.sys.policies.sum() {
		return answer
	}
	table := *h.sys.policies.table.Load()
	tenants := slices.SortedFunc(maps.Keys(table), func(a, b presence.TenantID) int { return bytes.Compare(a[:], b[:]) })
	page := limit.Page{Room: cluster.PageBytes}
	for _, t := range tenants {
		if bytes.Compare(t[:], m.After) <= 0 {
			continue
		}
		p, err := messages.FromPolicy(table[t].Policy)
		if err != nil {
			h.sys.metrics.dropped.Inc()
			continue
		}
		if answer.More = !page.Take(p.SizeVT()); answer.More {
			break
		}
		answer.Policies = append(answer.Policies, p)
	}
	return answer
}

// sum is the same on two nodes that know the same policies.
func (p *policies) sum() (sum uint64) {
	for t, own := range *p.table.Load() {
		sum += shard.SplitMix(presence.UserID{Tenant: t}.Hash() ^ shard.SplitMix(uint64(own.Version)))
	}
	return sum
}
