package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/actors"
	"rollcall/cluster/topology"
	"rollcall/gateway/front"
	"rollcall/internal/admin"
	"rollcall/panics"
	"rollcall/presence"
)

const (
	// drainDefault bounds a drain unless Config.Drain says otherwise.
	drainDefault = 30 * time.Second
	// drainPoll is how often a drain looks whether it is over.
	drainPoll = 50 * time.Millisecond
	// drainProgressEvery is how often a waiting caller gets the drain's progress.
	drainProgressEvery = time.Second
)

// ErrDrain is the end of a drain whose deadline passed before everything had
// moved. The rest is closed as by a plain Close: clients come back by
// themselves, users are read from the store.
var ErrDrain = errors.New("gateway: the drain has run out of time")

var errClosed = errors.New("gateway: the node is closed")

// drain is a node's one drain.
type drain struct {
	actors   *actors.System
	self     topology.Member
	limits   func() front.Limits
	refuse   func() // makes the node refuse new sockets and streams
	announce func() // tells the other members that this one is leaving; nil for a standalone node
	now      func() time.Time
	log      *slog.Logger
	panics   *panics.Log

	timeout time.Duration
	delay   time.Duration
	over    chan struct{} // closed at the end

	mu     sync.Mutex
	begun  atomic.Bool // set under mu
	closed bool        // none may begin
	cancel context.CancelFunc
	start  time.Time
	users  int // handed over before it began
	end    admin.DrainStatus
	err    error

	moved, left atomic.Int64
	wg          sync.WaitGroup
}

func (n *Node) newDrain(c *Config) *drain {
	d := &drain{
		actors: n.actors, self: n.self, limits: n.Front.Conns.Limits, refuse: n.native.Refuse, now: n.now, log: n.log, panics: n.panics,
		timeout: cmp.Or(max(c.Drain, 0), drainDefault), delay: c.DrainDelay, over: make(chan struct{}),
	}
	if c.Cluster != nil {
		d.announce = func() { n.cluster.gossip.Update(func(m *topology.Member) { m.Leaving = true }) }
	}
	return d
}

// Drain moves what the node has to others: after Config.DrainDelay it hands its
// shards over to other members and tells its clients, in waves, to connect to
// other gateways. It returns when nothing is left or Config.Drain has
// passed, then with ErrDrain. A second call joins the first; ctx bounds the
// waiting of the caller only. progress, which may be nil, is called every second
// and at the end. Close should follow; it says goodbye to the cluster.
func (n *Node) Drain(ctx context.Context, progress func(admin.DrainStatus)) (admin.DrainStatus, error) {
	n.drain.Begin()
	return n.drain.Wait(ctx, progress)
}

// BeginDrain starts a drain like Drain, but does not wait for it.
func (n *Node) BeginDrain() { n.drain.Begin() }

// Drained returns a channel that is closed when the drain is over, whether or not it succeeded.
func (n *Node) Drained() <-chan struct{} { return n.drain.over }

// draining says whether a drain has begun.
func (d *drain) draining() bool { return d.begun.Load() }

// withoutKeepAlive makes each answer of a draining node the last on its connection. A
// load balancer steers new connections only, and a kept one would break at the node's end.
func (d *drain) withoutKeepAlive(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if d.draining() && r.Header.Get("Upgrade") == "" {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

// stop ends a drain under way and lets none begin.
func (d *drain) stop() {
	d.mu.Lock()
	d.closed = true
	cancel := d.cancel
	d.mu.Unlock()
	if cancel != nil {
		cancel()
	}
	d.wg.Wait()
}

// Wait returns when the drain is over or ctx is done. Begin must have been called.
func (d *drain) Wait(ctx context.Context, progress func(admin.DrainStatus)) (admin.DrainStatus, error) {
	if ctx.Err() != nil {
		return d.Status(), ctx.Err()
	}
	tick := time.NewTicker(drainProgressEvery)
	defer tick.Stop()
	for {
		select {
		case <-d.over:
			if progress != nil {
				progress(d.end)
			}
			return d.end, d.err
		case <-tick.C:
			if progress != nil {
				progress(d.Status())
			}
		case <-ctx.Done():
			return d.Status(), ctx.Err()
		}
	}
}

// Begin starts the drain unless it has begun already.
func (d *drain) Begin() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.begun.Swap(true) {
		return
	}
	d.start = time.Now()
	if d.closed {
		d.err = errClosed
		d.end.Error = d.err.Error()
		close(d.over)
		return
	}
	d.users = d.actors.Cluster().Status().Users
	d.left.Store(int64(d.actors.Interest().Endpoints))
	ctx, cancel := context.WithTimeout(context.Background(), d.delay+d.timeout)
	d.cancel = cancel
	d.wg.Go(func() {
		defer cancel()
		d.run(ctx)
	})
}

// errDrainPanic ends a drain that has panicked. The node ends after it as after any.
var errDrainPanic = errors.New("gateway: the drain has panicked")

func (d *drain) run(ctx context.Context) {
	err := errDrainPanic
	defer func() { d.endDrain(err) }()
	defer d.panics.One("the drain")
	d.log.Info("drain begins", "timeout", d.timeout, "delay", d.delay)
	select {
	case <-time.After(d.delay):
	case <-ctx.Done():
		err = ctx.Err()
		return
	}
	d.refuse()
	if d.announce != nil {
		d.announce()
	}
	moved := make(chan error, 1)
	d.wg.Go(func() {
		err := errDrainPanic
		defer func() { moved <- err }()
		defer d.panics.One("the drain")
		err = d.moveEndpoints(ctx)
	})
	shards := d.awaitShards(ctx)
	err = errors.Join(<-moved, shards)
}

// moveEndpoints sends the clients to the other gateways, no faster than these
// take new sockets.
func (d *drain) moveEndpoints(ctx context.Context) error {
	perSecond := actors.MovesPerSecond
	if others := len(d.otherGateways()); others > 0 {
		r := d.limits().Handshakes
		perSecond = min(perSecond, max(int(time.Duration(r.Count*others)*time.Second/max(r.Per, 1)), 1))
	}
	_, err := d.actors.MoveEndpoints(ctx, actors.Drain{
		PerSecond: perSecond,
		Hint:      d.redirectTarget,
		Progress: func(moved, left int) {
			d.moved.Store(int64(moved))
			d.left.Store(int64(left))
		},
	})
	return err
}

// redirectTarget is the gateway that a user's clients are sent to, empty if there is no
// other. All of a user's go to the same one.
func (d *drain) redirectTarget(u presence.UserID) string {
	others := d.otherGateways()
	if len(others) == 0 {
		return ""
	}
	return others[int(u.Shard())%len(others)].URL
}

// otherGateways are those that clients may be sent to: those that are young
// beside this one, if there are any, else all. In a rolling restart these have
// theirs behind them, and whoever is sent there needs not move again.
func (d *drain) otherGateways() []topology.Member {
	return redirectTargets(d.actors.Table().Members, d.self, d.now())
}

func redirectTargets(members []topology.Member, self topology.Member, now time.Time) []topology.Member {
	var all, young []topology.Member
	half := (int64(self.Incarnation) + now.UnixMilli()) / 2
	for _, m := range members {
		if m.ID == self.ID || m.Roles&topology.Gateway == 0 || m.Leaving || m.URL == "" {
			continue
		}
		all = append(all, m)
		if int64(m.Incarnation) > half { // started in the second half of this one's life
			young = append(young, m)
		}
	}
	if len(young) > 0 {
		return young
	}
	return all
}

// awaitShards waits until this node has nothing of any shard any more, or nobody
// takes them.
func (d *drain) awaitShards(ctx context.Context) error {
	tick := time.NewTicker(drainPoll)
	defer tick.Stop()
	for {
		left, takers := d.shardsLeft()
		if left == 0 || !takers {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("%d shards are not handed over: %w", left, ctx.Err())
		}
	}
}

// shardsLeft counts the shards that this node has something of, and says whether
// another member can take them.
func (d *drain) shardsLeft() (left int, takers bool) {
	if d.announce == nil {
		return 0, false
	}
	c := d.actors.Cluster().Status()
	for i := range c.Table.Members {
		m := &c.Table.Members[i]
		takers = takers || m.ID != d.self.ID && m.Owns()
	}
	left = c.Served + c.Holding + c.Exporting + c.Waiting + c.Importing
	return max(left, c.UnderWay), takers
}

func (d *drain) Status() admin.DrainStatus {
	left, takers := d.shardsLeft()
	s := admin.DrainStatus{
		ShardsLeft: left, Users: d.actors.Cluster().Status().Users - d.users,
		EndpointsLeft: int(d.left.Load()), Moved: int(d.moved.Load()),
		ElapsedMS: time.Since(d.start).Milliseconds(),
	}
	if left > 0 && !takers {
		s.Note = "no other node keeps presence: its users are in its store, and served again when it starts"
	}
	return s
}

func (d *drain) endDrain(err error) {
	d.end = d.Status()
	d.end.Done = err == nil
	if err != nil {
		if errors.Is(err, context.DeadlineExceeded) {
			err = ErrDrain
		} else if errors.Is(err, context.Canceled) {
			err = errClosed
		}
		d.err = fmt.Errorf("%w: %d shards and %d endpoints are left after %s", err,
			d.end.ShardsLeft, d.end.EndpointsLeft, time.Since(d.start).Round(time.Millisecond))
		d.end.Error = d.err.Error()
	}
	d.log.Info("drain is over", "done", d.end.Done, "moved", d.end.Moved, "users", d.end.Users,
		"endpointsLeft", d.end.EndpointsLeft, "shardsLeft", d.end.ShardsLeft, "ms", d.end.ElapsedMS)
	close(d.over)
}
