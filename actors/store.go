package actors

import (
	"rollcall/persistence"
	"rollcall/presence"
)

// Store is what actors need of the presence, subscriptions and permission
// stores. Every done is called exactly once, from any goroutine, and must not
// block. *replication.Replicator is the real one; tests put a failing one before it.
type Store interface {
	// Commit stores what has changed of a user on as many nodes as it must be on,
	// and says on how many it was then. announced: the state is a visible change,
	// which enters the change feed.
	Commit(c persistence.Commit, announced bool, done func(copies int, err error))
	// Load reads a user, and asks other nodes first where they may know more.
	Load(u presence.UserID, done func(persistence.Loaded, error))
	LoadWatch(u presence.UserID, endpoint string, done func(presence.Element, bool, error))
	// Subscriptions reads the lists of u whose changes are told by calls, also those that are over.
	Subscriptions(u presence.UserID, done func([]presence.Element, error))
	CommitPolicy(p presence.Policy, done func(error))
	Policies() ([]presence.Policy, error)
}

// load reads a user for activation. It delays done until the policies are known, so that the user is
// not hidden from other tenants while the node waits for the other members' answers.
func (s *System) load(u presence.UserID, done func(persistence.Loaded, error)) {
	s.store.Load(u, func(l persistence.Loaded, err error) {
		s.policies.WhenSynced(func() { done(l, err) })
	})
}

// strict says that no change may be acknowledged that one node alone has.
func (s *System) strict() bool { return s.replicator != nil && s.replicator.Min() > 1 }
