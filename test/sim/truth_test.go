package sim

import (
	"fmt"
	"slices"
	"time"

	"rollcall/presence"
)

// reading is what a watcher's node has answered in an audit.
type reading struct {
	began, ended  time.Duration
	watcher, node int
	people        [numPeople]facts
}

// facts is what a read says of a person. The room is read by an application, which nobody can block.
type facts struct {
	availability presence.Availability
	note         string
	lastSeen     bool
	inGroup      bool
	roomData     string // empty outside the room
}

// truth is the judge of reads: each must follow from what the clients did. Screens are compared with these reads.
func (j *judgement) truth(h *history) {
	for i := range h.readings {
		r := &h.readings[i]
		for person := range numPeople {
			for _, judge := range []func(*reading, int) untruth{h.readStored, h.readGroup, h.readDevice, h.readBackground, h.readRoom} {
				if u := judge(r, person); u.kind != "" {
					j.report(finding{item{u.view, person}, u.kind, r.ended, r.watcher, u.detail})
					break
				}
			}
		}
	}
}

// untruth is a part of a reading that does not follow from what the clients did. The zero value is none.
type untruth struct {
	kind   kind
	view   view
	detail string
}

// readStored judges the note, and whatever hides a person.
func (h *history) readStored(r *reading, person int) untruth {
	got := r.people[person]
	v := h.visibility(person, r.watcher, r.node, r.began-lag, r.ended)
	notes := h.possible(noteOf(person), r.node, r.began-lag, r.ended)
	bare := got.note == "" && !got.lastSeen
	switch {
	case got.availability == presence.PresenceUnknown && bare && v.unknown, got.availability == presence.Offline && bare && v.blocked:
		return untruth{}
	case !v.shown:
		return untruth{notHidden, inWatch, fmt.Sprintf("is read as %+v, but should be %+v", got, v)}
	case got.availability == presence.PresenceUnknown:
		return untruth{falseUnknown, inWatch, "is read as PresenceUnknown"}
	case !notes.may(got.note):
		return untruth{lostWrite, inWatch, fmt.Sprintf("is read with the note %q, but has written %q", got.note, notes)}
	case got.lastSeen && !h.possible(hideLastSeen, r.node, r.began-lag, r.ended).may(unset):
		return untruth{notHidden, inWatch, "is read with a last seen, which the policy hides"}
	}
	return untruth{}
}

func (h *history) readGroup(r *reading, person int) untruth {
	if listed := r.people[person].inGroup; !h.possible(membership(person), r.node, r.began-lag, r.ended).may(switched(listed)) {
		return untruth{lostWrite, inGroup, fmt.Sprintf("is read as a member: %t", listed)}
	}
	return untruth{}
}

// readDevice judges the availability of a connected device. The judge of ghosts looks after the others.
func (h *history) readDevice(r *reading, person int) untruth {
	got := r.people[person].availability
	said, steady := h.steady(r, person)
	if steady && got != said.availability && !h.mayHaveOldDevice(person, r.began) && h.visibility(person, r.watcher, r.node, r.began-lag, r.ended) == (visibility{shown: true}) {
		return untruth{lostWrite, inWatch, fmt.Sprintf("is read as %v, but the device is %v", got, said.availability)}
	}
	return untruth{}
}

// mayHaveOldDevice reports whether a device that the person has left may still outrank the present one at t.
//
// Guarantees: after a stop of all nodes, the grace begins when they serve again, for the devices that are stored as connected.
func (h *history) mayHaveOldDevice(person int, t time.Duration) bool {
	return slices.ContainsFunc(h.outages, func(o outage) bool {
		if t <= o.began || t >= h.servesAgain(o)+h.graceAfterOutage(person, t)+secondEvent {
			return false
		}
		leftTooLate := func(d *departure) bool { return d.person == person && d.at < t && h.due(d) > o.saved }
		// The data may have been saved during the grace of an earlier outage.
		return slices.ContainsFunc(h.departures, leftTooLate) || h.mayHaveOldDevice(person, o.saved)
	})
}

func (h *history) readRoom(r *reading, person int) untruth {
	got := r.people[person].roomData
	v := h.visibility(person, application, r.node, r.began-delivery, r.ended) // a room learns of a state like a watcher
	said, steady := h.steady(r, person)
	switch {
	case got != "" && !v.shown:
		return untruth{notHidden, inRoom, "is read as a member without having agreed"}
	case !steady, got == said.roomData, got == "" && v.unknown:
		return untruth{}
	case said.roomData != "":
		return untruth{lostWrite, inRoom, fmt.Sprintf("is read with the data %q, but the device is in the room with %q", got, said.roomData)}
	case h.leftRoom(person, r.node, r.began) < r.began:
		return untruth{keptInRoom, inRoom, "is read as a member, but the device is not in the room"}
	}
	return untruth{}
}

// steady returns what a device has said, and reports whether that must be in a reading: it is no news, and the device has
// been connected on the reader's side for the time of recovery.
func (h *history) steady(r *reading, person int) (statement, bool) {
	said := h.at(r.ended + tick).said[person]
	changed := h.ever(r.began-delivery, r.ended+tick, func(m *moment) bool { return m.said[person] != said })
	away := h.ever(r.began-recovery, r.ended+tick, func(m *moment) bool { return !m.sees(r.node, person) })
	return said, !changed && !away
}

// leftRoom returns when a person whose device is not in the room at t must have left it at a node.
//
// Rooms, "Members": at once if the connection leaves the room. If it or its node is lost, the member stays for the grace period.
func (h *history) leftRoom(person, node int, t time.Duration) time.Duration {
	left := h.last(t, func(m *moment) bool { return m.said[person].roomData != "" })
	if !h.ever(left-lag, left+lag, func(m *moment) bool { return !m.sees(node, person) }) {
		return left + delivery
	}
	if h.at(h.last(left, func(m *moment) bool { return m.sees(node, person) })).devices[person].quiet {
		return left + noticeSilence + heartbeat + h.grace + secondEvent
	}
	return left + noticeSilence + h.grace + secondEvent
}

// leaks is the judge of blocks and consent during faults: no view begins to show a person who is hidden from its watcher.
func (j *judgement) leaks(h *history, person int) {
	for watcher, views := range h.sightings[person] {
		for v, seen := range views {
			for _, s := range seen {
				if online(s.shown) && !h.visibility(person, watcher, s.node, s.time-delivery, s.time).shown {
					j.report(finding{item{view(v), person}, notHidden, s.time, watcher, fmt.Sprint("is shown as ", s.shown)})
				}
			}
		}
	}
}
