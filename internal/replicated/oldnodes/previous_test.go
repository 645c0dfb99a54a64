package oldnodes

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"rollcall/actors/testnet"
	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/internal/base/order"
	"rollcall/internal/base/peerversion"
	"rollcall/internal/directory"
	"rollcall/internal/directory/dirstore"
	"rollcall/internal/replicated"
	"rollcall/internal/replicated/apikey"
	"rollcall/internal/replicated/connectorstore"
	"rollcall/internal/replicated/cookiekeys"
	"rollcall/internal/replicated/policy"
	"rollcall/internal/replicated/replicatedtest"
	"rollcall/internal/replicated/revocation"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/persistence/storetest"
	"rollcall/presence"
	"rollcall/wheel"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	home  = presence.TenantID{0xaa, 15: 1}
	alice = presence.UserID{Tenant: home, MRI: "8:alice"}
)

// member has all kinds of rows, and claims to be of an earlier release. So two members translate everything both ways.
type member struct {
	*replicatedtest.Node
	*Translator
	t testing.TB
}

func newMember(t testing.TB, id string, protocol uint32) *member {
	m := &member{Translator: &Translator{}, t: t}
	m.Node = replicatedtest.NewNet(t).Open(id, func(x *replicatedtest.Node) { x.Self.Protocol, x.Config.AskPrevious = protocol, m.Ask })
	table := m.Node.Table
	m.Translator.Table = table
	_, err1 := policy.Load(table, storetest.New(1, time.Now), func(presence.TenantID) {})
	_, err2 := revocation.Load(table, nil, time.Now)
	_, err3 := apikey.Load(table, time.Now)
	_, err4 := cookiekeys.Load(table, time.Now)
	_, err5 := connectorstore.Load(table, time.Now)
	_, err6 := dirstore.Open(dirstore.Config{Table: table})
	testkit.Must(t, errors.Join(err1, err2, err3, err4, err5, err6))
	return m
}

// withPair calls f with two members that are connected, but have not met.
func withPair(t *testing.T, protocol uint32, f func(t *testing.T, a, b *member)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(3 * time.Second) }) // lets the nodes' goroutines end
		var net testnet.Net
		t.Cleanup(net.Close)
		timers := wheel.New(wheel.DefaultTick, wheel.DefaultSlots)
		timers.Start(t.Context())
		list := []topology.Member{{ID: "a", Addr: "a:1", Roles: topology.Gateway}, {ID: "b", Addr: "b:1", Roles: topology.Gateway}}
		connect := func(self topology.Member) *member {
			m := newMember(t, self.ID, protocol)
			node := cluster.NewNode(cluster.Config{
				Self: self, Joining: true, Log: m.Config.Log, Wheel: timers, Now: time.Now, Registerer: prometheus.NewRegistry(),
			})
			t.Cleanup(node.Close)
			m.Translator.Node = node
			m.Translator.Register()
			cluster.Handle(node, m.serveRevoke)
			node.Connect(net.Join(self.ID, node))
			node.SetMembers(list)
			return m
		}
		f(t, connect(list[0]), connect(list[1]))
	})
}

// serveRevoke stands in for package admin.
func (m *member) serveRevoke(_ string, s *messages.Survey, reply func(proto.Message)) {
	var encoded []byte
	r := &messages.Revocation{}
	if s.Topic == "revoke" && json.Unmarshal(s.Question, &encoded) == nil && r.UnmarshalVT(encoded) == nil {
		m.merge(revocation.Row(r))
	}
	reply(&messages.SurveyAnswer{})
}

func (m *member) sectionOf(r *messages.Row) *replicated.Section {
	if dirstore.IsRow(r) {
		return m.Section(replicated.SectionOf(dirstore.Prefix, home))
	}
	return m.section(r.Key[0])
}

func (m *member) merge(rows ...*messages.Row) {
	for _, r := range rows {
		testkit.Must(m.t, m.sectionOf(r).Merge(m.t.Context(), r))
	}
}

// samples returns rows of all kinds, the directory's last.
func samples(t testing.TB) (rows []*messages.Row) {
	for i, tenant := range []byte{1, 1, 2} {
		p := presence.DefaultPolicy(presence.TenantID{0xaa, 15: tenant})
		p.Version = presence.Version(i + 1)
		wire, err := messages.FromPolicy(p)
		testkit.Must(t, err)
		rows = append(rows, policy.Row(wire))
	}
	const future = 4e12 // in Unix milliseconds, so that nothing has expired
	secret := make([]byte, 32)
	rows = append(rows,
		revocation.Row(&messages.Revocation{Tenant: home[:], Mri: alice.MRI, Version: 2}),
		revocation.Row(&messages.Revocation{Tenant: home[:], Application: "portal", Version: 3}),
		apikey.Row(&messages.APIKey{Id: "rck-aaaaaaaaaaaa", Tenant: home[:], Hash: secret, Used: 9}),
		apikey.Row(&messages.APIKey{Id: "rck-caaaaaaaaaaa", Tenant: home[:], Hash: secret, Revoked: future}),
		cookiekeys.Row(&messages.CookieKey{Id: future << 16, Secret: secret}))
	for prefix, rest := range map[string]string{"l": "12345678link-a", "c": "work/a", "p": "work/a"} {
		rows = append(rows, &messages.Row{Key: []byte(prefix + string(home[:]) + rest), Version: future, Origin: 2, Value: []byte("{}")})
	}
	team := directory.Group{ID: directory.GroupID(home, directory.CSV, "team"), Name: "Team", Source: directory.CSV}
	plan, err := directory.New(home, true).Plan(directory.Change{
		People: []directory.Person{{User: alice, Source: directory.CSV}}, Groups: []directory.Group{team},
		Members: []directory.Members{{Group: team.ID, Add: []presence.UserID{alice}}},
	})
	testkit.Must(t, err)
	for _, r := range plan.Records {
		key := r.AppendKey(replicated.BucketPrefix(dirstore.Prefix, home, r.Subject()))
		rows = append(rows, &messages.Row{Key: key, Version: 1e15, Origin: 7, Value: r.Value})
	}
	return rows
}

// The code of release 0.3.0 has computed these checksums, with another time of the first key's last use.
func TestChecksumsAreThoseOfEarlierReleases(t *testing.T) {
	withPair(t, peerversion.Directory, func(t *testing.T, a, b *member) {
		b.merge(samples(t)...)
		for request, want := range map[proto.Message]proto.Message{
			&messages.PolicyDigest{Sum: 0x4e6c9fffb1e032ca}: &messages.Policies{ // it has no policies, because the sums are equal
				Revocations: 0xf76c7c912f3e0952, CookieKeys: 0xfedd39d46a185ef6,
				ApiKeys:         []uint64{0: 0xebf6f589907af4e1, 2: 0xc5b1ab713b512e0d, 31: 0},
				ConnectorTables: []uint64{24: 0x5630675bcbb612d5, 32: 0xbd45280e8059130c, 33: 0x9e59b9b0ce0918f8},
			},
			&messages.DirectoryRoots{}:                      &messages.DirectoryRoots{Tenants: home[:], Roots: []uint64{0xd04173f50f20747f}},
			&messages.ListDirectoryBuckets{Tenant: home[:]}: &messages.DirectoryBuckets{Sums: map[uint32]uint64{0x654: 0x2f07e88665b0b3ec, 0x8b9: 0xa1398b6ea96fc093}},
		} {
			if got, err := ask[proto.Message](t.Context(), a.Translator, "b", request); err != nil || !proto.Equal(got, want) {
				t.Errorf("%T: got %v, %v; want %v", request, got, err, want)
			}
		}
	})
}

func TestAllKindsAndPagesAreFetched(t *testing.T) {
	withPair(t, peerversion.Directory, func(t *testing.T, a, b *member) {
		a.merge(samples(t)...)
		rows := make([]*messages.Row, 4000) // two pages
		for i := range rows {
			rows[i] = revocation.Row(&messages.Revocation{Tenant: home[:], Mri: fmt.Sprint("8:u", i), Version: 1, Reason: strings.Repeat("x", 250)})
		}
		testkit.Must(t, b.section(revocation.Prefix).Merge(t.Context(), rows...))
		if replicatedtest.Meet(a.Node, b.Node); !maps.Equal(a.Sums(), b.Sums()) || len(a.Sums()) != 8 {
			t.Errorf("got %x and %x", a.Sums(), b.Sums())
		}
	})
}

func TestWritesArePushedToReleasesThatKeepThem(t *testing.T) {
	for protocol, kept := range map[uint32]string{peerversion.Directory: "PRkslcpd", peerversion.Surveys: "PR", 1: "P"} {
		withPair(t, protocol, func(t *testing.T, a, b *member) {
			replicatedtest.Meet(a.Node, b.Node)
			for _, r := range samples(t) {
				err := a.sectionOf(r).Write(t.Context(), func(tx *replicated.Tx) error { tx.Merge(r); return nil })
				if arrived := a.sectionOf(r).Sum() == b.sectionOf(r).Sum(); err != nil || arrived != strings.Contains(kept, string(r.Key[:1])) {
					t.Errorf("protocol %d, row %q: %v; arrived: %v", protocol, r.Key, err, arrived)
				}
			}
		})
	}
}

func TestErasureReachesEarlierReleasesAsDeletions(t *testing.T) {
	withPair(t, peerversion.Directory, func(t *testing.T, a, b *member) {
		a.merge(samples(t)...)
		replicatedtest.Meet(a.Node, b.Node)
		found, err := a.BeginErasure(t.Context(), alice, order.VersionAt(time.UnixMicro(1e15)))
		for _, r := range b.Disk.List(nil) {
			if u, _ := dirstore.UserOf(r); u == alice && len(r.Value) > 0 {
				t.Errorf("the other member still has %q", r.Key)
			}
		}
		if !found || err != nil {
			t.Errorf("got %v, %v", found, err)
		}
	})
}

// FuzzRequests sends a node any request of an earlier release.
func FuzzRequests(f *testing.F) {
	kinds := []proto.Message{
		&messages.DirectoryPush{Tenant: home[:], Rows: append(samples(f), &messages.Row{Key: []byte("x"), Version: 1})},
		&messages.FetchDirectoryRows{Tenant: home[:], Buckets: []*messages.FetchDirectoryRows_Bucket{{Number: 1}, {Number: 1 << 20}}},
		&messages.DirectoryRoots{}, &messages.ListDirectoryBuckets{},
		&messages.PolicyDigest{}, &messages.Policies{Policies: []*messages.Policy{{}}}, &messages.ListRevocations{},
		&messages.ListAPIKeys{Partition: 32}, &messages.APIKeys{Keys: []*messages.APIKey{{}}}, &messages.CookieKeys{Keys: []*messages.CookieKey{{}}},
		&messages.ListConnectorRows{Table: 34}, &messages.ConnectorRows{Rows: samples(f)},
	}
	for kind, request := range kinds {
		seed, _ := proto.Marshal(request)
		f.Add(uint8(kind), seed)
	}
	m := newMember(f, "a", peerversion.Directory)
	f.Fuzz(func(t *testing.T, kind uint8, data []byte) {
		request, serve := proto.Clone(kinds[int(kind)%len(kinds)]), m.serveSmall
		if strings.Contains(string(proto.MessageName(request)), "Directory") {
			serve = m.serveDirectory
		}
		if proto.Unmarshal(data, request) == nil {
			_, _ = serve(t.Context(), "b", request)
		}
		if testkit.Must(t, m.Flush(t.Context())); len(m.Disk.List([]byte("x"))) > 0 {
			t.Fatal("a row of another kind was stored")
		}
	})
}
