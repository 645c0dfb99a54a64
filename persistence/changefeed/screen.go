package changefeed

import (
	"time"

	"rollcall/persistence"
	"rollcall/persistence/feed"
	"rollcall/presence"
)

// Past limits what a follower may see. Its methods are those of persistence.Past.
type Past interface {
	FeedHorizon(t presence.TenantID, now time.Time) time.Time
	Hides(u presence.UserID, v presence.Version, s *presence.State) bool
}

// screen decides which of the changes in the logs one follower gets. The logs may be those of other nodes, and may hold
// changes that their nodes have not removed yet.
type screen struct {
	past   Past
	now    func() time.Time
	latest latestVersions
	// sparse is true if the pages omit changes. A position must not move past those, since it may serve for other users.
	sparse bool
	// beganAt is when a follower began at FromStart, until it has caught up. Otherwise it is zero.
	beganAt time.Time
}

// pass returns the changes of a page that the follower gets, in page's memory. It returns ErrResync if a change that the
// follower is owed is out of reach.
func (s *screen) pass(page []Change) ([]Change, error) {
	now, end := s.now(), page[len(page)-1].Position
	kept := page[:0]
	for i := range page {
		c := &page[i]
		switch {
		case s.past.Hides(c.User, c.Version, &c.State):
			// Nobody is owed this change.
		case c.at.Before(s.past.FeedHorizon(c.User.Tenant, now)):
			if s.isOwed(c) {
				return nil, feed.ErrResync
			}
		case persistence.StateRemoved(&c.State):
			// It is within reach, so it was removed because it is hidden.
		default:
			kept = append(kept, *c)
		}
	}
	kept = s.latest.filter(kept)
	if len(kept) > 0 && !s.sparse {
		// A follower that resumes here must not meet the rest of the page again.
		kept[len(kept)-1].Position = end
	}
	return kept, nil
}

// isOwed reports whether the follower has asked for a change. FromStart asks only for those that were within reach.
func (s *screen) isOwed(c *Change) bool {
	return s.beganAt.IsZero() || !c.at.Before(s.past.FeedHorizon(c.User.Tenant, s.beganAt))
}

// caughtUp records that the follower has read all changes so far, and is owed every further one.
func (s *screen) caughtUp() { s.beganAt = time.Time{} }
