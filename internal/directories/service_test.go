package directories

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/internal/directory"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

var (
	png  = []byte("\x89PNG\r\n\x1a\n...")
	team = directory.Group{ID: directory.GroupID(home, directory.CSV, "team"), Name: "Team", Source: directory.CSV}
)

func user(n int) presence.UserID { return presence.UserID{Tenant: home, MRI: fmt.Sprint("8:u", n)} }

func person(n int, name string) directory.Change {
	return directory.Change{People: []directory.Person{{User: user(n), DisplayName: name, Source: directory.CSV}}}
}

func join(n int) directory.Change {
	return directory.Change{Groups: []directory.Group{team}, Members: []directory.Members{{Group: team.ID, Add: []presence.UserID{user(n)}}}}
}

func photo(n int, data []byte) directory.Change {
	return directory.Change{Photos: []directory.Photo{{User: user(n), Data: data}}}
}

// crowd is a change that takes several messages and transactions.
func crowd(name string) (c directory.Change) {
	for n := range crowdSize {
		c.People = append(c.People, directory.Person{User: user(n), DisplayName: name, Source: directory.CSV, Extra: strings.Repeat("x", 6000)})
	}
	return c
}

const crowdSize = 250

func (m *member) name(n int) string {
	p, _ := m.Of(home).Person(user(n))
	return p.DisplayName
}

func (m *member) count(text string) int {
	page, _ := m.Of(home).People(directory.Query{Text: text})
	return len(page.Items)
}

// onDisk returns how many rows that are not deletions contain text in their key or value.
func (m *member) onDisk(text string) (n int) {
	err := m.store.Rows(nil, func(r *messages.Row) error {
		if len(r.Value) > 0 && bytes.Contains(slices.Concat(r.Key, r.Value), []byte(text)) {
			n++
		}
		return nil
	})
	if err != nil {
		m.net.t.Fatal(err)
	}
	return n
}

func TestAChangeIsEverywhereWhenApplyReturns(t *testing.T) {
	_, ms := newNetwork(t, 3)
	var joined []directory.Membership
	ms[1].OnChange(func(e directory.Event) { joined = append(joined, e.Joined...) })
	ms[0].apply(crowd("many"))
	ms[1].skew = -time.Hour // its writes must win all the same
	ms[1].apply(directory.Change{People: []directory.Person{{User: user(0), Source: directory.SCIM, SourceID: "s"}}})
	ms[2].apply(join(0))
	ms[0].apply(photo(0, png))
	ms[2].apply(directory.Change{People: []directory.Person{{User: user(-1), Source: directory.SCIM, SourceID: "s"}}})
	if want := []directory.Membership{{Group: team.ID, User: user(0)}, {Group: team.ID, User: user(-1)}}; !slices.Equal(joined, want) {
		t.Errorf("the listener was told %v", joined)
	}
	ms[2].restart()
	for _, m := range ms {
		data, kind, err := m.Photo(user(-1))
		if m.count("many") != crowdSize-1 || !m.Of(home).IsMember(team.ID, user(-1)) || !bytes.Equal(data, png) || kind != "image/png" {
			t.Errorf("%s has %+v, and the photo %q, %v", m.id, m.Of(home).Counts(), data, err)
		}
		if other := m.Of(presence.TenantID{2}); other.Enabled() || other.Counts().People != 0 || m.find(home).root.Load() != ms[0].find(home).root.Load() {
			t.Errorf("%s has another root, or a directory for another tenant", m.id)
		}
	}
}

func TestAChangeIsNotAcknowledgedFromOneDisk(t *testing.T) {
	net, ms := newNetwork(t, 3)
	net.Lose(func(_, _ string, _ request) bool { return true })
	for range 2 { // the repetition writes nothing
		if _, err := ms[0].Apply(t.Context(), home, person(0, "ann")); !errors.Is(err, messages.ErrUnconfirmed) {
			t.Fatalf("without another member: %v", err)
		}
	}
	net.Lose(func(_, to string, _ request) bool { return to == ms[2].id })
	ms[0].apply(person(1, "bob"))
	if ms[0].apply(person(0, "ann")); ms[1].name(0) != "ann" {
		t.Error("the repetition was acknowledged without a second copy")
	}
	ms[0].cfg.MinCopies = 3
	if _, err := ms[0].Apply(t.Context(), home, person(2, "cy")); !errors.Is(err, messages.ErrUnconfirmed) {
		t.Errorf("two copies where three are required: %v", err)
	}
	ms[2].side = 1
	if _, err := ms[0].Apply(t.Context(), home, person(3, "di")); !errors.Is(err, messages.ErrTooFew) || ms[0].name(3) != "" {
		t.Errorf("two members where three are required: %v", err)
	}
}

func TestAHangingMemberHoldsUpNeitherWritesNorItsReaders(t *testing.T) {
	_, ms := newNetwork(t, 3)
	ms[0].grace = time.Millisecond
	stuck := ms[2].find(home)
	_ = stuck.writing.lock(t.Context()) // as during a large change
	ms[0].apply(person(0, "ann"))
	if ms[1].name(0) != "ann" || ms[2].name(0) != "" || len(ms[2].slots) != 1 {
		t.Error("the write has not reached the second member, or has waited for the third")
	}
	stuck.writing.unlock()
}

func TestMembersAddedAtAllNodesAtOnceAreKept(t *testing.T) {
	_, ms := newNetwork(t, 3)
	var wg sync.WaitGroup
	for n := range 30 {
		wg.Go(func() {
			for i, c := range []directory.Change{person(n, "x"), join(n)} {
				if _, err := ms[(n+i)%3].Apply(t.Context(), home, c); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	ms[0].net.heal()
	if g, _ := ms[1].Of(home).Group(team.ID); g.Members != 30 {
		t.Errorf("the group has %d members", g.Members)
	}
}

func TestANodeThatWasAwayResurrectsNobody(t *testing.T) {
	net, ms := newNetwork(t, 3)
	for _, c := range []directory.Change{person(0, "ann"), person(1, "bob"), person(2, "cy"), join(1), photo(1, png)} {
		ms[0].apply(c)
	}
	ms[2].side = 1
	ms[2].apply(directory.Change{People: []directory.Person{{User: user(3), DisplayName: "di", Source: directory.Claims}}})
	ms[0].skew = 10 * 365 * 24 * time.Hour
	ms[0].apply(directory.Change{DeletePeople: []presence.UserID{user(1)}})
	for n, want := range map[int]bool{0: true, 3: false} {
		if found, err := ms[0].Erase(t.Context(), user(n)); found != want || err != nil {
			t.Fatalf("erase %d: %v, %v", n, found, err)
		}
	}
	for _, c := range []directory.Change{join(0), photo(0, png), join(2), person(4, "ed")} { // unaware of the deletions
		ms[2].apply(c)
	}
	ms[0].restart()
	net.heal()
	for _, m := range ms {
		if got := slices.Collect(m.Of(home).Members(team.ID)); !slices.Equal(got, []presence.UserID{user(2)}) || m.count("") != 2 || m.name(4) != "ed" {
			t.Errorf("%s has %+v, and in the team %v", m.id, m.Of(home).Counts(), got)
		}
		for _, n := range []int{0, 1, 3} {
			if data, _ := m.readPhoto(home, user(n).MRI); m.onDisk(user(n).MRI) > 0 || data != nil {
				t.Errorf("%s still stores something of user %d", m.id, n)
			}
		}
	}
}

func TestAMembershipWaitsForItsPerson(t *testing.T) {
	net, ms := newNetwork(t, 2)
	net.Lose(func(_, _ string, _ request) bool { return true })
	_, _ = ms[0].Apply(t.Context(), home, person(0, "ann"))
	net.Lose(nil)
	ms[0].apply(join(0))
	ms[1].side = 1
	ms[1].compare()
	if net.heal(); !ms[1].Of(home).IsMember(team.ID, user(0)) {
		t.Error("the membership was swept")
	}
}

func TestCatchUpCostFollowsTheDifference(t *testing.T) {
	net, ms := newNetwork(t, 2)
	ms[0].apply(crowd("many"))
	ms[1].side = 1
	ms[0].apply(person(7, "renamed"))
	net.bytes = 0
	if net.heal(); ms[1].name(7) != "renamed" || net.bytes > 30_000 {
		t.Errorf("one changed entry took %d bytes, and is %q", net.bytes, ms[1].name(7))
	}
}

func TestCatchUpNeverShowsHalfAChange(t *testing.T) {
	net, ms := newNetwork(t, 2)
	ms[1].OnChange(func(directory.Event) {
		if first, second := ms[1].count("first"), ms[1].count("second"); first != crowdSize && second != crowdSize {
			t.Errorf("%d people of one change and %d of the other are visible", first, second)
		}
	})
	alone := func(c directory.Change) {
		ms[1].side = 1
		ms[0].apply(c)
		ms[1].side = 0
	}
	alone(crowd("first"))
	requests := 0
	atThirdRequest := func(f func() (drop bool)) {
		requests = 0
		net.Lose(func(_, _ string, _ request) bool { requests++; return requests == 3 && f() })
	}
	atThirdRequest(func() bool { return true })
	if err := ms[1].catchUp(ms[1].find(home), ms[0].id); err == nil || ms[1].onDisk("first") != 0 {
		t.Errorf("an interrupted catch-up has stored %d rows: %v", ms[1].onDisk("first"), err)
	}
	atThirdRequest(func() bool { alone(crowd("second")); return false })
	if err := ms[1].catchUp(ms[1].find(home), ms[0].id); err != nil || ms[1].count("second") != crowdSize {
		t.Errorf("%d people have arrived: %v", ms[1].count("second"), err)
	}
}

func TestANewNodeIsReadyWithEverything(t *testing.T) {
	net, ms := newNetwork(t, 1)
	large := append(slices.Clone(png), make([]byte, directory.MaxPhoto-len(png))...)
	for n := range 9 {
		ms[0].apply(person(n, "x"))
		ms[0].apply(photo(n, large))
	}
	m := net.add()
	m.ready.Store(false)
	if _, err := m.Apply(t.Context(), home, person(0, "y")); !errors.Is(err, messages.ErrOverloaded) {
		t.Errorf("a write before the node is ready: %v", err)
	}
	m.Start()
	testkit.Await(t, m.Ready)
	for n := range 9 {
		if data, _, err := m.Photo(user(n)); !bytes.Equal(data, large) {
			t.Errorf("photo %d: %v", n, err)
		}
	}
}

func TestTheSwitch(t *testing.T) {
	net, ms := newNetwork(t, 3)
	ms[0].apply(person(0, "ann"))
	ms[2].side = 1
	if err := ms[0].SetEnabled(t.Context(), home, false); err != nil {
		t.Fatal(err)
	}
	ms[2].apply(person(1, "bob")) // unaware of the switch
	net.heal()
	for _, m := range ms {
		_, err := m.Apply(t.Context(), home, person(2, "cy"))
		if !errors.Is(err, directory.ErrOff) || m.Of(home).Enabled() || m.onDisk("8:u") != 0 || len(m.Tenants()) != 0 {
			t.Errorf("%s stores %d rows of people, and answers %v", m.id, m.onDisk("8:u"), err)
		}
	}
	net.older = true
	if err := ms[1].SetEnabled(t.Context(), home, true); !errors.Is(err, messages.ErrOldMember) || !ms[1].compare() {
		t.Errorf("beside an earlier release: %v", err)
	}
	net.older = false
	if err := ms[1].SetEnabled(t.Context(), home, true); err != nil || !slices.Equal(ms[0].Tenants(), []presence.TenantID{home}) || ms[0].count("") != 0 {
		t.Errorf("on again: %v, with %d people", err, ms[0].count(""))
	}
}

// limitRows has a test that exceeds each limit of the same name in docs/limits.md.
var limitRows = map[string]func(*testing.T){
	"directories": func(t *testing.T) {
		_, ms := newNetwork(t, 1)
		tenants := *ms[0].tenants.Load()
		for n := range 9_998 {
			tenants[presence.TenantID{9, byte(n), byte(n >> 8)}] = tenants[home]
		}
		for i, want := range []error{nil, directory.ErrLimit} {
			if err := ms[0].SetEnabled(t.Context(), presence.TenantID{2, byte(i)}, true); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	},
}

func TestDocumentedLimits(t *testing.T) {
	for name, cross := range limitRows {
		t.Run(name, cross)
	}
}

// FuzzRequests sends a node any request of another member.
func FuzzRequests(f *testing.F) {
	kinds := []proto.Message{&messages.DirectoryRoots{}, &messages.DirectoryPush{}, &messages.ListDirectoryBuckets{}, &messages.FetchDirectoryRows{}}
	record := directory.PhotoRecord("8:a")
	for kind, m := range map[uint8]proto.Message{
		1: &messages.DirectoryPush{Tenant: home[:], Rows: []*messages.Row{{Key: rowKey(home, &record), Version: 1, Value: png}}},
		5: &messages.DirectoryPush{Tenant: home[:], Rows: []*messages.Row{{Key: []byte("k"), Version: 1}}},
		3: &messages.FetchDirectoryRows{Tenant: home[:], Buckets: []*messages.FetchDirectoryRows_Bucket{{Number: 1}, {Number: 1 << 20}}},
	} {
		seed, _ := proto.Marshal(m)
		f.Add(kind, seed)
	}
	_, ms := newNetwork(f, 1)
	f.Fuzz(func(t *testing.T, kind uint8, data []byte) {
		m := proto.Clone(kinds[int(kind)%len(kinds)])
		if proto.Unmarshal(data, m) == nil {
			_, _ = ms[0].serve(ms[0].id, m)
		}
		if err := ms[0].store.Rows([]byte("k"), func(*messages.Row) error { return errors.New("it was written") }); err != nil {
			t.Fatal("another table:", err)
		}
	})
}
