package directories

import (
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/internal/directory"
	"rollcall/internal/testkit/memnet"
	"rollcall/messages"
	"rollcall/panics"
	"rollcall/persistence"
	"rollcall/presence"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var home = presence.TenantID{1}

// network connects services that have real stores. They compare only when a test tells them to.
type network struct {
	memnet.Net[request]
	t       testing.TB
	members []*member

	mu     sync.Mutex
	older  bool // the cluster also has a member of an earlier release
	bytes  int  // of all requests and answers
	tables map[string]*topology.Table
}

type request struct {
	msg   proto.Message
	reply func(proto.Message)
}

type member struct {
	*Service
	net   *network
	id    string
	dir   string
	side  int // members on different sides of a partition are missing from each other's tables
	store *persistence.Store
	skew  time.Duration
}

// newNetwork returns n members on which the directory of home is on.
func newNetwork(t testing.TB, n int) (*network, []*member) {
	net := &network{t: t, tables: map[string]*topology.Table{}}
	for range n {
		net.add()
	}
	if err := net.members[0].SetEnabled(t.Context(), home, true); err != nil {
		t.Fatal(err)
	}
	return net, net.members
}

func (n *network) add() *member {
	m := &member{net: n, id: fmt.Sprint("n", len(n.members)), dir: n.t.TempDir()}
	n.members = append(n.members, m)
	m.open()
	n.Attach(m.id, func(from string, r request) { m.handle(from, n.carry(r.msg), r.reply) })
	n.t.Cleanup(m.close)
	return m
}

func (m *member) open() {
	t, log := m.net.t, slog.New(slog.DiscardHandler)
	_, timed := t.(*testing.B)
	var err error
	if m.store, err = persistence.Open(persistence.Config{Dir: m.dir, NoSync: !timed, Ballast: -1}); err != nil {
		t.Fatal(err)
	}
	m.Service, err = Open(Config{
		Self: m.id, Node: m, Store: m.store, Log: log, Now: func() time.Time { return time.Now().Add(m.skew) },
		Panics: panics.New(slog.Default(), func() { t.Error("a panic") }, nil),
	})
	if err != nil {
		t.Fatal(err)
	}
	m.grace = time.Minute // a busy machine must not look like a member that hangs
	m.ready.Store(true)
}

func (m *member) close() {
	m.Close()
	if err := m.store.Close(); err != nil {
		m.net.t.Error(err)
	}
}

func (m *member) restart() {
	m.close()
	m.open()
}

func (m *member) Table() *topology.Table {
	n := m.net
	n.mu.Lock()
	defer n.mu.Unlock()
	var list []topology.Member
	for _, o := range n.members {
		if o.side == m.side {
			list = append(list, topology.Member{ID: o.id, Protocol: cluster.DirectoryProtocol})
		}
	}
	if n.older {
		list = append(list, topology.Member{ID: "old", Protocol: cluster.DirectoryProtocol - 1})
	}
	key := fmt.Sprint(list)
	if n.tables[key] == nil {
		n.tables[key] = topology.NewTable(1, list)
	}
	return n.tables[key]
}

func (m *member) AskNode(id string, msg proto.Message, _ time.Duration, done func(any, error)) {
	n := m.net
	if !n.Attached(id) {
		n.t.Errorf("%T was sent to %s, which does not know it", msg, id)
	}
	reply := func(answer proto.Message) {
		if status, refused := answer.(*messages.Status); refused { // as cluster.Node does
			done(nil, status.Err())
		} else {
			done(n.carry(answer), nil)
		}
	}
	if !n.Deliver(m.id, id, request{msg, reply}) {
		done(nil, messages.ErrTimeout)
	}
}

func (n *network) carry(msg proto.Message) proto.Message {
	size := proto.Size(msg)
	if size > 2*cluster.PageBytes {
		n.t.Errorf("%T has %d bytes", msg, size)
	}
	n.mu.Lock()
	n.bytes += size
	n.mu.Unlock()
	return proto.Clone(msg)
}

// heal ends all faults and lets the members compare, sweep, and agree on the result.
func (n *network) heal() {
	n.t.Helper()
	n.Lose(nil)
	for _, m := range n.members {
		m.side = 0
	}
	for range 4 {
		for _, m := range n.members {
			m.compare()
		}
	}
	for _, m := range n.members {
		if got, want := m.find(home).root.Load(), n.members[0].find(home).root.Load(); got != want {
			n.t.Fatalf("%s has the root %x, the first member %x", m.id, got, want)
		}
	}
}

func (m *member) apply(c directory.Change) {
	m.net.t.Helper()
	if _, err := m.Apply(m.net.t.Context(), home, c); err != nil {
		m.net.t.Fatal(err)
	}
}
