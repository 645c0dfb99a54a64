package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"rollcall/client"
	"rollcall/presence"
)

// The people after the steady ones have only a phone, whose app goes to the background and comes back.
const numMobile = 4

func (p *person) isMobile() bool { return p.index >= numSteady && p.index < numSteady+numMobile }

// phoneOf holds the name of a person's stay in the background, and is unset in the foreground.
func phoneOf(person int) element { return element{name: "phone", person: person} }

// stay is a time in the background.
type stay struct {
	name             string
	person           int
	began            time.Duration
	earliest, latest time.Duration // when its time is over
}

func (p *person) usePhone() {
	w, d := p.world, p.dice
	p.connect("phone")
	for {
		w.awaitTurn(d, 1, pick(d, 3.0, 30))
		p.goToBackground(pick(d, w.history.grace+seconds(d.IntN(30)), time.Hour, time.Hour))
		if d.oneIn(6) { // a glance at another app
			d.sleep(0, 1)
		} else {
			w.awaitTurn(d, 10, 70)
		}
		w.begin(phoneOf(p.index), unset) // no answer confirms the state in a hello
		if d.oneIn(3) {
			// The system has ended the app, which starts again at any gateway.
			p.switchOff()
			w.locked(func() { p.inBackground, p.present = false, false })
			p.connect("phone")
			continue
		}
		p.note("comes to the foreground")
		w.locked(func() { p.inBackground = false })
		p.terminal.Active()
	}
}

func (p *person) goToBackground(d time.Duration) *stay {
	w := p.world
	s := &stay{name: fmt.Sprintf("background of p%d from %.1f for %v", p.index, w.now().Seconds(), d), person: p.index, earliest: w.now() + d}
	end := w.begin(phoneOf(p.index), s.name)
	err := p.terminal.Background(context.Background(), d)
	var at *member
	w.locked(func() {
		at = p.terminal.tried
		p.inBackground = true
		w.history.at(w.now()).devices[p.index] = p.connection() // it may be back before the next tick
		s.began = w.now()
		s.latest = w.now() + d
		w.history.stays = append(w.history.stays, s)
	})
	end(at, err)
	return s
}

// certainStay returns the stay that a node must know as a phone's last word between from and to, or nil.
func (h *history) certainStay(person, node int, from, to time.Duration) *stay {
	names := h.possible(phoneOf(person), node, from, to)
	i := slices.IndexFunc(h.stays, func(s *stay) bool { return s.name == names[0] })
	if len(names) > 1 || i < 0 {
		return nil
	}
	return h.stays[i]
}

// stayMayBeOver reports whether some node's clock may have ended a phone's stay between from and to, before it was back.
func (h *history) stayMayBeOver(person int, from, to time.Duration) bool {
	return slices.ContainsFunc(h.stays, func(s *stay) bool {
		over := s.earliest - h.skew
		return s.person == person && over <= to && !h.ever(s.began+tick, max(over, from), func(m *moment) bool { return m.devices[person].up })
	})
}

// mayHaveChangedBack reports whether two equal reads up to t may have had another state between them. Only a phone changes so fast.
func (h *history) mayHaveChangedBack(person int, t time.Duration) bool {
	firstRead := t - delivery - lookingAgain - roundTrip
	return slices.ContainsFunc(h.writes[phoneOf(person)], func(r *write) bool { return firstRead <= r.sent && r.sent <= t })
}

// readBackground judges the availability of a phone in the background.
//
// Guarantees: it "is Away until its time is over, whatever node is lost".
func (h *history) readBackground(r *reading, person int) untruth {
	s := h.certainStay(person, r.node, r.began-lag, r.ended)
	if s == nil || h.visibility(person, r.watcher, r.node, r.began-lag, r.ended) != (visibility{shown: true}) {
		return untruth{}
	}
	switch got := r.people[person].availability; {
	case r.ended < s.earliest-h.skew && got != presence.Away:
		return untruth{lostWrite, inWatch, fmt.Sprintf("is read as %v in the %s", got, s.name)}
	case r.began > s.latest+h.skew+lag && got != presence.Offline:
		return untruth{ghost, inWatch, fmt.Sprintf("is read as %v after the %s", got, s.name)}
	}
	return untruth{}
}

// background is the judge of phones during faults, when nothing is read. The judge of false Offlines would excuse them, since they
// have no connection.
func (j *judgement) background(h *history, person int) {
	for watcher, views := range h.sightings[person] {
		for _, v := range []view{inWatch, inGroup} {
			for _, seen := range views[v] {
				if seen.shown == presence.Away || seen.shown == presence.PresenceUnknown {
					continue
				}
				from := seen.time - delivery - h.held(watcher, v, seen.time)
				s := h.certainStay(person, seen.node, from, seen.time)
				if s == nil || seen.time >= s.earliest-h.skew || h.visibility(person, watcher, seen.node, from, seen.time).blocked {
					continue
				}
				k := wrongView
				if seen.shown == presence.Offline {
					k = falseOffline
				}
				j.report(finding{item{v, person}, k, seen.time, watcher, fmt.Sprintf("turns %v in the %s", seen.shown, s.name)})
			}
		}
	}
}

func shortBackground(w *world, p *person) {
	check(w.updatePolicy(w.servers[0], func(policy *client.Policy) { policy.Background = new(10 * time.Second) }))
	p.goToBackground(time.Hour)
}

func longBackground(w *world, p *person) {
	s := p.goToBackground(time.Hour)
	w.locked(func() { s.earliest, s.latest = w.now(), w.now() })
}
