package dirstore

import (
	"context"

	"rollcall/cluster"
	"rollcall/internal/directory"
	"rollcall/presence"
)

// Erase deletes a user's entry, memberships and photo, and reports whether there were any. s may be nil.
//
// Deprecated: actors.System.Erase also covers the rows that this node lacks.
func (s *Service) Erase(ctx context.Context, u presence.UserID) (found bool, err error) {
	if s == nil {
		return false, nil
	}
	if err := s.Ready(); err != nil || s.find(u.Tenant) == nil {
		return false, err
	}
	err = s.write(ctx, u.Tenant, func(w *writer) (*directory.Plan, error) {
		p := w.before.PlanErase(u)
		found, w.tx.Restricts = p.Summary.Deleted > 0, true
		return p, nil
	})
	return found, err
}

// Wake compares the directories with those of any new member.
//
// Deprecated: The node does so by itself.
func (s *Service) Wake() { s.cfg.Table.MembersChanged() }

// Register does nothing.
//
// Deprecated: The replicated table answers other members.
func (*Service) Register(*cluster.Node) {}

// Start does nothing.
//
// Deprecated: The replicated table does the background work.
func (*Service) Start() {}

// Close does nothing.
//
// Deprecated: The replicated table does the background work.
func (*Service) Close() {}
