package directories

import (
	"errors"
	"time"

	"rollcall/internal/replicated"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/wheel"
)

// retryInterval is the time between comparisons while the node is not ready.
const retryInterval = 250 * time.Millisecond

var errNotReady = messages.ErrOverloaded.With("the node is still fetching the directory from the other nodes")

// Start begins the comparisons with other members.
func (s *Service) Start() {
	if others, _ := s.members(); len(others) == 0 && len(s.cfg.Node.Table().Members) > 0 {
		s.ready.Store(true)
	}
	s.spawn(s.run)
}

// Ready returns an error until this node has fetched the other members' directories, or has tried for
// replicated.SilenceTimeout. Until then it could show or admit people who were removed while it was away.
func (s *Service) Ready() error {
	if !s.ready.Load() {
		return errNotReady
	}
	return nil
}

// Wake starts a comparison soon. Call it after every change of the member list.
func (s *Service) Wake() {
	select {
	case s.wake <- struct{}{}:
	default: // one is pending already
	}
}

func (s *Service) run() {
	var firstTry time.Time
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		woken := false
		select {
		case <-s.ctx.Done():
			return
		case <-s.wake:
			woken = true
		case <-timer.C:
		}
		wanted := woken || !s.ready.Load() || len(s.roots().Roots) > 0
		if wanted && len(s.cfg.Node.Table().Members) > 0 {
			if firstTry.IsZero() {
				firstTry = time.Now()
			}
			if s.compare() || time.Since(firstTry) >= replicated.SilenceTimeout {
				s.ready.Store(true)
			}
		}
		if timer.Reset(retryInterval); s.ready.Load() {
			timer.Reset(wheel.Jitter(replicated.CompareInterval, uint64(time.Now().UnixNano())))
		}
	}
}

// rootsAnswer is a member's answer to DirectoryRoots.
type rootsAnswer struct {
	member string
	roots  *messages.DirectoryRoots
	err    error
}

// compare fetches missing rows from every member, and reports whether that succeeded. Then, in each tenant whose
// checksum matches on all members, it deletes the rows that concurrent writes have left behind (see sweep).
func (s *Service) compare() (complete bool) {
	defer s.cfg.Panics.One("comparing the directories")
	others, _ := s.members()
	own, answers := s.roots(), make(chan rootsAnswer, len(others))
	for _, id := range others {
		s.cfg.Node.AskNode(id, own, requestTimeout, func(answer any, err error) {
			roots, _ := answer.(*messages.DirectoryRoots)
			answers <- rootsAnswer{id, roots, err}
		})
	}
	failures, agreeing := 0, map[*tenant]int{}
	for range others {
		select {
		case a := <-answers:
			if a.err != nil || s.compareWith(a, agreeing) != nil {
				failures++
			}
		case <-s.ctx.Done():
			return false
		}
	}
	for _, t := range *s.tenants.Load() {
		if agreeing[t] == len(others) && t.unswept.Swap(false) && s.sweep(t) != nil {
			t.unswept.Store(true)
		}
	}
	return failures == 0
}

// compareWith fetches the rows of each tenant whose checksum differs from the member's. For each tenant whose checksum
// matches, it increments the count in agreeing.
func (s *Service) compareWith(a rootsAnswer, agreeing map[*tenant]int) (failed error) {
	const size = len(presence.TenantID{})
	if a.roots == nil || len(a.roots.Tenants) != size*len(a.roots.Roots) {
		return errMalformed
	}
	for i, root := range a.roots.Roots {
		t := s.obtain(presence.TenantID(a.roots.Tenants[i*size:]))
		if root == t.root.Load() {
			agreeing[t]++
		} else if err := s.catchUp(t, a.member); err != nil && s.ctx.Err() == nil {
			s.cfg.Log.Warn("the directory could not be fetched from a member; trying again later", "tenant", t.id, "member", a.member, "error", err)
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

// sweep deletes the rows that concurrent writes have left behind, such as a membership of an erased person. All nodes
// derive the same deletions. Each deletion is only just newer than the row that it deletes, so that a later write of
// that row still wins.
func (s *Service) sweep(t *tenant) error {
	if err := t.writing.lock(s.ctx); err != nil {
		return err
	}
	defer t.writing.unlock()
	var deletions []*messages.Row
	for _, orphans := range t.snapshot.Orphans() {
		cause, err := s.cfg.Store.Row(rowKey(t.id, &orphans.Cause))
		// cause is the row that made these rows obsolete, such as the deletion of their person. If it has not reached
		// this node yet, delete nothing.
		for i := 0; err == nil && cause != nil && i < len(orphans.Deletions); i++ {
			var row *messages.Row
			if row, err = s.cfg.Store.Row(rowKey(t.id, &orphans.Deletions[i])); len(row.GetValue()) > 0 {
				deletions = append(deletions, &messages.Row{Key: row.Key, Version: row.Version, Origin: row.Origin + 1})
			}
		}
		if err != nil {
			return err
		}
	}
	if len(deletions) == 0 {
		return nil
	}
	return s.merge(t, deletions)
}
