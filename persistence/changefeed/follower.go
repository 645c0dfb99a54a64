package changefeed

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/persistence/feed"
	"rollcall/presence/shard"
)

const (
	// answerTimeout is how long a node may take to answer, in addition to the long poll.
	answerTimeout = 2 * time.Second
	// longPoll is how long a node holds a request open while it has no new change.
	longPoll = time.Second
	// checkInterval is how often a follower checks whether the members have changed.
	checkInterval = 500 * time.Millisecond
	// maxUntaken limits the changes, across all logs, that have been requested but not yet delivered.
	maxUntaken = 16 * pageSize
)

// follower reads the logs of several nodes together. It requests one page at a time from each log, and the next only
// after that page was delivered.
type follower struct {
	n         *Server
	f         *Follow
	screen    *screen
	plan      logPlan
	logs      []*cursor
	canonical bool   // cached result of isCanonical for logs; valid while fresh is true
	fresh     bool   // no shard has moved between logs since canonical was computed
	text      []byte // cached encoding of logs; nil if it must be rebuilt, not just given new positions

	answers  chan logAnswer // buffered for all requests that can be pending at once
	upToDate bool           // the caller has been told (Each with nil) that there is no newer change
	beat     time.Time
}

// cursor is the follower's place in one log, with its pending request.
type cursor struct {
	logPart
	asked     *feed.FeedQuery // the pending request, or nil
	unplanned bool            // replan skipped this cursor because it had a request pending
	caughtUp  bool            // the last page reached the end of the log
}

type logAnswer struct {
	of   *cursor
	page any
	err  error
}

// followCluster reads the logs of the users' owners. It returns errSwitch once the local log is sufficient.
func (n *Server) followCluster(ctx context.Context, f *Follow, screen *screen) error {
	w := &follower{n: n, f: f, screen: screen, answers: make(chan logAnswer, 4*maxLogs)}
	w.plan.self = n.peers.Node.ID
	if err := w.open(); err != nil {
		return err
	}
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for {
		if done, err := w.turn(); done || err != nil {
			return err
		}
		select {
		case a := <-w.answers:
			if err := w.take(&a); err != nil {
				return err
			}
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// open creates the cursors for the position from which the follower starts.
func (w *follower) open() error {
	t := w.n.peers.Node.Table()
	after := w.f.After
	var parts []logPart
	switch {
	case after.ends != 0:
		parts = w.plan.begin(t, after.ends)
	case after.many != nil:
		if after.many.tenant != w.f.Tenant {
			return feed.ErrToken
		}
		parts = slices.Clone(after.many.parts)
		if after.part >= 0 {
			parts[after.part].from, parts[after.part].at = feed.FeedAfter, after.at
		}
	case after.one == (feed.Token{}):
		parts = w.plan.begin(t, feed.FeedWhole)
	default:
		tenant, node, seq, marks := after.one.Open()
		if tenant != w.f.Tenant {
			return feed.ErrToken
		}
		all := logPart{node: node, from: feed.FeedAfter, at: seq, marks: marks}
		for i := range all.shards {
			all.shards[i] = 1<<64 - 1
		}
		parts = []logPart{all}
	}
	shards := 0
	for _, p := range parts {
		shards += p.shards.Len()
		w.logs = append(w.logs, &cursor{logPart: p})
	}
	if shards < len(shard.Set{})*64 {
		return errUnreachable
	}
	return nil
}

// turn runs one round: it chooses the logs to read, requests pages, and notifies the caller if all logs are caught up.
// It reports whether a follower that is not Live has finished.
func (w *follower) turn() (done bool, err error) {
	now := w.n.peers.Node.Now()
	if t := w.n.peers.Node.Table(); w.plan.due(t, now) {
		if err := w.replan(t, now); err != nil {
			return false, err
		}
	}
	if w.localOnly() {
		return false, errSwitch
	}
	w.ask(now)
	if slices.ContainsFunc(w.logs, func(c *cursor) bool { return !c.caughtUp }) {
		return false, nil
	}
	w.screen.caughtUp()
	if w.upToDate && now.Before(w.beat) {
		return false, nil
	}
	if w.f.CaughtUp != nil && len(w.logs) <= maxLogs {
		w.f.CaughtUp(Position{many: w.snapshot(), part: -1})
	}
	if !w.f.Live {
		return true, nil
	}
	w.upToDate, w.beat = true, now.Add(w.f.Beat)
	return false, w.f.Each(nil)
}

// localOnly reports whether the follower reads only the local log and that log covers all users. If so, it stores the
// position for followLocal in w.f.After.
func (w *follower) localOnly() bool {
	c := w.logs[0]
	if len(w.logs) != 1 || c.from != feed.FeedAfter || c.asked != nil || topology.IDOf(c.node) != w.plan.self || !w.n.complete() {
		return false
	}
	w.f.After = Position{one: feed.TokenOf(w.f.Tenant, c.node, c.at, c.marks)}
	return true
}

// replan moves each shard to the log from which it should now be read. Cursors with a pending request are left for
// later.
func (w *follower) replan(t *topology.Table, now time.Time) error {
	if t.Hash() != w.plan.hash {
		w.plan.hash, w.plan.changed = t.Hash(), w.n.peers.Node.AssignedAt()
	}
	w.plan.complete = true
	answered := true
	var next []*cursor
	for _, c := range w.logs {
		if c.asked != nil {
			w.plan.complete, c.unplanned = false, true
			next = append(next, c)
			continue
		}
		parts, ok := w.plan.split(t, &c.logPart, now)
		answered = answered && ok
		w.fresh = w.fresh && len(parts) == 1 && parts[0].node == c.node
		for i := range parts {
			if parts[i].node == c.node {
				c.logPart = parts[i]
				next = append(next, c)
				continue
			}
			next = append(next, &cursor{logPart: parts[i]})
		}
	}
	w.plan.complete = w.plan.complete && answered
	w.logs = next
	w.mergeLogs()
	return w.plan.check(t, answered, now)
}

// mergeLogs joins cursors that are at the same place in the same node's log. If there are more than maxLogs cursors, it
// also joins those at different places, and the changes between them are delivered again.
func (w *follower) mergeLogs() {
	for i := 0; i < len(w.logs); i++ {
		for j := len(w.logs) - 1; j > i; j-- {
			p, q := w.logs[i], w.logs[j]
			same := p.at == q.at && (p.from == q.from || p.placed() && q.placed())
			if p.node != q.node || p.asked != nil || q.asked != nil || !same && len(w.logs) <= maxLogs {
				continue
			}
			switch {
			case !same && !(p.placed() && q.placed()):
				p.from, p.at = feed.FeedWhole, 0
			case q.at < p.at || q.at == p.at && q.from == feed.FeedAfter:
				p.from, p.at = q.from, q.at
			}
			p.logPart.merge(&q.logPart)
			p.caughtUp = same && p.caughtUp && q.caughtUp
			w.logs, w.fresh = slices.Delete(w.logs, j, j+1), false
		}
	}
}

// nextLog looks at the other cursors in the same node's log as c. It returns the position of the nearest one ahead of
// c, or 0. wait is true if one is behind c, and must catch up before c reads on.
func (w *follower) nextLog(c *cursor) (until uint64, wait bool) {
	if !c.placed() {
		return 0, false
	}
	for _, o := range w.logs {
		switch {
		case o == c || o.node != c.node || !o.placed():
		case o.at < c.at || o.at == c.at && o.asked != nil:
			return 0, true
		case o.at > c.at && (until == 0 || o.at < until):
			until = o.at
		}
	}
	return until, false
}

// ask requests the next page for each cursor that has no pending request and need not wait.
func (w *follower) ask(now time.Time) {
	starting := slices.ContainsFunc(w.logs, func(c *cursor) bool { return c.from == feed.FeedNewest })
	room := cap(w.answers)
	for _, c := range w.logs {
		if c.asked != nil {
			room--
		}
	}
	for _, c := range w.logs {
		if room == 0 {
			return
		}
		if c.asked != nil || w.plan.isSilent(topology.IDOf(c.node)) || starting && c.from != feed.FeedNewest {
			continue
		}
		until, wait := w.nextLog(c)
		if wait {
			c.caughtUp = false
			continue
		}
		look := time.Duration(0)
		if c.caughtUp && until == 0 {
			if !w.f.Live {
				continue
			}
			look = longPoll
		}
		c.caughtUp = c.caughtUp && until == 0
		room--
		w.send(c, until, look)
	}
}

func (w *follower) send(c *cursor, until uint64, look time.Duration) {
	limit := min(pageSize, maxUntaken/len(w.logs))
	c.asked = &feed.FeedQuery{
		Tenant: w.f.Tenant, From: c.from, At: c.at, Until: until, Shards: c.shards, Limit: limit,
	}
	m := &messages.FeedRead{
		Tenant: w.f.Tenant[:], From: uint32(c.from), At: c.at, Until: until, Shards: c.shards.Bytes(),
		Limit: uint32(limit), WaitMs: uint32(look.Milliseconds()),
	}
	if w.f.Tenant == allTenants { // a request for all tenants names none
		m.Tenant = nil
	}
	if w.f.Wanted != nil {
		m.Wanted = w.f.Wanted.Bytes()
	}
	w.n.peers.Node.AskNode(topology.IDOf(c.node), m, look+answerTimeout, func(page any, err error) {
		w.answers <- logAnswer{c, page, err}
	})
}

// take handles a node's answer: it advances the cursor and delivers the page's changes.
func (w *follower) take(a *logAnswer) error {
	c, q := a.of, a.of.asked
	c.asked = nil
	if c.unplanned { // replan now, because an idle log almost always has a long poll pending
		c.unplanned, w.plan.nextCheck = false, time.Time{}
	}
	var part feed.FeedPart
	err := a.err
	if err == nil {
		if page, ok := a.page.(*messages.FeedPage); ok {
			part, err = parsePage(page, q)
		} else {
			err = errInvalidPage
		}
	}
	switch {
	case errors.Is(err, feed.ErrResync):
		return feed.ErrResync
	case errors.Is(err, messages.ErrClosing) && topology.IDOf(c.node) == w.plan.self:
		return messages.ErrClosing
	case err != nil:
		if errors.Is(err, errInvalidPage) {
			w.n.peers.Dropped()
		}
		c.caughtUp = false
		w.plan.backOff(topology.IDOf(c.node), w.n.peers.Node.Now())
		return nil
	}
	var before *logs
	if len(part.Changes) > 0 {
		before = w.snapshot()
	}
	at := slices.Index(w.logs, c)
	t := w.n.peers.Node.Table()
	marks := slices.DeleteFunc(joinMarks(c.marks, part.Marks), func(m feed.FeedMark) bool {
		return m.Node == c.node || useless(t, m, part.Next)
	})
	if !slices.Equal(marks, c.marks) {
		c.marks, w.text = marks, nil
	}
	c.from, c.at, c.caughtUp = feed.FeedAfter, part.Next, !part.More && q.Until == 0
	if part.Approximate {
		c.from = feed.FeedSeen
	}
	if q.Until != 0 && !part.More {
		w.meet(c, q.Until)
	}
	if before == nil {
		return nil
	}
	return w.deliver(before, at, part.Changes, part.Next)
}

// meet merges another cursor of the same log into c, once c has reached that cursor's position until.
func (w *follower) meet(c *cursor, until uint64) {
	for i, o := range w.logs {
		if o != c && o.node == c.node && o.placed() && o.at == until && o.asked == nil {
			c.logPart.merge(&o.logPart)
			w.logs, w.fresh = slices.Delete(w.logs, i, i+1), false
			return
		}
	}
}

// snapshot returns an immutable copy of the follower's current places in all logs.
func (w *follower) snapshot() *logs {
	l := &logs{tenant: w.f.Tenant, parts: make([]logPart, len(w.logs))}
	for i, c := range w.logs {
		l.parts[i] = c.logPart
	}
	if !w.fresh {
		w.canonical, w.fresh, w.text = isCanonical(l.parts), true, nil
	}
	l.canonical = w.canonical
	if w.text == nil {
		l.text = l.encode()
	} else {
		l.text = bytes.Clone(w.text)
		for i := range l.parts {
			setPlace(l.text, i, l.parts[i].from, l.parts[i].at)
		}
	}
	w.text = l.text
	return l
}

// deliver passes a page's changes to Follow.Each. A change's Position is the earlier snapshot, before, with cursor
// number at moved up to that change. The last change gets the follower's current position, unless the page may omit
// later ones.
func (w *follower) deliver(before *logs, at int, items []feed.FeedItem, next uint64) error {
	if len(before.parts) > maxLogs {
		return errUnreachable // too many logs for a position, while one member replaces another
	}
	changes := make([]Change, len(items))
	for i := range items {
		e := &items[i]
		changes[i] = Change{User: e.User, State: e.State, Version: e.Version, Position: Position{many: before, part: at, at: e.Position}, at: e.At}
	}
	if last := len(items) - 1; w.f.Wanted == nil || items[last].Position == next {
		changes[last].Position = Position{many: w.snapshot(), part: -1}
	}
	changes, err := w.screen.pass(changes)
	if len(changes) == 0 {
		return err
	}
	w.upToDate = false
	return w.f.Each(changes)
}
