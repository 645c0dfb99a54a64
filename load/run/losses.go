package run

import (
	"fmt"
	"slices"
	"time"

	"rollcall/load/measure"
	"rollcall/load/report"
	"rollcall/presence"
)

// One rule decides what is lost: a viewer lacks something that the scenario has left certain.
//
//   - A device that the scenario keeps away is absent, and is no viewer. One that the nodes keep out lacks everything.
//   - If that device has published, and is not Away in the background, its user's state is in doubt, and any view of the
//     user is right.
//   - A change that no publish explains counts only if it came before the end of the load, and so had the time to arrive.

// viewer is a device, or a stream that a backend follows.
type viewer struct {
	Device string
	User   int32  // for a device
	Tenant string `json:",omitempty"` // for a backend
	Node   string
}

// flaw is a difference between a view and the truth.
type flaw struct {
	user            int32 // who is shown wrongly, or nobody
	group, room     string
	shown, expected string
	has, lacks      uint64 // versions, or 0
	since           time.Time
}

// nobody is the user of a flaw that concerns a whole view.
const nobody = -1

// losses counts what is lost, and names the oldest losses.
type losses struct {
	count int
	first []report.Loss // in the order of their times
	name  func(user int32) string
}

// wants reports whether a loss of that time would be named.
func (l *losses) wants(since time.Time) bool {
	return len(l.first) < report.NamedLosses || since.Before(l.first[len(l.first)-1].Since)
}

// keep names a loss that is counted already.
func (l *losses) keep(loss report.Loss) {
	at := slices.IndexFunc(l.first, func(other report.Loss) bool { return loss.Since.Before(other.Since) })
	if at < 0 {
		at = len(l.first)
	}
	l.first = slices.Insert(l.first, at, loss)
	l.first = l.first[:min(len(l.first), report.NamedLosses)]
}

// add counts a viewer's flaw so many times.
func (l *losses) add(v viewer, f flaw, count int) {
	l.count += count
	if count == 0 || !l.wants(f.since) {
		return
	}
	loss := report.Loss{
		Device: v.Device, Of: v.Tenant, Node: v.Node, Group: f.group, Room: f.room, Since: f.since.UTC(), Count: count,
		Shown: f.shown, ShownVersion: versionText(f.has), Expected: f.expected, ExpectedVersion: versionText(f.lacks),
	}
	if v.Tenant == "" {
		loss.Of = l.name(v.User)
	}
	if f.user != nobody {
		loss.Watched = l.name(f.user)
	}
	l.keep(loss)
}

// addEach counts a flaw that so many viewers have, of whom some are known.
func (l *losses) addEach(some []viewer, f flaw, all int) {
	for _, v := range some {
		l.add(v, f, 1)
	}
	l.count += all - len(some)
}

func versionText(v uint64) string {
	if v == 0 {
		return ""
	}
	return presence.Version(v).String()
}

// truths has the truth about everybody, by user.
type truths []measure.Truth

// watchFlaw compares the version and the state that a watcher has of a user with the truth.
func (all truths) watchFlaw(user int32, version uint64, shown shownState) (f flaw, wrong bool) {
	t := &all[user]
	switch {
	case t.Behind(version, shown):
		f = flaw{user: user, shown: shown.String(), expected: t.Newest.String(), lacks: t.Version}
		f.since = time.UnixMilli(presence.Version(t.Version).Millis())
	case t.ByState && shown != t.Expected:
		f = all.stateFlaw(user, shown.String())
	default:
		return f, false
	}
	f.has = version
	if version == 0 {
		f.shown = "nothing"
	}
	return f, true
}

// stateFlaw returns the flaw of a view that has something else in place of a user's expected state.
func (all truths) stateFlaw(user int32, shown string) flaw {
	return flaw{user: user, shown: shown, expected: all[user].Expected.String(), since: all.changed(user)}
}

func (all truths) changed(user int32) time.Time { return time.UnixMicro(all[user].Changed) }

// truths leaves out the users of other parts, whom Merge checks.
func (r *Run) truths() truths {
	all := make(truths, r.cfg.People.Config.Users)
	for u := range int32(len(all)) {
		if r.cfg.People.Plays(u) {
			all[u] = r.ledger.Truth(u)
		}
	}
	return all
}

func (r *Run) nameOf(user int32) string {
	u := r.cfg.Identity.Users()[user]
	if u.Tenant == "" {
		return u.MRI
	}
	return u.Seen("")
}

// viewer describes the device. c.mu must be held.
func (c *client) viewer() viewer {
	v := viewer{Device: c.device().Kind.String(), User: c.user, Node: "the load gateway"}
	if !c.virtual() {
		v.Node = c.run.router.target(c.target).URL
	}
	return v
}

// judged reports whether the device must be current at the end. c.mu must be held.
func (c *client) judged() bool { return c.slow == prompt && c.stage != absent }

// lost finds what the given watchers, and all members of rooms and backends, lack at this moment.
func (r *Run) lost(of watchers) losses {
	if r.crowd != nil && r.cfg.Scenario.PhonesPublish() {
		r.eachClient((*client).noteDeparture)
	}
	l, all := losses{name: r.nameOf}, r.truths()
	groups, rooms := newPageTruth(all), r.crowd.Truth(all)
	r.eachClient(func(c *client) {
		if !c.judged() {
			return
		}
		if of.has(c) {
			c.findLostWatches(&l, all)
		}
		if r.cfg.isPart() {
			// Groups and rooms have the people of all parts, so Merge checks them.
			return
		}
		if c.page != nil && of.has(c) {
			for _, f := range groups.Flaws(c.page) {
				l.add(c.viewer(), f, 1)
			}
		}
		for _, m := range c.members() {
			if f, wrong := rooms.Flaw(m); wrong {
				l.add(c.viewer(), f, 1)
			}
		}
	})
	for _, b := range r.backends {
		b.findLost(&l, all)
	}
	r.application.findLost(&l, all)
	return l
}

// findLostWatches adds each watched user of whom the device lacks a change. c.mu must be held.
func (c *client) findLostWatches(l *losses, all truths) {
	r, list := c.run, c.list()
	if c.stage != ready {
		f := flaw{user: nobody, shown: "no connection", expected: fmt.Sprintf("all %d watched users", len(list)), since: r.time(c.attemptAt)}
		if c.stage == watching {
			f.shown = "a connection without its first states"
		}
		l.add(c.viewer(), f, len(list))
		return
	}
	have, shown := c.versions(), r.states[c.at:]
	for i, u := range list {
		if f, wrong := all.watchFlaw(u, have[i]&^seenBit, shown[i]); wrong {
			l.add(c.viewer(), f, 1)
		}
	}
}
