package connectorstore

import (
	"context"
	"errors"
	"math"

	"rollcall/internal/replicated"
	"rollcall/presence"
)

// Erase removes a user's links and reported problems, and reports whether there were any.
//
// Deprecated: actors.System.Erase also covers those that this node lacks.
func (s *Store) Erase(ctx context.Context, u presence.UserID) (found bool, err error) {
	links, _ := s.linksOf(u)
	erasedAt := func(other presence.UserID) uint64 {
		if other != u {
			return 0
		}
		return math.MaxUint64
	}
	err = s.problems.Write(ctx, func(tx *replicated.Tx) error {
		for item := range s.problems.Scan(tenantPrefix(ProblemsPrefix, u.Tenant)) {
			if next := eraseProblems(item, erasedAt); next != nil {
				found = true
				tx.Merge(next)
			}
		}
		return nil
	})
	return found || len(links) > 0, errors.Join(err, s.RemoveLinks(ctx, u))
}

// Sums returns checksums that are equal on nodes with the same rows, or nil if there are none.
//
// Deprecated: Use replicated.Table.Sums.
func (s *Store) Sums() []uint64 {
	if s.links.Len()+s.reports.Len()+s.problems.Len() == 0 {
		return nil
	}
	return []uint64{s.links.Sum(), s.reports.Sum(), s.problems.Sum()}
}
