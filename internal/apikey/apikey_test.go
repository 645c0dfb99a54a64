package apikey

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/internal/replicated"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/panics"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/wheel"
)

var (
	home  = presence.TenantID{0xaa, 15: 1}
	alice = presence.UserID{Tenant: home, MRI: "8:alice"}
)

// newKeys returns the keys of a node that has no other members.
func newKeys(t testing.TB, disk *persistence.Store) *Keys {
	log, timers := slog.New(slog.DiscardHandler), wheel.New(wheel.DefaultTick, wheel.DefaultSlots)
	node := cluster.NewNode(cluster.Config{
		Self: topology.Member{ID: "n1", Incarnation: 1, Addr: "n1:1", Roles: topology.Gateway}, Joining: true,
		Log: log, Wheel: timers, Now: time.Now, Registerer: prometheus.NewRegistry(),
	})
	t.Cleanup(node.Close)
	sync := replicated.NewSync(replicated.Config{
		Self: "n1", Node: node, Wheel: timers, Now: time.Now, Panics: panics.New(log, nil, nil),
		Dropped: func() {}, StoreFailed: func() {}, FirstSynced: func() {},
	})
	k, err := Load(sync, Config{Node: node, Disk: disk, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func create(t testing.TB, k *Keys, owner, name string) *messages.APIKey {
	t.Helper()
	key, _, err := k.Create(t.Context(), Spec{Tenant: home, Owner: owner, Name: name})
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func TestLateRecordOfAUseUndoesNoRevocationOrErasure(t *testing.T) {
	disk, err := persistence.Open(persistence.Config{Dir: t.TempDir(), NoSync: true, Ballast: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = disk.Close() }()
	k := newKeys(t, disk)
	revoked, erased := create(t, k, "", "wall"), create(t, k, alice.MRI, "lamp")
	k.NoteUse(revoked)
	k.NoteUse(erased)
	late := k.takeUses()
	_, err = k.Erase(t.Context(), alice)
	if err = errors.Join(err, k.Revoke(t.Context(), revoked), k.Put(t.Context(), late...)); err != nil || len(late) != 2 {
		t.Fatal(late, err)
	}
	for place, keys := range map[string]*Keys{"in memory": k, "on disk": newKeys(t, disk)} {
		if r, e := keys.Find(revoked.Id), keys.Find(erased.Id); r.GetRevoked() == 0 || e.GetRevoked() == 0 || e.Name+e.Owner != "" {
			t.Errorf("%s: got %v and %v, want a revoked and an erased key", place, r, e)
		}
	}
}

func TestUseIsRecordedOnceAnHourAndLeavesTheChecksums(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeys(t, nil)
		go k.RecordUses(t.Context())
		id := create(t, k, "", "wall").Id
		sums, recorded := fmt.Sprint(k.Sums()), map[int64]bool{}
		for range 150 {
			k.NoteUse(k.Find(id))
			time.Sleep(time.Minute)
			recorded[k.Find(id).Used] = true
		}
		if len(recorded) != 3 || recorded[0] || fmt.Sprint(k.Sums()) != sums {
			t.Errorf("got the uses %v in 150 minutes, want 3; checksums before %s, after %v", recorded, sums, k.Sums())
		}
	})
}

func TestNoKeyIsCreatedBesideAnOlderMember(t *testing.T) {
	k := newKeys(t, nil)
	k.cfg.Node.SetMembers([]topology.Member{
		{ID: "n1", Incarnation: 1, Addr: "n1:1", Roles: topology.Gateway, Protocol: cluster.DirectoryProtocol},
		{ID: "n2", Incarnation: 1, Addr: "n2:1", Roles: topology.Gateway, Protocol: cluster.DirectoryProtocol - 1},
	})
	if _, _, err := k.Create(t.Context(), Spec{Tenant: home, Name: "wall"}); !errors.Is(err, messages.ErrOldMember) {
		t.Errorf("got %v, want ErrOldMember", err)
	}
}

// fill gives each of n users one key.
func fill(k *Keys, n int) {
	keys := make([]*messages.APIKey, n)
	for i := range keys {
		key := &messages.APIKey{Tenant: home[:], Owner: fmt.Sprint("8:u", i), Hash: make([]byte, 32)}
		key.Id = messages.APIKeyPrefix + string(messages.APIKeyAlphabet[partitionFor(key.Holder())]) + randomText(messages.APIKeyIDRandom-1)
		keys[i] = key
	}
	for i, part := range split(keys) {
		k.tables[i].Merge(part...)
	}
}

func wantRefusal(t *testing.T, k *Keys, owner, name, want string) {
	t.Helper()
	if _, _, err := k.Create(t.Context(), Spec{Tenant: home, Owner: owner, Name: name}); !errors.Is(err, messages.ErrBadRequest) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// limitRows has a test that exceeds each limit of the same name in docs/limits.md.
var limitRows = map[string]func(*testing.T){
	"keys": func(t *testing.T) {
		k := newKeys(t, nil)
		wantRefusal(t, k, "", strings.Repeat("é", 65), "1 to 64 characters")
		for owner, most := range map[string]int{"": 1000, alice.MRI: 10} {
			for i := range most {
				create(t, k, owner, fmt.Sprint(i))
			}
			wantRefusal(t, k, owner, "extra", "revoke one first")
		}
	},
	"kept-keys": func(t *testing.T) {
		k := newKeys(t, nil)
		for range 100 {
			if err := k.Revoke(t.Context(), create(t, k, alice.MRI, "lamp")); err != nil {
				t.Fatal(err)
			}
		}
		wantRefusal(t, k, alice.MRI, "lamp", "100 keys already")
	},
}

func TestDocumentedLimits(t *testing.T) {
	for name, cross := range limitRows {
		t.Run(name, cross)
	}
}

func TestFullTenantLeavesRoomForOthers(t *testing.T) {
	testkit.Slow(t)
	testkit.NoRace(t)
	k := newKeys(t, nil)
	fill(k, MaxPerTenant-1)
	create(t, k, alice.MRI, "last")
	wantRefusal(t, k, alice.MRI, "extra", "the tenant has 500000 keys")
	if _, _, err := k.Create(t.Context(), Spec{Tenant: presence.TenantID{1}, Name: "wall"}); err != nil {
		t.Error(err)
	}
}

// BenchmarkCreate measures one more key in a tenant whose 200,000 people have one each.
func BenchmarkCreate(b *testing.B) {
	k := newKeys(b, nil)
	fill(k, 200_000)
	for i := 0; b.Loop(); i++ {
		create(b, k, fmt.Sprint("8:u", i), "lamp")
	}
}
