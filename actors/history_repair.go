package actors

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/persistence/history"
	"rollcall/shard"
)

const (
	historyRepair = 30 * time.Minute // between two passes under one table
	historyRetry  = 30 * time.Second // after a pass that has failed
	historyRest   = 4                // times as long as a pull has taken
)

// repair fetches the records that this node has missed: of all times under a new table, and
// from then on the recent ones. A pass is not repeated because copies still differ, as they may
// for good: each node trims its own.
func (h *histories) repair(ctx context.Context) {
	defer h.sys.panics.All("the repair of the history")
	var (
		table *topology.Table
		due   time.Time
		since int64
	)
	for sleepUnlessDone(ctx, time.Second) {
		now := h.sys.now()
		switch current := h.sys.Table(); {
		case current != table: // the pass waits a round, until the others send their commits here
			table, due, since = current, now, 0
		case now.Before(due):
		case h.pullAll(ctx, table, since):
			due, since = now.Add(historyRepair), now.Add(-time.Minute).UnixMilli()
		default:
			due = h.sys.now().Add(historyRetry)
		}
	}
}

func sleepUnlessDone(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// pullAll asks every member: one that no longer holds a shard keeps its history until that expires.
func (h *histories) pullAll(ctx context.Context, table *topology.Table, since int64) (complete bool) {
	isSelf := func(m topology.Member) bool { return m.ID == h.sys.node.ID }
	var held shard.Set
	for number := range uint16(shard.Count) {
		if len(table.Members) > 1 && slices.ContainsFunc(table.ReplicaSet(number), isSelf) {
			held.Add(number)
		}
	}
	complete = true
	for _, m := range table.Members {
		if held.Len() == 0 || isSelf(m) || m.Roles&topology.Presence == 0 || !h.sys.keepsHistory(m) {
			continue
		}
		pull := &messages.PullHistory{Shards: held.Bytes(), Since: since, Until: h.sys.now().UnixMilli()}
		for pull.Bucket < history.Buckets {
			begun := time.Now()
			if err := h.pullPage(ctx, m.ID, pull); err != nil {
				h.sys.log.Debug("the history was not fetched", "member", m.ID, "error", err)
				complete = false
				break
			}
			if !sleepUnlessDone(ctx, min(historyRest*time.Since(begun), time.Second)) || h.sys.Table() != table {
				return false
			}
		}
	}
	return complete
}

// pullPage fetches one page and moves the pull on.
func (h *histories) pullPage(ctx context.Context, member string, pull *messages.PullHistory) error {
	if pull.After == 0 {
		if err := h.log.FillHave(pull); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, controlTime)
	defer cancel()
	answer, err := h.sys.node.RequestNode(ctx, member, proto.Clone(pull))
	if err != nil {
		return err
	}
	page, ok := answer.(*messages.HistoryPage)
	if !ok {
		return messages.ErrInternal
	}
	if len(page.Records) > 0 {
		err = h.log.Compact(int(pull.Bucket), page.Records, h.sys.retention())
	}
	if page.After > pull.After {
		pull.After = page.After
	} else {
		pull.Bucket, pull.After = max(page.Next, pull.Bucket+1), 0
	}
	return err
}
