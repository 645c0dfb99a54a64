package run

import (
	"fmt"
	"slices"
	"time"

	"rollcall/actors/groupcount"
	"rollcall/load/measure"
	"rollcall/presence"
)

// pageTruth computes the right views from everybody's state. It shares no code with the node's counting.
type pageTruth struct {
	truths truths
	views  map[subject]*groupTruth
}

// groupTruth is the right view of those members of a group whose state is certain.
type groupTruth struct {
	pageView
	doubtful int // the other members
	changed  time.Time
}

func newPageTruth(all truths) *pageTruth {
	return &pageTruth{truths: all, views: map[subject]*groupTruth{}}
}

// countable reports whether a summary has a count for the state.
func countable(s shownState) bool {
	return int(s.Availability) < len(groupcount.Summary{}.Availability)
}

// Flaws returns one for each watch of a page whose counts or window differ from the truth.
func (t *pageTruth) Flaws(p *Page) (all []flaw) {
	for i := range p.watches {
		if f, wrong := t.flaw(&p.watches[i]); wrong {
			all = append(all, f)
		}
	}
	return all
}

func (t *pageTruth) flaw(w *watch) (f flaw, wrong bool) {
	right := t.views[w.subject]
	if right == nil {
		right = t.view(w.subject)
		t.views[w.subject] = right
	}
	if f, wrong = t.rowFlaw(w, right); !wrong {
		f, wrong = right.countFlaw(w)
	}
	f.group = w.group.name
	return f, wrong
}

// rowFlaw finds the first member who is wrong in a window. Each doubtful one in it may push out another.
func (t *pageTruth) rowFlaw(w *watch, right *groupTruth) (f flaw, wrong bool) {
	due := right.rows
	for _, r := range w.rows {
		switch {
		case len(due) > 0 && due[0].user < r.user:
			return t.truths.stateFlaw(due[0].user, "no row"), true
		case !t.truths[r.user].Known:
		case r.state != t.truths[r.user].Expected:
			return t.truths.stateFlaw(r.user, r.state.String()), true
		case len(due) == 0 || due[0].user != r.user:
			return flaw{user: r.user, shown: "a row", expected: "its removal", since: t.truths.changed(r.user)}, true
		default:
			due = due[1:]
		}
	}
	if len(due) > 0 && len(w.rows) < w.size() {
		return t.truths.stateFlaw(due[0].user, "no row"), true
	}
	return f, false
}

// countFlaw finds the first count that the doubtful members do not explain.
func (g *groupTruth) countFlaw(w *watch) (f flaw, wrong bool) {
	check := func(what string, shown, least, more int) {
		if wrong || shown >= least && shown <= least+more {
			return
		}
		wrong = true
		f = flaw{user: nobody, shown: fmt.Sprint(shown, " ", what), expected: "the count " + between(least, more), since: g.changed}
	}
	members := g.summary.Total + g.doubtful
	check("members", w.summary.Total, members, 0)
	for a, n := range g.summary.Availability {
		check(presence.Availability(a).String(), int(w.summary.Availability[a]), int(n), g.doubtful)
	}
	check("members who match", w.summary.Matching, g.summary.Matching, g.doubtful)
	check("members who are pending", w.summary.Pending, 0, 0)
	check("members without a place", int(w.summary.Location[0]), members, 0) // nobody publishes one
	check("rows", len(w.rows), min(w.size(), w.summary.Matching), 0)
	return f, wrong
}

// between describes a number that may be higher by more.
func between(least, more int) string {
	if more == 0 {
		return fmt.Sprint(least)
	}
	return fmt.Sprint(least, " to ", least+more)
}

func (t *pageTruth) view(of subject) *groupTruth {
	v := &groupTruth{}
	for u := of.group.from; u < of.group.to; u++ {
		if !t.truths[u].Known {
			v.doubtful++
			continue
		}
		s := t.truths[u].Expected
		v.changed = measure.Later(v.changed, t.truths.changed(u))
		v.summary.Total++
		v.summary.Availability[s.Availability]++
		if w := of.window; w != nil && len(w.Availabilities) > 0 && !slices.Contains(w.Availabilities, s.Availability.String()) {
			continue
		}
		v.summary.Matching++
		if len(v.rows) < of.size() {
			v.rows = append(v.rows, pageRow{user: u, state: s})
		}
	}
	return v
}

// size returns the number of rows that the watch asks for.
func (s subject) size() int {
	if s.window == nil {
		return 0
	}
	return int(s.window.Size)
}
