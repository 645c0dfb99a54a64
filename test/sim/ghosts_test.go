package sim

import (
	"fmt"
	"slices"
	"time"

	"rollcall/internal/clientrules"
)

// departure is the judge of ghosts. It measures how long each view showed a device after it was due, counting only the time
// in which its watcher could be told. It also reports a view that takes the device back.
func (j *judgement) departure(h *history, d *departure) {
	var dueAt [maxNodes]time.Duration
	for node := range dueAt {
		dueAt[node] = h.dueAt(d, node)
	}
	graces := h.newGraces(d)
	var worst time.Duration
	for watcher, views := range h.sightings[d.person] {
		due := func(t time.Duration) time.Duration {
			due := dueAt[h.at(t + tick).watchers[watcher].node]
			for _, begins := range graces {
				if t >= begins-tick {
					due = max(due, begins+h.graceAfterOutage(d.person, begins))
				}
			}
			return due
		}
		for v, seen := range views {
			it, lateness, last := item{view(v), d.person}, time.Duration(0), d.at
			for t := d.at; t < min(d.until, h.end()); t += tick {
				if t <= due(t) || !online(seen.at(t)) {
					continue
				}
				if more := h.lateBy(watcher, it.view, due(t), t); more > 0 {
					lateness, last = lateness+more, t
				}
			}
			worst = max(worst, lateness)
			if allowed := min(h.mayBeLate(d, watcher, it.view, due(last)), *ghostAfter); lateness > allowed {
				detail := fmt.Sprintf("%s at %.1f, and is shown %v too long, of which %v are excused", d.how, d.at.Seconds(), lateness, allowed)
				j.report(finding{it, ghost, last, watcher, detail})
			}
			_, on := seen.turns()
			for _, begins := range graces { // a restore shows the device once more, and its end is judged above
				if i := slices.IndexFunc(on, func(s sighting) bool { return s.time >= begins-tick }); i >= 0 {
					on = slices.Delete(on, i, i+1)
				}
			}
			for _, s := range on {
				// A node that is cut off has a room's first view only when it has given up on the others.
				cameToCutOff := it.view == inRoom && !h.at(s.time).canTell(watcher) && h.changedSides(watcher, s.connected)
				excused := cameToCutOff || h.changedSides(watcher, s.time) || h.missedArrival(it, watcher, seen, s)
				if s.time < d.until && s.time > due(s.time)+delivery && !excused {
					j.report(finding{it, shownAgain, s.time, watcher, fmt.Sprintf("%s at %.1f, and is back", d.how, d.at.Seconds())})
				}
			}
		}
	}
	j.Departures++
	j.Worst = max(j.Worst, worst)
	if worst > late {
		j.Late++
	}
}

// lateBy returns how much later a view has become in the tick up to t, if it still lacks what was due. A quiet view has to be
// true only as of an earlier time, so it gets later as that time moves on, and only if its watcher could be told since.
func (h *history) lateBy(watcher int, v view, due, t time.Duration) time.Duration {
	from := max(t-tick-h.held(watcher, v, t-tick), due)
	to := t - h.held(watcher, v, t)
	if to <= due || h.ever(min(from+tick, t), t, func(m *moment) bool { return !m.canTell(watcher) }) {
		return 0
	}
	return to - from
}

// mayBeLate returns for how long a watcher may show a departed device after it was due. Each case quotes the guarantees.
func (h *history) mayBeLate(d *departure, watcher int, v view, due time.Duration) time.Duration {
	sent := due + delivery
	for sent-h.held(watcher, v, sent) < due+delivery {
		sent += tick
	}
	switch {
	case slices.ContainsFunc(h.events, func(t time.Duration) bool { return d.at-h.dropping() <= t && t <= due+delivery }):
		// "A second event during the grace, such as the loss or the return of the gateway, can delay the Offline."
		return secondEvent
	case h.ever(due, sent, func(m *moment) bool { return !m.canTell(watcher) }):
		// "Within 15 s after a client has reached a healthy node, what it shows equals a read."
		return recovery
	case v == inRoom && h.held(watcher, inWatch, sent) > 0:
		// The same promise. After a reconnect the SDK keeps a member whom the room has not listed, until a watch shows the Offline.
		node := h.at(due).watchers[watcher].node
		reached := h.last(due, func(m *moment) bool { return !m.canTell(watcher) || m.watchers[watcher].node != node })
		return max(delivery, reached+recovery-due)
	}
	return delivery
}

// dropping returns how long the others may take to drop a lost node: "6 s if it is cut off in one direction only or has just
// failed repeatedly".
func (h *history) dropping() time.Duration {
	if h.slowDrops {
		return 6 * time.Second
	}
	return dropping
}

// newGraces returns the times at which the cluster served again after an outage, with data that has the departed device as
// here. It cannot tell that device from those that are about to reconnect, so each gets one grace from then.
func (h *history) newGraces(d *departure) (begins []time.Duration) {
	for _, o := range h.outages {
		serves := h.servesAgain(o)
		if serves < d.until && h.due(d) < serves+h.graceAfterOutage(d.person, serves) && !h.knownGone(d.person, o.saved) {
			begins = append(begins, serves)
		}
	}
	return begins
}

// graceAfterOutage returns for how long a person's stored device may count once the cluster serves again at t.
func (h *history) graceAfterOutage(person int, t time.Duration) time.Duration {
	for _, o := range slices.Backward(h.outages) {
		if o.began < t && h.ever(o.saved-lag, o.saved, func(m *moment) bool { return m.devices[person].wasQuiet }) {
			return h.grace + heartbeat
		}
	}
	return h.grace
}

func (h *history) servesAgain(o outage) time.Duration {
	t := o.began.Truncate(tick) + tick
	for t < h.end() && !h.at(t).hasClient() {
		t += tick
	}
	return t
}

// knownGone reports whether the cluster must have known at t that a person's device had left.
func (h *history) knownGone(person int, t time.Duration) bool {
	return !h.mayHaveOldDevice(person, t) && slices.ContainsFunc(h.departures, func(d *departure) bool {
		return d.person == person && t < d.until && (d.heard && d.at+d.took+tick < t || h.due(d) < t)
	})
}

// changedSides reports whether a watcher has just come from the other side of a partition, or to a node that was just
// unplugged. What its new side still shows is late, but has not been taken back.
func (h *history) changedSides(watcher int, t time.Duration) bool {
	node := h.at(t + tick).watchers[watcher].node
	return h.ever(t-delivery, t, func(m *moment) bool { return m.apart(m.watchers[watcher].node, node) })
}

// missedArrival reports whether a quiet watcher has lost its connection while a device's arrival was held for it, and s is its
// first news since. That is late, but takes no Offline back.
func (h *history) missedArrival(it item, watcher int, seen sightings, s sighting) bool {
	away := h.last(s.time, func(m *moment) bool { return !m.canTell(watcher) })
	told := h.last(away, func(m *moment) bool { return m.canTell(watcher) })
	arrived := h.lastGap(it.person, told)
	wasHeld := arrived < told && told-h.held(watcher, it.view, told) <= arrived
	return wasHeld && !slices.ContainsFunc(seen, func(other sighting) bool { return arrived < other.time && other.time < s.time })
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
	due := max(h.due(d), h.lostWithGateway(d, node)+h.grace)
	if near(h.at(d.at + d.took + tick)) {
		return due
	}
	return max(due, h.lost(d, near)+h.grace)
}

// lostWithGateway returns when the grace of a device that has been quiet begins at a node, if that node has lost the gateway
// before the gateway could tell it of the departure. Otherwise it returns a negative time.
//
// Guarantees: when its gateway dies or is cut off, the grace of such a device begins 25 s later.
func (h *history) lostWithGateway(d *departure, node int) time.Duration {
	up := h.last(d.at, func(m *moment) bool { return m.devices[d.person].up })
	c := h.at(up).devices[d.person]
	sentAway := !h.at(up + 2*tick).devices[d.person].silent // its gateway tells of that at the end of the grace
	var toldBy time.Duration
	switch {
	case !c.wasQuiet, h.at(up).apart(c.node, node):
		return -never
	case d.heard:
		toldBy = d.at + d.took + tick
	case sentAway && c.quiet:
		toldBy = up + heartbeat + h.grace
	case sentAway:
		toldBy = up + h.grace
	case c.quiet:
		toldBy = up + heartbeat + answerTime + lag
	default:
		toldBy = up + clientrules.LongestPingInterval(h.grace) + pingMargin + answerTime + lag
	}
	for t := up; t <= toldBy; t += tick {
		if m := h.at(t); !m.nodes[c.node].reachable() || m.apart(c.node, node) {
			return t + h.dropping() + heartbeat
		}
	}
	return -never
}

// lost returns when the nodes could know that a device's last connection was over, of those in the chosen moments. The cases
// are those of the table in the guarantees.
func (h *history) lost(d *departure, chosen func(*moment) bool) time.Duration {
	t := tick + h.last(d.at, func(m *moment) bool { return m.devices[d.person].up && chosen(m) })
	for at := d.at; at > t; at -= tick {
		if h.at(at).devices[d.person].up && chosen(h.at(at-tick)) { // it may have connected in the last instant of those
			t = at
		}
	}
	m, before := h.at(t), h.at(t - tick).devices[d.person]
	c := m.devices[d.person]
	gatewayLost := !m.nodes[c.node].reachable() || !chosen(m)
	switch {
	case gatewayLost && (c.wasQuiet || before.wasQuiet):
		return t + h.dropping() + heartbeat
	case gatewayLost:
		return t + h.dropping()
	case c.silent && (c.quiet || before.quiet):
		return t + noticeSilence + heartbeat
	case c.silent:
		return t + noticeSilence
	case before.quiet:
		return t + heartbeat
	}
	return t
}
