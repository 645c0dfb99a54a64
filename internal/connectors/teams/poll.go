package teams

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/internal/connectors/remote"
)

const (
	maxBatch = 650 // Microsoft's limit for one request
	polls    = 4   // concurrent requests
	// halvingsPerSecond limits the search for refused ids. Each takes two requests, and Microsoft allows at least 50 a second.
	halvingsPerSecond = 12
	// askAgain is the time after which Graph is asked again for an id that it has refused.
	askAgain = 10 * time.Minute
)

// poll asks Graph for the status of everybody who has an object id. An id that it has refused gets a request of its own.
func (m *mirror) poll(ctx context.Context, people []*person) error {
	var together []*person
	var batches [][]*person
	for _, p := range people {
		switch {
		case p.id == "" || time.Now().Before(p.retryAt):
		case p.retryAt.IsZero():
			together = append(together, p)
		case len(batches) < halvingsPerSecond:
			batches = append(batches, []*person{p})
		}
	}
	var round pollRound
	round.halvings.Store(int64(m.Interval/time.Second) * halvingsPerSecond)
	batches = append(slices.Collect(slices.Chunk(together, maxBatch)), batches...)
	err := each(ctx, m.env, polls, batches, func(batch []*person) error { return m.pollBatch(ctx, batch, &round) })
	for p, refusal := range round.refused.Range {
		if !round.answered.Load() { // Graph refuses everything, so no id is to blame
			return refusal.(error)
		}
		p.(*person).retryAt = time.Now().Add(askAgain)
		m.env.Status.Report(p.(*person).user, "", fmt.Errorf("the request for this person is refused: %w", refusal.(error)))
	}
	return err
}

// pollRound is what the concurrent requests of one poll share.
type pollRound struct {
	halvings atomic.Int64 // how many are left
	answered atomic.Bool
	refused  sync.Map // the error for each *person whose own request was refused
}

// pollBatch halves a batch that Graph refuses, so that a bad id affects only its owner.
func (m *mirror) pollBatch(ctx context.Context, batch []*person, round *pollRound) error {
	ids := make([]string, len(batch))
	for i, p := range batch {
		ids[i] = p.id
	}
	var answer struct {
		Value []struct{ ID, Availability, Activity string }
	}
	err := m.graph.call(ctx, "Presence.Read.All", "/communications/getPresencesByUserId", map[string]any{"ids": ids}, &answer)
	switch refused := answered(err, http.StatusBadRequest, http.StatusNotFound); {
	case refused && len(batch) == 1:
		round.refused.Store(batch[0], err)
		return nil
	case refused && round.halvings.Add(-1) >= 0:
		return cmp.Or(m.pollBatch(ctx, batch[:len(batch)/2], round), m.pollBatch(ctx, batch[len(batch)/2:], round))
	case err != nil:
		return err
	case answer.Value == nil:
		return remote.ErrMalformed
	}
	round.answered.Store(true)
	now, found := time.Now(), make(map[string]status, len(batch))
	for _, v := range answer.Value {
		found[strings.ToLower(v.ID)] = statusOf(v.Availability, v.Activity)
	}
	for _, p := range batch {
		s, ok := found[p.id]
		if !ok { // their state runs out
			continue
		}
		if p.status, p.polled = s, now; s.active() {
			p.activeAt = now
		}
		p.retryAt = time.Time{}
		m.env.Status.Report(p.user, "", nil)
	}
	return nil
}
