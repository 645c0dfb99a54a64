// Package changefeed reads the change feed for those who follow a tenant's users.
//
// Each node keeps a log of the visible changes of its users, which package persistence
// writes. Where one node holds every user a follower reads that one log; otherwise a
// follower reads the logs of the users' owners together, and its position names a place in
// each. Live updates to watchers do not pass here.
//
// Promise: a follower that goes on from the position of the last change that it was given,
// at any node, is given every later change at least once, or is told to begin anew.
package changefeed

import (
	"context"
	"errors"
	"sync"
	"time"

	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

// Log is this node's log of visible changes. *persistence.Store is the real one; tests put
// a failing one before it.
type Log interface {
	Changes(t presence.TenantID, after persistence.Token, limit int) ([]persistence.Change, persistence.Token, error)
	FeedWait(ctx context.Context, t presence.TenantID, after persistence.Token) error
	FeedEnd(t presence.TenantID) persistence.Token
	FeedStart(t presence.TenantID) persistence.Token
	FeedRead(q persistence.FeedQuery) (persistence.FeedPart, error)
	FeedArrived(ctx context.Context, t presence.TenantID, after uint64) error
}

// ErrResync says that changes may be missing between a follower's token and
// what the feed still holds: read the present state and go on from the end.
var ErrResync = persistence.ErrResync

// ErrTooManyNodes says that more nodes keep users than a follower can read
// together.
var ErrTooManyNodes = errors.New("changefeed: more than 64 nodes keep users: their changes cannot be followed together")

// Server reads the change feed for the followers of tenants. A follower takes its own
// time: the server holds its position and at most a page of each node. Where this node
// holds every user it reads its own log, otherwise those of the users' owners.
type Server struct {
	log       Log
	perTenant int
	peers     *Peers // nil: this node is alone

	ctx     context.Context // of what is read for others; ends with Close
	cancel  context.CancelFunc
	serving sync.WaitGroup
	reads   chan struct{} // for others, under way

	mu        sync.Mutex
	followers map[presence.TenantID]int
	waits     int // of others, for such a read and for something to come
	closed    bool
}

// New allows each tenant so many followers at once.
func New(log Log, perTenant int) *Server {
	n := &Server{
		log: log, perTenant: perTenant, reads: make(chan struct{}, maxReads), followers: make(map[presence.TenantID]int),
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n
}

// pageSize is how many changes a follower is handed at once at most.
const pageSize = 256

// Change is one visible change of a user's presence.
type Change struct {
	User     presence.UserID
	State    presence.State
	Version  presence.Version
	Late     bool     // it comes after a newer one of the same user
	Position Position // just after it
}

// Follow is what one follower asks for.
type Follow struct {
	Tenant presence.TenantID
	After  Position
	Live   bool          // go on with what is still to come
	Beat   time.Duration // when Live: how often Each is called with nothing while there is nothing, first at once
	Each   func([]Change) error

	// CaughtUp, if set, is given the position whenever there is nothing newer: before Each is
	// called with nothing, and at the end.
	CaughtUp func(Position)
}

// errSwitch ends one way of reading where the other has become right.
var errSwitch = errors.New("changefeed: read the other way")

// Follow hands over the changes after a position, in the caller's goroutine,
// until there is no more or, when Live, until the context ends. Versions of one
// user rise but for those that are Late: another node took it at a time when two
// served the user, or it is told again after a change of nodes. That is known as
// long as the user is among the last 4,096 that changed. It returns Each's first error,
// ErrResync when changes may be missing, persistence.ErrToken for a position of
// another tenant, ErrOverloaded when the tenant has too many followers, ErrMoved
// when nobody who holds some users answers, and ErrTooManyNodes.
func (n *Server) Follow(ctx context.Context, f Follow) error {
	if !n.enter(f.Tenant) {
		return messages.ErrOverloaded.With("the tenant has as many followers as may be at once")
	}
	defer n.leave(f.Tenant)
	latest := latestVersions{}
	for {
		var err error
		if f.After.many == nil && n.complete() {
			err = n.followLocal(ctx, &f, &latest)
		} else {
			err = n.followCluster(ctx, &f, &latest)
		}
		if !errors.Is(err, errSwitch) {
			return err
		}
	}
}

// complete says whether this node's log has the changes of all users.
func (n *Server) complete() bool {
	return n.peers == nil || n.peers.Node.Table().HoldsAll(n.peers.Node.ID)
}

// followLocal reads this node's log; errSwitch when that has not everything any
// more.
func (n *Server) followLocal(ctx context.Context, f *Follow, latest *latestVersions) error {
	switch f.After.ends {
	case persistence.FeedNewest:
		f.After = Position{one: n.log.FeedEnd(f.Tenant)}
	case persistence.FeedOldest:
		f.After = Position{one: n.log.FeedStart(f.Tenant)}
	}
	for n.complete() {
		page, next, err := n.log.Changes(f.Tenant, f.After.one, pageSize)
		if err != nil {
			return persistence.ClientError(err)
		}
		f.After.one = next
		if len(page) == 0 {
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
		if changes := latest.filter(changesIn(page)); len(changes) > 0 {
			if err := f.Each(changes); err != nil {
				return err
			}
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return errSwitch
}

func changesIn(page []persistence.Change) []Change {
	out := make([]Change, len(page))
	for i, c := range page {
		out[i] = Change{User: c.User, State: c.State, Version: c.Version, Position: Position{one: c.Token}}
	}
	return out
}

// completeInterval is how often it is looked whether this node's log is still whole.
const completeInterval = time.Second

// wait returns when there is something after the position, or this node's log
// may not be whole any more. It calls Each at once, so that the follower knows
// that it is up to date, and then every Beat.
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

// latestUsers bounds one generation of latestVersions; there are two.
const latestUsers = 4096

// latestVersions remembers the newest version handed over of the users that changed last.
type latestVersions struct {
	recent, older map[presence.UserID]presence.Version
}

// filter leaves the changes that were not handed over just before, in the same
// memory, and says which are late.
func (l *latestVersions) filter(page []Change) []Change {
	kept := page[:0]
	for _, c := range page {
		before, ok := l.recent[c.User]
		if !ok {
			before, ok = l.older[c.User]
		}
		if ok && c.Version == before {
			continue
		}
		if c.Late = ok && c.Version < before; c.Late {
			kept = append(kept, c)
			continue
		}
		if l.recent == nil || len(l.recent) >= latestUsers {
			l.older, l.recent = l.recent, make(map[presence.UserID]presence.Version)
		}
		l.recent[c.User] = c.Version
		kept = append(kept, c)
	}
	return kept
}
