// Package claimsync fills the directories from the claims of the people who sign in, and reports those whom no listed
// source knows.
//
// It never delays a request, never changes an entry of a listed source, and writes only what has changed. A token that
// was issued before its user was erased creates no entry. A sign-in may be dropped under overload; the person's next
// request then brings it again.
package claimsync

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"log/slog"
	"slices"
	"sync"
	"time"

	"rollcall/cluster/ratelog"
	"rollcall/gateway/auth"
	"rollcall/internal/directories"
	"rollcall/internal/directory"
	"rollcall/internal/pause"
	"rollcall/presence"
)

const (
	maxWaiting  = 4096    // sign-ins that wait to be stored
	maxBatch    = 256     // sign-ins in one change of a directory
	maxSeen     = 100_000 // remembered tokens
	maxTries    = 8
	retryAfter  = 2 * time.Second
	stepTimeout = 5 * time.Second
)

// Config configures a Recorder. Only DemoApp is optional.
type Config struct {
	Directory *directories.Service
	Erased    func(context.Context, presence.UserID) (presence.Version, error) // the user's latest erasure, or 0
	Log       *slog.Logger
	Now       func() time.Time
	// DemoApp is the application named in development mode's tokens. Sign-ins with such tokens are recorded only once
	// people have been imported into the directory, so that a development node stores no more than a program has sent
	// to it.
	DemoApp string
}

// Recorder stores the claims of sign-ins. It is safe for concurrent use. A nil Recorder stores nothing.
type Recorder struct {
	directory *directories.Service
	erased    func(context.Context, presence.UserID) (presence.Version, error)
	demoApp   string
	log       *ratelog.Log
	waiting   chan signIn
	seed      maphash.Seed

	mu   sync.Mutex
	seen map[uint64]struct{} // hashes of the tokens whose claims are stored or waiting
}

// signIn is the content of one token.
type signIn struct {
	user    presence.UserID
	issued  int64 // Unix ms
	profile auth.Profile
	hash    uint64
	tries   int
}

// New returns a Recorder. It stores nothing until Run is called.
func New(c Config) *Recorder {
	r := &Recorder{
		directory: c.Directory, erased: c.Erased, demoApp: c.DemoApp, log: ratelog.New(c.Log, c.Now),
		waiting: make(chan signIn, maxWaiting), seed: maphash.MakeSeed(), seen: map[uint64]struct{}{},
	}
	c.Directory.OnChange(func(e directory.Event) {
		if e.Before.Enabled() != e.After.Enabled() || anyListed(e.Before) != anyListed(e.After) {
			r.mu.Lock()
			defer r.mu.Unlock()
			// Storing a token's claims now has a different result than before, so let every token be recorded again.
			clear(r.seen)
		}
	})
	return r
}

// Token records the claims of the token that id was verified from. It does not block.
func (r *Recorder) Token(id *auth.Identity, raw string) {
	if r.concerns(id) {
		r.add(id, maphash.String(r.seed, raw), func() auth.Profile { return auth.TokenProfile(id, raw) })
	}
}

// Claims records the JSON payload of a verified ID token of id's user. It does not block.
func (r *Recorder) Claims(id *auth.Identity, payload []byte) {
	if r.concerns(id) {
		r.add(id, maphash.Bytes(r.seed, payload), func() auth.Profile { return auth.ClaimsProfile(id, payload) })
	}
}

func (r *Recorder) concerns(id *auth.Identity) bool {
	if r == nil || id.Application || id.IsKey() {
		return false
	}
	s := r.directory.Of(id.Tenant)
	return s.Enabled() && (r.demoApp == "" || id.App != r.demoApp || anyListed(s))
}

func (r *Recorder) add(id *auth.Identity, hash uint64, read func() auth.Profile) {
	s := r.directory.Of(id.Tenant)
	if p, ok := s.Person(id.User); ok && p.Source.Listed() || !r.remember(hash) {
		return
	}
	in := signIn{user: id.User, issued: id.IssuedMS, profile: read(), hash: hash}
	if len(changedEntries(s, []signIn{in})) > 0 {
		r.enqueue(in)
	}
}

// remember records a token's hash and reports whether it was new.
func (r *Recorder) remember(hash uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.seen[hash]; ok {
		return false
	}
	if len(r.seen) == maxSeen {
		clear(r.seen)
	}
	r.seen[hash] = struct{}{}
	return true
}

// enqueue queues a sign-in. If that is not possible, it forgets the token, so that its next use is recorded.
func (r *Recorder) enqueue(in signIn) {
	if in.tries++; in.tries <= maxTries {
		select {
		case r.waiting <- in:
			return
		default:
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.seen, in.hash)
}

// Run stores the sign-ins until ctx is done.
func (r *Recorder) Run(ctx context.Context) {
	for {
		var first signIn
		select {
		case first = <-r.waiting:
		case <-ctx.Done():
			return
		}
		byTenant := map[presence.TenantID][]signIn{first.user.Tenant: {first}}
		for range min(len(r.waiting), maxBatch-1) {
			in := <-r.waiting
			byTenant[in.user.Tenant] = append(byTenant[in.user.Tenant], in)
		}
		var failed []signIn
		for t, list := range byTenant {
			again, err := r.store(ctx, t, list)
			if err != nil && ctx.Err() == nil {
				r.log.Warn("directory", "a sign-in was not stored in the directory", "tenant", t.String(), "error", err)
			}
			failed = append(failed, again...)
		}
		if len(failed) > 0 && len(r.waiting) == 0 && pause.For(ctx, retryAfter) != nil {
			return
		}
		for _, in := range failed {
			r.enqueue(in)
		}
	}
}

// store writes the sign-ins of one tenant, and returns those that should be tried again.
func (r *Recorder) store(ctx context.Context, t presence.TenantID, list []signIn) (again []signIn, err error) {
	allowed, _, again, unsure := r.sortByErasure(ctx, list)
	err = r.update(ctx, t, func(s *directory.Snapshot) directory.Change {
		return directory.Change{People: changedEntries(s, allowed)}
	})
	switch {
	case errors.Is(err, directory.ErrOff):
		return nil, nil
	case errors.Is(err, directory.ErrLimit):
		return nil, err
	case err != nil:
		return append(again, allowed...), err
	}
	// Check again: an erasure between the first check and the write would have found no entry to delete.
	_, erased, _, _ := r.sortByErasure(ctx, allowed)
	return again, cmp.Or(unsure, r.update(ctx, t, func(s *directory.Snapshot) (c directory.Change) {
		for _, in := range erased {
			if p, ok := s.Person(in.user); ok && !p.Source.Listed() && !slices.Contains(c.DeletePeople, in.user) {
				c.DeletePeople = append(c.DeletePeople, in.user)
			}
		}
		return c
	}))
}

func (r *Recorder) update(ctx context.Context, t presence.TenantID, change func(*directory.Snapshot) directory.Change) error {
	if c := change(r.directory.Of(t)); len(c.People)+len(c.DeletePeople) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	_, err := r.directory.Update(ctx, t, func(s *directory.Snapshot) (directory.Change, error) { return change(s), nil })
	return err
}

// sortByErasure splits sign-ins into those whose token is newer than any erasure of its user, those whose token is
// older, and those whose user's node did not answer. err says why a node did not answer.
func (r *Recorder) sortByErasure(ctx context.Context, list []signIn) (newer, older, unknown []signIn, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for _, in := range list {
		switch at, failure := r.erased(ctx, in.user); {
		case failure != nil:
			unknown, err = append(unknown, in), failure
		case at != 0 && in.issued <= at.Millis():
			older = append(older, in)
		default:
			newer = append(newer, in)
		}
	}
	return newer, older, unknown, err
}
