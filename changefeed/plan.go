package changefeed

import (
	"cmp"
	"slices"
	"time"

	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/shard"
)

const (
	// catchUpTime is how long a shard is still read where it was after the members
	// have changed, if that is possible: a new holder has the earlier
	// changes only when the nodes have compared.
	catchUpTime = 150 * time.Second
	// retrySilent is how long a node is left alone that did not answer.
	retrySilent = 5 * time.Second
	// stuckTime is how long a follower waits where nobody who holds some users
	// answers.
	stuckTime = 10 * time.Second
	// marksFor is how long a node that is no member is named in tokens, in
	// positions: longer than the feed is kept.
	marksFor = uint64(96*time.Hour/time.Millisecond) << 20
)

func byNode(a, b persistence.FeedMark) int { return cmp.Compare(a.Node, b.Node) }

func sameNode(a, b persistence.FeedMark) bool { return a.Node == b.Node }

// joinMarks has of each node the higher mark.
func joinMarks(a, b []persistence.FeedMark) []persistence.FeedMark {
	all := append(slices.Clone(a), b...)
	slices.SortFunc(all, func(a, b persistence.FeedMark) int { return cmp.Or(byNode(a, b), -cmp.Compare(a.Seen, b.Seen)) })
	return slices.CompactFunc(all, sameNode)
}

// meetMarks has the nodes that both have, with the lower mark.
func meetMarks(a, b []persistence.FeedMark) (both []persistence.FeedMark) {
	for _, m := range a {
		if i, ok := slices.BinarySearchFunc(b, m, byNode); ok {
			both = append(both, persistence.FeedMark{Node: m.Node, Seen: min(m.Seen, b[i].Seen)})
		}
	}
	return both
}

// useless says whether a mark is of a node that is no member and whose feed no
// longer reaches back to it, as far as can be told at a position of today.
func useless(t *topology.Table, m persistence.FeedMark, today uint64) bool {
	_, member := t.Member(memberOf(m.Node))
	return !member && m.Seen+marksFor < today
}

// moved is the place in another node's log for some shards of a part: where the
// reader knows the other log up to, or, where it knows nothing, its beginning.
func (p *logPart) moved(to uint64, shards shard.Set) logPart {
	next := logPart{node: to, from: p.from, shards: shards, marks: p.marks}
	if p.placed() {
		next.from = persistence.FeedWhole
		next.marks = joinMarks(p.marks, []persistence.FeedMark{{Node: p.node, Seen: p.at}})
	}
	if seen, ok := p.mark(to); ok {
		next.from, next.at = persistence.FeedSeen, seen
	}
	next.marks = slices.DeleteFunc(slices.Clone(next.marks), func(m persistence.FeedMark) bool { return m.Node == to || m.Seen == 0 })
	return next
}

// merge adds the shards of another part of the same node. The part stays where it stands.
func (p *logPart) merge(q *logPart) {
	p.shards.Join(&q.shards)
	p.marks = meetMarks(p.marks, q.marks)
}

// logPlan decides whose logs a follower reads.
type logPlan struct {
	self      string
	silent    map[string]time.Time // members that did not answer, until when they are left alone
	hash      uint64               // of the table that was followed last
	changed   time.Time            // since when this node has it
	stuck     time.Time            // since when nobody answers for some shard; zero: somebody does
	complete  bool                 // every shard is read where it is to be
	nextCheck time.Time            // when to look again while not
}

// due says whether there is something to decide.
func (l *logPlan) due(t *topology.Table, now time.Time) bool {
	due := t.Hash() != l.hash || !l.complete && !now.Before(l.nextCheck)
	for id, until := range l.silent {
		if !now.Before(until) {
			delete(l.silent, id)
			due = true
		}
	}
	if due {
		l.nextCheck = now.Add(checkInterval)
	}
	return due
}

// backOff leaves a member alone for a while.
func (l *logPlan) backOff(id string, now time.Time) {
	if l.silent == nil {
		l.silent = map[string]time.Time{}
	}
	l.silent[id] = now.Add(retrySilent)
	l.complete, l.nextCheck = false, now
}

// first is who is best read for a shard; false where nobody who holds it
// answers.
func (l *logPlan) first(t *topology.Table, all bool, shard uint16) (topology.Member, bool) {
	if all {
		return t.Member(l.self)
	}
	owner, ok := t.Owner(shard)
	if !ok || !l.isSilent(owner.ID) {
		return owner, ok
	}
	for _, m := range t.ReplicaSet(shard) {
		if !l.isSilent(m.ID) {
			return m, true
		}
	}
	return owner, false
}

func (l *logPlan) isSilent(id string) bool { return !l.silent[id].IsZero() }

// reader is who is to be read for a shard that a part has. here is the member of the part.
func (l *logPlan) reader(t *topology.Table, all bool, shard uint16, p *logPart, here string, now time.Time) (uint64, bool) {
	best, ok := l.first(t, all, shard)
	if !ok || best.ID == here {
		return p.node, ok
	}
	to, valid := storeOf(best.ID)
	if !valid || to == p.node {
		return p.node, valid
	}
	_, knows := p.mark(to)
	if t.Holds(shard, here) && !l.isSilent(here) {
		if p.placed() && (!knows || now.Before(l.changed.Add(catchUpTime))) {
			l.complete = false
			return p.node, true
		}
		return to, true
	}
	var newest uint64
	for _, m := range t.ReplicaSet(shard) { // the best known log repeats least
		id, valid := storeOf(m.ID)
		if seen, ok := p.mark(id); valid && ok && seen > newest && !l.isSilent(m.ID) {
			newest, to = seen, id
		}
	}
	return to, true
}

// begin gives all shards to who is to be read for them.
func (l *logPlan) begin(t *topology.Table, from persistence.FeedFrom) []logPart {
	all := t.HoldsAll(l.self)
	var parts []logPart
	for shard := range uint16(shard.Count) {
		if m, ok := l.first(t, all, shard); ok {
			if id, valid := storeOf(m.ID); valid {
				parts = give(parts, id, from, shard)
			}
		}
	}
	return parts
}

// give puts a shard into the part of a node. A new part begins at from.
func give(parts []logPart, node uint64, from persistence.FeedFrom, shard uint16) []logPart {
	i := 0
	for i < len(parts) && parts[i].node != node { // by index: a part is large to copy
		i++
	}
	if i == len(parts) {
		parts = append(parts, logPart{node: node, from: from})
	}
	parts[i].shards.Add(shard)
	return parts
}

// split gives the parts that a part becomes: the first one is what stays.
func (l *logPlan) split(t *topology.Table, p *logPart, now time.Time) ([]logPart, bool) {
	all, here, answered := t.HoldsAll(l.self), memberOf(p.node), true
	var groups []logPart
	for shard := range p.shards.All() {
		to, ok := l.reader(t, all, shard, p, here, now)
		answered = answered && ok
		groups = give(groups, to, p.from, shard)
	}
	parts := make([]logPart, 0, len(groups))
	for _, g := range groups {
		if g.node != p.node {
			parts = append(parts, p.moved(g.node, g.shards))
			continue
		}
		stays := *p
		stays.shards = g.shards
		parts = slices.Insert(parts, 0, stays)
	}
	return parts, answered
}

// check is the error of a follower that cannot go on by a table.
func (l *logPlan) check(t *topology.Table, answered bool, now time.Time) error {
	owners := 0
	for i := range t.Members {
		if t.Members[i].Owns() {
			owners++
		}
	}
	switch {
	case owners > maxLogs && !t.HoldsAll(l.self):
		return ErrTooManyNodes
	case answered:
		l.stuck = time.Time{}
	case l.stuck.IsZero():
		l.stuck = now
	case now.Sub(l.stuck) >= stuckTime:
		return errUnreachable
	}
	return nil
}

// errUnreachable refuses a feed of which a part cannot be read anywhere.
var errUnreachable = messages.ErrMoved.With("no node that holds some of the users answers: go on with the same token").After(time.Second)
