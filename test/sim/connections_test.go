package sim

import (
	"slices"
	"time"
)

// connections is the judge without which a cluster could excuse any Offline or stale screen by turning its client away. If any
// node has to serve, a client that reaches its node gets a connection. A node that is cut off lets its watchers go, and they
// are told so.
func (j *judgement) connections(h *history) {
	for i := range numPeople {
		for _, t := range h.outlasts(recovery, func(m *moment) bool { return m.devices[i].knocks && m.mustServe() }) {
			if !h.mayBeSuperseded(i, t-recovery) {
				j.report(finding{item{inWatch, i}, keptOut, t, everybody, "gets no connection"})
			}
		}
	}
	for i := range numWatchers {
		for _, t := range h.outlasts(recovery, func(m *moment) bool { return m.watchers[i].knocks && m.mustServe() }) {
			j.report(finding{wholeScreen, keptOut, t, i, "gets no connection"})
		}
		for _, t := range h.outlasts(recovery, func(m *moment) bool { return m.watchers[i].up && !m.canTell(i) }) {
			j.report(finding{wholeScreen, servedAlone, t, i, "is at a node that cannot know the truth"})
		}
		looking := h.outlasts(recovery, func(m *moment) bool { return m.watchers[i].unaware && !m.watchers[i].quiet })
		quiet := h.outlasts(recovery+heartbeat, func(m *moment) bool { return m.watchers[i].unaware })
		for _, t := range slices.Concat(looking, quiet) {
			j.report(finding{wholeScreen, notTold, t, i, "is stale, and does not say so"})
		}
	}
}

// mayBeSuperseded reports whether a merge may have taken a device's last connection before t for the earlier of two.
//
// Guarantees, "the true order across a partition": if both sides connect one endpoint, the later timestamp wins, and
// timestamps differ at most as the clocks do.
func (h *history) mayBeSuperseded(person int, t time.Duration) bool {
	up := h.last(t, func(m *moment) bool { return m.devices[person].up })
	connected, node := h.lastGap(person, up), h.at(up).devices[person].node
	return h.ever(up-merge, up, (*moment).divided) && h.ever(connected-h.skew, connected, func(m *moment) bool {
		return m.devices[person].up && !m.sees(node, person)
	})
}

// outlasts returns the times at which a condition has just held for longer than a limit without a break.
func (h *history) outlasts(limit time.Duration, holds func(*moment) bool) (times []time.Duration) {
	for t, since := time.Duration(0), time.Duration(0); t < h.end(); t += tick {
		if !holds(h.at(t)) {
			since = t
		} else if t-since == limit+tick {
			times = append(times, t)
		}
	}
	return times
}
