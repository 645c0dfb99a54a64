package directories

import (
	"context"
	"errors"
	"maps"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/limit"
	"rollcall/messages"
	"rollcall/presence"
)

// maxRequests is the number of other members' requests that a node serves or queues at a time.
const maxRequests = 1024

var errMalformed = messages.ErrBadRequest.With("a message about the directory is malformed")

// Register makes node answer other members' requests about the directories.
func (s *Service) Register(node *cluster.Node) {
	cluster.HandleAll(node, s.handle,
		&messages.DirectoryRoots{}, &messages.DirectoryPush{}, &messages.ListDirectoryBuckets{}, &messages.FetchDirectoryRows{})
}

// handle serves another member's request about the directories. It never blocks.
func (s *Service) handle(from string, msg proto.Message, reply func(proto.Message)) {
	select {
	case s.slots <- struct{}{}:
	default:
		reply(messages.StatusOf(messages.ErrOverloaded))
		return
	}
	started := s.spawn(func() {
		defer func() { <-s.slots }()
		answer, err := s.serve(from, msg)
		if err != nil {
			answer = messages.StatusOf(err)
		}
		reply(answer)
	})
	if !started {
		<-s.slots
		reply(messages.StatusOf(messages.ErrClosing))
	}
}

func (s *Service) serve(from string, msg proto.Message) (proto.Message, error) {
	if theirs, ok := msg.(*messages.DirectoryRoots); ok {
		own := s.roots()
		// A node that has no rows does not compare periodically. Start a comparison, now that another member has some.
		if len(own.Roots) == 0 && len(theirs.Roots) > 0 {
			s.Wake()
		}
		return own, nil
	}
	id := msg.(interface{ GetTenant() []byte }).GetTenant()
	if len(id) != len(presence.TenantID{}) {
		return nil, errMalformed
	}
	t := s.obtain(presence.TenantID(id))
	push, pushed := msg.(*messages.DirectoryPush)
	if pushed && len(push.Rows) == 0 {
		return &messages.DirectoryPushed{}, s.catchUp(t, from)
	}
	ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
	defer cancel()
	if pushed {
		return &messages.DirectoryPushed{}, s.receive(ctx, t, push.Rows)
	}
	if err := t.writing.lock(ctx); err != nil { // lock out writes, so that the answer never holds half of a change
		return nil, err
	}
	defer t.writing.unlock()
	if fetch, ok := msg.(*messages.FetchDirectoryRows); ok {
		return s.missingRows(t, fetch)
	}
	return &messages.DirectoryBuckets{Sums: maps.Clone(t.sums)}, nil
}

// roots returns the checksums of all tenants that have rows.
func (s *Service) roots() *messages.DirectoryRoots {
	m := &messages.DirectoryRoots{}
	for id, t := range *s.tenants.Load() {
		if root := t.root.Load(); root != 0 {
			m.Tenants, m.Roots = append(m.Tenants, id[:]...), append(m.Roots, root)
		}
	}
	return m
}

// Sum returns a checksum that is equal on nodes with the same directories. It is 0 if there are none. s may be nil.
func (s *Service) Sum() (sum uint64) {
	if s == nil {
		return 0
	}
	for _, root := range s.roots().Roots {
		sum += root
	}
	return sum
}

// errPageFull ends the scan of a bucket.
var errPageFull = errors.New("the page is full")

// missingRows returns as many of the rows that a member lacks as fit into one message. The caller holds t.writing.
func (s *Service) missingRows(t *tenant, m *messages.FetchDirectoryRows) (*messages.DirectoryRows, error) {
	answer, room := &messages.DirectoryRows{}, limit.Page{Room: cluster.PageBytes}
	for _, b := range m.Buckets {
		if b.GetNumber() >= buckets {
			return nil, errMalformed
		}
		missing, err := s.scanBucket(t, b)
		for i := 0; err == nil && i < len(missing); i++ {
			err = s.addRow(answer, &room, missing[i])
		}
		if errors.Is(err, errPageFull) {
			break
		}
		if err != nil {
			return nil, err
		}
		answer.Sums = append(answer.Sums, t.sums[b.GetNumber()])
	}
	return answer, nil
}

// scanBucket returns the rows of a bucket that are not among b.Have. It also corrects the bucket's checksum, which is
// wrong after the store has dropped a damaged row. The caller holds t.writing.
func (s *Service) scanBucket(t *tenant, b *messages.FetchDirectoryRows_Bucket) (missing []*messages.Row, err error) {
	have := make(map[uint64]bool, len(b.GetHave()))
	for _, hash := range b.GetHave() {
		have[hash] = true
	}
	var sum uint64
	err = s.cfg.Store.Rows(bucketPrefix(t.id, b.GetNumber()), func(r *messages.Row) error {
		hash := hashRow(r.Key, r.Version, r.Origin)
		if sum += hash; !have[hash] {
			missing = append(missing, r)
		}
		return nil
	})
	if old := t.sums[b.GetNumber()]; err == nil && old != sum {
		t.sums[b.GetNumber()] = sum
		t.root.Add(sum - old)
	}
	return missing, err
}

// addRow adds a row with its attachment to an answer, or returns errPageFull.
func (s *Service) addRow(answer *messages.DirectoryRows, room *limit.Page, r *messages.Row) (err error) {
	if record, known := recordOf(r); !known || record.PhotoOwner() != "" {
		if r, err = s.cfg.Store.Row(r.Key); err != nil || r == nil {
			return err
		}
	}
	if !room.Take(r.SizeVT()) {
		return errPageFull
	}
	answer.Rows = append(answer.Rows, r)
	return nil
}

// ask sends a request to a member and waits for an answer of type A.
func ask[A proto.Message](s *Service, member string, request proto.Message) (A, error) {
	type result struct {
		answer any
		err    error
	}
	var none A
	done := make(chan result, 1)
	s.cfg.Node.AskNode(member, request, requestTimeout, func(answer any, err error) { done <- result{answer, err} })
	select {
	case r := <-done:
		if answer, ok := r.answer.(A); ok || r.err != nil {
			return answer, r.err
		}
		return none, errMalformed
	case <-s.ctx.Done():
		return none, messages.ErrClosing
	}
}
