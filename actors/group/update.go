package group

import (
	"slices"

	"rollcall/actors/groupcount"
	"rollcall/internal/system"
)

const (
	// PaceTicks is the minimum time between two writes to a connection that report changes of state.
	PaceTicks = 10
	// CountsPaceTicks replaces PaceTicks for a write in which only counts change, if the connection's groups have
	// CrowdSize members or more. The counts of so many people change all the time.
	CountsPaceTicks = 40
	CrowdSize       = 1000
	// patienceTicks is how long frames wait for the states of a group's new members.
	patienceTicks = 3
	// ManyViewers is the number of a gateway's viewers from which each has its own tick in every PaceTicks for changes of
	// state. Otherwise a change that all see would take all CPUs for a moment.
	ManyViewers = 1000
	// minShare is the smallest number of viewers that is worth a goroutine.
	minShare = 500
)

// progress records how far a viewer's watches are up to date. The times depend only on changes that the viewer may see.
type progress struct {
	unsettled  bool   // some watch must be looked at again at the next tick
	catchingUp bool   // a client that is or was quiet is to get all changes now
	held       bool   // changed counts wait for nextCounts
	seesNobody bool   // the result of Conn.SeesNobody at the last update
	edition    int    // the tenant's edition at the last update
	revision   uint64 // the tenant's revision when all watches were last checked for changes of state
	nextChange int64  // the first tick at which changes of state may be sent
	nextCounts int64  // the first tick at which the counts of a crowd may be sent by themselves
}

// updater brings viewers up to date. It only reads the Service, so several can work on different viewers at once.
type updater struct {
	tally   *groupcount.Tally
	tick    int64
	spread  bool                // there are ManyViewers
	members []groupcount.Member // scratch space for a window
	rows    []row               // scratch space for a window
}

// updateAll updates the viewers, on all CPUs if there are many.
func (s *Service) updateAll(viewers []*Viewer) {
	system.Divide(s.env.Panics, "the watches of groups", viewers, system.Shares(len(viewers), minShare), func(_ int, share []*Viewer) {
		u := updater{tally: &s.tally, tick: s.tick, spread: len(s.viewers) >= ManyViewers}
		for _, v := range share {
			u.update(v)
		}
	})
}

// outcome is what a look at some watches has found, as a bit set.
type outcome uint8

const (
	sentFrame  outcome = 1 << iota
	sentChange         // a frame was sent only because states have changed
	heldCounts
	postponed // a watch could not be checked
)

// update sends a viewer the frames that are due, in one write.
func (u *updater) update(v *Viewer) {
	t, seesNobody := v.tenant, v.conn.SeesNobody()
	turn := !u.spread || (u.tick+int64(v.place))%PaceTicks == 0
	quiet, due := v.attention()
	v.catchingUp = (v.catchingUp || due) && (v.held || v.revision != t.revision)
	changes := v.catchingUp || !quiet && turn && u.tick >= v.nextChange && (v.held || v.revision != t.revision)
	if !changes && !v.unsettled && v.edition == t.edition && v.seesNobody == seesNobody {
		return
	}
	v.unsettled, v.edition, v.seesNobody = false, t.edition, seesNobody
	counts := v.catchingUp || u.tick >= v.nextCounts || !v.watchesCrowd()
	found := u.check(v, changes, counts)
	if found&sentChange != 0 && found&heldCounts != 0 { // counts must agree with the rows beside them
		counts = true
		found = found&^heldCounts | u.check(v, changes, counts)
	}
	if found&sentFrame != 0 {
		v.flush()
	}
	if found&postponed != 0 {
		v.unsettled = true
	} else if changes {
		v.revision, v.held = t.revision, found&heldCounts != 0
		v.catchingUp = false
	}
	if found&(sentChange|heldCounts) != 0 {
		v.nextChange = u.tick + PaceTicks
	}
	if found&sentChange != 0 {
		v.nextCounts = u.tick + CountsPaceTicks
	}
}

func (v *Viewer) watchesCrowd() bool {
	members := 0
	for _, w := range v.watches {
		if members += w.group.Len(); members >= CrowdSize {
			return true
		}
	}
	return false
}

// check sends the frames that are never paced. If changes is true it also sends changes of state, but those of counts
// alone only if counts is true too.
func (u *updater) check(v *Viewer, changes, counts bool) (found outcome) {
	for i, w := range v.watches {
		g, prompt := w.group, w.prompt()
		switch {
		case g.Pending() > 0 && u.tick-g.grownAt < patienceTicks:
			found |= postponed
		case !prompt && (!changes || w.revision == g.Revision()):
		case !prompt && !counts && w.held && w.request.Window.Size == 0:
			found |= heldCounts
		case !v.ready(), v.seesNobody != v.conn.SeesNobody(): // a connection may learn what it sees as it becomes ready
			v.watches = slices.Concat(v.watches[i:], v.watches[:i]) // so that a slow connection starves no watch
			return found | postponed
		case prompt:
			found |= u.refresh(w, true)
		default:
			result := u.refresh(w, counts)
			if found |= result; result == sentFrame {
				found |= sentChange
			}
		}
		v.unsettled = v.unsettled || w.partial || w.summary.Pending > 0
	}
	return found
}

// ready reports whether the connection has room for another frame, if need be after a write.
func (v *Viewer) ready() bool {
	if v.conn.Ready() {
		return true
	}
	v.flush()
	return v.conn.Ready()
}

func (v *Viewer) attention() (quiet, due bool) {
	if c, ok := v.conn.(interface{ Attention() (bool, bool) }); ok {
		return c.Attention()
	}
	return false, false
}

func (v *Viewer) flush() {
	if c, ok := v.conn.(interface{ Flush() }); ok {
		c.Flush()
	}
}
