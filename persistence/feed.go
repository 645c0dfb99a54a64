package persistence

import (
	"context"
	"time"

	"rollcall/persistence/erasure"
	"rollcall/persistence/feed"
	"rollcall/presence"
	"rollcall/presence/shard"
)

// Changes returns up to limit changes after a token, in the order in which this node stored them, and the token for the
// next call. A user's changes can be out of order, and a token from another node can repeat changes. ErrResync means
// that changes after the token may be missing, and ErrToken that the token belongs to another tenant.
//
// In all methods of the feed, the zero tenant stands for the changes of all tenants.
func (s *Store) Changes(t presence.TenantID, after feed.Token, limit int) ([]feed.Change, feed.Token, error) {
	return s.ChangesOf(t, nil, after, limit)
}

// ChangesOf is like Changes, but omits the changes of users outside the wanted shards, unless that is nil. A page's
// first change is never omitted, so only a reader that has caught up gets an empty page.
func (s *Store) ChangesOf(t presence.TenantID, wanted *shard.Set, after feed.Token, limit int) ([]feed.Change, feed.Token, error) {
	return s.feed.Changes(t, wanted, after, limit)
}

// FeedStart returns the position before the oldest stored change of a tenant.
func (s *Store) FeedStart(t presence.TenantID) feed.Token { return s.feed.Start(t) }

// FeedEnd returns the position after the newest change of a tenant.
func (s *Store) FeedEnd(t presence.TenantID) feed.Token { return s.feed.End(t) }

// FeedWait blocks until there is a change after the token. It returns ErrResync or ErrToken at once if the token is
// already known to be unusable.
func (s *Store) FeedWait(ctx context.Context, t presence.TenantID, after feed.Token) error {
	return s.feed.Wait(ctx, t, after)
}

// FeedRead returns a tenant's changes in the given shards, in the order in which this node stored them. ErrResync means
// that changes after the start position may be missing.
func (s *Store) FeedRead(q feed.FeedQuery) (feed.FeedPart, error) { return s.feed.Read(q) }

// FeedArrived blocks until the tenant's log extends beyond the position after.
func (s *Store) FeedArrived(ctx context.Context, t presence.TenantID, after uint64) error {
	return s.feed.Arrived(ctx, t, after)
}

// FeedEnds returns the newest entry of each origin in a shard.
func (s *Store) FeedEnds(number uint16) []feed.FeedEnd { return s.feed.Ends(number) }

// FeedMark returns a position in this node's log up to which every change is on the disk and included in the shards'
// digests (see Root).
func (s *Store) FeedMark() uint64 { return s.feed.Mark() }

// FeedHolds tells the store which shards this node holds (by default all). What FeedComplete records applies only to
// those shards.
func (s *Store) FeedHolds(shards shard.Set) { s.feed.Holds(shards) }

// FeedComplete records that this store has every change of its shards that another node had logged up to mark. Tokens
// issued from now on are valid on that node too.
func (s *Store) FeedComplete(node, mark uint64) { s.feed.Complete(node, mark) }

// StateRemoved reports whether a change with the state s has lost its own, because nobody may see that any more.
func StateRemoved(s *presence.State) bool { return *s == feed.Removed }

// Past limits what may be shown of people's earlier states. Its methods must not block.
type Past interface {
	// Known reports whether the limits are certain enough to delete data by.
	Known() bool
	// FeedHorizon returns the time before which a tenant's changes are out of reach.
	FeedHorizon(t presence.TenantID, now time.Time) time.Time
	// Hides reports whether nobody may see the state s, which u had under the version v.
	Hides(u presence.UserID, v presence.Version, s *presence.State) bool
}

// LimitFeed makes the store remove the changes that are out of reach every minute, and the hidden ones at each Purge. Reads
// return whatever is still stored, so their callers must apply the limits too.
func (s *Store) LimitFeed(p Past) { s.past.Store(&p) }

// limits returns the Past by which data may be deleted and its present horizon, or nil.
func (s *Store) limits() (Past, feed.Horizon) {
	p, now := s.past.Load(), s.cfg.Now()
	if p == nil || !(*p).Known() {
		return nil, nil
	}
	return *p, func(t presence.TenantID) time.Time { return (*p).FeedHorizon(t, now) }
}

// expireFeed removes the changes that are out of reach.
func (s *Store) expireFeed(ctx context.Context) error {
	past, horizon := s.limits()
	if past == nil {
		return nil
	}
	return s.feed.Expire(ctx, horizon)
}

// purgeFeed removes the states of all changes that are erased, hidden or out of reach.
func (s *Store) purgeFeed(ctx context.Context, markers map[presence.UserID]presence.Element) error {
	past, horizon := s.limits()
	return s.feed.Blank(ctx, func(e *feed.FeedEntry) bool {
		if erasure.Marker(markers[e.User]).CoversState(&e.State, e.Version) {
			return true
		}
		return past != nil && (horizon.Passed(e.User.Tenant, e.At) || past.Hides(e.User, e.Version, &e.State))
	})
}
