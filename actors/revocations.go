package actors

import (
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/cluster"
	"rollcall/internal/inbound"
	"rollcall/internal/parse"
	"rollcall/limit"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/shard"
)

// MaxRevocations bounds those of a cluster that are not lifted.
const MaxRevocations = 10_000

// Revocations is this node's copy of all revocations of tokens. Any node may make one, and copies
// merge by version. A node learns those that it has missed whenever it compares policies.
type Revocations struct {
	sys     *System
	disk    *persistence.Store // nil: they are not stored
	table   atomic.Pointer[revocationTable]
	changed chan struct{}

	mu      sync.Mutex // of writers
	unsaved map[subject]bool
}

// subject is a user or an application.
type subject struct {
	tenant           presence.TenantID
	mri, application string
}

func subjectOf(r *messages.Revocation) subject {
	return subject{presence.TenantID(r.Tenant), r.Mri, r.Application}
}

// revocationTable is never changed once it is in use.
type revocationTable struct {
	of  map[subject]*messages.Revocation
	sum uint64
	// byAddress has the revocations that name an e-mail address with capitals, under the user
	// whose name is that address in lower case.
	byAddress map[presence.UserID][]*messages.Revocation
}

// install indexes a table and puts it in use.
func (v *Revocations) install(t *revocationTable) {
	t.byAddress = map[presence.UserID][]*messages.Revocation{}
	for s, r := range t.of {
		if u, ok := parse.LowerCaseAddress(s.tenant, r.Name); ok {
			t.byAddress[u] = append(t.byAddress[u], r)
		}
	}
	v.table.Store(t)
}

func revocationHash(r *messages.Revocation) uint64 {
	if r == nil {
		return 0
	}
	h := fnv.New64a()
	_, _ = h.Write(r.Encode()) // never fails
	return shard.SplitMix(h.Sum64())
}

// Revocations are those that this node knows.
func (s *System) Revocations() *Revocations { return &s.revocations }

func (v *Revocations) load(s *System, disk *persistence.Store) error {
	v.sys, v.disk, v.changed, v.unsaved = s, disk, make(chan struct{}, 1), map[subject]bool{}
	v.table.Store(&revocationTable{of: map[subject]*messages.Revocation{}})
	if disk == nil {
		return nil
	}
	stored, err := disk.Revocations()
	v.merge(stored...)
	return err
}

// Sum is the same on nodes that know the same; 0 where there are none.
func (v *Revocations) Sum() uint64 { return v.table.Load().sum }

// Changed has something in it after a change.
func (v *Revocations) Changed() <-chan struct{} { return v.changed }

// OfToken is the revocation that refuses a token now, or nil. An application's token has no MRI.
func (v *Revocations) OfToken(u presence.UserID, application string, issued time.Time) *messages.Revocation {
	return v.find(u, application, func(r *messages.Revocation) bool { return issued.UnixMilli() < r.IssuedBefore })
}

// EndsSubscription reports whether a revoked token may have made or renewed a subscription at the given time.
func (v *Revocations) EndsSubscription(u presence.UserID, application string, at time.Time) bool {
	return v.find(u, application, func(r *messages.Revocation) bool { return at.UnixMilli() <= max(r.From, r.Made().UnixMilli()) }) != nil
}

// find asks covers about the revocations that are not for all tokens.
func (v *Revocations) find(u presence.UserID, application string, covers func(*messages.Revocation) bool) *messages.Revocation {
	t := v.table.Load()
	if len(t.of) == 0 {
		return nil
	}
	exact := []*messages.Revocation{t.of[subject{u.Tenant, u.MRI, ""}], t.of[subject{u.Tenant, "", strings.ToLower(application)}]}
	for _, r := range append(exact, t.byAddress[u]...) {
		if r != nil && r.InForce(v.sys.now()) && (r.IssuedBefore == 0 || covers(r)) {
			return r
		}
	}
	return nil
}

// List returns those that are not lifted, in any order. They must not be changed.
func (v *Revocations) List() []*messages.Revocation {
	return slices.DeleteFunc(slices.Collect(maps.Values(v.table.Load().of)), (*messages.Revocation).GetLifted)
}

// Stamp checks a new revocation, or the lifting of one, and gives it its version.
func (v *Revocations) Stamp(r *messages.Revocation) error {
	return v.StampContext(context.Background(), r)
}

// StampContext is Stamp for the request in ctx. Any node may store a revocation, so this node is both
// its gateway and its owner.
func (v *Revocations) StampContext(ctx context.Context, r *messages.Revocation) error {
	w, err := v.sys.NewWrite(inbound.FromContext(ctx))
	if err != nil {
		return err
	}
	r.Application = strings.ToLower(r.Application)
	if err := r.Check(); err != nil {
		return err
	}
	old := v.table.Load().of[subjectOf(r)]
	switch {
	case r.Lifted && old == nil:
		return messages.ErrBadRequest.With("this node knows no such revocation")
	case !r.Lifted && (old == nil || old.Lifted) && len(v.List()) >= MaxRevocations:
		return messages.ErrBadRequest.With(fmt.Sprintf("there are %d revocations already: lift one first", MaxRevocations))
	}
	stored := storedElement{
		stamp:      presence.Stamp{Version: presence.Version(old.GetVersion()), Node: w.Stamp.Node}, // it is stored without a node
		holdsWrite: func() bool { return false },                                                    // it is never sent twice
	}
	for again := true; again; {
		r.Version = uint64(w.Stamp.Version)
		_, _, err = v.sys.checkWrite(fromStamp(w.Stamp), stored)
		w, again = v.sys.restamp(w, writeStatus(err))
	}
	return err
}

// Put puts a stamped revocation in force on this node and waits for the disk. If the disk refuses
// it, it stays in force and is stored later.
func (v *Revocations) Put(ctx context.Context, r *messages.Revocation) error {
	if err := r.Check(); err != nil {
		return err
	}
	v.merge(r)
	stored := make(chan error, 1)
	v.store(r, func(err error) { stored <- err })
	select {
	case err := <-stored:
		if err != nil {
			return fmt.Errorf("in force there, but not stored yet: %w", persistence.ClientError(err))
		}
		return nil
	case <-ctx.Done():
		return messages.ErrTimeout
	}
}

// merge returns those that were new.
func (v *Revocations) merge(list ...*messages.Revocation) (news []*messages.Revocation) {
	v.mu.Lock()
	defer v.mu.Unlock()
	t := *v.table.Load()
	t.of = maps.Clone(t.of)
	for _, r := range list {
		if r.Check() != nil {
			v.sys.metrics.dropped.Inc()
		} else if old := t.of[subjectOf(r)]; r.Replaces(old) {
			t.of[subjectOf(r)] = r
			t.sum += revocationHash(r) - revocationHash(old)
			news = append(news, r)
		}
	}
	if len(news) > 0 {
		v.install(&t)
		select {
		case v.changed <- struct{}{}:
		default: // it is signalled already
		}
	}
	return news
}

func (v *Revocations) store(r *messages.Revocation, done func(error)) {
	if v.disk == nil {
		done(nil)
		return
	}
	v.disk.CommitRevocation(r, func(err error) {
		if err != nil {
			v.sys.metrics.storeErrors.Inc()
			v.mu.Lock()
			v.unsaved[subjectOf(r)] = true
			v.mu.Unlock()
		}
		done(err)
	})
}

// tidy drops those that are spent, and stores those that the disk has refused.
func (v *Revocations) tidy() {
	now := v.sys.now()
	var write []*messages.Revocation
	v.mu.Lock()
	t := *v.table.Load()
	for s, r := range t.of {
		if r.Spent(now) {
			t.sum -= revocationHash(r)
		} else if !v.unsaved[s] {
			continue
		}
		write = append(write, r)
	}
	if len(write) > 0 {
		t.of = maps.Clone(t.of)
		maps.DeleteFunc(t.of, func(_ subject, r *messages.Revocation) bool { return r.Spent(now) })
		v.install(&t)
	}
	clear(v.unsaved)
	v.mu.Unlock()
	for _, r := range write {
		v.store(r, func(error) {})
	}
}

// catchUp fetches a member's revocations, page by page, while its sum is not this node's.
func (v *Revocations) catchUp(member string, sum uint64, after string, done func(error)) {
	if sum == 0 || sum == v.Sum() {
		done(nil)
		return
	}
	v.sys.node.AskNode(member, &messages.ListRevocations{After: []byte(after)}, controlTime, func(a any, err error) {
		page, _ := a.(*messages.Revocations)
		list := page.GetRevocations()
		v.sys.node.Go(func() {
			for _, r := range v.merge(list...) {
				v.store(r, func(error) {})
			}
			if len(list) == 0 || !page.More {
				done(err)
				return
			}
			v.catchUp(member, sum, list[len(list)-1].Key(), done)
		})
	})
}

// pageAfter leaves out those that are spent, which nodes would otherwise hand to and fro.
func (v *Revocations) pageAfter(after string) *messages.Revocations {
	now := v.sys.now()
	byKey := map[string]*messages.Revocation{}
	for _, r := range v.table.Load().of {
		if key := r.Key(); key > after && !r.Spent(now) {
			byKey[key] = r
		}
	}
	answer, page := &messages.Revocations{}, limit.Page{Room: cluster.PageBytes}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if answer.More = !page.Take(byKey[key].SizeVT()); answer.More {
			break
		}
		answer.Revocations = append(answer.Revocations, byKey[key])
	}
	return answer
}
