package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// These times are those of the manual.
const (
	recovery      = 15 * time.Second        // after a fault, until every view is right
	merge         = 10 * time.Second        // the same after a partition
	noticeSilence = 15 * time.Second        // until a gateway knows that a device is silent
	dropping      = 4 * time.Second         // until the others have dropped a lost node
	secondEvent   = 20 * time.Second        // by which an event during the grace can delay an Offline
	delivery      = 3200 * time.Millisecond // until a change has reached its watchers, through the pacing of users and of groups
	lag           = time.Second             // until all copies have a change
	meeting       = time.Second             // from the repair of the network until a partition has ended for the nodes
	early         = time.Second             // by which a grace may fall short
	heartbeat     = 25 * time.Second        // for which a quiet client's changes are held, and by which its loss is noticed later
	lookingAgain  = 300 * time.Millisecond  // until a screen that was quiet is true, without the round trip
)

// late is the delay of an Offline that only 1 % of many may exceed, whatever the excuse.
const late = 5 * time.Second

// kind is a way to break a promise.
type kind string

const (
	wrongView    kind = "WRONG VIEW"
	staysWrong   kind = "STAYS WRONG"
	notCurrent   kind = "NOT CURRENT"
	notKnownYet  kind = "NOT KNOWN YET"
	lostWrite    kind = "LOST WRITE"
	notHidden    kind = "NOT HIDDEN"
	keptInRoom   kind = "KEPT IN THE ROOM"
	falseOffline kind = "FALSE OFFLINE"
	falseUnknown kind = "FALSE UNKNOWN"
	keptOut      kind = "KEPT OUT"
	notTold      kind = "NOT TOLD"
	servedAlone  kind = "SERVED ALONE"
	ghost        kind = "GHOST"
	shownAgain   kind = "SHOWN AGAIN"
	notErased    kind = "NOT ERASED"
)

// finding is a broken promise.
type finding struct {
	item
	kind    kind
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
	j := judgement{score: score{Seeds: 1, Reads: len(h.readings)}}
	j.views(h)
	j.glances(h)
	j.truth(h)
	j.probes(h)
	j.connections(h)
	j.remains(h)
	for person := range numPeople {
		j.offlines(h, person)
		j.leaks(h, person)
		j.background(h, person)
	}
	for _, d := range h.departures {
		if h.due(d) < min(d.until, h.end()) {
			j.departure(h, d)
		}
	}
	slices.SortStableFunc(j.findings, func(a, b finding) int { return cmp.Compare(a.time, b.time) })
	j.Failed = min(len(j.findings), 1)
	return j
}

// report adds a finding, unless it repeats another.
func (j *judgement) report(f finding) {
	if !slices.ContainsFunc(j.findings, func(g finding) bool {
		return g.kind == f.kind && g.person == f.person && (g.time-f.time).Abs() < recovery
	}) {
		j.findings = append(j.findings, f)
	}
}

// kinds returns the kinds of the findings, sorted and each once.
func (j *judgement) kinds() (kinds []kind) {
	for _, f := range j.findings {
		kinds = append(kinds, f.kind)
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}

// views reports what the audits have found. A view stays wrong if the last audit still finds it so.
func (j *judgement) views(h *history) {
	for watcher, audits := range h.audits {
		if len(audits) == 0 || h.end()-audits[len(audits)-1].time > recovery {
			j.report(finding{wholeScreen, staysWrong, h.end(), watcher, "has no lasting connection"})
		}
		for i, a := range audits {
			for v := range numViews {
				for person := everybody; person < numPeople; person++ {
					it := item{v, person}
					isWrong := func(a audit) bool { return a.wrong[it] != "" && !h.mayHaveChangedBack(person, a.time) }
					if !isWrong(a) || i > 0 && isWrong(audits[i-1]) {
						continue
					}
					if n := slices.IndexFunc(audits[i:], func(b audit) bool { return b.wrong[it] == "" }); n < 0 {
						j.report(finding{it, staysWrong, a.time, watcher, a.wrong[it]})
					} else {
						detail := fmt.Sprintf("%s, until %.0f", a.wrong[it], audits[i+n].time.Seconds())
						j.report(finding{it, wrongView, a.time, watcher, detail})
					}
				}
			}
		}
	}
}
