package directories

import (
	"context"
	"fmt"
	"time"

	"rollcall/cluster"
	"rollcall/internal/directory"
	"rollcall/messages"
	"rollcall/presence"
)

const (
	// requestTimeout limits a request to another member that carries at most one page of rows.
	requestTimeout = 5 * time.Second
	// catchUpTimeout limits the time that a member may take to fetch and store a large change.
	catchUpTimeout = 3 * time.Minute
	// minGrace is the minimum time that a change waits for the remaining members once enough nodes have stored it. If
	// those nodes took longer than minGrace, the remaining members get that longer time.
	minGrace = time.Second
)

// Apply validates and stores a change, all or nothing. It blocks until the change is on two disks, if the cluster has
// two nodes. The error is one of package directory if the change was refused. After messages.ErrUnconfirmed the
// change is in force on this node and spreads later; repeating it is safe.
func (s *Service) Apply(ctx context.Context, id presence.TenantID, c directory.Change) (directory.Summary, error) {
	return s.Update(ctx, id, func(*directory.Snapshot) (directory.Change, error) { return c, nil })
}

// Update is like Apply, but derives the change from the current directory, which nothing else changes on this node
// meanwhile. It calls derive at most once, and returns its error unchanged.
func (s *Service) Update(ctx context.Context, id presence.TenantID, derive func(*directory.Snapshot) (directory.Change, error)) (directory.Summary, error) {
	if err := s.Ready(); err != nil {
		return directory.Summary{}, err
	}
	if !s.Of(id).Enabled() {
		return directory.Summary{}, directory.ErrOff
	}
	return s.write(ctx, id, func(current *directory.Snapshot) (*directory.Plan, error) {
		c, err := derive(current.Visible())
		if err != nil {
			return nil, err
		}
		return current.Plan(c)
	})
}

// SetEnabled turns a tenant's directory on or off on all nodes. Turning it off deletes all of its entries.
func (s *Service) SetEnabled(ctx context.Context, id presence.TenantID, on bool) error {
	if _, older := s.members(); on && len(older) > 0 {
		return messages.ErrOldMember.With(fmt.Sprintf("node %s is of a release that would let deactivated people in: upgrade all nodes first", older[0]))
	}
	_, err := s.write(ctx, id, func(current *directory.Snapshot) (*directory.Plan, error) { return current.PlanSwitch(on), nil })
	return err
}

// Erase deletes a user's entry, memberships and photo on all nodes, and reports whether there were any. s may be nil.
func (s *Service) Erase(ctx context.Context, u presence.UserID) (found bool, err error) {
	if s == nil {
		return false, nil
	}
	if err := s.Ready(); err != nil || s.find(u.Tenant) == nil {
		return false, err
	}
	summary, err := s.write(ctx, u.Tenant, func(current *directory.Snapshot) (*directory.Plan, error) { return current.PlanErase(u), nil })
	return summary.Deleted > 0, err
}

func (s *Service) write(ctx context.Context, id presence.TenantID, plan func(*directory.Snapshot) (*directory.Plan, error)) (directory.Summary, error) {
	if err := s.admit(id); err != nil {
		return directory.Summary{}, err
	}
	t := s.obtain(id)
	c, err := s.commit(ctx, t, plan)
	if err != nil {
		return directory.Summary{}, err
	}
	return c.summary, s.spread(ctx, t, c)
}

// admit returns an error if this node cannot take a change for the tenant now.
func (s *Service) admit(id presence.TenantID) error {
	if err := s.Ready(); err != nil {
		return err
	}
	if others, _ := s.members(); 1+len(others) < s.cfg.MinCopies {
		return messages.ErrTooFew
	}
	if id == (presence.TenantID{}) {
		return messages.ErrBadID.With("the tenant is missing")
	}
	if s.find(id) == nil && len(*s.tenants.Load()) >= MaxTenants {
		return fmt.Errorf("%w: %d tenants can have one", directory.ErrLimit, MaxTenants)
	}
	return nil
}

// committed is a change that this node has stored.
type committed struct {
	summary directory.Summary
	rows    []*messages.Row
	number  uint64 // the value of tenant.written after the change
}

// commit plans a change, stores it on this node and shows it.
func (s *Service) commit(ctx context.Context, t *tenant, plan func(*directory.Snapshot) (*directory.Plan, error)) (c committed, err error) {
	if err := t.writing.lock(ctx); err != nil {
		return c, err
	}
	defer t.writing.unlock()
	p, err := plan(t.snapshot)
	if err != nil {
		return c, err
	}
	c.summary, c.number = p.Summary, t.written.Load()
	if len(p.Records) == 0 {
		return c, nil
	}
	if c.rows, err = s.rowsOf(t, p); err != nil {
		return c, err
	}
	if _, err = s.store(t, c.rows); err != nil {
		return c, err
	}
	c.number = t.written.Add(1)
	s.show(t, p.Result, p.Records)
	return c, nil
}

// rowsOf converts a plan's records to rows. Their version exceeds any that this node has seen, even if its clock is
// behind.
func (s *Service) rowsOf(t *tenant, p *directory.Plan) (rows []*messages.Row, err error) {
	version := max(uint64(max(s.cfg.Now().UnixMicro(), 0)), t.newest+1)
	rows = make([]*messages.Row, len(p.Records))
	for i := range p.Records {
		r := &p.Records[i]
		row := &messages.Row{Key: rowKey(t.id, r), Version: version, Origin: s.cfg.Store.Node(), Value: r.Value}
		if from, moved := p.MovedPhotos[r.PhotoOwner()]; moved {
			if row.Attachment, err = s.readPhoto(t.id, from); err != nil {
				return nil, err
			}
		} else {
			row.Attachment = p.Photos[r.PhotoOwner()]
		}
		rows[i] = row
	}
	return rows, nil
}

// spread sends a change to all members and waits for them. If the change is large, it instead asks the members to fetch
// the rows they lack. It also asks them to fetch if the change wrote nothing, because that may be the retry of a change
// that was never confirmed.
func (s *Service) spread(ctx context.Context, t *tenant, c committed) error {
	if len(c.rows) == 0 && t.confirmed.Load() >= c.number {
		return nil
	}
	push, timeout := &messages.DirectoryPush{Tenant: t.id[:], Rows: c.rows}, requestTimeout
	if push.SizeVT() > cluster.PageBytes {
		push.Rows, timeout = nil, catchUpTimeout
	}
	if err := s.push(ctx, push, timeout); err != nil {
		return err
	}
	if len(push.Rows) > 0 {
		// This push carried only its own rows, so it confirms no earlier change. Advance only if the previous change is
		// confirmed already.
		t.confirmed.CompareAndSwap(c.number-1, c.number)
	} else if old := t.confirmed.Load(); old < c.number {
		t.confirmed.CompareAndSwap(old, c.number)
	}
	return nil
}

// push sends a change to all members. It returns when all have answered, or a grace period after enough have confirmed.
func (s *Service) push(ctx context.Context, push *messages.DirectoryPush, timeout time.Duration) error {
	others, _ := s.members()
	missing := max(min(1, len(others)), s.cfg.MinCopies-1)
	answers := make(chan error, len(others))
	began := time.Now()
	for _, id := range others {
		s.cfg.Node.AskNode(id, push, timeout, func(_ any, err error) { answers <- err })
	}
	for range others {
		select {
		case err := <-answers:
			if err != nil {
				continue
			}
			if missing--; missing == 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, max(s.grace, time.Since(began)))
				defer cancel()
			}
		case <-ctx.Done():
		case <-s.ctx.Done():
		}
	}
	if missing > 0 {
		return messages.ErrUnconfirmed
	}
	return nil
}
