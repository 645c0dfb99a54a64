package replicated

import (
	"errors"
	"fmt"
	"hash/fnv"
	"iter"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/internal/testkit/memnet"
	"rollcall/messages"
	"rollcall/panics"
	"rollcall/wheel"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// latency is the round trip time of the test network.
const latency = 10 * time.Millisecond

// interval is long enough for one comparison, whatever its jitter.
const interval = CompareInterval * 13 / 10

var errDiskFull, errNoName = errors.New("disk full"), errors.New("badge without a name")

// badge is the row type of the tests. Every node has two tables of badges.
type badge struct {
	name    string
	version int
	expires time.Time // zero means never
	size    int       // on the wire
}

func (b badge) SizeVT() int { return b.size }

func (b badge) expired(now time.Time) bool { return !b.expires.IsZero() && now.After(b.expires) }

// The tests' messages never leave the process, so they need not be real protobuf messages.
type (
	listBadges struct {
		proto.Message
		table int
		after string
		sum   uint64
	}
	badgePage struct {
		rows      []badge
		more      bool
		secondSum uint64
	}
	pushBadges struct {
		proto.Message
		rows []badge
	}
	pushAnswer struct{ err error }
)

func (a pushAnswer) GetError() *messages.Status { return messages.StatusOf(a.err) }

func validate(rows []badge) iter.Seq2[badge, error] {
	return func(yield func(badge, error) bool) {
		for _, b := range rows {
			var err error
			switch b.name {
			case "":
				err = errNoName
			case "panic":
				panic("as told")
			}
			if !yield(b, err) {
				return
			}
		}
	}
}

type network struct {
	memnet.Net[request]
	t     *testing.T
	wheel *wheel.Wheel
}

type request struct {
	msg   proto.Message
	reply func(any)
}

// node implements Node. Its disk belongs to its first table.
type node struct {
	net     *network
	id      string
	sync    *Sync
	tables  [2]*Table[string, badge]
	members atomic.Pointer[topology.Table]

	diskFull                               atomic.Bool
	requests                               [2]atomic.Int64 // received, by table
	dropped, panics, firstSynced, reported atomic.Int64

	mu   sync.Mutex
	disk map[string]badge
}

func inNetwork(t *testing.T, f func(*testing.T, *network)) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{t: t, wheel: wheel.New(wheel.DefaultTick, wheel.DefaultSlots)}
		n.wheel.Start(t.Context())
		defer n.Close()
		f(t, n)
	})
}

func (n *network) add(id string, stored ...badge) *node {
	x := &node{net: n, id: id, disk: map[string]badge{}}
	x.members.Store(topology.NewTable(0, nil))
	x.sync = NewSync(Config{
		Self: id, Node: x, Wheel: n.wheel, Now: time.Now,
		Panics:  panics.New(slog.New(slog.DiscardHandler), func() { x.panics.Add(1) }, nil),
		Dropped: func() { x.dropped.Add(1) }, StoreFailed: func() {}, FirstSynced: func() { x.firstSynced.Add(1) },
	})
	first, second := schema(0), schema(1)
	first.Commit = x.commit
	first.Changed = func(added []badge) { x.reported.Add(int64(len(added))) }
	second.RemoteSum = func(answer any) uint64 { return answer.(badgePage).secondSum }
	x.tables = [2]*Table[string, badge]{NewTable(x.sync, first, stored), NewTable(x.sync, second, nil)}
	x.sync.Start()
	n.t.Cleanup(x.sync.Close)
	n.Attach(id, x.answer)
	return x
}

func schema(table int) Schema[string, badge] {
	name := func(b badge) string { return b.name }
	return Schema[string, badge]{
		Key: name, Cursor: name, Expired: badge.expired,
		Replaces: func(b, old badge) bool { return b.version > old.version },
		Hash: func(b badge) uint64 {
			h := fnv.New64a()
			_, _ = fmt.Fprint(h, b.version, "/", b.name)
			return h.Sum64()
		},
		Commit:  func(_ badge, done func(error)) { done(nil) },
		Request: func(after string, sum uint64) proto.Message { return listBadges{table: table, after: after, sum: sum} },
		Parse: func(answer any) (page Page[badge], ok bool) {
			p, ok := answer.(badgePage)
			if p.more {
				page.Next = p.rows[len(p.rows)-1].name
			}
			page.Rows = validate(p.rows)
			return page, ok
		},
	}
}

// join gives the nodes a member list that consists of them.
func join(nodes ...*node) {
	var members []topology.Member
	for _, x := range nodes {
		members = append(members, topology.Member{ID: x.id, Incarnation: 1})
	}
	for _, x := range nodes {
		old := x.members.Swap(topology.NewTable(0, members))
		var joined []string
		for _, m := range members {
			if _, known := old.Member(m.ID); !known {
				joined = append(joined, m.ID)
			}
		}
		x.sync.MembersChanged(joined)
	}
}

// start returns nodes that have finished their first sync with each other.
func (n *network) start(count int) (nodes []*node) {
	for i := range count {
		nodes = append(nodes, n.add(fmt.Sprint("n", i+1)))
	}
	join(nodes...)
	wait(10 * latency)
	return nodes
}

func wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (x *node) Table() *topology.Table { return x.members.Load() }

func (x *node) Go(f func()) {
	go func() {
		defer x.sync.cfg.Panics.One("a job")
		f()
	}()
}

func (x *node) AskNode(id string, msg proto.Message, timeout time.Duration, done func(any, error)) {
	if !x.net.Reaches(x.id, id) {
		time.AfterFunc(timeout, func() { done(nil, messages.ErrTimeout) })
		return
	}
	x.net.Post(x.id, id, request{msg, func(a any) { done(a, nil) }}, latency)
}

func (x *node) answer(_ string, r request) {
	switch m := r.msg.(type) {
	case pushBadges:
		x.tables[0].Receive(validate(m.rows), func(err error) { r.reply(pushAnswer{err}) })
	case listBadges:
		x.requests[m.table].Add(1)
		page := badgePage{secondSum: x.tables[1].Sum()}
		if m.after != "" || m.sum != x.tables[m.table].Sum() {
			page.rows, page.more = PageAfter(x.tables[m.table], m.after, func(b badge) (badge, error) { return b, nil })
		}
		r.reply(page)
	}
}

func (x *node) commit(b badge, done func(error)) {
	if x.diskFull.Load() {
		done(errDiskFull)
		return
	}
	x.mu.Lock()
	if x.disk[b.name] = b; b.expired(time.Now()) {
		delete(x.disk, b.name)
	}
	x.mu.Unlock()
	done(nil)
}

func (x *node) stored() map[string]badge {
	x.mu.Lock()
	defer x.mu.Unlock()
	return maps.Clone(x.disk)
}

func (x *node) receive(rows ...badge) error {
	done := make(chan error)
	x.tables[0].Receive(validate(rows), func(err error) { done <- err })
	return <-done
}

func (x *node) push(b badge) error {
	done := make(chan error, 1)
	x.tables[0].Merge(b)
	x.tables[0].Push(pushBadges{rows: []badge{b}}, func(err error) { done <- err })
	return <-done
}

// large returns badges of which two fit into a page.
func large(count int) (rows []badge) {
	for i := range count {
		rows = append(rows, badge{name: fmt.Sprint("b", i), version: 1, size: cluster.PageBytes * 2 / 5})
	}
	return rows
}

func TestMergeGivesTheSameTableInAnyOrder(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		old, current, other := badge{name: "a", version: 1}, badge{name: "a", version: 2}, badge{name: "b", version: 1}
		x, y := n.add("n1", old), n.add("n2")
		before := x.tables[0].Rows()
		x.tables[0].Merge(current, other)
		if added := y.tables[0].Merge(other, current, old, current); len(added) != 2 || y.reported.Load() != 2 {
			t.Errorf("Merge added %v and reported %d rows, want the two winners", added, y.reported.Load())
		}
		want := map[string]badge{"a": current, "b": other}
		if !maps.Equal(x.tables[0].Rows(), want) || !maps.Equal(y.tables[0].Rows(), want) || x.tables[0].Sum() != y.tables[0].Sum() {
			t.Errorf("got %v and %v, want %v and equal sums", x.tables[0].Rows(), y.tables[0].Rows(), want)
		}
		if len(before) != 1 || before["a"] != old {
			t.Errorf("Merge changed a map that a reader holds to %v", before)
		}
	})
}

func TestPushSucceedsOnceOneMemberHasStoredTheRow(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes, b := n.start(3), badge{name: "a", version: 1}
		n.Detach(nodes[2].id)
		begun := time.Now()
		if err := nodes[0].push(b); err != nil || time.Since(begun) != latency || nodes[1].stored()["a"] != b {
			t.Errorf("Push returned %v after %v, and n2 stored %v", err, time.Since(begun), nodes[1].stored())
		}
		wait(interval)
		if nodes[2].stored()["a"] != b {
			t.Error("the member that missed the push did not catch up")
		}
	})
}

func TestPushFailsOnlyIfThereAreMembersAndNoneStoresTheRow(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes, alone := n.start(3), n.add("n4")
		join(alone)
		nodes[1].diskFull.Store(true)
		n.Detach(nodes[2].id)
		if err := nodes[0].push(badge{name: "a", version: 1}); !errors.Is(err, messages.ErrTimeout) {
			t.Errorf("got %v, want ErrTimeout", err)
		}
		if err := alone.push(badge{name: "a", version: 1}); err != nil {
			t.Errorf("without other members: %v", err)
		}
	})
}

func TestRowThatTheDiskRefusesIsVisibleAndStoredLater(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		x, b := n.start(1)[0], badge{name: "a", version: 1}
		x.diskFull.Store(true)
		if err := x.receive(b); !errors.Is(err, errDiskFull) || x.tables[0].Rows()["a"] != b {
			t.Errorf("got %v and rows %v, want the disk's error and the row", err, x.tables[0].Rows())
		}
		wait(2 * interval) // the retries fail too
		x.diskFull.Store(false)
		wait(interval)
		if x.stored()["a"] != b {
			t.Errorf("the disk has %v, want the row", x.stored())
		}
	})
}

func TestInvalidRowIsReportedAndTheOthersAreMerged(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		x := n.start(1)[0]
		err := x.receive(badge{version: 1}, badge{name: "a", version: 1})
		if !errors.Is(err, errNoName) || x.dropped.Load() != 1 || len(x.tables[0].Rows()) != 1 || len(x.stored()) != 1 {
			t.Errorf("got %v, %d dropped, rows %v, stored %v", err, x.dropped.Load(), x.tables[0].Rows(), x.stored())
		}
	})
}

func TestPanicLeavesNoCallerWaiting(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		x, y := n.add("n1"), n.add("n2")
		if err := x.receive(badge{name: "panic"}); !errors.Is(err, messages.ErrInternal) {
			t.Errorf("a row that panics was answered with %v, want ErrInternal", err)
		}
		join(x, y)
		called := make(chan struct{})
		x.sync.WhenSynced(func() { panic("as told") })
		x.sync.WhenSynced(func() { close(called) })
		<-called
		if synctest.Wait(); x.panics.Load() != 2 {
			t.Errorf("%d panics were counted, want 2", x.panics.Load())
		}
	})
}

func TestJoiningNodeHasAllPagesOfAllTablesWhenSynced(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		first, late := n.add("n1", large(5)...), n.add("n2")
		first.tables[1].Merge(large(7)...)
		if late.sync.Ready() {
			t.Error("ready before it knows the members")
		}
		join(first, late)
		if late.sync.Ready() || late.sync.SyncedOnce() {
			t.Error("ready before a member has answered")
		}
		got := make(chan [3]int)
		late.sync.WhenSynced(func() { got <- [3]int{len(late.stored()), len(late.tables[0].Rows()), len(late.tables[1].Rows())} })
		if counts := <-got; counts != [3]int{5, 5, 7} || !late.sync.Ready() {
			t.Errorf("synced with %v rows, want [5 5 7]; ready: %v", counts, late.sync.Ready())
		}
		if a, b := first.requests[0].Load(), first.requests[1].Load(); a != 3 || b != 4 {
			t.Errorf("the tables took %d and %d pages, want 3 and 4", a, b)
		}
	})
}

func TestLaterTableIsFetchedOnlyIfItsSumDiffers(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(2)
		nodes[0].tables[1].Merge(badge{name: "a", version: 1})
		wait(4 * interval)
		if len(nodes[1].tables[1].Rows()) != 1 {
			t.Error("the row did not spread")
		}
		if a, b := nodes[0].requests[1].Load(), nodes[1].requests[1].Load(); a != 1 || b != 0 {
			t.Errorf("the nodes got %d and %d requests for the second table, want 1 and 0", a, b)
		}
	})
}

func TestSyncedNodeFetchesFromANewMemberAtOnce(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		x := n.start(1)[0]
		join(x, n.add("n2", badge{name: "a", version: 1}))
		if wait(2 * latency); len(x.tables[0].Rows()) != 1 {
			t.Error("the new member's row is missing")
		}
	})
}

func TestSilentMemberDelaysReadinessForALimitedTimeAndIsRetried(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		silent, late := n.add("n1", badge{name: "a", version: 1}), n.add("n2")
		n.Detach(silent.id)
		join(silent, late)
		begun, waited := time.Now(), make(chan time.Duration)
		late.sync.WhenSynced(func() { waited <- time.Since(begun) })
		if d := <-waited; d < MaxWait || d > MaxWait+2*retryInterval || late.sync.Ready() {
			t.Errorf("WhenSynced waited %v, want about %v; ready: %v", d, MaxWait, late.sync.Ready())
		}
		if wait(SilenceTimeout); !late.sync.Ready() || late.sync.SyncedOnce() {
			t.Errorf("ready: %v, synced: %v; want ready but not synced", late.sync.Ready(), late.sync.SyncedOnce())
		}
		n.Attach(silent.id, silent.answer)
		if wait(RequestTimeout + 2*retryInterval); !late.sync.SyncedOnce() || len(late.tables[0].Rows()) != 1 {
			t.Errorf("after the member answered: synced: %v, rows %v", late.sync.SyncedOnce(), late.tables[0].Rows())
		}
	})
}

func TestRestartDelaysCallersUntilMissedRowsAreFetched(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.start(2)
		nodes[0].tables[0].Merge(badge{name: "a", version: 1})
		x, got := nodes[1], make(chan int, 1)
		x.sync.Restart()
		x.sync.WhenSynced(func() { got <- len(x.tables[0].Rows()) })
		if !x.sync.Ready() {
			t.Error("the node stopped being ready")
		}
		if rows := <-got; rows != 1 || x.firstSynced.Load() != 1 {
			t.Errorf("the caller saw %d rows and FirstSynced ran %d times, want 1 and 1", rows, x.firstSynced.Load())
		}
	})
}

func TestExpiredRowIsNotServedAndIsRemoved(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		x := n.start(1)[0]
		if err := x.receive(badge{name: "a", version: 1, expires: time.Now().Add(time.Second)}); err != nil {
			t.Fatal(err)
		}
		wait(2 * time.Second)
		if page, _ := PageAfter(x.tables[0], "", func(b badge) (badge, error) { return b, nil }); len(page) != 0 {
			t.Errorf("served %v", page)
		}
		if wait(interval); len(x.tables[0].Rows()) != 0 || x.tables[0].Sum() != 0 || len(x.stored()) != 0 {
			t.Errorf("rows %v, sum %d, stored %v; want nothing", x.tables[0].Rows(), x.tables[0].Sum(), x.stored())
		}
	})
}
