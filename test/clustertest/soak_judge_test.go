package clustertest

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"rollcall/presence"
)

// judgeRound waits for the cluster to recover under load, stops the load, and judges what the round has recorded.
func (s *soak) judgeRound(parted bool) {
	began := time.Now()
	verdicts := []string{s.verdict("recovery", s.await(s.recovered))}
	recovery := time.Since(began)
	if s.office != nil {
		verdicts = append(verdicts, s.verdict("office", s.judgeOffice(parted)))
	}
	clear(s.down)
	clear(s.hit)
	s.quiet(true)
	defer s.crowd.quiet(false)
	writes := s.retireGenerations()
	verdicts = append(verdicts,
		s.verdict("watchers", s.await(s.equal)),
		s.verdict("copies", s.await(s.cluster.checked)),
		s.verdict("writes", s.stillKept(writes)),
		s.verdict("feed", errors.Join(s.await(s.feedHasAll), s.fed(0))),
		s.verdict("logs", errors.Join(few(append(s.cluster.faults(), survivedPanics(s.cluster.nodes)...)), s.rotateLogs())))
	maps.Copy(s.earlier, writes)
	judged := s.record.cut()
	publishes := served(judged.acks, time.Time{}, time.Now(), func(a ack) bool { return a.at.After(s.cutAt) })
	s.changes, s.cutAt = s.changes+len(publishes), time.Now()
	s.feed.forget(judged.sights)
	s.meter.rest(s.cluster)
	recent := s.meter.recent()
	verdicts = append(verdicts,
		s.verdict("versions", few(append(backward(judged.sights), forked(judged.sights)...))),
		s.verdict("false offline", few(falseOffline(judged.sights, s.mayVanish))),
		s.verdict("bounds", few(beyondBounds(recent, s.plan.users+s.plan.office*devicesPerPage, s.writers, s.changes))))
	progress("soak: %s: %s", s.label, strings.Join(verdicts, ", "))
	progress("soak:   recovered in %s, judged in %s; publishes p50 / p99 / max %s; the test stalled for %s; retries %v",
		short(recovery), short(time.Since(began)-recovery), spread(publishes, 50, 99), short(s.stall.close()), judged.refusals)
	progress("soak:   %s", latestSamples(recent))
	clear(s.away)
}

// judgeEnd reads the writes of all rounds again, has every node verify its store, and looks for leaks.
func (s *soak) judgeEnd() {
	s.crowd.quiet(true)
	args := []string{"check"}
	for _, n := range s.cluster.nodes {
		args = append(args, "--admin", n.admin(""))
	}
	trends := s.meter.trends()
	for _, t := range trends {
		if t.length >= minTrendLength {
			progress("soak:   %s", t)
		}
	}
	progress("soak: %s: %s, %s, %s", s.label,
		s.verdict("all writes", s.stillKept(s.earlier)),
		s.verdict("stores", s.await(func() error { return s.cluster.run(s.cluster.program, args...) })),
		s.verdict("growth", few(leaks(trends, s.plan.users))))
}

// survivedPanics returns the nodes that have logged a panic which did not end them.
func survivedPanics(nodes []*node) (findings []string) {
	for _, n := range nodes {
		if _, rest, found := strings.Cut(string(n.text()), "a panic, which is a bug"); found {
			findings = append(findings, n.name+" has logged a panic"+rest[:min(len(rest), 3000)])
		}
	}
	return findings
}

// retireGenerations ends the round's once-writers and returns the writes that the nodes must show. It also decides
// whose publishes over HTTP may have been reordered: those without an answer.
func (s *soak) retireGenerations() map[place][]write {
	writes := map[place][]write{}
	for _, g := range s.generations {
		s.verdict("writers end", s.await(g.silent))
		g.close()
		s.changes += g.ledger.count()
		for p, history := range g.ledger.copy() {
			writes[p] = binding(p, history)
		}
	}
	s.generations = nil
	for _, u := range s.crowd.users {
		u.mu.Lock()
		u.unsure = u.unsure && s.record.timedOut()
		u.mu.Unlock()
	}
	return writes
}

// binding returns the part of a history by which a read is judged.
func binding(p place, history []write) []write {
	if p.kind == blockKind {
		return history
	}
	last := len(history) - 1
	for !history[last].acked() {
		last--
	}
	return slices.Clone(history[last:])
}

// stillKept waits until every node shows the writes. It drops the places that stay wrong, to report them once.
func (s *soak) stillKept(writes map[place][]write) error {
	asked := inOrder(writes)
	err := s.await(func() error {
		var findings []string
		findings, asked = s.missing(writes, asked)
		return few(findings)
	})
	for _, p := range asked {
		delete(writes, p)
	}
	return err
}

// feedHasAll returns nil when the feed has told all that watchers have seen.
func (s *soak) feedHasAll() error {
	s.record.mu.Lock()
	defer s.record.mu.Unlock()
	s.feed.mu.Lock()
	defer s.feed.mu.Unlock()
	if len(untold(s.feed.entries, s.record.storedSights(), s.policies)) > 0 {
		return errors.New("the feed has not caught up")
	}
	return nil
}

// timedOut reports whether a publish had no answer since the last cut.
func (r *record) timedOut() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refusals["no answer"] > 0
}

// cut returns the record and starts it anew, so that it does not grow. It carries over each user's last
// acknowledgement and the newest version that each watcher saw, against which the next round is judged.
// Users who were still since a fault publish again.
func (r *record) cut() *record {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := &record{acks: r.acks, sights: r.sights, refusals: r.refusals}
	r.acks, r.sights = lastAcks(r.acks), newestSights(r.sights)
	r.reads, r.refusals, r.moved, r.faults = nil, map[string]int{}, map[int][]time.Time{}, 0
	return old
}

func lastAcks(acks []ack) []ack {
	last := map[int]ack{}
	for _, a := range acks {
		last[a.user] = a
	}
	return slices.Collect(maps.Values(last))
}

func newestSights(sights []sight) []sight {
	newest := map[pair]sight{}
	for _, s := range sights {
		if p := (pair{s.watcher, s.user}); s.version >= newest[p].version {
			newest[p] = s
		}
	}
	return slices.Collect(maps.Values(newest))
}

// forget drops the reported problems, and the entries that are older than what any watcher has.
func (f *feedReader) forget(judged []sight) {
	oldest := map[int]presence.Version{}
	for _, s := range newestSights(judged) {
		if v, ok := oldest[s.user]; !ok || s.version < v {
			oldest[s.user] = s.version
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	entries := map[shownAs]shown{} // a map does not shrink
	for k, state := range f.entries {
		if k.version >= oldest[k.user] {
			entries[k] = state
		}
	}
	f.entries, f.problems = entries, nil
}
