package changefeed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/messages"
	"rollcall/persistence/feed"
	"rollcall/persistence/kv"
	"rollcall/presence"
	"rollcall/presence/shard"
)

// scriptedFeed returns its pages, then waits for a signal that there are more.
type scriptedFeed struct {
	pages [][]feed.Change
	ends  error // returned after the last page; nil means no more changes yet
	more  chan struct{}
}

func (f *scriptedFeed) ChangesOf(presence.TenantID, *shard.Set, feed.Token, int) ([]feed.Change, feed.Token, error) {
	if len(f.pages) == 0 {
		return nil, feed.Token{}, f.ends
	}
	page := f.pages[0]
	f.pages = f.pages[1:]
	return page, feed.Token{}, nil
}

func (f *scriptedFeed) FeedWait(ctx context.Context, _ presence.TenantID, _ feed.Token) error {
	select {
	case <-f.more:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *scriptedFeed) FeedRead(feed.FeedQuery) (feed.FeedPart, error) {
	return feed.FeedPart{}, f.ends
}

func (f *scriptedFeed) FeedArrived(ctx context.Context, _ presence.TenantID, _ uint64) error {
	return f.FeedWait(ctx, presence.TenantID{}, feed.Token{})
}

func (f *scriptedFeed) FeedEnd(presence.TenantID) feed.Token   { return feed.Token{} }
func (f *scriptedFeed) FeedStart(presence.TenantID) feed.Token { return feed.Token{} }

// wholePast limits nothing.
type wholePast struct{}

func (wholePast) FeedHorizon(presence.TenantID, time.Time) time.Time            { return time.Time{} }
func (wholePast) Hides(presence.UserID, presence.Version, *presence.State) bool { return false }

func changesOf(versions ...presence.Version) (out []feed.Change) {
	for _, v := range versions {
		out = append(out, feed.Change{User: alice, Version: v})
	}
	return out
}

func TestFollowerGetsAllChangesInOrderAndHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &scriptedFeed{pages: [][]feed.Change{changesOf(1, 2), changesOf(3)}, more: make(chan struct{})}
		n := New(f, wholePast{}, time.Now, 1)
		ctx, cancel := context.WithCancel(t.Context())
		began := time.Now()
		var got []presence.Version
		var beats []time.Duration
		done := make(chan error, 1)
		go func() {
			done <- n.Follow(ctx, Follow{Tenant: home, Live: true, Beat: 25 * time.Second, Each: func(cs []Change) error {
				if len(cs) == 0 {
					beats = append(beats, time.Since(began))
				}
				for _, c := range cs {
					got = append(got, c.Version)
				}
				return nil
			}})
		}()
		time.Sleep(60 * time.Second)
		synctest.Wait()
		if want := []time.Duration{0, 25 * time.Second, 50 * time.Second}; !slices.Equal(beats, want) {
			t.Errorf("signs of life at %v, want %v", beats, want)
		}
		f.pages = append(f.pages, changesOf(4))
		f.more <- struct{}{}
		synctest.Wait()
		if !slices.Equal(got, []presence.Version{1, 2, 3, 4}) {
			t.Errorf("handed over %v", got)
		}
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("ended with %v", err)
		}
	})
}

// This covers a change from the other side of a partition, and a repeated one.
func TestRepeatedChangesAreDroppedAndOlderOnesMarkedLate(t *testing.T) {
	pages := [][]feed.Change{changesOf(2, 3, 3, 1), changesOf(2), changesOf(5, 4)}
	pages[1] = append(pages[1], feed.Change{User: bob, Version: 1})
	var got, late []presence.Version
	err := New(&scriptedFeed{pages: pages}, wholePast{}, time.Now, 1).Follow(t.Context(), Follow{Tenant: home, Each: func(cs []Change) error {
		for _, c := range cs {
			if c.Late {
				late = append(late, c.Version)
			} else {
				got = append(got, c.Version)
			}
		}
		return nil
	}})
	if err != nil || !slices.Equal(got, []presence.Version{2, 3, 1, 5}) || !slices.Equal(late, []presence.Version{1, 2, 4}) {
		t.Errorf("handed over %v, late %v, %v", got, late, err)
	}
	var r latestVersions
	for n := range 3 * latestUsers {
		r.filter([]Change{{User: presence.UserID{Tenant: home, MRI: fmt.Sprint(n)}, Version: 1}})
	}
	if _, ok := r.versions.Get(presence.UserID{Tenant: home, MRI: "0"}); ok {
		t.Errorf("the first of %d users is still remembered", 3*latestUsers)
	}
}

func TestFollowEnds(t *testing.T) {
	gone := errors.New("the reader is gone")
	for name, tt := range map[string]struct {
		feed scriptedFeed
		live bool
		each error
		want error
	}{
		"at the end of the feed":     {feed: scriptedFeed{pages: [][]feed.Change{changesOf(1)}}},
		"with its reader":            {feed: scriptedFeed{pages: [][]feed.Change{changesOf(1)}}, live: true, each: gone, want: gone},
		"while waiting":              {live: true, each: gone, want: gone},
		"when changes are missing":   {feed: scriptedFeed{ends: feed.ErrResync}, live: true, want: feed.ErrResync},
		"with a token that is wrong": {feed: scriptedFeed{ends: feed.ErrToken}, want: feed.ErrToken},
		"with the store":             {feed: scriptedFeed{ends: kv.ErrClosed}, want: messages.ErrClosing},
	} {
		t.Run(name, func(t *testing.T) {
			n := New(&tt.feed, wholePast{}, time.Now, 1)
			err := n.Follow(t.Context(), Follow{Tenant: home, Live: tt.live, Beat: time.Hour, Each: func([]Change) error { return tt.each }})
			if !errors.Is(err, tt.want) {
				t.Errorf("ended with %v, want %v", err, tt.want)
			}
		})
	}
}

func TestFollowersOfATenantAreBounded(t *testing.T) {
	n := New(&scriptedFeed{more: make(chan struct{})}, wholePast{}, time.Now, 1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	follows, done := make(chan struct{}, 1), make(chan error, 1)
	each := func([]Change) error {
		follows <- struct{}{}
		return nil
	}
	go func() { done <- n.Follow(ctx, Follow{Tenant: home, Live: true, Beat: time.Hour, Each: each}) }()
	<-follows
	if err := n.Follow(ctx, Follow{Tenant: home}); !errors.Is(err, messages.ErrOverloaded) {
		t.Errorf("a second follower of the tenant: %v", err)
	}
	if err := n.Follow(ctx, Follow{Tenant: foreign}); err != nil {
		t.Errorf("another tenant: %v", err)
	}
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("the first follower ended with %v", err)
	}
	if err := n.Follow(t.Context(), Follow{Tenant: home}); err != nil {
		t.Errorf("after the first left: %v", err)
	}
}
