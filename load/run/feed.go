package run

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	sdk "rollcall/client"
	"rollcall/internal/pause"
	"rollcall/load/measure"
	"rollcall/presence"
)

// feed follows the changes of one tenant. It is judged like a device that watches all the tenant's users.
type feed struct {
	run      *Run
	customer *customer
	api      *sdk.API
	node     string // where it has begun
	token    string // after the last line

	mu   sync.Mutex
	view []watched // by user, from the tenant's first
	gaps map[gap]bool
}

// gap is an answered change that the feed has passed over. It may still come as a late one.
type gap struct {
	user    int32
	version uint64
}

// feedsAtOnce is the number of feeds that begin at the same time.
const feedsAtOnce = 8

// startFeeds follows each tenant whose first user this machine plays.
func (a *application) startFeeds(ctx context.Context) error {
	r := a.run
	var numbers []int32
	for i, c := range a.tenants {
		if !r.cfg.People.Plays(c.from) {
			continue
		}
		f := &feed{run: r, customer: c, api: c.apis[i%len(c.apis)], node: r.cfg.Targets[i%len(c.apis)].URL, gaps: map[gap]bool{}}
		for u := c.from; u < c.to; u++ {
			f.view = append(f.view, watched{User: u})
		}
		numbers = append(numbers, int32(len(a.feeds)))
		a.feeds = append(a.feeds, f)
	}
	err := forEach(ctx, numbers, feedsAtOnce, func(ctx context.Context, i int32) error {
		return persist(ctx, func() error { return a.feeds[i].begin(ctx) })
	})
	if err != nil {
		return fmt.Errorf("backend.feed: %w", err)
	}
	for _, f := range a.feeds {
		r.wg.Go(f.follow)
	}
	return nil
}

// begin gets a token, and then reads everybody, as the protocol asks of a reader that may have missed changes.
func (f *feed) begin(ctx context.Context) error {
	token, err := f.api.FeedEnd(ctx)
	if err != nil {
		return err
	}
	var names []string
	for _, u := range f.run.cfg.Identity.Users()[f.customer.from:f.customer.to] {
		names = append(names, u.MRI)
	}
	items, err := f.api.Read(ctx, names...)
	if err != nil {
		return err
	}
	for i := range items {
		f.take(&items[i])
	}
	f.token = token
	return nil
}

// follow reads the feed until the run ends. The SDK outlasts lost connections by itself, so each error counts as a refusal.
func (f *feed) follow() {
	r := f.run
	for {
		var err error
		if f.token == "" {
			err = f.begin(r.ctx)
		}
		if err == nil {
			err = f.readLines()
		}
		if r.ctx.Err() != nil {
			return
		}
		r.recorder.Deny(measure.Denied, "feed_"+code(err))
		if errors.Is(err, sdk.ErrResync) {
			f.token = ""
		}
		_ = pause.For(r.ctx, followAgain) // the next request fails if the run has ended
	}
}

func (f *feed) readLines() error {
	r := f.run
	for change, err := range f.api.Follow(r.ctx, sdk.Feed{After: f.token, Checkpoint: func(token string) { f.token = token }}) {
		if err != nil {
			return err
		}
		f.noteGaps(&change.Presence)
		if due := f.take(&change.Presence); !due.IsZero() {
			r.recorder.Record(measure.Feed, 0, time.Since(due))
		}
	}
	return nil
}

// noteGaps records the changes that a line passes over, and the one that it brings late. It must be called before take.
func (f *feed) noteGaps(line *sdk.Presence) {
	user, version := f.run.names.byMRI(line.User), uint64(line.Version)
	if !f.customer.has(user) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.gaps, gap{user, version})
	for _, passed := range f.run.ledger.AnsweredBetween(user, f.view[user-f.customer.from].Version, version) {
		f.gaps[gap{user, passed}] = true
	}
}

// take records a user's presence. If it is a new change that this machine has caused, it returns when that was due.
func (f *feed) take(p *sdk.Presence) (due time.Time) {
	r, user := f.run, f.run.names.byMRI(p.User)
	if !f.customer.has(user) {
		return due // somebody who is only stored
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	w := &f.view[user-f.customer.from]
	had := w.Version
	if uint64(p.Version) <= had {
		return due
	}
	w.Version, w.State = uint64(p.Version), stateOf(p)
	r.ledger.Observe(user, w.Version, w.State)
	return r.ledger.Delivered(user, had, w.Version, []byte(p.Availability.String())).Due
}

// eachFeed passes what each feed has of its tenant's users to the function, which must not keep it.
func (a *application) eachFeed(do func(viewer, []watched)) {
	if a == nil {
		return
	}
	for _, f := range a.feeds {
		f.mu.Lock()
		do(f.viewer(), f.view)
		f.mu.Unlock()
	}
}

func (f *feed) viewer() viewer {
	return viewer{Device: "The change feed", Tenant: f.customer.id, Node: f.node}
}

// findLost adds each user of whom a feed lacks the newest change, and each change that one has passed over.
func (a *application) findLost(l *losses, all truths) {
	if a == nil {
		return
	}
	for _, f := range a.feeds {
		f.mu.Lock()
		for _, w := range f.view {
			if flaw, wrong := all.watchFlaw(w.User, w.Version, w.State); wrong {
				l.add(f.viewer(), flaw, 1)
			}
		}
		for g := range f.gaps {
			since := time.UnixMilli(presence.Version(g.version).Millis())
			l.add(f.viewer(), flaw{user: g.user, shown: "later changes", expected: "one change", lacks: g.version, since: since}, 1)
		}
		f.mu.Unlock()
	}
}
