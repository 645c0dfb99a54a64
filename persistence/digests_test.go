package persistence

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/persistence/internal/kv"
	"rollcall/persistence/internal/users"
	"rollcall/persistence/merge"
	"rollcall/presence"
	"rollcall/shard"
)

// recomputed returns the digests of all shards, computed from the decoded values.
func recomputed(t testing.TB, s *Store) map[uint16]uint64 {
	t.Helper()
	sums := map[uint16]uint64{}
	err := s.reader.View(func(txn *badger.Txn) error {
		for _, k := range kv.UserKinds {
			err := s.reader.Scan(txn, []byte{byte(k)}, func(key, payload []byte) error {
				u := kv.OwnerID(kv.OwnerIn(key))
				var all merge.User
				if k == kv.KindPresence {
					stored, err := messages.DecodeStored(payload)
					if err != nil {
						return err
					}
					all = merge.User{Record: stored.Record, Version: stored.Version}
				} else {
					e, err := messages.DecodeElement(payload)
					if err != nil {
						return err
					}
					all.Record.Merge(e)
				}
				sums[u.Shard()] += all.Digest(u.Hash())
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for shard, sum := range sums {
		if sums[shard] = sum + s.feed.Root(shard); sum == 0 {
			delete(sums, shard)
		}
	}
	return sums
}

func wantRoots(t testing.TB, s *Store) {
	t.Helper()
	if got, want := allRoots(t, s), recomputed(t, s); !maps.Equal(got, want) {
		t.Fatalf("roots %x, what is stored has %x", got, want)
	}
}

// The digests must match the data after any operation, also during the first scan and after a restart.
func TestDigestsMatchTheStoredData(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	var clock testClock
	clock.set(noon)
	cfg := testConfig(t)
	cfg.NoSync = true
	cfg.Now = clock.now
	r := rand.New(rand.NewPCG(7, 7))
	var before map[uint16]uint64
	for range 3 {
		s := openStore(t, cfg)
		if got := allRoots(t, s); before != nil && !maps.Equal(got, before) {
			t.Fatalf("after a restart the roots are %x, were %x", got, before)
		}
		closeStore(t, s)
		s = openStore(t, cfg)
		for range 200 { // with the first look at the shards under way
			randomStep(t, s, r)
		}
		wantRoots(t, s)
		clock.add(13 * time.Hour)
		randomStep(t, s, r)
		for shard := range uint16(shard.Count) {
			s.users.PruneShard(t.Context(), shard)
		}
		commit(t, s, Commit{User: user(contoso, 0), Version: versionAt(clock.now())}) // behind the last removal
		wantRoots(t, s)
		before = allRoots(t, s)
		closeStore(t, s)
	}
}

func randomStep(t testing.TB, s *Store, r *rand.Rand) {
	t.Helper()
	c := randomCommit(r, 40)
	switch r.IntN(10) {
	case 0:
		root, _ := s.Root(c.User.Shard())
		err := await(t, func(done func(error)) { s.Drop(c.User.Shard(), root, func(_ bool, err error) { done(err) }) })
		if err != nil {
			t.Fatal(err)
		}
	case 1, 2, 3:
		cs := []Commit{c, randomCommit(r, 40), randomCommit(r, 40), c}
		mergeCopies(t, s, cs)
	default:
		c.Feed = &FeedEntry{}
		commit(t, s, c)
	}
}

// Commits change the shard both before and after the scan's position, while it is scanned in pieces.
func TestShardIsReadWhileItChanges(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cfg := testConfig(t)
	cfg.NoSync = true
	s := openStore(t, cfg)
	shard, users := crowd(3000)
	var cs []Commit
	for i, u := range users {
		if i%2 == 0 {
			cs = append(cs, Commit{User: u, Version: 5, Elements: []presence.Element{watchOf("e", versionAt(time.Now()), time.Time{}, u)}})
		}
	}
	mergeCopies(t, s, cs)
	closeStore(t, s)
	cfg.faults.piece = 1
	s = openStore(t, cfg)
	const chains = 8
	during, over := 0, make(chan error, chains)
	var next func(error)
	next = func(err error) { // in the writer's goroutine: with each answer it gets the next commit
		if _, known := s.Root(shard); known || err != nil {
			over <- err
			return
		}
		u := users[(during*7919)%len(users)]
		c := Commit{User: u, Version: presence.Version(10 + during), Elements: []presence.Element{watchOf("e", versionAt(time.Now()), time.Time{}, u)}}
		during++
		s.Commit(c, next)
	}
	s.Commit(Commit{User: users[0], Version: 6}, func(err error) {
		for range chains {
			next(err)
		}
	})
	for range chains {
		if err := receive(t, over); err != nil {
			t.Fatal(err)
		}
	}
	if during < 100 {
		t.Fatalf("only %d commits came while the shard was read", during)
	}
	want := recomputed(t, s)[shard]
	if got := root(t, s, shard); got != want {
		t.Fatalf("root %x, what is stored has %x", got, want)
	}
}

// found caches the results of crowd, because finding each user takes about 4,096 hashes.
var found struct {
	sync.Mutex
	users []presence.UserID
	tried int64
}

// crowd finds users of one shard.
func crowd(n int) (of uint16, users []presence.UserID) {
	found.Lock()
	defer found.Unlock()
	of = user(contoso, 0).Shard()
	for len(found.users) < n {
		var mri string
		mri, found.tried = nextInShard(of, found.tried)
		found.users = append(found.users, presence.UserID{Tenant: contoso, MRI: mri})
	}
	return of, slices.Clone(found.users[:n])
}

// nextInShard tries numbered names until one falls into a shard. It shares no memory, and
// the race detector would make it ten times slower.
//
//go:norace
func nextInShard(of uint16, number int64) (name string, next int64) {
	mri := []byte("8:u00000000")
	for ; ; number++ {
		for digit := range 8 {
			mri[len(mri)-1-digit] = "0123456789abcdef"[number>>(4*digit)&15]
		}
		if presence.HashUser(contoso[:], mri)%shard.Count == uint64(of) {
			return string(mri), number + 1
		}
	}
}

func drop(t testing.TB, s *Store, shard uint16, root uint64) (dropped bool) {
	t.Helper()
	err := await(t, func(done func(error)) {
		s.Drop(shard, root, func(d bool, err error) { dropped = d; done(err) })
	})
	if err != nil {
		t.Fatal(err)
	}
	return dropped
}

func TestDropRemovesOnlyAnUnchangedShard(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t)
	cfg.NoSync = true
	s := openStore(t, cfg)
	of, users := crowd(2*users.DropKeys + 10)
	var cs []Commit
	for _, u := range users {
		cs = append(cs, Commit{User: u, Version: 5})
	}
	announce(t, s, users[0], 1, 1)
	mergeCopies(t, s, cs)
	other := user(contoso, 1)
	commit(t, s, commitOf(other, 5, presence.Busy))
	was := root(t, s, of)
	commit(t, s, Commit{User: users[3], Version: 6})
	if drop(t, s, of, was) || !load(t, s, users[0]).Found {
		t.Fatal("a shard that has changed is dropped")
	}
	if !drop(t, s, of, root(t, s, of)) {
		t.Fatal("not dropped")
	}
	if got := root(t, s, of); got != 0 {
		t.Errorf("the empty of has root %x", got)
	}
	if shards, err := s.Shards(); err != nil || !slices.Equal(shards, []uint16{other.Shard()}) {
		t.Errorf("shards %v, %v", shards, err)
	}
	wantChanges(t, s, contoso, Token{}, 10, "[1 5]") // the log stays
	commit(t, s, commitOf(users[0], 3, presence.Away))
	if got := load(t, s, users[0]); got.Version != 3 {
		t.Errorf("after the drop version %d was remembered", got.Version)
	}
	wantRoots(t, s)
	for _, bad := range []uint16{shard.Count, 65535} {
		err := await(t, func(done func(error)) { s.Drop(bad, 0, func(_ bool, err error) { done(err) }) })
		if !errors.Is(err, presence.ErrValue) {
			t.Errorf("shard %d: %v", bad, err)
		}
		if _, known := s.Root(bad); known {
			t.Errorf("shard %d has a root", bad)
		}
	}
}

// A commit between two transactions of a drop cancels the rest of the drop.
func TestDropStopsAfterAConcurrentCommit(t *testing.T) {
	t.Parallel()
	hold := newBlockedDisk()
	cfg := testConfig(t)
	s := openStore(t, cfg)
	shard, users := crowd(users.DropKeys + 10)
	var cs []Commit
	for _, u := range users {
		cs = append(cs, Commit{User: u, Version: 5})
	}
	mergeCopies(t, s, cs)
	closeStore(t, s)
	cfg.faults.Commit = hold.commit
	s = openStore(t, cfg)
	dropped := make(chan bool, 1)
	s.Drop(shard, root(t, s, shard), func(d bool, err error) { dropped <- d && err == nil })
	receive(t, hold.entered)
	s.Commit(Commit{User: users[0], Version: 7}, func(error) {})
	close(hold.release)
	if receive(t, dropped) {
		t.Error("dropped all the same")
	}
	if got := load(t, s, users[0]); got.Version != 7 {
		t.Errorf("version %d is stored, want what came meanwhile", got.Version)
	}
	wantRoots(t, s)
}

// Spent elements are removed at the right times, and the digests follow.
func TestPruneRemovesSpentElements(t *testing.T) {
	t.Parallel()
	var clock testClock
	clock.set(noon)
	cfg := testConfig(t)
	cfg.Now = clock.now
	s := openStore(t, cfg)
	alice, bob := user(contoso, 1), user(contoso, 2)
	commitWatch(t, s, alice, watchOf("expired", versionAt(clock.now()), noon.Add(time.Minute), bob))
	commitWatch(t, s, alice, watchOf("cleared", versionAt(clock.now()), noon.Add(time.Minute)))
	commitWatch(t, s, alice, watchOf("live", versionAt(clock.now()), noon.Add(30*24*time.Hour), bob))
	call := presence.Element{
		Key: presence.CallKey("1"), Stamp: presence.Stamp{Version: versionAt(clock.now())}, Expires: noon.Add(time.Hour).UnixMilli(), Value: presence.Call{Parties: 2},
	}
	calendar := presence.KeyedCalendarKey("work")
	unfed := presence.Element{Key: calendar, Stamp: call.Stamp, Expires: call.Expires, Value: presence.KeyedCalendar{}}
	commit(t, s, Commit{User: alice, Elements: []presence.Element{call, unfed}, Version: 1, Wake: noon})
	for _, step := range []struct {
		at   time.Duration
		want []presence.Key
	}{
		{time.Hour, []presence.Key{calendar, "call/1", "watch/cleared", "watch/expired", "watch/live"}},
		{time.Hour + time.Minute, []presence.Key{calendar, "call/1", "watch/cleared", "watch/live"}},
		{25 * time.Hour, []presence.Key{"watch/cleared", "watch/live"}},
		{merge.KeepCleared, []presence.Key{"watch/live"}},
	} {
		clock.set(noon.Add(step.at))
		s.users.PruneShard(t.Context(), alice.Shard())
		commit(t, s, Commit{User: bob, Version: versionAt(clock.now())}) // behind the removal
		c, _, err := s.Copy(alice)
		if err != nil {
			t.Fatal(err)
		}
		var keys []presence.Key
		for _, e := range c.Elements {
			keys = append(keys, e.Key)
		}
		if !slices.Equal(keys, step.want) {
			t.Errorf("after %v: %v, want %v", step.at, keys, step.want)
		}
		if !c.Wake.Equal(noon) || c.Version != 1 {
			t.Errorf("after %v: version %d, wake %v", step.at, c.Version, c.Wake)
		}
		wantRoots(t, s)
	}
}
