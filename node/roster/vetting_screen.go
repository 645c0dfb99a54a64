package roster

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/condition"
)

const (
	// meetTime is how long a starting node waits for nodes that it can do without.
	meetTime = 3 * time.Second
	// seedTime is how long a starting node that has found members waits for the answers of its other seeds.
	seedTime = 500 * time.Millisecond
	// visitTime is how long a refused node is remembered. One that still runs makes contact again sooner.
	visitTime   = 20 * time.Second
	maxVisitors = 64
)

var (
	errUnfilled = errors.New("the node waits for a member of its cluster to check it and fill it with the cluster's data")
	errUnheard  = errors.New("the node has joined, and waits until the members know it")
	errAlone    = errors.New("the node has found no member of its cluster yet, only nodes that have not joined it")
)

// visitor is a node that this one has refused.
type visitor struct {
	topology.Member
	gossip   string // its gossip address, if gossip does not list it
	standing standing
	refusal  *refusal
	seen     time.Time
}

// view is a list of nodes, divided by their standing.
type view struct {
	self      topology.Member
	fellows   []topology.Member // without self
	unchecked []topology.Member
	gossiped  []topology.Member // all nodes that gossip has reported; empty before its first report
}

func (v *view) others() []topology.Member { return slices.Concat(v.fellows, v.unchecked) }

func (k *Keeper) standing(self, other topology.Member) standing {
	if s := judge(self, other, false); s == fellow {
		return s
	}
	return judge(self, other, slices.Contains(k.cfg.Host.Roster(), other.ID))
}

func (k *Keeper) viewOf(self topology.Member, list []topology.Member) *view {
	v := &view{self: self}
	for _, m := range list {
		switch s := k.standing(self, m); {
		case m.ID == self.ID:
		case s == fellow:
			v.fellows = append(v.fellows, m)
		case s == unchecked:
			v.unchecked = append(v.unchecked, m)
		default:
			k.remember(m, "", s, explain(s, self, m))
		}
	}
	return v
}

func (k *Keeper) view() *view {
	k.mu.Lock()
	list, gossiped := k.list, k.gossiped
	k.mu.Unlock()
	self := k.Self()
	if i := slices.IndexFunc(list, func(m topology.Member) bool { return m.ID == self.ID }); i >= 0 {
		self.Addr = list[i].Addr
	}
	v := k.viewOf(self, list)
	v.gossiped = gossiped
	return v
}

// IsMember reports whether m is this node or a member of its cluster.
func (k *Keeper) IsMember(m topology.Member) bool {
	return !tooOld(m) && k.standing(k.Self(), m) == fellow
}

// LacksUsers reports whether a member, which may be this node, has yet to fetch its users.
func (k *Keeper) LacksUsers(id string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if id == k.cfg.Self.ID {
		return k.record.LacksUsers
	}
	return slices.ContainsFunc(k.list, func(m topology.Member) bool { return m.ID == id && identityOf(m).LacksUsers })
}

// Refuse returns the reason why gossip must not take m into its list, or nil.
func (k *Keeper) Refuse(m topology.Member, gossipAddr string) error {
	self := k.Self()
	s := k.standing(self, m)
	if !s.refused() || tooOld(m) { // an old node must be listed, so that this one knows while it runs
		return nil
	}
	r := explain(s, self, m)
	k.remember(m, gossipAddr, s, r)
	return r
}

func (k *Keeper) remember(m topology.Member, gossipAddr string, s standing, r *refusal) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.visitors[m.Addr] != nil || len(k.visitors) < maxVisitors {
		k.visitors[m.Addr] = &visitor{m, gossipAddr, s, r, time.Now()}
	}
}

// refused returns the recently refused nodes, sorted by address, except those whose address a member has now.
func (k *Keeper) refused(v *view) []*visitor {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.DeleteFunc(k.visitors, func(addr string, x *visitor) bool {
		return time.Since(x.seen) > visitTime || addr == v.self.Addr || slices.ContainsFunc(v.fellows, func(m topology.Member) bool {
			return m.Addr == addr && m.Incarnation >= x.Incarnation
		})
	})
	return slices.SortedFunc(maps.Values(k.visitors), func(a, b *visitor) int { return cmp.Compare(a.Addr, b.Addr) })
}

// Screen takes the nodes that gossip reports. It returns those to connect to, and the members among them. There are no
// members while this node must not take part yet.
func (k *Keeper) Screen(list []topology.Member) (connect, members []topology.Member) {
	k.mu.Lock()
	k.gossiped = list
	k.judgeOlder()
	list = slices.DeleteFunc(slices.Clone(list), tooOld)
	k.list = list
	if k.listed.IsZero() {
		k.listed = time.Now()
	}
	started := k.started
	k.mu.Unlock()
	select {
	case k.wake <- struct{}{}:
	default: // a signal is already pending
	}
	// The list's own entry counts, so that this node never takes part under a description that it has not announced.
	self := list[slices.IndexFunc(list, func(m topology.Member) bool { return m.ID == k.cfg.Self.ID })]
	v := k.viewOf(self, list)
	if connect = withoutBadges(append(v.others(), self)); !started && (k.askingSeeds() || !identityOf(self).Filled || k.obstacle(v) != nil) {
		return connect, nil
	}
	return connect, withoutBadges(append(v.fellows, self))
}

// askingSeeds reports whether the node has only just started, and some seed may still tell it of a restore.
func (k *Keeper) askingSeeds() bool {
	k.mu.Lock()
	early := time.Since(k.listed) < seedTime
	k.mu.Unlock()
	return early && k.cfg.Seeks && !k.cfg.Host.Search().Tried
}

// Started records that the node takes part in its cluster. From then on, no stranger can make it wait.
func (k *Keeper) Started() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.started = true
}

// withoutBadges sorts a list by id and clears its badges, whose changes must not cause a new shard table.
func withoutBadges(list []topology.Member) []topology.Member {
	for i := range list {
		list[i].Badge = ""
	}
	slices.SortFunc(list, func(a, b topology.Member) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// Obstacle returns the reason why the node's identity keeps it from serving, or nil.
func (k *Keeper) Obstacle() error {
	if k.unheard.Load() {
		return errUnheard
	}
	return k.obstacle(k.view())
}

// IsRefusal reports whether an obstacle lasts until an operator acts, because the node and a cluster do not belong together.
func IsRefusal(obstacle error) bool {
	_, refused := errors.AsType[*refusal](obstacle)
	return refused
}

func (k *Keeper) obstacle(v *view) error {
	k.mu.Lock()
	started, failure, rejected, patient := k.started, k.failure, k.rejected, time.Since(k.listed) < meetTime
	k.mu.Unlock()
	if err := k.olderNodes().obstacle(); err != nil {
		return err
	}
	if r := k.superseded(v); r != nil {
		return r
	}
	own := identityOf(v.self)
	to, err := sponsors(own, v.others())
	pending := len(to) > 0 && identityOf(to[0]).ID != rejected && !k.IsMember(to[0])
	switch {
	case err != nil:
		return err
	case pending && (!own.Established() || !started && patient), !own.Filled && (len(v.unchecked) > 0 || failure != nil):
		return cmp.Or(failure, errUnfilled)
	case started || len(v.fellows) > 0 || own.Filled && !k.cfg.HasSeeds:
		return nil
	}
	// The seeds have led to no member, so this node must not take itself for the whole cluster.
	for _, x := range k.refused(v) {
		if x.refusal.Foreign {
			return x.refusal
		}
	}
	if slices.ContainsFunc(v.unchecked, func(m topology.Member) bool { return identityOf(m).Filled || !own.Established() }) {
		return cmp.Or(failure, errAlone)
	}
	return nil
}

// superseded returns a refusal if this node has learned that its cluster has gone back in time.
func (k *Keeper) superseded(v *view) *refusal {
	k.mu.Lock()
	started := k.started
	k.mu.Unlock()
	for _, x := range k.refused(v) {
		if x.standing == superseder && k.yieldsTo(x, v, started) {
			return x.refusal
		}
	}
	return nil
}

// yieldsTo reports whether the restore that x comes from is the end of this node's cluster. It may instead be another
// cluster's restore, or a mistake on one machine.
func (k *Keeper) yieldsTo(x *visitor, v *view, started bool) bool {
	s, theirs := k.cfg.Host.Search(), identityOf(x.Member)
	replaces := theirs.Replaces(identityOf(v.self))
	seeded := slices.Contains(s.Addrs, x.gossip) || slices.Contains(s.Nodes, x.ID)
	switch {
	case started && !s.Majority && theirs.Filled && (replaces || seeded):
		// This node has hung or was cut off, while the others were stopped and restored.
		return true
	case slices.ContainsFunc(v.fellows, func(m topology.Member) bool { return ranThrough(m, x.Member) }):
		// An operator who goes back in time stops the members first.
		return false
	case started:
		return theirs.Filled && replaces && !ranThrough(v.self, x.Member)
	}
	return len(v.fellows) == 0 || replaces || theirs.Filled && seeded
}

// Applicants returns the addresses of the new nodes that wait to be filled, and are neither refused nor leaving.
func (k *Keeper) Applicants() (addrs []string) {
	v := k.view()
	for _, m := range waiting(v, k.refused(v)) {
		if !m.Leaving && !identityOf(m).Filled {
			addrs = append(addrs, m.Addr)
		}
	}
	return addrs
}

// waiting returns the unchecked nodes that have not been refused.
func waiting(v *view, refused []*visitor) []topology.Member {
	return slices.DeleteFunc(slices.Clone(v.unchecked), func(m topology.Member) bool {
		return slices.ContainsFunc(refused, func(x *visitor) bool { return x.Addr == m.Addr })
	})
}

// Conditions returns the results for the health report: the nodes that are refused or wait, and the state of the file.
func (k *Keeper) Conditions() []condition.Result {
	file := condition.Part{Check: "store", Subject: "identity"}
	results, v := []condition.Result{file.OK(), condition.Part{Check: "members"}.OK()}, k.view()
	k.mu.Lock()
	if k.saveError != nil {
		results[0] = file.Failing("Free space on the disk. The node tries again by itself.", "The cluster's identity is not stored: %v", k.saveError)
	}
	k.mu.Unlock()
	refused := k.refused(v)
	for _, x := range refused {
		results = append(results, condition.Part{Check: "members", Subject: x.Addr}.Failing(x.refusal.Remedy, "A node is refused: %s.", x.refusal.Cause))
	}
	for _, m := range waiting(v, refused) {
		if identityOf(v.self).Filled {
			results = append(results, condition.Part{Check: "members", Subject: m.Addr}.Failing(
				`If it has just started, wait. Otherwise "rollcall ready" on that node says why. The peer port must be open in both directions.`,
				"The node at %s has not joined yet, so it gets no clients, shards or copies.", m.Addr))
		}
	}
	return append(results, k.olderNodes().conditions()...)
}
