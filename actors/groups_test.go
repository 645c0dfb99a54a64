package actors

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"rollcall/actors/internal/group"
	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/internal/directory"
	"rollcall/internal/directory/groupcount"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// staff is the home tenant's directory, which a test changes.
type staff struct {
	t        testing.TB
	snapshot atomic.Pointer[directory.Snapshot]
}

func teamID(name string) string { return directory.GroupID(home, directory.CSV, name) }

func newStaff(t testing.TB, users []presence.UserID, nodes ...*world) *staff {
	s := &staff{t: t}
	s.snapshot.Store(directory.New(home, true))
	var c directory.Change
	for _, u := range users {
		c.People = append(c.People, directory.Person{User: u, DisplayName: u.MRI[2:], Source: directory.CSV})
	}
	s.apply(c)
	for _, w := range nodes {
		w.UseDirectory(s.of)
	}
	return s
}

func (s *staff) of(t presence.TenantID) *directory.Snapshot {
	if t != home {
		return directory.New(t, true)
	}
	return s.snapshot.Load()
}

func (s *staff) apply(c directory.Change) {
	s.t.Helper()
	next, err := s.snapshot.Load().Apply(c)
	if err != nil {
		s.t.Fatal(err)
	}
	s.snapshot.Store(next)
}

// team sets the members of a group and returns its ID.
func (s *staff) team(name string, members ...presence.UserID) string {
	s.t.Helper()
	s.apply(directory.Change{
		Groups:  []directory.Group{{ID: teamID(name), Name: name, Source: directory.CSV}},
		Members: []directory.Members{{Group: teamID(name), Replace: true, Add: members}},
	})
	return teamID(name)
}

func crowdOf(n int) (users []presence.UserID) {
	for i := range n {
		users = append(users, userAt(home, fmt.Sprintf("p%06d", i)))
	}
	return users
}

// board is a connection with one watch of a group. It puts the frames together as a client does.
type board struct {
	*GroupViewer
	t       testing.TB
	busy    atomic.Bool
	hiding  atomic.Bool
	padding int // bytes added to each encoded member

	mu      sync.Mutex
	times   []time.Time // of the frames
	last    GroupFrame
	order   []string
	members map[string]string // "name=availability", by MRI
	largest int               // bytes of members in one frame
}

func (w *world) board(viewer presence.UserID) *board {
	b := &board{t: w.t, members: map[string]string{}}
	b.GroupViewer = w.NewGroupViewer(viewer, b)
	return b
}

func (b *board) show(id string, w groupcount.Window) *board {
	b.t.Helper()
	if err := b.Watch(GroupRequest{Name: "a", Group: id, Window: w}); err != nil {
		b.t.Fatal(err)
	}
	return b
}

func (b *board) Ready() bool { return !b.busy.Load() }

func (b *board) SeesNobody() bool { return b.hiding.Load() }

func (b *board) EncodeMember(p *messages.PersonJSON, s *presence.State) []byte {
	return fmt.Appendf(nil, "%s %s=%v%s", p.User, p.Name, s.Availability, strings.Repeat(" ", b.padding))
}

func (b *board) SendGroup(f *GroupFrame) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.times, b.last = append(b.times, time.Now()), *f
	if f.Complete {
		clear(b.members)
	}
	if f.Order != nil {
		b.order = f.Order
	}
	for _, m := range f.Members {
		words := strings.Fields(string(m))
		b.members[words[0]] = words[1]
	}
	b.largest = max(b.largest, len(slices.Concat(f.Members...)))
}

func (b *board) frames() (last GroupFrame, times []time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.last, slices.Clone(b.times)
}

func (b *board) rows() (rows []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, mri := range b.order {
		rows = append(rows, b.members[mri])
	}
	return rows
}

// shows checks the counts that are not zero, and the window.
func (b *board) shows(counts, rows string) {
	b.t.Helper()
	last, _ := b.frames()
	var got []string
	for a, n := range last.Availability {
		if n != 0 {
			got = append(got, fmt.Sprint(n, " ", presence.Availability(a)))
		}
	}
	if got, gotRows := strings.Join(got, ", "), strings.Join(b.rows(), " "); got != counts || gotRows != rows || last.Err != nil {
		b.t.Errorf("the board shows %q and %q (error %v), want %q and %q", got, gotRows, last.Err, counts, rows)
	}
}

func blocking(viewer presence.UserID) Publish {
	return put(presence.BlockKey(viewer), presence.Block{}, time.Time{})
}

func unblocking(viewer presence.UserID) Publish {
	return Publish{Device: "dev", Received: time.Now(), Mutations: []presence.Mutation{{Op: presence.Clear, Key: presence.BlockKey(viewer)}}}
}

const (
	groupPace = group.PaceTicks*group.Tick + group.Tick
	groupSoon = 2 * group.Tick
)

// startWithGroups is like start, but the nodes speak a protocol that knows groups.
func (n *network) startWithGroups(count int) []*peerNode {
	return n.startSpeaking(count, cluster.DirectoryProtocol)
}

func TestGroupFollowsStatesAndMembers(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		s := newStaff(t, []presence.UserID{carol, bob, alice}, w)
		id := s.team("sales", bob, alice)
		w.publish(alice, w.available())
		w.publish(carol, w.busy())
		team := w.board(bob).show(id, groupcount.Window{Size: 10})
		free := w.board(bob).show(group.Everybody, groupcount.Window{Size: 10, Availability: []presence.Availability{presence.Available}})
		wait(groupSoon)
		team.shows("1 Available, 1 Offline", "alice=Available bob=Offline")
		free.shows("1 Available, 1 Busy, 1 Offline", "alice=Available")

		s.team("sales", carol, bob)
		wait(groupSoon)
		team.shows("1 Busy, 1 Offline", "bob=Offline carol=Busy")
		s.apply(directory.Change{People: []directory.Person{
			{User: carol, DisplayName: "Aaron", Source: directory.CSV}, {User: alice, Inactive: true, Source: directory.CSV},
		}})
		wait(groupSoon)
		team.shows("1 Busy, 1 Offline", "Aaron=Busy bob=Offline")
		free.shows("1 Busy, 1 Offline", "")

		w.publish(bob, w.available())
		wait(groupPace)
		free.shows("1 Available, 1 Busy", "bob=Available")
		if last, _ := team.frames(); len(last.Members) != 1 || last.Order != nil {
			t.Errorf("one change was sent as %q with the order %v", last.Members, last.Order)
		}

		team.hiding.Store(true)
		wait(groupSoon)
		team.shows("1 PresenceUnknown, 1 Available", "Aaron=PresenceUnknown bob=Available")

		s.apply(directory.Change{DeleteGroups: []string{id}})
		wait(groupSoon)
		if last, _ := team.frames(); messages.ErrorOf(last.Err).Code != "not_found" {
			t.Errorf("after the group's deletion: %+v", last)
		}
		if err := w.board(dave).Watch(GroupRequest{Name: "a", Group: s.team("other", bob)}); messages.ErrorOf(err).Code != "not_found" {
			t.Errorf("a viewer of another tenant: %v", err)
		}
		free.Close()
		wait(time.Minute)
		if _, users, _ := w.gateway.Count(); users != 0 {
			t.Errorf("%d users are still watched", users)
		}
	})
}

// The frames of a viewer, and their times, are the same whether hidden members change or not.
func TestGroupRevealsNoHiddenMember(t *testing.T) {
	erin := userAt(home, "erin")
	play := func(hiddenChange bool) (frames []string) {
		virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
			w.fast(home)
			newStaff(t, []presence.UserID{alice, carol, erin}, w)
			w.publish(alice, blocking(bob))
			w.publish(carol, put(presence.PreferredKey, presence.Preferred{Availability: presence.Offline, Activity: presence.ActOffWork}, time.Now().Add(time.Hour)))
			begin := time.Now()
			b, other := w.board(bob).show(group.Everybody, groupcount.Window{Size: 10}), w.board(erin).show(group.Everybody, groupcount.Window{Size: 10})
			for i := range 40 {
				wait(170 * time.Millisecond)
				if hiddenChange {
					w.publish(alice, []Publish{w.away(), w.busy()}[i%2])
					w.publish(alice, []Publish{blocking(carol), unblocking(carol)}[i%2])
					w.publish(carol, []Publish{w.away(), w.busy()}[i%2])
				}
				if i%9 == 0 || i == 10 {
					w.publish(erin, []Publish{w.away(), w.available(), w.busy()}[len(frames)%3])
					frames = append(frames, strings.Join(b.rows(), " "))
				}
			}
			wait(groupPace)
			b.shows("1 Busy, 2 Offline", "alice=Offline carol=Offline erin=Busy")
			if hiddenChange {
				other.shows("2 Busy, 1 Offline", "alice=Busy carol=Offline erin=Busy")
			}
			_, times := b.frames()
			for _, at := range times {
				frames = append(frames, at.Sub(begin).String())
			}
		})
		return frames
	}
	if quiet, active := play(false), play(true); !slices.Equal(quiet, active) {
		t.Errorf("hidden members change what the viewer gets:\n%q\n%q", quiet, active)
	}
}

func TestGroupFollowsBlocksAcrossNodes(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.startWithGroups(2)
		u := n.userOn("n2", "pub")
		newStaff(t, []presence.UserID{u}, nodes[0].world)
		nodes[0].publish(u, nodes[0].busy())
		b, wall := nodes[0].board(bob).show(group.Everybody, groupcount.Window{}), nodes[0].board(carol).show(group.Everybody, groupcount.Window{})
		for _, step := range []struct {
			publish    Publish
			bob, carol string
		}{{blocking(bob), "1 Offline", "1 Busy"}, {nodes[0].away(), "1 Offline", "1 Away"}, {unblocking(bob), "1 Away", "1 Away"}} {
			wait(groupPace)
			nodes[0].publish(u, step.publish)
			wait(groupPace)
			b.shows(step.bob, "")
			wall.shows(step.carol, "")
		}
		nodes[0].publish(u, blocking(bob))
		wait(5 * time.Minute)
		if _, differences := nodes[0].interest.Counts(); differences != 0 {
			t.Errorf("the checksums of %d shards differed", differences)
		}
	})
}

func TestGroupFramesArePacedAndBounded(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		w.fast(home)
		users := crowdOf(group.MaxWindow)
		newStaff(t, users, w)
		b := w.board(bob)
		b.padding = 2000
		b.show(group.Everybody, groupcount.Window{Size: group.MaxWindow})
		wait(time.Second)
		if rows := b.rows(); len(rows) != len(users) || b.largest > group.MaxFrameBytes+2100 {
			t.Fatalf("%d members arrived, in frames of up to %d bytes", len(rows), b.largest)
		}
		_, before := b.frames()
		for _, u := range users[:100] {
			w.publish(u, w.busy())
			wait(50 * time.Millisecond)
		}
		if _, times := b.frames(); len(times)-len(before) < 4 || len(times)-len(before) > 6 {
			t.Errorf("%d frames in five seconds", len(times)-len(before))
		}
		b.busy.Store(true)
		_, before = b.frames()
		for _, u := range users {
			w.publish(u, w.away())
		}
		wait(5 * time.Second)
		if _, times := b.frames(); len(times) != len(before) {
			t.Error("a connection without room got a frame")
		}
		b.busy.Store(false)
		wait(time.Second)
		if away := strings.Count(strings.Join(b.rows(), " "), "=Away"); away != len(users) {
			t.Errorf("%d of %d members are shown as away", away, len(users))
		}
	})
}

func TestGroupLimitsOfAGateway(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		w.groups.Close()
		w.groups = group.Start(group.Config{Env: w.env, Observer: &w.gateway.Observer, Limits: group.Limits{People: 6, Memberships: 9, Rows: 100}})
		users := crowdOf(8)
		s := newStaff(t, users, w)
		first, second, same := s.team("first", users[:4]...), s.team("second", users[4:]...), s.team("same", users[:4]...)
		refused := func(id string) bool {
			b := w.board(bob).show(id, groupcount.Window{})
			defer b.Close()
			wait(groupSoon)
			last, _ := b.frames()
			return errors.Is(last.Err, messages.ErrOverloaded)
		}
		a, b := w.board(bob).show(first, groupcount.Window{Size: 40}), w.board(bob).show(same, groupcount.Window{})
		wait(groupSoon)
		if err := w.board(bob).Watch(GroupRequest{Name: "a", Group: first, Window: groupcount.Window{Size: 40}}); !errors.Is(err, messages.ErrOverloaded) {
			t.Errorf("too many rows: %v", err)
		}
		if !refused(s.team("third", users[:2]...)) {
			t.Error("too many memberships were accepted")
		}
		b.Close()
		if !refused(second) {
			t.Error("too many people were accepted")
		}
		a.Close()
		wait(groupSoon)
		if refused(second) {
			t.Error("a group without watches has not made room")
		}
	})
}

func TestGroupSurvivesHandoffLossAndDeath(t *testing.T) {
	testkit.Slow(t)
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.startWithGroups(3)
		users := crowdOf(600)
		newStaff(t, users, nodes[0].world)
		hider := users[slices.IndexFunc(users, func(u presence.UserID) bool { return nodes[1].Hosts(u) })]
		nodes[0].publish(hider, blocking(bob))
		b := nodes[0].board(bob).show(group.Everybody, groupcount.Window{})
		all := func(p func() Publish, counts string, within time.Duration) {
			t.Helper()
			for _, u := range append(users[:99:99], hider) {
				nodes[0].publish(u, p())
			}
			wait(within)
			b.shows(counts, "")
		}
		all(nodes[0].available, "98 Available, 502 Offline", groupPace)

		n.members("n1", "n2", "n3-")
		n.settle()
		all(nodes[0].busy, "98 Busy, 502 Offline", 3*time.Second)
		n.members("n1", "n2", "n3")
		n.settle()

		wait(5 * time.Second)
		_, before := b.frames()
		n.kill("n2")
		wait(2 * time.Second)
		n.members("n1", "n3")
		wait(5 * time.Second)
		if _, times := b.frames(); len(times) != len(before) {
			t.Errorf("the death of an owner caused %d frames", len(times)-len(before))
		}
		all(nodes[0].away, "98 Away, 502 Offline", groupPace)

		shards := nodes[2].Owned()
		nodes[2].tellSelf(&messages.InterestReset{Gateway: nodes[0].node.Name, Shards: shards.Bytes()})
		wait(time.Second)
		all(nodes[0].busy, "98 Busy, 502 Offline", 2*time.Minute) // the checksums reveal the lost registrations
	})
}

func TestGroupIsRefusedWithAReleasedMember(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.startWithGroups(2)
		newStaff(t, crowdOf(5), nodes[0].world)
		b := nodes[0].board(bob).show(group.Everybody, groupcount.Window{})
		wait(groupPace)
		b.shows("5 Offline", "")
		released := nodes[1].self
		released.Protocol = cluster.DirectoryProtocol - 1
		nodes[0].Cluster().SetMembers([]topology.Member{nodes[0].self, released})
		wait(groupSoon)
		if last, _ := b.frames(); !errors.Is(last.Err, messages.ErrOldMember) {
			t.Errorf("a running watch: %+v", last)
		}
		if err := b.Watch(GroupRequest{Name: "a", Group: group.Everybody}); !errors.Is(err, messages.ErrOldMember) {
			t.Errorf("a new watch: %v", err)
		}
	})
}
