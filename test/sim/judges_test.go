package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

const (
	recovery      = 15 * time.Second // after a fault, until every view is right
	noticeSilence = 15 * time.Second // until a gateway knows that a device is silent
	delivery      = 3 * time.Second  // until a paced change has reached its watchers
	early         = time.Second      // by which a grace may fall short
	late          = 5 * time.Second  // allowed for all departures
	tooLate       = 20 * time.Second // allowed for 1 % of them
)

// finding is a broken promise.
type finding struct {
	item
	kind    string
	time    time.Duration
	watcher int
	detail  string
}

// judgement is the result of all judges. What several watchers or views show of one person at one time counts once.
type judgement struct {
	score
	findings []finding
}

func judge(h *history) judgement {
	j := judgement{score: score{Seeds: 1}}
	j.views(h)
	j.probes(h)
	for person := range firstPrivate {
		j.offlines(h, person)
	}
	for _, d := range h.departures {
		if d.person < firstPrivate && h.due(d) < min(d.until, h.end()) {
			j.departure(h, d)
		}
	}
	slices.SortStableFunc(j.findings, func(a, b finding) int { return cmp.Compare(a.time, b.time) })
	j.Failed = min(len(j.findings), 1)
	return j
}

// report adds a finding and counts it, unless it repeats another.
func (j *judgement) report(count *int, f finding) {
	if !slices.ContainsFunc(j.findings, func(g finding) bool {
		return g.kind == f.kind && g.person == f.person && (g.time-f.time).Abs() < recovery
	}) {
		j.findings = append(j.findings, f)
		*count++
	}
}

// views reports what the audits have found. A view stays wrong if the last audit still finds it so.
func (j *judgement) views(h *history) {
	for watcher, audits := range h.audits {
		if len(audits) == 0 || h.end()-audits[len(audits)-1].time > recovery {
			j.report(&j.StayWrong, finding{readFailure, "STAYS WRONG", h.end(), watcher, "has no lasting connection"})
		}
		for i, a := range audits {
			for v := range numViews {
				for person := everybody; person < numPeople; person++ {
					it := item{v, person}
					if a.wrong[it] == "" || i > 0 && audits[i-1].wrong[it] != "" {
						continue
					}
					if n := slices.IndexFunc(audits[i:], func(b audit) bool { return b.wrong[it] == "" }); n < 0 {
						j.report(&j.StayWrong, finding{it, "STAYS WRONG", a.time, watcher, a.wrong[it]})
					} else {
						detail := fmt.Sprintf("%s, until %.0f", a.wrong[it], audits[i+n].time.Seconds())
						j.report(&j.Wrong, finding{it, "WRONG VIEW", a.time, watcher, detail})
					}
				}
			}
		}
	}
}

// offlines reports each turn to Offline, unless the device was gone or a partition lay between it and the watcher.
func (j *judgement) offlines(h *history, person int) {
	for watcher, views := range h.sightings[person] {
		for v, seen := range views {
			off, _ := seen.turns()
			for _, t := range off {
				before, after := h.at(t).watchers[watcher], h.at(t + tick).watchers[watcher] // it may move within the tick
				partitioned := before.up && h.partitioned(person, before.node, t) || h.partitioned(person, after.node, t)
				if !h.gone(person, t) && !partitioned {
					j.report(&j.FalseOfflines, finding{item{view(v), person}, "FALSE OFFLINE", t, watcher, "turns Offline"})
				}
			}
		}
	}
}

// gone reports whether a device had signed out, or had no connection for its grace, at t or a delivery before.
func (h *history) gone(person int, t time.Duration) bool {
	for at := t + tick; at >= t-delivery; at -= tick {
		connected := h.last(at, func(m *moment) bool { return m.devices[person].up })
		if at-connected >= h.grace-early || slices.ContainsFunc(h.departures, func(d *departure) bool {
			return d.person == person && d.how == signsOut && connected-tick <= d.at && d.at <= at
		}) {
			return true
		}
	}
	return false
}

// partitioned reports whether a partition lay between the node that a watcher has at t and a person's device, or all
// copies of the person, then or within the time of recovery before. An unplugged node is cut off from the devices at
// others, but its own can move in time.
func (h *history) partitioned(person, node int, t time.Duration) bool {
	return t-h.last(t, func(m *moment) bool {
		gateway := m.devices[person].node
		return m.apart(gateway, node) || m.nodes[node].alone && gateway != node || m.nodes[node].side != 0 && m.stranded[person]
	}) <= recovery
}

// departure judges how long the slowest view showed a device after it was due, counting only the time in which its
// watcher could be told. It also reports a view that takes the device back.
func (j *judgement) departure(h *history, d *departure) {
	var dueAt [maxNodes]time.Duration
	for node := range dueAt {
		dueAt[node] = h.dueAt(d, node)
	}
	graces := h.newGraces(d)
	j.NewGraces += min(len(graces), 1)
	var worst time.Duration
	var ghost finding
	for watcher, views := range h.sightings[d.person] {
		overdue := func(t time.Duration) time.Duration {
			due := dueAt[h.at(t + tick).watchers[watcher].node]
			for _, begins := range graces {
				if t >= begins-tick {
					due = max(due, begins+h.grace)
				}
			}
			return t - due
		}
		for v, seen := range views {
			it, lateness := item{view(v), d.person}, time.Duration(0)
			for t := d.at; t < min(d.until, h.end()); t += tick {
				if overdue(t) > 0 && h.at(t).canTell(watcher) && online(seen.at(t)) {
					if lateness += tick; lateness > worst {
						worst, ghost = lateness, finding{item: it, kind: "GHOST", time: t, watcher: watcher}
					}
				}
			}
			_, on := seen.turns()
			for _, begins := range graces { // a restore shows the device once more, and its end is judged above
				if i := slices.IndexFunc(on, func(t time.Duration) bool { return t >= begins-tick }); i >= 0 {
					on = slices.Delete(on, i, i+1)
				}
			}
			for _, t := range on {
				if t < d.until && overdue(t) > delivery && !h.changedSides(watcher, t) {
					j.report(&j.ShownAgain, finding{it, "SHOWN AGAIN", t, watcher, fmt.Sprintf("%s at %.1f, and is back", d.how, d.at.Seconds())})
				}
			}
		}
	}
	j.Departures++
	j.Worst = max(j.Worst, worst)
	if worst > late {
		j.Late++
	}
	if worst > *ghostAfter {
		ghost.detail = fmt.Sprintf("%s at %.1f, and is shown %v too long", d.how, d.at.Seconds(), worst)
		j.findings = append(j.findings, ghost)
	}
}

// newGraces returns the times at which the cluster served again after an outage, with data that has the departed device as
// here. It cannot tell that device from those that are about to reconnect, so each gets one grace from then.
func (h *history) newGraces(d *departure) (begins []time.Duration) {
	for _, o := range h.outages {
		serves := o.began.Truncate(tick) + tick
		for serves < h.end() && !h.at(serves).hasClient() {
			serves += tick
		}
		if serves < d.until && h.due(d) < serves+h.grace && !h.knownGone(d.person, o.saved) {
			begins = append(begins, serves)
		}
	}
	return begins
}

// knownGone reports whether the cluster must have known at t that a person's device had left.
func (h *history) knownGone(person int, t time.Duration) bool {
	return slices.ContainsFunc(h.departures, func(d *departure) bool {
		return d.person == person && t < d.until && (d.heard && d.at+d.took+tick < t || h.due(d) < t)
	})
}

// changedSides reports whether a watcher has just come from the other side of a partition, or to a node that was just
// unplugged. What its new side still shows is late, but has not been taken back.
func (h *history) changedSides(watcher int, t time.Duration) bool {
	node := h.at(t + tick).watchers[watcher].node
	return t-h.last(t, func(m *moment) bool {
		return m.apart(m.watchers[watcher].node, node) || m.nodes[node].alone && m.watchers[watcher].node != node
	}) <= delivery
}

// due returns when a departed device must be offline on its gateway's side.
func (h *history) due(d *departure) time.Duration {
	switch left := d.at + d.took; {
	case !d.heard:
		return max(left, h.lost(d, func(*moment) bool { return true })) + h.grace
	case d.how == signsOut:
		return left
	default:
		return left + h.grace
	}
}

// dueAt returns when a departed device must be offline at a node. Beyond a partition, the grace counts from when that
// side lost the device or its gateway.
func (h *history) dueAt(d *departure, node int) time.Duration {
	near := func(m *moment) bool { return !m.apart(m.devices[d.person].node, node) }
	if near(h.at(d.at + d.took + tick)) {
		return h.due(d)
	}
	return max(h.due(d), h.lost(d, near)+h.grace)
}

// lost returns when the nodes could know that a device's last connection was over, of those in the chosen moments.
func (h *history) lost(d *departure, chosen func(*moment) bool) time.Duration {
	t := tick + h.last(d.at, func(m *moment) bool { return m.devices[d.person].up && chosen(m) })
	if m := h.at(t); m.devices[d.person].silent && m.nodes[m.devices[d.person].node].serves {
		return t + noticeSilence
	}
	return t
}
