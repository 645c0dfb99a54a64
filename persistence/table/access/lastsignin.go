package access

import (
	"context"
	"crypto/sha256"
	"errors"
	"iter"
	"maps"
	"sync"
	"time"

	"rollcall/cluster/topology"
	"rollcall/directory"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/persistence/table"
	"rollcall/presence"
)

// This file remembers when the owners of personal keys and calendar links last signed in, as rows of the replicated
// table. Without a list of people, that is the only sign by which a cluster can tell that somebody has left.
//
// An owner has one row, whose version is the time of the sign-in, so the latest wins. Other users have none, and cost no
// write. A row never expires: its owner would begin anew, and what rests would wake. This code never looks at a token.

// A row's key is the prefix, the tenant and a hash of the MRI. Its value is the MRI, which an erasure takes away.
const (
	signInPrefix = 'L'
	hashAt       = 1 + len(presence.TenantID{})
	hashSize     = 12
)

const (
	// RestAfter is the time after a user's last sign-in from which their keys and links rest. A browser stays signed in
	// for as long.
	RestAfter = CookieLifetime
	// resolution is the age that a row must have before a sign-in is written to it.
	resolution = 24 * time.Hour
	// recordSignInEvery is the shortest time between two writes.
	recordSignInEvery = time.Second
)

// SignIns is this node's copy of the rows. Its methods are safe for concurrent use.
type SignIns struct {
	rows  *table.Section
	now   func() time.Time
	noted chan struct{}

	mu      sync.Mutex
	pending map[presence.UserID]time.Time // the sign-ins that are not in force as rows yet; at most one for each row
}

// LoadSignIns adds the stored rows to the table.
func LoadSignIns(shared *table.Table, now func() time.Time) (s *SignIns, err error) {
	s = &SignIns{now: now, noted: make(chan struct{}, 1), pending: map[presence.UserID]time.Time{}}
	s.rows, err = shared.Add(table.Kind{
		Prefix: signInPrefix, Protocol: topology.RestrictionsProtocol, Unit: time.Millisecond, Decode: checkSignIn, PrefixOf: signInRowKey, Erase: eraseSignIn,
	})
	return s, err
}

func signInRowKey(u presence.UserID) []byte {
	sum := sha256.Sum256([]byte(u.MRI))
	key := append(make([]byte, 0, hashAt+hashSize), signInPrefix)
	key = append(key, u.Tenant[:]...)
	return append(key, sum[:hashSize]...)
}

func rowOf(u presence.UserID, at time.Time) *messages.Row {
	return &messages.Row{Key: signInRowKey(u), Version: uint64(at.UnixMilli()), Value: []byte(u.MRI)}
}

func checkSignIn(r *messages.Row) (any, error) {
	if len(r.Key) != hashAt+hashSize {
		return nil, errors.New("lastsignin: a row has a malformed key")
	}
	return nil, nil
}

func eraseSignIn(item *table.Item, erasedAt func(presence.UserID) uint64) *messages.Row {
	u := presence.UserID{Tenant: presence.TenantID(item.Key[1:hashAt]), MRI: string(item.Value)}
	if u.MRI == "" || erasedAt(u) < item.Version {
		return nil
	}
	return table.Successor(item.Row, nil)
}

// last returns the recorded sign-in of a user. It reports false if the user is not followed.
func (s *SignIns) last(u presence.UserID) (time.Time, bool) {
	if s.rows.Len() == 0 {
		return time.Time{}, false
	}
	item := s.rows.Get(signInRowKey(u))
	if item == nil || len(item.Value) == 0 {
		return time.Time{}, false
	}
	return time.UnixMilli(int64(item.Version)), true
}

// Sum returns a checksum that changes with every recorded sign-in.
func (s *SignIns) Sum() uint64 { return s.rows.Sum() }

// Follow begins to record the sign-ins of those owners who have no row, as if they had signed in just now. It waits neither
// for the disk nor for other members.
func (s *SignIns) Follow(ctx context.Context, owners iter.Seq[presence.UserID]) error {
	var rows []*messages.Row
	for u := range owners {
		if _, followed := s.last(u); !followed {
			rows = append(rows, rowOf(u, s.now()))
		}
	}
	return s.rows.Merge(ctx, rows...)
}

// Note notes that a user has signed in. It does not block, and causes at most one write a day for a user who is followed.
func (s *SignIns) Note(u presence.UserID) {
	last, followed := s.last(u)
	if !followed || s.now().Sub(last) < resolution {
		return
	}
	s.mu.Lock()
	s.pending[u] = s.now()
	s.mu.Unlock()
	select {
	case s.noted <- struct{}{}:
	default: // a signal is already pending
	}
}

// Rests reports whether a user's keys and links rest: no source lists the user as active, and the last sign-in is at least
// RestAfter ago. people is the directory of the user's tenant, and may be nil.
func (s *SignIns) Rests(u presence.UserID, people *directory.Snapshot) bool {
	if !s.isOld(u) {
		return false
	}
	s.mu.Lock()
	_, signedIn := s.pending[u]
	s.mu.Unlock()
	// Read the row again, because a sign-in may have moved there from pending meanwhile.
	if signedIn || !s.isOld(u) {
		return false
	}
	if people == nil || !people.Enabled() {
		return true
	}
	p, found := people.Person(u)
	return !found || !p.Source.Listed() || p.Inactive
}

func (s *SignIns) isOld(u presence.UserID) bool {
	last, followed := s.last(u)
	return followed && s.now().Sub(last) >= RestAfter
}

// Record writes the noted sign-ins to all nodes, in batches, until ctx is done.
func (s *SignIns) Record(ctx context.Context) {
	for {
		select {
		case <-s.noted:
		case <-ctx.Done():
			return
		}
		s.writePending(ctx)
		if !wheel.Await(ctx, recordSignInEvery) {
			return
		}
	}
}

func (s *SignIns) writePending(ctx context.Context) {
	s.mu.Lock()
	batch := maps.Clone(s.pending)
	s.mu.Unlock()
	// After a failure the row is still old, so the user's next request notes the sign-in again.
	_ = s.rows.Write(ctx, func(tx *table.Tx) error {
		for u, at := range batch {
			tx.Merge(rowOf(u, at))
		}
		return nil
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	for u := range batch {
		delete(s.pending, u)
	}
}
