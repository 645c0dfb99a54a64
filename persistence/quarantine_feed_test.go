package persistence

import (
	"errors"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/persistence/internal/feed"
	"rollcall/persistence/internal/kv"
	"rollcall/presence"
	"rollcall/shard"
)

// keysWith are all keys that begin so.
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

// A change that came before its predecessor is something that the store reads.
func TestAChangeThatWaitsIsNothingWrong(t *testing.T) {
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

// Whatever of the feed cannot be read, the store goes on and opens again; readers
// are told to begin anew where something is missing, and miss nothing after it.
func TestTheFeedBehindAnUnreadableValue(t *testing.T) {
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
