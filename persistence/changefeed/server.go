// Package changefeed serves the change feed: the stream of visible presence changes of a tenant's users.
//
// Each node keeps a log of its users' visible changes, which package persistence writes. If one node holds every user,
// a follower reads that node's log. Otherwise it reads the logs of the users' owners together, and its position has a
// place in each. Live updates to watchers do not go through this package.
//
// A follower that resumes from the position of the last change it received, at any node, gets every later change at
// least once, or gets ErrResync. That leaves out the changes that an erasure or a missing consent hides.
package changefeed

import (
	"context"
	"errors"
	"sync"
	"time"

	"rollcall/internal/limit"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/persistence/feed"
	"rollcall/presence"
	"rollcall/presence/shard"
)

// Log is this node's log of visible changes. *persistence.Store implements it.
type Log interface {
	ChangesOf(t presence.TenantID, wanted *shard.Set, after feed.Token, limit int) ([]feed.Change, feed.Token, error)
	FeedWait(ctx context.Context, t presence.TenantID, after feed.Token) error
	FeedEnd(t presence.TenantID) feed.Token
	FeedStart(t presence.TenantID) feed.Token
	FeedRead(q feed.FeedQuery) (feed.FeedPart, error)
	FeedArrived(ctx context.Context, t presence.TenantID, after uint64) error
}

// ErrTooManyNodes means that the cluster has more presence nodes than a follower can read together.
var ErrTooManyNodes = errors.New("changefeed: more than 64 nodes keep users: their changes cannot be followed together")

// Server reads the change feed for tenants' followers. Each follower reads at its own pace; the server buffers only its
// position and at most one page per node.
type Server struct {
	log       Log
	past      Past
	now       func() time.Time
	perTenant int
	peers     *Peers // nil until Join is called

	ctx     context.Context // context of the reads that Serve runs; cancelled by Close
	cancel  context.CancelFunc
	serving sync.WaitGroup
	reads   chan struct{} // semaphore that limits Serve's concurrent disk reads

	mu        sync.Mutex
	followers map[presence.TenantID]int
	waits     int // number of Serve requests in progress, including long polls
	closed    bool
}

// New returns a Server that allows up to perTenant concurrent followers for each tenant.
func New(log Log, past Past, now func() time.Time, perTenant int) *Server {
	n := &Server{
		log: log, past: past, now: now, perTenant: perTenant,
		reads: make(chan struct{}, maxReads), followers: make(map[presence.TenantID]int),
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n
}

// pageSize is the largest number of changes passed to a follower in one call.
const pageSize = 256

// Change is one visible change of a user's presence.
type Change struct {
	User     presence.UserID
	State    presence.State
	Version  presence.Version
	Late     bool     // a newer change of the same user was delivered before this one
	Position Position // the position just after this change

	at time.Time // when it was committed
}

var allTenants presence.TenantID

// Follow describes one follower's request.
type Follow struct {
	Tenant presence.TenantID // zero for the changes of all tenants
	After  Position
	Live   bool          // keep waiting for new changes after catching up
	Beat   time.Duration // if Live is set, Each is called with nil at this interval while there is no change
	Each   func([]Change) error

	// Wanted, if set, has the shards of the users whom the follower needs. Each then gets few changes of other shards: they
	// show how far the feed has got, and whether it is still within the tenant's history.
	Wanted *shard.Set

	// CaughtUp, if set, is called with the current position whenever the follower has read all changes. That is before
	// each call of Each with nil, and, unless Live is set, before Follow returns.
	CaughtUp func(Position)
}

// errSwitch tells Follow to switch between reading the local log and reading the cluster's logs.
var errSwitch = errors.New("changefeed: switch between local and cluster reading")

// Follow passes the changes after f.After to f.Each, in the caller's goroutine. It returns when there are no more or,
// if f.Live is set, when ctx ends. A live follower gets a call with nil as soon as it has caught up.
//
// A user's versions increase, except for changes marked Late. Those occur when two nodes served the user at once, or
// when changes are repeated after the members changed. Late is reliable while the user is among the last 4,096 that
// changed.
//
// Follow returns the first error of Each, ErrResync if changes may be missing, feed.ErrToken for a position of
// another tenant, ErrOverloaded if the tenant has too many followers, ErrMoved if no replica of some users answers, or
// ErrTooManyNodes.
func (n *Server) Follow(ctx context.Context, f Follow) error {
	if !n.enter(f.Tenant) {
		return messages.ErrOverloaded.With("the tenant has too many concurrent followers")
	}
	defer n.leave(f.Tenant)
	screen := &screen{past: n.past, now: n.now, sparse: f.Wanted != nil}
	if f.After.ends == feed.FeedOldest {
		screen.beganAt = n.now()
	}
	for {
		var err error
		if f.After.many == nil && n.complete() {
			err = n.followLocal(ctx, &f, screen)
		} else {
			err = n.followCluster(ctx, &f, screen)
		}
		if !errors.Is(err, errSwitch) {
			return err
		}
	}
}

// complete reports whether this node's log has the changes of all users.
func (n *Server) complete() bool {
	return n.peers == nil || n.peers.Node.Table().HoldsAll(n.peers.Node.ID)
}

// followLocal reads this node's log. It returns errSwitch once that log no longer covers all users.
func (n *Server) followLocal(ctx context.Context, f *Follow, screen *screen) error {
	switch f.After.ends {
	case feed.FeedNewest:
		f.After = Position{one: n.log.FeedEnd(f.Tenant)}
	case feed.FeedOldest:
		f.After = Position{one: n.log.FeedStart(f.Tenant)}
	}
	for n.complete() {
		page, next, err := n.log.ChangesOf(f.Tenant, f.Wanted, f.After.one, pageSize)
		if err != nil {
			return persistence.ClientError(err)
		}
		f.After.one = next
		if len(page) == 0 {
			screen.caughtUp()
			if f.CaughtUp != nil {
				f.CaughtUp(f.After)
			}
			if !f.Live {
				return nil
			}
			if err := n.wait(ctx, f); err != nil {
				return err
			}
			continue
		}
		changes, err := screen.pass(changesIn(page))
		if len(changes) > 0 {
			err = f.Each(changes)
		}
		if err != nil {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return errSwitch
}

func changesIn(page []feed.Change) []Change {
	out := make([]Change, len(page))
	for i, c := range page {
		out[i] = Change{User: c.User, State: c.State, Version: c.Version, Position: Position{one: c.Token}, at: c.At}
	}
	return out
}

// completeInterval is how often a waiting follower checks that the local log still covers all users.
const completeInterval = time.Second

// wait blocks until there is a change after the follower's position, or the local log no longer covers all users. It
// calls Each with nil at once, to signal that the follower is up to date, and then every Beat.
func (n *Server) wait(ctx context.Context, f *Follow) error {
	for next := time.Now(); n.complete(); {
		if !time.Now().Before(next) {
			if err := f.Each(nil); err != nil {
				return err
			}
			next = time.Now().Add(f.Beat)
		}
		look, cancel := context.WithTimeout(ctx, min(time.Until(next), completeInterval))
		err := n.log.FeedWait(look, f.Tenant, f.After.one)
		cancel()
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case !errors.Is(err, context.DeadlineExceeded):
			return persistence.ClientError(err)
		}
	}
	return nil
}

func (n *Server) enter(t presence.TenantID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.followers[t] >= n.perTenant {
		return false
	}
	n.followers[t]++
	return true
}

func (n *Server) leave(t presence.TenantID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.followers[t]--; n.followers[t] == 0 {
		delete(n.followers, t)
	}
}

// latestUsers is the minimum number of recently changed users that latestVersions remembers.
const latestUsers = 4096

// latestVersions remembers the newest delivered version of each recently changed user.
type latestVersions struct {
	versions limit.Recent[presence.UserID, presence.Version]
}

// filter removes the changes whose version was just delivered, and marks older ones as Late. It reuses page's memory.
func (l *latestVersions) filter(page []Change) []Change {
	kept := page[:0]
	for _, c := range page {
		before, ok := l.versions.Get(c.User)
		if ok && c.Version == before {
			continue
		}
		if c.Late = ok && c.Version < before; c.Late {
			kept = append(kept, c)
			continue
		}
		l.versions.PutBounded(c.User, c.Version, latestUsers)
		kept = append(kept, c)
	}
	return kept
}
