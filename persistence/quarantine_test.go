package persistence

import (
	"bytes"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/prometheus/client_golang/prometheus"

	"rollcall/internal/testkit"
	"rollcall/persistence/internal/feed"
	"rollcall/persistence/internal/kv"
	"rollcall/persistence/internal/quarantine"
	"rollcall/presence"
	"rollcall/shard"
)

// replaceValue modifies the value under key, bypassing the writer.
func replaceValue(t testing.TB, s *Store, key []byte, change func(value []byte) []byte) {
	t.Helper()
	err := s.spoil(func(txn *badger.Txn) error {
		item, err := txn.Get(key)
		if err != nil {
			return err
		}
		value, err := item.ValueCopy(nil)
		if err != nil {
			return err
		}
		return txn.SetEntry(&badger.Entry{Key: key, Value: change(value), UserMeta: item.UserMeta()})
	})
	if err != nil {
		t.Fatal(err)
	}
	if kv.Kind(key[0]) == kv.KindPresence {
		s.users.Evict(key)
	}
}

// damages returns several ways to corrupt a value, by name.
func damages(t testing.TB, s *Store, key, other []byte) map[string]func([]byte) []byte {
	return map[string]func([]byte) []byte{
		"a flipped bit": func(value []byte) []byte { value[len(value)/2] ^= 4; return value },
		"no value":      func([]byte) []byte { return nil },
		"another form":  func([]byte) []byte { return kv.Seal(key, append(make([]byte, kv.SumSize), 0xff, 0xff, 0xff)) },
		"the value of another": func([]byte) (value []byte) {
			err := s.reader.View(func(txn *badger.Txn) error {
				item, err := txn.Get(other)
				if err != nil {
					return err
				}
				value, err = item.ValueCopy(nil)
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
			return value
		},
	}
}

// An unreadable value is never served. Only its user is affected, and only until another node supplies it.
func TestUnreadableValueAffectsOnlyItsUser(t *testing.T) {
	t.Parallel()
	alice, bob := user(contoso, 1), user(contoso, 2)
	for _, name := range []string{"a flipped bit", "no value", "another form", "the value of another"} {
		t.Run(name, func(t *testing.T) {
			cfg := testConfig(t)
			registry := prometheus.NewRegistry()
			cfg.Now, cfg.Registerer = func() time.Time { return noon }, registry
			s, other := openStore(t, cfg), atNoon(t)
			var lost atomic.Int32
			s.OnLoss(func(shard uint16) {
				if shard == alice.Shard() {
					lost.Add(1)
				}
			})
			cs := []Commit{rich(alice, noon), rich(bob, noon)}
			mergeCopies(t, s, cs)
			mergeCopies(t, other, cs)
			root(t, s, alice.Shard())
			key := kv.UserKey(kv.KindPresence, alice, "")
			replaceValue(t, s, key, damages(t, s, key, kv.UserKey(kv.KindPresence, bob, ""))[name])

			err := await(t, func(done func(error)) { s.Load(alice, func(_ Loaded, err error) { done(err) }) })
			if !errors.Is(err, ErrQuarantined) || lost.Load() != 1 {
				t.Errorf("load answered %v, want ErrAside; %d losses were told", err, lost.Load())
			}
			if l := load(t, s, alice); l.Version != 0 || len(l.Record.Kind(presence.KindBlock)) != 2 {
				t.Errorf("loaded again: %+v, want nothing but blocks", l)
			}
			if root(t, s, alice.Shard()) == root(t, other, alice.Shard()) {
				t.Error("the digest does not show that something is missing")
			}
			report, err := s.Check(t.Context(), CheckConfig{})
			if err != nil || report.Aside != 1 || !slices.Equal(report.AsideOf, []string{alice.String()}) || report.WrongDigests+report.Orphans > 0 {
				t.Errorf("check: %+v, %v", report, err)
			}
			if n := metric(t, registry, "rollcall_store_unreadable_total"); n != 1 {
				t.Errorf("the metric says %v", n)
			}
			pullAll(t, s, other, alice.Shard())
			wantSame(t, s, other)
		})
	}
}

func metric(t testing.TB, registry *prometheus.Registry, name string) float64 {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	t.Fatalf("there is no metric %s", name)
	return 0
}

// readersOfRecords returns every operation that reads a user's values, by name.
func readersOfRecords(t *testing.T, s *Store, u presence.UserID) map[string]func() error {
	wait := func(op func(done func(error))) func() error { return func() error { return await(t, op) } }
	list := presence.Element{Key: presence.WatchKey("phone"), Stamp: presence.Stamp{Version: versionAt(noon), Node: 99}, Value: presence.NewWatch(nil)}
	block := presence.Element{Key: presence.BlockKey(user(contoso, 900)), Stamp: presence.Stamp{Version: versionAt(noon), Node: 99}, Value: presence.Block{}}
	news := small(1)
	news.Elements = append(news.Elements, list, block)
	news.User = u
	return map[string]func() error{
		"load": wait(func(done func(error)) { s.Load(u, func(_ Loaded, err error) { done(err) }) }),
		"watch": wait(func(done func(error)) {
			s.LoadWatch(u, "phone", func(_ presence.Element, _ bool, err error) { done(err) })
		}),
		"names":  wait(func(done func(error)) { s.Endpoints(u, func(_ []string, err error) { done(err) }) }),
		"copy":   func() error { _, _, err := s.Copy(u); return err },
		"shards": func() error { _, err := s.Shards(); return err },
		"have":   func() error { _, err := s.Have(u.Shard()); return err },
		"differing": func() error {
			root(t, s, u.Shard())
			_, err := s.Differing(u.Shard(), nil, presence.UserID{}, nil, 1<<20)
			return err
		},
		"wakeups": func() error { return s.Wakeups(t.Context(), func(presence.UserID, time.Time) error { return nil }) },
		"backup":  func() error { _, err := s.Backup(t.Context(), &bytes.Buffer{}, only, nil); return err },
		"check":   func() error { _, err := s.Check(t.Context(), CheckConfig{}); return err },
		"prune": func() error {
			s.users.Prune([][]byte{kv.UserKey(kv.KindPresence, u, ""), kv.UserKey(kv.KindWatch, u, "phone")})
			return nil
		},
		"sweep":  func() error { s.users.PruneShard(t.Context(), u.Shard()); return nil },
		"commit": wait(func(done func(error)) { s.Commit(news, done) }),
		"merge":  wait(func(done func(error)) { s.Merge([]Commit{news}, nil, func(_ []bool, err error) { done(err) }) }),
		"drop": wait(func(done func(error)) {
			s.Drop(u.Shard(), root(t, s, u.Shard()), func(_ bool, err error) { done(err) })
		}),
		"start": func() error {
			closeStore(t, s)
			return nil
		},
	}
}

func TestEveryOperationSurvivesAnUnreadableValue(t *testing.T) {
	testkit.Slow(t)
	testkit.NoRace(t)
	t.Parallel()
	alice, bob := user(contoso, 1), user(contoso, 2)
	keys := map[string][]byte{
		"record": kv.UserKey(kv.KindPresence, alice, ""), "list": kv.UserKey(kv.KindWatch, alice, "phone"),
		"block": kv.UserKey(kv.KindBlock, alice, string(presence.BlockKey(user(contoso, 900)))),
	}
	for what, key := range keys {
		for name := range readersOfRecords(t, nil, alice) {
			t.Run(what+"/"+name, func(t *testing.T) {
				cfg := testConfig(t)
				cfg.NoSync, cfg.Now = true, func() time.Time { return noon }
				s := openStore(t, cfg)
				mergeCopies(t, s, []Commit{rich(alice, noon), rich(bob, noon)})
				root(t, s, alice.Shard())
				replaceValue(t, s, key, damages(t, s, key, nil)["another form"])
				if err := readersOfRecords(t, s, alice)[name](); err != nil && !errors.Is(err, ErrQuarantined) {
					t.Error(err)
				}
				if name == "start" {
					s = openStore(t, cfg)
				}
				if got := load(t, s, bob); len(got.Record.Elements()) != 6 {
					t.Errorf("another user has %d elements", len(got.Record.Elements()))
				}
				commit(t, s, small(3))
				root(t, s, alice.Shard())
				testkit.Eventually(t, "the store agrees with itself", func() bool {
					report, err := s.Check(t.Context(), CheckConfig{})
					return err == nil && report.WrongDigests+report.Orphans == 0
				})
			})
		}
	}
}

// A corrupt block stays in force, and a corrupt policy closes the tenant to other tenants.
func TestUnreadableBlocksAndPoliciesStayStrict(t *testing.T) {
	t.Parallel()
	s := atNoon(t)
	alice, viewer := user(contoso, 1), presence.BlockKey(user(contoso, 900))
	mergeCopies(t, s, []Commit{rich(alice, noon)})
	storedPolicy(t, s, contoso, versionAt(noon), time.Minute)
	block := kv.UserKey(kv.KindBlock, alice, string(viewer))
	for _, key := range [][]byte{block, kv.PolicyKey(contoso)} {
		replaceValue(t, s, key, func([]byte) []byte { return nil })
	}
	for range 2 { // as it is met, and as it is then stored
		var file bytes.Buffer
		if _, err := s.Backup(t.Context(), &file, only, nil); err != nil {
			t.Fatal(err)
		}
		all, err := s.Policies()
		if err != nil || len(all) != 1 || !all[0].Privacy || all[0].Federation != presence.AllowList || all[0].Check() != nil {
			t.Errorf("policies %+v, %v", all, err)
		}
		testkit.Eventually(t, "the block is in force", func() bool {
			l := load(t, s, alice)
			e, _ := l.Record.Get(viewer)
			return e.Live(noon)
		})
	}
	storedPolicy(t, s, contoso, versionAt(noon), time.Minute)
	if all, err := s.Policies(); err != nil || len(all) != 1 || all[0].Privacy {
		t.Errorf("policies %+v, %v: another node's does not count", all, err)
	}
}

func TestMalformedKeysAreQuarantined(t *testing.T) {
	t.Parallel()
	s := atNoon(t)
	alice := user(contoso, 1)
	mergeCopies(t, s, []Commit{rich(alice, noon)})
	err := s.spoil(func(txn *badger.Txn) error {
		for _, key := range []string{"p", "w\x00\x00", "b\xff\xff0123456789abcdef8:x", string(kv.ShardPrefix(kv.KindPresence, alice.Shard())), "f", "t1", "i", "l"} {
			if err := txn.Set([]byte(key), []byte("x")); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, read := range readersOfRecords(t, s, alice) {
		if name == "drop" || name == "start" {
			continue
		}
		if err := read(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	testkit.Eventually(t, "all are put aside", func() bool {
		report, err := s.Check(t.Context(), CheckConfig{})
		return err == nil && report.Aside == 8 && report.WrongDigests == 0
	})
}

func TestQuarantinedValuesAreRemovedAfterAWeek(t *testing.T) {
	t.Parallel()
	cfg, clock := clocked(t)
	s := openStore(t, cfg)
	commit(t, s, commitOf(user(contoso, 1), versionAt(noon), presence.Busy))
	replaceValue(t, s, kv.UserKey(kv.KindPresence, user(contoso, 1), ""), func([]byte) []byte { return nil })
	aside := func() int {
		report, err := s.Check(t.Context(), CheckConfig{})
		if err != nil {
			t.Fatal(err)
		}
		return report.Aside
	}
	for _, step := range []struct {
		after time.Duration
		want  int
	}{{time.Second, 1}, {quarantine.Lifetime - time.Minute, 1}, {time.Minute, 0}} {
		clock.Add(step.after.Milliseconds())
		if err := s.quarantine.DropOld(); err != nil {
			t.Fatal(err)
		}
		commit(t, s, commitOf(user(contoso, 2), versionAt(noon), presence.Busy)) // comes behind it
		if n := aside(); n != step.want {
			t.Errorf("%v later %d are there, want %d", step.after, n, step.want)
		}
	}
}

// keysWith returns all keys with the prefix.
func keysWith(t testing.TB, s *Store, prefix ...byte) (keys [][]byte) {
	t.Helper()
	err := s.reader.View(func(txn *badger.Txn) error {
		it := kv.Iterate(txn, prefix)
		defer it.Close()
		for it.Rewind(); it.Valid(); it.Next() {
			keys = append(keys, it.Item().KeyCopy(nil))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestCheckAcceptsLateFeedEntries(t *testing.T) {
	t.Parallel()
	s := atNoon(t)
	early := commitOf(user(contoso, 1), versionAt(noon), presence.Busy)
	early.Wake = noon.Add(time.Hour)
	early.Feed = &FeedEntry{Origin: 9, Seq: feed.Position(noon) + 2, Prev: feed.Position(noon) + 1, At: noon}
	mergeCopies(t, s, []Commit{early})
	if len(keysWith(t, s, byte(kv.KindFeedLate))) != 1 {
		t.Fatal("it does not wait")
	}
	if report, err := s.Check(t.Context(), CheckConfig{}); err != nil || report.Wrong() {
		t.Errorf("%+v, %v", report, err)
	}
}

// After damage to any value of the feed, the store keeps working and reopens. Readers get ErrResync where entries are
// missing, and miss nothing afterwards.
func TestFeedRecoversFromAnUnreadableValue(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	alice, bob := user(contoso, 1), user(fabrikam, 2)
	for name, prefix := range map[string][]byte{
		"pages":      kv.FeedKey(contoso, 0, 0)[:1+kv.TenantSize],
		"an extent":  append([]byte{byte(kv.KindMeta), byte(kv.KindFeed)}, contoso[:]...),
		"extents":    {byte(kv.KindMeta), byte(kv.KindFeed)},
		"the birth":  kv.SinceKey(),
		"the round":  kv.PackedKey(),
		"the index":  {byte(kv.KindFeedIndex)},
		"what waits": {byte(kv.KindFeedLate)},
	} {
		for _, reopened := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				cfg, clock := clocked(t)
				cfg.NoSync, cfg.faults.shards = true, shard.Count // packs at each batch
				s := openStore(t, cfg)
				announce(t, s, alice, 1, 9)
				announce(t, s, bob, 1, 9)
				early := commitOf(alice, 10, presence.Busy)
				early.Feed = &FeedEntry{Origin: 9, Seq: feed.Position(noon) + 2, Prev: feed.Position(noon) + 1, At: noon}
				mergeCopies(t, s, []Commit{early})
				end := s.FeedEnd(contoso)
				keys := keysWith(t, s, prefix...)
				if len(keys) == 0 {
					t.Fatal("there are none")
				}
				replaceValue(t, s, keys[len(keys)/2], func(value []byte) []byte { return value[:len(value)-1] })
				if reopened {
					closeStore(t, s)
					s = openStore(t, cfg)
				}
				if _, _, err := s.Changes(contoso, Token{}, 100); err != nil && !errors.Is(err, ErrResync) {
					t.Error(err)
				}
				if _, err := s.Differing(alice.Shard(), nil, presence.UserID{}, nil, 1<<20); err != nil && !errors.Is(err, ErrUnread) {
					t.Error(err)
				}
				clock.Add(feed.LateWait.Milliseconds() + 1)
				s.sweep()
				for _, u := range []presence.UserID{alice, bob} {
					if _, _, err := s.Changes(u.Tenant, end, 100); u == alice && err != nil && !errors.Is(err, ErrResync) {
						t.Error(err)
					}
					from := s.FeedEnd(u.Tenant)
					announce(t, s, u, 20, 22)
					wantChanges(t, s, u.Tenant, from, 10, "[20 21 22]")
				}
				closeStore(t, s)
				s = openStore(t, cfg)
				changes, _, err := s.Changes(contoso, s.FeedStart(contoso), 100)
				if err != nil || len(changes) < 3 || changes[len(changes)-1].Version != 22 {
					t.Errorf("opened again: %d changes, %v", len(changes), err)
				}
				if report, err := s.Check(t.Context(), CheckConfig{}); err != nil || report.Aside > 1 || report.Orphans+report.WrongDigests > 0 {
					t.Errorf("check: %+v, %v", report, err)
				}
			})
		}
	}
}
