package actortest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"rollcall/actors"
	"rollcall/actors/endpoint"
	"rollcall/actors/trouter"
	"rollcall/actors/write"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/topology"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/persistence/feed"
	"rollcall/persistence/users"
	"rollcall/presence"
)

func (w *World) Absorb(c users.Commit) {
	w.t.Helper()
	done := make(chan error, 1)
	w.Store.Merge([]users.Commit{c}, nil, func(_ []bool, err error) { done <- err })
	if err := <-done; err != nil {
		w.t.Fatal(err)
	}
}

// Stored returns the numbers of live elements and of all elements on disk for a user.
func (w *World) Stored(u presence.UserID) (live, all int) {
	w.t.Helper()
	done := make(chan users.Loaded, 1)
	w.Store.Load(u, func(l users.Loaded, err error) {
		if err != nil {
			w.t.Error(err)
		}
		done <- l
	})
	l := <-done
	for _, e := range l.Record.Elements() {
		if all++; e.Live(w.Clock.Now()) {
			live++
		}
	}
	return live, all
}

// Seconds is the sum of a histogram.
func (w *World) Seconds(name string) (sum float64) {
	families, err := w.reg.Gather()
	if err != nil {
		w.t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			sum = f.GetMetric()[0].GetHistogram().GetSampleSum()
		}
	}
	return sum
}

// Arrived tells the node that a device has connected to another gateway.
func (w *World) Arrived(d *Device) {
	w.TellSelf(&messages.Superseded{User: messages.FromUser(d.Key.User), Endpoint: d.Key.ID})
}

// Crowd connects one device for each of n users.
func (w *World) Crowd(n int) []*Device {
	all := make([]*Device, n)
	for i := range all {
		all[i] = w.Connect(UserAt(Home, fmt.Sprint("u", i)), "phone")
	}
	return all
}

// LazyWatcher watches alice and acknowledges nothing after her snapshot.
func (w *World) LazyWatcher() *Device {
	w.Fast(Home)
	d := w.Device(Bob, "desk")
	l, err := w.Attach(w.t.Context(), endpoint.Attach{Key: d.Key, Conn: d, LazyAcks: true})
	if err != nil || !d.Welcomed().LazyAcks {
		w.t.Fatal("not agreed:", err)
	}
	d.Link = l
	d.Add(Alice)
	Wait(time.Second)
	d.SetDeaf(true)
	return d
}

// Join adds a gateway n2#1, which owns no user.
func (w *World) Join(g *Stranger) {
	w.Cluster().Connect(g)
	w.Cluster().SetMembers([]topology.Member{self("n1"), {ID: "n2", Incarnation: 1, Addr: "n2:1", Roles: topology.Gateway}})
}

// PublishRound makes count visible changes, of which 64 are in flight at a time, and returns how long that took.
func (w *World) PublishRound(users []presence.UserID, from, count int) time.Duration {
	inFlight := make(chan struct{}, 64)
	begin := time.Now()
	for i := from; i < from+count; i++ {
		inFlight <- struct{}{}
		p := w.Busy()
		if i/len(users)%2 == 0 {
			p = w.Away()
		}
		NodeOf(w.System).Ask(UserAddress(users[i%len(users)]), Message(p, write.Origin{}), time.Minute, func(any, error) { <-inFlight })
	}
	for range cap(inFlight) {
		inFlight <- struct{}{}
	}
	return time.Since(begin)
}

// Delivered expects the progress of a change towards the one device of a viewer.
func (w *World) Delivered(u presence.UserID, v presence.Version, viewer presence.UserID, status endpoint.DeliveryStatus, why string) endpoint.Progress {
	w.t.Helper()
	list, err := w.Deliveries(w.t.Context(), u, v, viewer)
	if err != nil || len(list) != 1 || list[0].Status != status || !strings.Contains(list[0].Why, why) {
		w.t.Errorf("%s: got %+v, %v; want %s, %q", viewer.MRI, list, err, status, why)
		return endpoint.Progress{}
	}
	return list[0].Progress
}

var (
	Home    = TenantN(1)
	Foreign = TenantN(2)
	Alice   = UserAt(Home, "alice")
	Bob     = UserAt(Home, "bob")
	Carol   = UserAt(Home, "carol")
	Dave    = UserAt(Foreign, "dave")
)

func TenantN(n byte) (t presence.TenantID) {
	t[0], t[15] = 0xaa, n
	return t
}

func UserAt(t presence.TenantID, name string) presence.UserID {
	return presence.UserID{Tenant: t, MRI: "8:" + name}
}

func self(id string) topology.Member {
	return topology.Member{ID: id, Incarnation: 1, Roles: topology.Gateway | topology.Presence, Protocol: topology.CurrentProtocol}
}

// World is one node under test with its clock and its store.
type World struct {
	*actors.System
	t       testing.TB
	Store   *faultyStore
	wheel   *wheel.Wheel
	reg     *prometheus.Registry
	Clock   *clock
	Backing *swappableStore

	restarts uint64
}

// clock is the real one, or one that a test moves.
type clock struct {
	Mu    sync.Mutex
	Moved time.Duration
}

func (c *clock) Now() time.Time {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	return time.Now().Add(c.Moved)
}

// Ahead moves time on; the wheel fires what has become due.
func (w *World) Ahead(d time.Duration) {
	w.Clock.Mu.Lock()
	w.Clock.Moved += d
	w.Clock.Mu.Unlock()
	w.wheel.Advance(w.Clock.Now())
}

func Start(t testing.TB) *World {
	t.Helper()
	return StartIn(t, t.TempDir())
}

func StartIn(t testing.TB, dir string) *World {
	t.Helper()
	real, err := persistence.Open(persistence.Config{
		Dir: dir, Log: slog.New(slog.DiscardHandler), Now: time.Now, NoSync: true,
		Ballast: -1, Fatal: func(err error) { t.Errorf("the store failed: %v", err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	w := &World{t: t, Clock: &clock{}, reg: prometheus.NewRegistry()}
	w.Store = &faultyStore{Store: real}
	w.Backing = &swappableStore{w.Store}
	w.wheel = wheel.New(10*time.Millisecond, 4096)
	ctx, cancel := context.WithCancel(context.Background())
	go func() { // the wheel runs on the test's clock
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				w.wheel.Advance(w.Clock.Now())
			case <-ctx.Done():
				return
			}
		}
	}()
	w.System, err = actors.New(actors.Config{
		Self: self("n1"), Seed: 7, Store: w.Backing, Log: slog.New(slog.DiscardHandler), Wheel: w.wheel,
		Now: w.Clock.Now, Registerer: w.reg, Limits: trouter.DefaultLimits,
	})
	if err != nil {
		t.Fatal(err)
	}
	openTenants(w.System)
	var once sync.Once
	stop := func() {
		once.Do(func() {
			w.System.Close()
			cancel()
			if err := real.Close(); err != nil {
				t.Error(err)
			}
		})
	}
	w.Store.Stop = stop
	t.Cleanup(stop)
	return w
}

var errDisk = errors.New("the disk is on fire")

// faultyStore fails commits when told to and can hold them back.
type faultyStore struct {
	*persistence.Store
	Stop func()

	mu      sync.Mutex
	failAt  int // the n-th commit from now fails; 0 none
	holding bool
	held    []func()
	commits int
}

func (f *faultyStore) Commit(c users.Commit, announced bool, done func(int, error)) {
	if announced {
		c.Feed = &feed.FeedEntry{At: time.Now()}
	}
	pass := func() { f.Store.Commit(c, func(err error) { done(1, err) }) }
	f.mu.Lock()
	f.commits++
	fail := f.failAt == 1
	if f.failAt > 0 {
		f.failAt--
	}
	if f.holding && !fail {
		f.held = append(f.held, pass)
		f.mu.Unlock()
		return
	}
	f.mu.Unlock()
	if fail {
		go done(0, errDisk)
		return
	}
	pass()
}

func (f *faultyStore) Hold() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.holding = true
}

func (f *faultyStore) Release() {
	f.mu.Lock()
	held := f.held
	f.holding, f.held = false, nil
	f.mu.Unlock()
	for _, commit := range held {
		commit()
	}
}

func (f *faultyStore) FailNext(n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failAt = n
}

func (f *faultyStore) Count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.commits
}

// Shorthands for publishes.

func Put(k presence.Key, v presence.Value, expires time.Time) write.Publish {
	var ms int64
	if !expires.IsZero() {
		ms = expires.UnixMilli()
	}
	return write.Publish{Device: "dev", Received: time.Now(), Mutations: []presence.Mutation{{
		Op: presence.Put, Key: k, Value: v, Expires: ms,
	}}}
}

func (w *World) Session(a presence.Availability, act presence.Activity) write.Publish {
	now := w.Clock.Now()
	return Put(presence.SessionKey("s1"), presence.Session{
		Availability: a, Activity: act, App: true, Device: presence.App, LastActive: now.UnixMilli(),
	}, now.Add(4*time.Hour))
}

func (w *World) Available() write.Publish {
	return w.Session(presence.Available, presence.ActAvailable)
}
func (w *World) Busy() write.Publish { return w.Session(presence.Busy, presence.ActInACall) }
func (w *World) Away() write.Publish { return w.Session(presence.Away, presence.ActAway) }

func (w *World) MustPublish(u presence.UserID, p write.Publish) write.Snapshot {
	w.t.Helper()
	s, err := w.System.Publish(context.Background(), u, p)
	if err != nil {
		w.t.Fatalf("publish: %v", err)
	}
	return s
}

func (w *World) MustRead(viewer, u presence.UserID) write.Snapshot {
	w.t.Helper()
	s, err := w.System.Read(context.Background(), viewer, u)
	if err != nil {
		w.t.Fatalf("read: %v", err)
	}
	return s
}

// Fast lets a tenant publish without limits of rate and pace.
func (w *World) Fast(tenants ...presence.TenantID) {
	w.t.Helper()
	for _, t := range tenants {
		p := presence.DefaultPolicy(t)
		p.ChangeInterval = 0
		p.Quotas.DevicePublish = presence.Rate{PerMinute: 1e9, Burst: 1e6}
		p.Quotas.UserPublish = p.Quotas.DevicePublish
		p.Version = 1
		w.PutPolicy(p)
	}
}

// PutPolicy puts a policy in force on this node alone. Its settings may be out of their ranges, which the table refuses,
// so it replaces the default policy, which all tenants without their own share. Call it before the tenant's users are active.
func (w *World) PutPolicy(p presence.Policy) { EnvOf(w.System).Policies.Of(p.Tenant).Policy = p }

// Metric is the value of a counter or gauge, or the count of a histogram.
func (w *World) Metric(name string) float64 {
	families, err := w.reg.Gather()
	if err != nil {
		w.t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			m := f.GetMetric()[0]
			return m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
	}
	w.t.Fatal("no metric " + name)
	return 0
}

func UserAddress(u presence.UserID) mailbox.Address { return mailbox.User(u) }

// swappableStore lets a test replace the store of a running node.
type swappableStore struct{ actors.Store }

// Message returns a publish without a stamp, as an endpoint with the given origin would send it.
func Message(p write.Publish, from write.Origin) any {
	out := write.Outgoing{Publish: p, Origin: from}
	return out.Message(nil)
}

// Watched reports whether an endpoint of this gateway watches u, and returns the number of updates
// of u since the last call.
func (w *World) Watched(u presence.UserID) (is bool, updates int) {
	w.EachWatched(func(id presence.UserID, _, sent int) {
		if id == u {
			is, updates = true, sent
		}
	})
	return is, updates
}

// TellSelf delivers a message to this node as if another member had sent it.
func (w *World) TellSelf(m proto.Message) {
	w.t.Helper()
	if err := NodeOf(w.System).TellNode(NodeOf(w.System).ID, m); err != nil {
		w.t.Fatal(err)
	}
}

// Revoke tells this node alone.
func (w *World) Revoke(u presence.UserID, r *messages.Revocation) {
	w.t.Helper()
	r.Tenant, r.Mri = u.Tenant[:], u.MRI
	if err := w.System.Data.Revocations.Stamp(r); err != nil {
		w.t.Fatal(err)
	}
	w.Put(r)
}

// Put adds a stamped revocation on this node only.
func (w *World) Put(r *messages.Revocation) {
	w.t.Helper()
	if err := w.System.Data.Revocations.Put(w.t.Context(), r); err != nil {
		w.t.Fatal(err)
	}
}

// Register sends a registration in an endpoint's name, as another gateway or a late message would.
func (w *World) Register(publisher, viewer presence.UserID, gateway string, endpoint uint32) {
	w.t.Helper()
	err := NodeOf(w.System).Tell(UserAddress(publisher), &messages.Register{
		Viewer: messages.FromUser(viewer), Gateway: gateway, Endpoint: endpoint,
	})
	if err != nil {
		w.t.Fatal(err)
	}
	synctest.Wait()
}
