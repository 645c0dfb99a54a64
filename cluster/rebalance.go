package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/shard"
)

const (
	handoffWorkers = 32                     // shards handed over side by side
	busyWorkers    = 4                      // of them, for shards with activations
	askTime        = 2 * time.Second        // for an answer of the new owner
	agreementTime  = 2 * time.Second        // for all members to have this node's table
	handoffTime    = time.Minute            // for one shard
	retryAfter     = 200 * time.Millisecond // after a round that left something to do
	roundEvery     = 30 * time.Second       // without any change
)

var errNotReady = errors.New("cluster: the new owner does not know yet that the shard is its own")

// rebalancer hands the shards that this node has and does not own to their owners: one
// goroutine decides, a few carry out.
type rebalancer struct {
	node      *Node
	kick      chan struct{}
	stop      context.CancelFunc
	once      sync.Once
	wg        sync.WaitGroup
	informed  map[string]uint64 // by member id: the newest generation whose inventory it knows
	disagreed time.Time         // since when some member has had another table; zero: none has
	busy      chan struct{}     // has an element for each shard with activations that is handed over
	doing     atomic.Int64
	done      atomic.Int64
	users     atomic.Int64
	conflicts atomic.Int64
}

func (r *rebalancer) start(n *Node) {
	r.node, r.kick, r.informed = n, make(chan struct{}, 1), map[string]uint64{}
	r.busy = make(chan struct{}, busyWorkers)
}

func (r *rebalancer) begin() {
	r.once.Do(func() {
		ctx, stop := context.WithCancel(context.Background())
		r.stop = stop
		r.wg.Go(func() { r.run(ctx) })
		r.wake()
	})
}

func (r *rebalancer) wake() {
	select {
	case r.kick <- struct{}{}:
	default: // it is awake
	}
}

func (r *rebalancer) close() {
	if r.stop != nil {
		r.stop()
	}
	r.wg.Wait()
}

func (r *rebalancer) run(ctx context.Context) {
	defer r.node.panics.All("the handover of shards")
	timer := time.NewTimer(roundEvery)
	defer timer.Stop()
	for {
		select {
		case <-r.kick:
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		wait := roundEvery
		if !r.round(ctx) {
			wait = retryAfter
		}
		timer.Reset(wait)
	}
}

// round exchanges inventories and hands shards over, a few at a time, those first whose
// handoff has begun. It is false when something is left to do.
func (r *rebalancer) round(ctx context.Context) bool {
	generation := r.node.shards.generation.Load()
	t := r.node.Table()
	began := r.node.Now()
	informed := r.exchangeInventories(ctx, t, generation)
	if !r.mayHandOver(informed, began) {
		return false
	}
	var failed sync.Map // owners that do not answer, in this round
	var left atomic.Bool
	work := make(chan uint16)
	var wg sync.WaitGroup
	pending := r.pending(t)
	for range min(handoffWorkers, len(pending)) {
		wg.Go(func() {
			defer r.node.panics.All("the handover of shards")
			for shard := range work {
				owner, _ := t.Owner(shard)
				if r.node.suspects.has(owner.ID) {
					continue // a round begins when it answers again
				}
				if _, dead := failed.Load(owner.ID); dead {
					left.Store(true)
				} else if err := r.tryHandOver(ctx, t, shard, owner.ID); err != nil {
					left.Store(true)
					if !errors.Is(err, errNotReady) && !errors.Is(err, errPanicked) {
						failed.Store(owner.ID, true)
					}
				}
			}
		})
	}
	for _, shard := range pending {
		if ctx.Err() != nil || r.node.shards.generation.Load() != generation {
			left.Store(true)
			break
		}
		work <- shard
	}
	close(work)
	wg.Wait()
	return informed && !left.Load()
}

// mayHandOver reports whether shards may move: all members have this node's table, or have
// failed to agree for agreementTime. A member with an older table may take itself for a shard's
// owner. It would not see the shard move, and would serve it without its users once this node
// has left. The wait costs little, because the owner needs every member's inventory anyway.
func (r *rebalancer) mayHandOver(agreed bool, roundBegan time.Time) bool {
	if agreed {
		r.disagreed = time.Time{}
		return true
	}
	if r.disagreed.IsZero() {
		r.disagreed = roundBegan
	}
	return r.node.Now().Sub(r.disagreed) >= agreementTime
}

// pending are the shards that this node has to hand over to members that answer.
func (r *rebalancer) pending(t *topology.Table) []uint16 {
	s := &r.node.shards
	s.mu.Lock()
	sets := [...]shard.Set{s.inState[stateExporting], s.inState[stateHolding]}
	s.mu.Unlock()
	var list []uint16
	for i := range sets {
		for shard := range sets[i].All() {
			if o, ok := t.Owner(shard); ok && o.ID != r.node.ID && !r.node.suspects.has(o.ID) {
				list = append(list, shard)
			}
		}
	}
	return list
}

// exchangeInventories exchanges inventories with all members that may own shards, but for
// suspects. It is false when one of them lacks this node's.
func (r *rebalancer) exchangeInventories(ctx context.Context, t *topology.Table, generation uint64) bool {
	if self, _ := t.Member(r.node.ID); self.Roles&topology.Presence == 0 {
		return true
	}
	mine := r.node.shards.inventory()
	asked := 0
	taken := make(chan string, len(t.Members))
	for i := range t.Members {
		to := &t.Members[i]
		if to.ID == r.node.ID || to.Roles&topology.Presence == 0 || r.informed[to.ID] == generation || r.node.suspects.has(to.ID) {
			continue
		}
		asked++
		// The answer is taken where it arrives: the member's next message must not
		// overtake it.
		r.node.AskNode(to.ID, mine, askTime, func(theirs any, err error) {
			h, ok := theirs.(*messages.Holdings)
			if ok && err == nil && r.node.shards.onInventory(to.ID, h) {
				taken <- to.ID
			} else {
				taken <- ""
			}
		})
	}
	all := true
	for range asked {
		select {
		case id := <-taken:
			r.informed[id] = generation
			all = all && id != ""
		case <-ctx.Done():
			return false
		}
	}
	return all
}

// ask asks another node for its part in a handoff.
func (r *rebalancer) ask(ctx context.Context, to string, msg proto.Message) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	return r.node.RequestNode(ctx, to, msg)
}

// errPanicked is the error of a shard whose handover has panicked; the next round tries it
// again.
var errPanicked = errors.New("cluster: handing a shard over has panicked")

func (r *rebalancer) tryHandOver(ctx context.Context, t *topology.Table, shard uint16, to string) (err error) {
	err = errPanicked
	defer r.node.panics.One("a shard that is handed over")
	return r.handOver(ctx, t, shard, to)
}

// handOver gives one shard to its owner. From the first step on this node handles no
// message for it; the owner keeps them until the last step.
func (r *rebalancer) handOver(ctx context.Context, t *topology.Table, shard uint16, to string) error {
	n := r.node
	r.doing.Add(1)
	defer r.doing.Add(-1)
	if n.actors.HasActive(shard) {
		r.busy <- struct{}{}
		defer func() { <-r.busy }()
		if n.hooks.PaceHandoff != nil && !n.shards.leaving() {
			if err := n.hooks.PaceHandoff(ctx); err != nil {
				return err
			}
		}
	}
	begun, err := r.ask(ctx, to, &messages.HandoffBegin{Shard: uint32(shard), Epoch: t.Epoch})
	if err != nil {
		return err
	}
	state, ok := begun.(*messages.HandoffState)
	if !ok || state.State == 0 {
		return errNotReady
	}
	active, was, stood, ok := n.shards.stopServing(shard, to)
	if !ok {
		return nil // it has come back, or goes to another
	}
	if state.State == 2 && was == stateHolding && len(active) > 0 && !stood {
		r.conflicts.Add(int64(len(active)))
		n.metrics.conflicts.Add(float64(len(active)))
		n.log.Info("a shard was served twice, this node gives it up", "shard", shard, "owner", to, "active", len(active))
	}
	if n.hooks.Handoff != nil {
		ctx, cancel := context.WithTimeout(ctx, handoffTime)
		defer cancel()
		users, err := n.hooks.Handoff(ctx, shard, active)
		r.users.Add(int64(users))
		n.metrics.handedOver.Add(float64(users))
		if err != nil {
			return err
		}
	}
	if !n.shards.release(shard, to) {
		// Users may have gone to the new owner, so the former one must not begin to serve.
		// The new table has started another round, which ends the handoff.
		return nil
	}
	_, err = r.ask(ctx, to, &messages.HandoffEnd{Shard: uint32(shard), Epoch: t.Epoch})
	r.done.Add(1)
	return err
}

// announceServing tells all members, this node too, which shards it serves without a
// handoff: endpoints register there again.
func (n *Node) announceServing(opened shard.Set) {
	if opened.Len() == 0 {
		return
	}
	for _, to := range n.Table().Members {
		if n.TellNode(to.ID, &messages.Serving{Shards: opened.Bytes()}) != nil {
			n.metrics.dropped.Inc() // its digest finds it
		}
	}
}
