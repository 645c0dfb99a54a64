package actors

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster/ratelog"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/persistence/history"
	"rollcall/presence"
)

const (
	historyProtocol = 4 // the first version of the protocol between nodes that has a history
	historyReaders  = 2
	historyQueue    = 256 // requests that wait for a reader
	historyFlush    = time.Second
	historySweep    = time.Hour // in which every bucket is compacted once
)

// histories keeps this node's history on the disk, and answers other nodes from it.
type histories struct {
	sys      *System
	log      *history.Log
	requests chan historyRequest
	warnings *ratelog.Log
	stop     context.CancelFunc
	running  sync.WaitGroup
}

type historyRequest struct {
	msg   proto.Message
	reply func(proto.Message)
}

// startHistories returns nil for a node without a history.
func startHistories(s *System) *histories {
	if s.replicator == nil || s.replicator.History() == nil {
		return nil
	}
	ctx, stop := context.WithCancel(context.Background())
	h := &histories{
		sys: s, log: s.replicator.History(), requests: make(chan historyRequest, historyQueue), warnings: ratelog.New(s.log, s.now), stop: stop,
	}
	h.running.Go(func() { h.writeFiles(ctx) })
	h.running.Go(func() { h.repair(ctx) })
	for range historyReaders {
		h.running.Go(func() { h.serveRequests(ctx) })
	}
	return h
}

func (h *histories) close() {
	if h != nil {
		h.stop()
		h.running.Wait()
		h.warn(h.log.Flush(h.sys.retention()))
	}
}

func (s *System) keepsHistory(m topology.Member) bool {
	return m.ID == s.node.ID || m.Protocol >= historyProtocol
}

func (s *System) retention() history.Retention {
	return history.Retention{Now: s.now(), Of: func(t presence.TenantID) time.Duration {
		if p, err := s.KnownPolicy(t); err == nil {
			return p.History
		}
		return presence.MaxHistory
	}}
}

func (h *histories) writeFiles(ctx context.Context) {
	defer h.sys.panics.All("the history's files")
	flush, sweep := time.NewTicker(historyFlush), time.NewTicker(historySweep/history.Buckets)
	defer flush.Stop()
	defer sweep.Stop()
	bucket := int(h.sys.now().Unix() % history.Buckets) // a node that restarts often reaches all, too
	for {
		select {
		case <-flush.C:
			h.warn(h.log.Flush(h.sys.retention()))
		case <-sweep.C:
			bucket = (bucket + 1) % history.Buckets
			h.warn(h.log.Compact(bucket, nil, h.sys.retention()))
		case <-ctx.Done():
			return
		}
	}
}

func (h *histories) warn(err error) {
	if err != nil {
		h.warnings.Warn(h.sys.node.ID, "the history cannot be read or written; presence is not affected", "error", err)
	}
}

// take queues a request of another node, or of this one. It does not block.
func (h *histories) take(msg proto.Message, reply func(proto.Message)) {
	if h == nil {
		reply(messages.StatusOf(messages.ErrClosing))
		return
	}
	select {
	case h.requests <- historyRequest{msg, reply}:
	default:
		reply(messages.StatusOf(messages.ErrOverloaded))
	}
}

func (h *histories) serveRequests(ctx context.Context) {
	defer h.sys.panics.All("a reader of the history")
	for {
		select {
		case r := <-h.requests:
			h.serveRequest(r)
		case <-ctx.Done():
			return
		}
	}
}

func (h *histories) serveRequest(r historyRequest) {
	defer h.sys.panics.One("a read of the history")
	var answer proto.Message
	var err error
	switch m := r.msg.(type) {
	case *messages.PullHistory:
		answer, err = h.log.Differing(m)
	case *messages.ReadHistory:
		answer, err = h.read(m)
	case *messages.ReadSources:
		answer, err = h.storedSources(m)
	case *messages.EraseHistory:
		answer, err = h.erase(m)
	}
	if h.warn(err); err != nil {
		answer = messages.StatusOf(err)
	}
	r.reply(answer)
}

func (h *histories) read(m *messages.ReadHistory) (*messages.HistoryPage, error) {
	u, err := messages.ToUser(m.User)
	if err != nil {
		return nil, err
	}
	records, err := h.log.Read(u)
	return &messages.HistoryPage{Records: records}, err
}

// storedSources stands in for the user's actor. Leases and activity are not stored, so they get
// the grace that a new owner would give them.
func (h *histories) storedSources(q *messages.ReadSources) (*messages.Sources, error) {
	u, err := messages.ToUser(q.User)
	if err != nil {
		return nil, err
	}
	c, err := h.sys.replicator.LocalCopy(u)
	var r presence.Record
	for _, e := range c.Elements {
		if isWanted(q, e.Key) {
			r.Merge(e)
		}
	}
	now := h.sys.now()
	until := now.Add(LeaseTime).UnixMilli()
	r.ClearErased()
	r.GraceLeases(until)
	r.GraceActivity(c.State, now, until, h.sys.policies.of(u.Tenant).Rules.IdleAfter)
	m := h.sys.newSources(u, c.State, c.Version, now)
	m.Incomplete = true
	for _, e := range r.Elements() {
		m.Elements = append(m.Elements, messages.FromElement(e))
	}
	return m, err
}

func (h *histories) erase(m *messages.EraseHistory) (*messages.HistoryErased, error) {
	u, err := messages.ToUser(m.User)
	if err != nil {
		return nil, err
	}
	if m.Until != 0 {
		h.log.Append(history.Erasure(u, presence.Version(m.Until)))
	}
	c, err := h.sys.replicator.LocalCopy(u)
	a := &messages.HistoryErased{}
	for _, e := range c.Elements {
		if _, ok := e.Value.(presence.Watch); ok {
			a.Lists = append(a.Lists, string(e.Key))
		}
	}
	return a, err
}
