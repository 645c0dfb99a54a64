package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"rollcall/client"
)

// probedRoom has only the first numProbed people, who never leave it, and no viewer. So most reads open it anew at their node.
const (
	probedRoom = "doc:8"
	numProbed  = 2
)

// probe is a read of probedRoom that was answered, and did not say that it may lack members.
type probe struct {
	began, ended time.Duration
	listed       [numProbed]bool
}

// probeRoom reads probedRoom at one node after another, also during faults.
func (w *world) probeRoom() {
	for turn := 0; ; turn++ {
		time.Sleep(1300 * time.Millisecond)
		var node *member
		w.locked(func() { node = w.nodes[turn%len(w.nodes)] })
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		p := probe{began: w.now()}
		got, err := w.api(w.tenant.appToken, node).Room(ctx, probedRoom)
		if cancel(); err != nil || got.Partial {
			continue
		}
		for i := range p.listed {
			p.listed[i] = slices.ContainsFunc(got.Members, func(m client.RoomMember) bool { return m.User == w.people[i].id })
		}
		p.ended = w.now()
		w.locked(func() { w.history.probes = append(w.history.probes, p) })
	}
}

// probes is the judge of first answers: outside a partition, one has every member whose device has stayed connected.
func (j *judgement) probes(h *history) {
	for _, p := range h.probes {
		divided := h.last(p.ended, (*moment).divided)
		for person, listed := range p.listed {
			if !listed && p.began-divided > merge && p.began-h.lastGap(person, p.ended) > delivery {
				j.report(finding{item{inRoom, person}, notKnownYet, p.ended, everybody, fmt.Sprintf("is missing from a read of %s", probedRoom)})
			}
		}
	}
}
