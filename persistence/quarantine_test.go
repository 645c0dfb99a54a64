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

	"rollcall/internal/norace"
	"rollcall/persistence/internal/kv"
	"rollcall/persistence/internal/quarantine"
	"rollcall/presence"
)

// replaceValue changes what lies under a key behind the store's back.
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

// damages are what can be wrong with a value.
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

// A record that cannot be read is never served. It costs its user what it held
// until another node brings it, and nobody else anything.
func TestAnUnreadableRecordCostsOneUser(t *testing.T) {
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

// readersOfRecords is everything that meets a user's values.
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

// Whoever meets a value that cannot be read goes past it, and the store goes on.
func TestNoReaderStumblesOverAnUnreadableValue(t *testing.T) {
	norace.Only(t)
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
				eventually(t, "the store agrees with itself", func() bool {
					report, err := s.Check(t.Context(), CheckConfig{})
					return err == nil && report.WrongDigests+report.Orphans == 0
				})
			})
		}
	}
}

// Who was blocked stays so, and a tenant whose policy is lost is closed to others.
func TestWhatIsUnreadableHidesRatherThanShows(t *testing.T) {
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
		eventually(t, "the block is in force", func() bool {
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

// Keys that no release has written are quarantined too.
func TestAKeyOfNobody(t *testing.T) {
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
	eventually(t, "all are put aside", func() bool {
		report, err := s.Check(t.Context(), CheckConfig{})
		return err == nil && report.Aside == 8 && report.WrongDigests == 0
	})
}

// What was quarantined is kept for a week.
func TestWhatWasPutAsideIsForgotten(t *testing.T) {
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
