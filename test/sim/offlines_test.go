package sim

import (
	"slices"
	"time"

	"rollcall/presence"
)

// offlines is the judge of false Offlines: a view takes a device away only if the manual says so.
func (j *judgement) offlines(h *history, person int) {
	for watcher, views := range h.sightings[person] {
		for v, seen := range views {
			it := item{view(v), person}
			off, _ := seen.turns()
			for _, s := range off {
				if !h.mayBeOffline(it, watcher, s) && !h.mayBeHeldOffline(it, watcher, s) {
					j.report(finding{it, falseOffline, s.time, watcher, "turns Offline"})
				}
			}
			for i, s := range seen {
				turns := i > 0 && s.shown == presence.PresenceUnknown && !s.untold && seen[i-1].shown != presence.PresenceUnknown
				if turns && !h.visibility(person, watcher, s.node, s.time-delivery, s.time).unknown {
					j.report(finding{it, falseUnknown, s.time, watcher, "turns PresenceUnknown"})
				}
			}
		}
	}
}

// mayBeOffline reports whether a sighting of Offline has an excuse. Each quotes the guarantees.
func (h *history) mayBeOffline(it item, watcher int, s sighting) bool {
	person, from := it.person, s.time-delivery
	v := h.visibility(person, watcher, s.node, from, s.time)
	switch {
	case v.blocked, v.unknown && it.view == inRoom:
		return true
	case h.gone(person, from, s.time, func(t time.Duration) bool { return h.at(t).devices[person].up }):
		// "A device that has left is offline when its grace ends."
		return true
	case h.stayMayBeOver(person, from, s.time):
		// A phone in the background "is Away until its time is over".
		return true
	case !h.at(s.time).devices[person].up && h.mayBeSuperseded(person, s.time):
		// The grace is then that of the other connection.
		return true
	case it.view == inRoom && h.awaySinceOutage(person, from):
		// Rooms store nothing, and "within 15 s what it shows equals a read", even if the grace is longer.
		return true
	case h.lostAt(it, s.node, from, s.time):
		// "A device that is connected to the other side is shown as offline after the grace period."
		return true
	case it.view == inRoom && h.unknownToRoom(person, s):
		// Rooms: "no node knows them until they reconnect, and an earlier viewer keeps them for at most 15 s".
		return true
	}
	// The rest follows what another side has shown until just now.
	divided := h.last(s.time, (*moment).divided)
	if s.time-divided > merge {
		return false
	}
	elsewhere := false
	for node, state := range h.at(divided).nodes {
		elsewhere = elsewhere || state.runs && h.lostAt(it, node, divided, s.time)
	}
	// "Until a user is merged, a read or a new watch may get either side's state."
	newWatch := s.time-s.connected <= delivery && s.connected >= divided
	// "If the device is gone by now, and was not heard while that side waited, the others follow at once."
	goneByNow := h.lastGap(person, s.time+tick) >= from && s.time > divided
	return elsewhere && (newWatch || goneByNow)
}

// mayBeHeldOffline reports whether an Offline had an excuse while it was held for a quiet watcher, and the device has not
// been back since.
func (h *history) mayBeHeldOffline(it item, watcher int, s sighting) bool {
	heldFrom := s.time - h.held(watcher, it.view, s.time)
	back := h.last(s.time-delivery, func(m *moment) bool { return m.sees(s.node, it.person) })
	for s.time -= time.Second; s.time >= max(heldFrom, back); s.time -= time.Second {
		if h.mayBeOffline(it, watcher, s) {
			return true
		}
	}
	return false
}

// unknownToRoom reports whether a viewer has reconnected after a stop of all nodes or during a partition, and has waited in
// vain for a member to reach its side. It waits for 15 s from the loss of its connection, which is up to 8 s before the new one.
func (h *history) unknownToRoom(person int, s sighting) bool {
	stopped := slices.ContainsFunc(h.outages, func(o outage) bool { return o.began < s.connected && s.time < o.began+h.grace })
	reached := h.ever(s.connected, s.time-delivery, func(m *moment) bool { return m.sees(s.node, person) })
	return (stopped || h.at(s.connected).divided()) && !reached && s.time-s.connected >= 7*time.Second
}

// awaySinceOutage reports whether all nodes have stopped, and a device has not been back by t.
func (h *history) awaySinceOutage(person int, t time.Duration) bool {
	connected := h.last(t, func(m *moment) bool { return m.devices[person].up })
	return slices.ContainsFunc(h.outages, func(o outage) bool { return connected-tick <= o.began && o.began <= t })
}

// lostAt reports whether a node's side of a partition may have shown a device as Offline at some time between from and to.
//
// Guarantees, "devices across a partition": a side without any copy of a user shows that user only once a device has answered
// or published there.
func (h *history) lostAt(it item, node int, from, to time.Duration) bool {
	person := it.person
	if apart := h.last(to+tick, func(m *moment) bool { return m.apart(m.devices[person].node, node) }); it.view == inRoom && apart >= from {
		if seen := h.last(apart, func(m *moment) bool { return m.sees(node, person) }); h.at(seen).said[person].roomData == "" {
			return true // the device has entered the room on the other side
		}
	}
	if it.view != inRoom && h.hadNoNews(person, node, to) {
		return h.wasStranded(person, node, from, to)
	}
	return h.wasStranded(person, node, from, to) || h.gone(person, from, to, func(t time.Duration) bool {
		m := h.at(t)
		return m.sees(node, person) && !h.at(t-meeting).apart(m.devices[person].node, node)
	})
}

// hadNoNews reports whether a node was alone throughout the last partition up to t, and the person has not left meanwhile.
//
// The design notes: "a node that is cut off ends no session".
func (h *history) hadNoNews(person, node int, t time.Duration) bool {
	divided := h.last(t, (*moment).divided)
	if divided < 0 {
		return false
	}
	before := h.last(divided, func(m *moment) bool { return !m.divided() })
	left := slices.ContainsFunc(h.departures, func(d *departure) bool { return d.person == person && d.at <= divided && before-lag < d.until })
	stayed := slices.ContainsFunc(h.stays, func(s *stay) bool { return s.person == person && s.began <= divided })
	wasHere := h.lastGap(person, before) < before-lag
	return wasHere && !left && !stayed && !h.ever(before+tick, divided, func(m *moment) bool { return m.healthy(node) })
}

// gone reports whether, at some time between from and to, a device had signed out or had not been connected for its grace.
func (h *history) gone(person int, from, to time.Duration, connected func(time.Duration) bool) bool {
	for at := to + tick; at >= from; at -= tick {
		last := at
		for at-last < h.grace+heartbeat && (!connected(last) || h.mayBeUnstated(person, last)) {
			last -= tick
		}
		if at-last-h.lostToQuiet(person, last, at) >= h.grace-early || slices.ContainsFunc(h.departures, func(d *departure) bool {
			return d.person == person && d.how == signsOut && last-tick <= d.at && d.at <= at
		}) {
			return true
		}
	}
	return false
}

// mayBeUnstated reports whether a device's gateway at t has died so soon after the device came that no owner need know of it.
//
// The design notes, "Where the times are not exact".
func (h *history) mayBeUnstated(person int, t time.Duration) bool {
	node := h.at(t).devices[person].node
	came := h.lastGap(person, t)
	return t-came <= lag && h.ever(t, came+lag, func(m *moment) bool { return !m.nodes[node].runs })
}
