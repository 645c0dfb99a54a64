package clusterdata

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster/topology"
	"rollcall/internal/pause"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/persistence/history"
	"rollcall/presence/shard"
)

const (
	repairInterval = 30 * time.Minute // the time between repair passes while the shard table is unchanged
	retryInterval  = 30 * time.Second // the wait after a failed pass
	restFactor     = 4                // after each page, repair rests this many times as long as the page took
	pullTimeout    = 5 * time.Second
)

// repair fetches the history records that this node has missed. The first pass with a new shard table covers all
// records, and later passes only recent ones. A difference that remains after a pass does not cause another pass: the
// nodes' histories may differ permanently, because each node trims its own.
func (s *History) repair(ctx context.Context) {
	defer s.cfg.Panics.All("repairing the history")
	var (
		table *topology.Table
		due   time.Time
		since int64
	)
	for wheel.Await(ctx, time.Second) {
		now := s.cfg.Now()
		switch current := s.cfg.Node.Table(); {
		case current != table:
			// The table is new. Wait a second before the pass, so that the other members have begun to send their
			// commits here.
			table, due, since = current, now, 0
		case now.Before(due):
		case s.pullAll(ctx, table, since):
			due, since = now.Add(repairInterval), now.Add(-time.Minute).UnixMilli()
		default:
			due = s.cfg.Now().Add(retryInterval)
		}
	}
}

// pullAll fetches missing records of this node's shards and reports whether it succeeded. It asks every
// member, because a former holder of a shard keeps that shard's records until they expire.
func (s *History) pullAll(ctx context.Context, table *topology.Table, since int64) (complete bool) {
	isSelf := func(m topology.Member) bool { return m.ID == s.cfg.Node.ID }
	var held shard.Set
	for number := range uint16(shard.Count) {
		if len(table.Members) > 1 && slices.ContainsFunc(table.ReplicaSet(number), isSelf) {
			held.Add(number)
		}
	}
	complete = true
	for _, m := range table.Members {
		if held.Len() == 0 || isSelf(m) || m.Roles&topology.Presence == 0 {
			continue
		}
		pull := &messages.PullHistory{Shards: held.Bytes(), Since: since, Until: s.cfg.Now().UnixMilli()}
		for pull.Bucket < history.Buckets {
			begun := time.Now()
			if err := s.pullPage(ctx, m.ID, pull); err != nil {
				s.cfg.Log.Debug("the history was not fetched", "member", m.ID, "error", err)
				complete = false
				break
			}
			if pause.For(ctx, min(restFactor*time.Since(begun), time.Second)) != nil || s.cfg.Node.Table() != table {
				return false
			}
		}
	}
	return complete
}

// pullPage fetches and stores one page of records, and advances pull to the next page.
func (s *History) pullPage(ctx context.Context, member string, pull *messages.PullHistory) error {
	if pull.After == 0 {
		if err := s.cfg.Files.FillHave(pull); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	answer, err := s.cfg.Node.RequestNode(ctx, member, proto.Clone(pull))
	if err != nil {
		return err
	}
	page, ok := answer.(*messages.HistoryPage)
	if !ok {
		return messages.ErrInternal
	}
	if len(page.Records) > 0 {
		err = s.cfg.Files.Compact(int(pull.Bucket), page.Records, s.retention())
	}
	if page.After > pull.After {
		pull.After = page.After
	} else {
		pull.Bucket, pull.After = max(page.Next, pull.Bucket+1), 0
	}
	return err
}
