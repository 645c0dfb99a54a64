package roster

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/cluster/topology"
	"rollcall/persistence/table/userids"
	"rollcall/test/testkit"
)

// world runs keepers step by step in virtual time. Nodes in the same place hear each other's gossip.
type world struct {
	t     *testing.T
	nodes []*node
	dirs  int
}

// node is a Host. Its fields outlive a restart, like a disk and a configuration.
type node struct {
	*Keeper // nil for a node of release 1.0.0 or earlier
	w       *world
	self    topology.Member
	dir     string
	rows    map[string]bool
	roster  []string
	claim   string
	doubt   error
	only    []*node // its seeds; if nil, they lead to every node

	place                         int
	up, old, seedless, closed     bool // closed: its data port reaches only nodes that are closed too
	noRoster, dnsSeeds, takesPart bool
	members                       []string
	unanswered                    int  // how many of its next questions get no answer
	fetching                      bool // it has not caught up with the members' users
	behind                        bool // gossip has yet to report what its search has found
}

func inWorld(t *testing.T, story func(w *world)) {
	synctest.Test(t, func(t *testing.T) { story(&world{t: t}) })
}

func (w *world) add(count int, options ...func(*node)) (added []*node) {
	for range count {
		n := &node{w: w, self: topology.Member{Addr: fmt.Sprint("host", len(w.nodes)), Roles: topology.Presence}}
		n.wipe()
		for _, set := range options {
			set(n)
		}
		w.nodes, added = append(w.nodes, n), append(added, n)
	}
	return added
}

func (n *node) wipe() {
	n.w.dirs++
	n.up, n.self.ID, n.dir, n.rows, n.roster = false, fmt.Sprint("n", n.w.dirs), n.w.t.TempDir(), map[string]bool{}, nil
}

// restore gives a node a directory that has only the row "backup".
func (n *node) restore(replace bool) {
	time.Sleep(time.Second)
	if !replace {
		n.wipe()
	}
	record := topology.LineageAfterRestore(n.dir, replace, time.Now())
	n.wipe()
	n.rows["backup"] = true
	testkit.Must(n.w.t, record.Write(n.dir))
}

func (n *node) open() {
	time.Sleep(time.Millisecond)
	n.up, n.takesPart, n.members, n.Keeper, n.self.Incarnation = true, false, nil, nil, uint64(time.Now().UnixMilli())
	n.self.Protocol = topology.OldestProtocol - 1
	if !n.old {
		n.self.Protocol = topology.CurrentProtocol
		n.Keeper = OpenKeeper(KeeperConfig{
			Host: n, Self: n.self, Dir: n.dir, HasSeeds: !n.seedless, Seeks: !n.seedless, NoRoster: n.noRoster,
			Log: slog.New(slog.DiscardHandler), Now: time.Now,
		})
	}
}

func (w *world) start(nodes ...*node) []*node {
	for _, n := range nodes {
		n.open()
	}
	w.run(5 * time.Second)
	return nodes
}

// cluster starts three nodes in a place of their own, and writes a row.
func (w *world) cluster(row string, options ...func(*node)) []*node {
	nodes := w.start(w.add(3, append(options, in(len(w.nodes)))...)...)
	nodes[0].rows[row] = true
	w.run(time.Second)
	return nodes
}

func seeking(seeds ...*node) func(*node) { return func(n *node) { n.only = seeds } }
func gateway(n *node)                    { n.self.Roles = topology.Gateway }
func in(place int) func(*node)           { return func(n *node) { n.place = place } }
func old(n *node)                        { n.old = true }
func upgraded(n *node)                   { n.old = false }
func stopped(n *node)                    { n.up = false }

func each(nodes []*node, change func(*node)) []*node {
	for _, n := range nodes {
		change(n)
	}
	return nodes
}

func (w *world) run(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(restPoll) {
		each(w.nodes, (*node).turn)
	}
}

func (n *node) announced() topology.Member {
	if n.Keeper == nil {
		return n.self
	}
	return n.Self()
}

// turn does the work of gossip, the gate, the roster and the table, and one step of the keeper.
func (n *node) turn() {
	if !n.up {
		return
	}
	var members []topology.Member
	for _, o := range n.w.nodes {
		if o.up && o.place == n.place && (o == n || !n.behind) && (n.old && o.old || !n.old && n.Refuse(o.announced(), o.self.Addr) == nil) {
			members = append(members, o.announced())
		}
	}
	if n.Keeper != nil {
		if _, members = n.Screen(members); len(members) > 0 {
			n.Started()
		}
		n.step(context.Background())
	}
	n.members, n.takesPart = nil, len(members) > 0
	for _, m := range members {
		if n.members = append(n.members, m.ID); !slices.Contains(n.roster, m.ID) && (!n.old || !n.noRoster) {
			n.roster = append(n.roster, m.ID)
		}
		if o := n.w.byID(m.ID); n.Reached(m.ID) && slices.Contains(o.members, n.self.ID) {
			maps.Copy(n.rows, o.rows)
		}
	}
}

func (w *world) byID(id string) *node {
	return w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return n.self.ID == id })]
}

func (n *node) Roster() []string                      { return slices.Clone(n.roster) }
func (n *node) HasData() bool                         { return len(n.rows) > 0 }
func (n *node) Vouches([]string) error                { return n.doubt }
func (n *node) CaughtUp() bool                        { return !n.fetching }
func (n *node) Announce(topology.Member)              {}
func (n *node) Reached(id string) bool                { return n.w.byID(id).closed == n.closed }
func (n *node) CheckUserIDs(s userids.Settings) error { return s.Check(n.UserIDs().Schemes) }

func (n *node) UserIDs() userids.Settings {
	return userids.Settings{Schemes: userids.Schemes{{Issuer: "https://login.example.com", UserClaim: n.claim}}}
}

func (n *node) Admitted() (list []topology.Member) {
	for _, o := range n.w.nodes {
		if slices.Contains(n.members, o.self.ID) {
			list = append(list, o.announced())
		}
	}
	return list
}

func (n *node) Search() Search {
	s := Search{Whole: len(n.members) == len(n.roster), Addr: n.self.Addr}
	s.Majority = 2*len(n.members) > len(n.roster)
	s.Tried, s.Dynamic, s.Met = true, n.dnsSeeds, true
	for _, o := range n.w.nodes {
		if o == n || n.seedless || n.only != nil && !slices.Contains(n.only, o) {
			continue
		}
		s.Addrs, s.Met = append(s.Addrs, o.self.Addr), s.Met && (n.only == nil || slices.Contains(n.members, o.self.ID))
		if o.up && o.place == n.place {
			s.Nodes = append(s.Nodes, o.self.ID)
		} else if n.only != nil {
			s.Silent = append(s.Silent, o.self.Addr)
		}
	}
	for _, o := range n.w.nodes[:min(3, len(n.w.nodes))] {
		s.Addresses = append(s.Addresses, o.self.Addr)
	}
	return s
}

func (n *node) Ask(ctx context.Context, id string, question []byte) ([]byte, error) {
	if n.unanswered > 0 {
		n.unanswered--
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return n.w.byID(id).Answer(ctx, question)
}

func (n *node) Fill(_ context.Context, from topology.Member) error {
	maps.Copy(n.rows, n.w.byID(from.ID).rows)
	return nil
}

// one checks that the nodes serve as one cluster without other members, and have exactly the given rows.
func (w *world) one(rows string, nodes ...*node) {
	w.t.Helper()
	for _, n := range nodes {
		got := strings.Join(slices.Sorted(maps.Keys(n.rows)), " ")
		if err := n.Obstacle(); err != nil || len(n.members) != len(nodes) || n.Identity().ID != nodes[0].Identity().ID || got != rows {
			w.t.Errorf("%s has the identity %+v, the members %q and the rows %q, want %d members and %q: %v", n.self.ID, n.Identity(), n.members, got, len(nodes), rows, err)
		}
	}
}

// out checks that the nodes take no part, and say why.
func (w *world) out(cause string, nodes ...*node) {
	w.t.Helper()
	for _, n := range nodes {
		if err := n.Obstacle(); n.takesPart || !strings.Contains(fmt.Sprint(err), cause) {
			w.t.Errorf("%s has the members %q and says %v, want %q", n.self.ID, n.members, err, cause)
		}
	}
}

func (w *world) reports(n *node, text string, want bool) {
	w.t.Helper()
	if got := fmt.Sprint(n.Conditions()); strings.Contains(got, text) != want {
		w.t.Errorf("%s reports %s; want %q: %v", n.self.ID, got, text, want)
	}
}
