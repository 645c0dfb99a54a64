package user

import (
	"cmp"

	"rollcall/presence"
)

// A device's activity is not stored. An owner that loads a session assumes recent activity, and keeps the reported time
// beside it. A handover passes on both, so that an assumption never replaces a report.

// reportedActivity returns the last activity that the device has reported, in unix ms.
func reportedActivity(s presence.Session) int64 { return cmp.Or(s.Known, s.LastActive) }

// assumedSessions returns, by key, the reported activity of the sessions whose last activity is assumed.
func (r *record) assumedSessions() (reported map[string]int64) {
	for _, e := range r.Kind(presence.KindSession) {
		if s, ok := e.Value.(presence.Session); ok && s.Known != 0 {
			if reported == nil {
				reported = map[string]int64{}
			}
			reported[string(e.Key)] = s.Known
		}
	}
	return reported
}

// markAssumed applies the old owner's result of assumedSessions to its elements.
func markAssumed(elements []presence.Element, reported map[string]int64) {
	for i, e := range elements {
		if s, ok := e.Value.(presence.Session); ok {
			s.Known = reported[string(e.Key)]
			elements[i].Value = s
		}
	}
}

// combineSession reports whether e is the old owner's copy of a leased session that the record has with the same stamp.
// If so, the record keeps the longer lease and the later report of activity. Of equal reports it keeps the one that
// assumes less, so that handovers do not postpone the fade.
func (r *record) combineSession(e presence.Element) bool {
	was, _ := r.Get(e.Key)
	ours, _ := was.Value.(presence.Session)
	theirs, _ := e.Value.(presence.Session)
	if !ours.Leased || !theirs.Leased || was.Stamp != e.Stamp {
		return false
	}
	if cmp.Or(cmp.Compare(reportedActivity(ours), reportedActivity(theirs)), cmp.Compare(theirs.LastActive, ours.LastActive)) > 0 {
		e.Value = ours
	}
	e.Expires = max(e.Expires, was.Expires)
	r.Drop(func(old presence.Element) bool { return old.Key == e.Key })
	r.Merge(e)
	return true
}
