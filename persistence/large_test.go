package persistence

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/persistence/internal/feed"
	"rollcall/persistence/internal/kv"
	"rollcall/presence"
)

// largeUser returns a user whose presence value has nearly size bytes, made of a calendar and application sessions.
func largeUser(n, size int) Commit {
	const reply = 1100
	c := Commit{User: user(contoso, n), Version: versionAt(noon), Wake: noon.Add(time.Hour)}
	c.State = presence.State{Availability: presence.Available}
	var calendar presence.Calendar
	for day := 0; day < presence.MaxEntries && day < size/(reply+30); day++ {
		start := noon.AddDate(0, 0, day).UnixMilli()
		calendar.Entries = append(calendar.Entries, presence.Entry{
			Kind: presence.OutOfOffice, Start: start, End: start + 1, Message: strings.Repeat("x", reply),
		})
	}
	c.Elements = []presence.Element{{Key: presence.CalendarKey, Stamp: presence.Stamp{Version: versionAt(noon), Node: 7}, Value: calendar}}
	size -= messages.FromElement(c.Elements[0]).SizeVT()
	for i := 0; size > 300; i++ {
		c.Elements = append(c.Elements, appSession(fmt.Sprintf("%0100d", i)))
		size -= messages.FromElement(c.Elements[i+1]).SizeVT() + 3
	}
	return c
}

func appSession(id string) presence.Element {
	return presence.Element{
		Key: presence.AppSessionKey(id), Stamp: presence.Stamp{Version: versionAt(noon), Node: 7}, Expires: noon.Add(time.Hour).UnixMilli(),
		Value: presence.Session{Availability: presence.Available, Activity: presence.ActAvailable, App: true, LastActive: noon.UnixMilli()},
	}
}

// small returns a small change of user n, without a feed entry.
func small(n int) Commit {
	e, state := session(versionAt(noon.Add(time.Minute)), presence.Busy)
	return Commit{User: user(contoso, n), Elements: []presence.Element{e}, State: state, Version: e.Stamp.Version}
}

const atOnce = 64 // users in one message of another node

// A small change rewrites the user's whole value, so transactions must be sized by the values and not by the changes.
func TestManyLargeUsersChangeAtOnce(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, tt := range map[string]struct{ size, users int }{
		"60 KB": {60 << 10, atOnce}, "the largest records": {kv.MaxValue - 1024, atOnce / 4},
	} {
		t.Run(name, func(t *testing.T) {
			s := atNoon(t)
			var users, changes []Commit
			for n := range tt.users {
				users, changes = append(users, largeUser(n, tt.size)), append(changes, small(n))
			}
			mergeCopies(t, s, users)
			for i, changed := range mergeCopies(t, s, changes) {
				if !changed {
					t.Errorf("user %d has not changed", i)
				}
			}
			for n := range tt.users {
				got, want := load(t, s, user(contoso, n)), len(users[n].Elements)+1
				if len(got.Record.Elements()) != want || got.Version != changes[n].Version {
					t.Fatalf("user %d has %d elements and version %s, want %d", n, len(got.Record.Elements()), got.Version, want)
				}
			}
		})
	}
}

func blocks(n int) (all []presence.Element) {
	for i := range n {
		key := presence.BlockKey(user(presence.TenantID{2}, i))
		all = append(all, presence.Element{Key: key, Stamp: presence.Stamp{Version: versionAt(noon), Node: 7}, Value: presence.Block{}})
	}
	return all
}

// The user's blocks do not fit into one transaction.
func TestUserWithManyBlocksIsStoredInParts(t *testing.T) {
	testkit.Slow(t)
	testkit.NoRace(t)
	t.Parallel()
	const n = 25_000
	state := presence.State{Availability: presence.Busy}
	c := Commit{User: user(contoso, 1), Elements: blocks(n), State: state, Version: versionAt(noon), Wake: noon.Add(time.Hour), Feed: &FeedEntry{}}
	s, other := atNoon(t), atNoon(t)
	commit(t, s, c)
	all, _, err := s.Copy(c.User)
	if err != nil {
		t.Fatal(err)
	}
	mergeCopies(t, other, []Commit{all})
	if !maps.Equal(contentsOf(t, s), contentsOf(t, other)) {
		t.Error("another node has stored something else")
	}
	for _, store := range []*Store{s, other} {
		got := load(t, store, c.User)
		if len(got.Record.Elements()) != n || got.State != state || !got.Wake.Equal(c.Wake) {
			t.Errorf("%d blocks, %v, wakes at %s", len(got.Record.Elements()), got.State, got.Wake)
		}
	}
	changes, _, err := s.Changes(contoso, Token{}, 10)
	if err != nil || len(changes) != 1 {
		t.Errorf("%d changes in the feed, %v", len(changes), err)
	}
}

func TestABackupOfLargeUsersIsRestored(t *testing.T) {
	testkit.Slow(t)
	testkit.NoRace(t)
	t.Parallel()
	s := atNoon(t)
	var users []Commit
	for n := range atOnce {
		users = append(users, largeUser(n, 60<<10))
	}
	users = append(users, Commit{User: user(contoso, atOnce), Elements: blocks(25_000), Version: versionAt(noon)})
	for n := range 8 {
		users = append(users, largeUser(atOnce+1+n, kv.MaxValue-1024))
	}
	mergeCopies(t, s, users)
	backup := file(t, backedUp(t, s, only))
	dir := t.TempDir()
	report, err := Restore(t.Context(), RestoreConfig{Dir: dir, Files: []string{backup}, Store: Config{Ballast: -1, Now: s.cfg.Now}})
	if err != nil || report.Users != len(users) {
		t.Fatalf("%d users, %v", report.Users, err)
	}
	restored := openStore(t, Config{Dir: dir, Ballast: -1, Now: s.cfg.Now})
	wantSame(t, s, restored)
}

// Pruning rewrites whole values, which do not all fit into one transaction.
func TestLargeValuesArePruned(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	var clock testClock
	clock.set(noon)
	cfg := testConfig(t)
	cfg.NoSync, cfg.Now = true, clock.now
	s := openStore(t, cfg)
	over := presence.Element{
		Key: presence.CallKey("over"), Stamp: presence.Stamp{Version: versionAt(noon), Node: 7},
		Expires: noon.Add(time.Minute).UnixMilli(), Value: presence.Call{Parties: 2},
	}
	var keys [][]byte
	for n := range 16 {
		c := largeUser(n, presence.MaxEntries*1100)
		c.Elements = append(c.Elements, over)
		commit(t, s, c)
		keys = append(keys, kv.UserKey(kv.KindPresence, c.User, ""))
	}
	clock.add(48 * time.Hour)
	s.users.Prune(keys)
	commit(t, s, small(99)) // comes behind it
	for n := range 16 {
		got := load(t, s, user(contoso, n))
		if _, there := got.Record.Get(over.Key); there || len(got.Record.Elements()) == 0 {
			t.Errorf("user %d has %d elements, a call that was over among them: %t", n, len(got.Record.Elements()), there)
		}
	}
}

func TestOversizedUserDoesNotAffectOthers(t *testing.T) {
	t.Parallel()
	s := atNoon(t)
	big := largeUser(0, kv.MaxValue-1024)
	commit(t, s, big)
	more := Commit{User: big.User}
	for i := range 20 {
		more.Elements = append(more.Elements, appSession(fmt.Sprintf("more%0100d", i)))
	}
	err := await(t, func(done func(error)) { s.Commit(more, done) })
	if !errors.Is(err, ErrTooBig) {
		t.Errorf("a commit beyond the largest record: %v", err)
	}
	var changed []bool
	err = await(t, func(done func(error)) {
		s.Merge([]Commit{small(1), more, small(2)}, nil, func(c []bool, err error) { changed = c; done(err) })
	})
	var refused Refused
	if !errors.As(err, &refused) || len(refused) != 1 || !errors.Is(refused[1], ErrTooBig) {
		t.Fatalf("merged: %v", err)
	}
	if len(changed) != 3 || !changed[0] || changed[1] || !changed[2] || !load(t, s, user(contoso, 2)).Found {
		t.Errorf("the others: %v", changed)
	}
}

// If Badger finds a transaction too big, the store retries with smaller ones and refuses only the write that never
// fits.
func TestTransactionTooBigForBadgerIsSplit(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	hold := newBlockedDisk()
	cfg := testConfig(t)
	cfg.NoSync, cfg.Now = true, func() time.Time { return noon }
	cfg.faults.MemTable, cfg.faults.batch, cfg.faults.Commit = imageTable, 1<<30, hold.commit
	s := openStore(t, cfg)
	first := make(chan error, 1)
	s.Commit(small(999), func(err error) { first <- err })
	receive(t, hold.entered) // all that follows is one batch
	fits, huge := largeUser(0, kv.MaxValue-1024), largeUser(1, kv.MaxValue-1024)
	huge.Elements = append(huge.Elements, blocks(800)...)
	cs := []Commit{fits, small(0), huge, small(1), small(0), small(2)}
	answers := make([]chan error, len(cs))
	for i, c := range cs {
		answers[i] = make(chan error, 1)
		c.Feed = &FeedEntry{}
		s.Commit(c, func(err error) { answers[i] <- err })
	}
	close(hold.release)
	for i := range cs {
		if err := receive(t, answers[i]); errors.Is(err, ErrTooBig) != (i == 2) || err != nil && i != 2 {
			t.Errorf("commit %d: %v", i, err)
		}
	}
	if got := load(t, s, user(contoso, 0)); len(got.Record.Elements()) != len(fits.Elements)+1 {
		t.Errorf("user 0 has %d elements", len(got.Record.Elements()))
	}
	if got := load(t, s, user(contoso, 1)); len(got.Record.Elements()) != 1 {
		t.Errorf("user 1 has %d elements, want those of the second commit", len(got.Record.Elements()))
	}
	if changes, _, err := s.Changes(contoso, Token{}, 10); err != nil || len(changes) != len(cs)-1 {
		t.Errorf("%d changes in the feed, %v", len(changes), err)
	}
	if report, err := s.Check(t.Context(), CheckConfig{}); err != nil || report.WrongDigests+report.Orphans > 0 {
		t.Errorf("%+v, %v", report, err)
	}
	closeStore(t, s)
	cfg.faults.Commit = nil
	if got := load(t, openStore(t, cfg), user(contoso, 0)); len(got.Record.Elements()) != len(fits.Elements)+1 {
		t.Errorf("opened again, user 0 has %d elements", len(got.Record.Elements()))
	}
}

// The late entries are too many and too large to be resolved by one write.
func TestManyLargeLateEntriesAreResolved(t *testing.T) {
	t.Parallel()
	cfg, clock := clocked(t)
	cfg.NoSync = true
	s := openStore(t, cfg)
	var entries []FeedEntry
	for n := range 2 * feed.LateChunk {
		seq := feed.Position(noon) + uint64(2*n)
		entries = append(entries, FeedEntry{
			Origin: uint64(n + 1), Seq: seq + 2, Prev: seq + 1, At: noon, User: user(contoso, n), Version: versionAt(noon),
			State: presence.State{Availability: presence.Away, OutOfOfficeMessage: strings.Repeat("x", 8000)},
		})
	}
	mergeCopies(t, s, nil, entries...)
	clock.Add((feed.LateWait + time.Second).Milliseconds())
	if err := s.feed.ResolveLate(); err != nil {
		t.Fatal(err)
	}
	if changes, _, err := s.Changes(contoso, s.FeedStart(contoso), len(entries)+1); err != nil || len(changes) != len(entries) {
		t.Errorf("%d changes, want %d, %v", len(changes), len(entries), err)
	}
}

// While many large users are queued, a small user's change enters the next transaction, and only large users are
// backlogged.
func TestSmallUsersDoNotWaitForLargeOnes(t *testing.T) {
	t.Parallel()
	const people = 60
	var slow atomic.Bool
	turns := make(chan struct{})
	cfg := testConfig(t)
	cfg.faults.largeWait = time.Nanosecond
	cfg.NoSync = true
	cfg.faults.Commit = func(txn *badger.Txn) error {
		if slow.Load() {
			<-turns
		}
		return txn.Commit()
	}
	s := openStore(t, cfg)
	for n := range people {
		commit(t, s, largeUser(n, 60<<10))
	}
	slow.Store(true)
	var waiting atomic.Int64
	change := func(n int) <-chan error {
		done := make(chan error, 1)
		waiting.Add(1)
		c := commitOf(user(contoso, n), versionAt(noon)+1, presence.Busy)
		s.Commit(c, func(err error) {
			waiting.Add(-1)
			done <- err
		})
		return done
	}
	change(0)
	turns <- struct{}{} // the writer has taken it
	for n := range people {
		change(n)
	}
	other := change(people)
	for range 2 { // what was taken before it came, and its own
		turns <- struct{}{}
	}
	if err := receive(t, other); err != nil || waiting.Load() < people/2 {
		t.Errorf("it was stored with %d others still waiting: %v", waiting.Load(), err)
	}
	if !s.Backlogged(user(contoso, 0)) || s.Backlogged(user(contoso, people)) {
		t.Error("who has a full calendar is to be refused, and nobody else")
	}
	slow.Store(false)
	close(turns)
}
