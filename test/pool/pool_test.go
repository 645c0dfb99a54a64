// Package pool tests in virtual time how clients of the Go SDK spread over real gateways. It opens no socket.
package pool

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/client"
	"rollcall/cluster/topology"
	"rollcall/gateway/auth"
	"rollcall/gateway/auth/devissuer"
	"rollcall/node"
	"rollcall/node/spread"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/test/nodetest/inprocess"
	"rollcall/test/simnet"
	"rollcall/test/testkit"
)

const (
	issuer   = "https://issuer.example"
	balancer = "http://127.0.3.1:8080"
	people   = 140
	// enough is the time for the rule's patience and for all its waves.
	enough = spread.Patience + 3*time.Minute
)

// machine runs a node.
type machine struct {
	ip      netip.Addr
	roles   topology.Role
	dir     string
	node    *node.Node
	process *simnet.Process
	inPool  atomic.Bool  // the balancer's check passes
	dialled atomic.Int64 // the connections that clients have opened to it
}

func (m *machine) addr() string { return netip.AddrPortFrom(m.ip, inprocess.PublicPort).String() }

// cluster is one node that only stores users, two gateways, and their clients.
type cluster struct {
	t        *testing.T
	net      *simnet.Net
	signer   *devissuer.Signer
	store    *machine
	gateways []*machine
	turn     atomic.Int64 // of the balancer

	mu      sync.Mutex
	offline []string // the users whom the watcher has seen offline
}

// play runs a story on a new cluster.
func play(t *testing.T, story func(*cluster)) {
	testkit.Slow(t)
	testkit.NoRace(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2027, 1, 4, 9, 0, 0, 0, time.UTC))) // versions cannot express synctest's year 2000
		signer, err := devissuer.NewSigner(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), "")
		testkit.Must(t, err)
		c := &cluster{t: t, net: simnet.New(1), signer: signer}
		t.Cleanup(func() { time.Sleep(time.Minute) }) // gossip's last probes end by their timeouts
		c.store = c.newMachine(1, topology.Presence)
		c.gateways = []*machine{c.newMachine(2, topology.Gateway), c.newMachine(3, topology.Gateway)}
		for _, m := range append([]*machine{c.store}, c.gateways...) {
			c.start(m)
			t.Cleanup(func() { c.stop(m) })
		}
		story(c)
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.offline) > 0 {
			t.Errorf("the watcher has seen %v offline", c.offline)
		}
	})
}

func (c *cluster) newMachine(number byte, roles topology.Role) *machine {
	return &machine{ip: netip.AddrFrom4([4]byte{127, 0, 1, number}), roles: roles, dir: c.t.TempDir()}
}

func (c *cluster) start(m *machine) {
	keys := map[string][]crypto.PublicKey{issuer: {c.signer.Public()}}
	verifier, err := auth.New(context.Background(), auth.Config{Keys: keys, Audience: node.Audience})
	testkit.Must(c.t, err)
	m.process = c.net.Start(m.ip)
	m.node, err = inprocess.Simulate(m.process, time.Now, []netip.Addr{c.store.ip}, node.Config{
		Name: m.ip.String(), Verifier: verifier, Store: persistence.Config{Dir: m.dir}, Cluster: &node.ClusterConfig{Roles: m.roles},
		Log: slog.New(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	testkit.Must(c.t, err)
	time.Sleep(10 * time.Second)
	m.inPool.Store(true)
}

func (c *cluster) stop(m *machine) {
	testkit.Must(c.t, m.node.Close())
	m.process.Kill()
}

// restartGateways restarts one after the other, which leaves all clients at the first.
func (c *cluster) restartGateways() {
	for _, m := range c.gateways {
		m.inPool.Store(false)
		_, err := m.node.Drain(context.Background(), nil)
		testkit.Must(c.t, err)
		c.stop(m)
		c.start(m)
	}
	if counts := c.counts(); counts[1] != 0 {
		c.t.Fatalf("the restart has left %v", counts)
	}
}

// counts returns the number of clients at each gateway.
func (c *cluster) counts() (counts []int) {
	for _, m := range c.gateways {
		counts = append(counts, m.node.Front.Conns.Sockets())
	}
	return counts
}

func (c *cluster) dials() int64 { return c.gateways[0].dialled.Load() + c.gateways[1].dialled.Load() }

// route returns the gateway that a connection to an address reaches.
type route func(addr string) *machine

// roundRobin is a balancer to which every address leads, as with a common public URL.
func (c *cluster) roundRobin(string) *machine {
	for {
		if m := c.gateways[c.turn.Add(1)%2]; m.inPool.Load() {
			return m
		}
	}
}

func (c *cluster) direct(addr string) *machine {
	return c.gateways[slices.IndexFunc(c.gateways, func(m *machine) bool { return m.addr() == addr })]
}

func guid(person int) string { return fmt.Sprintf("%08x-6c1f-4f0e-a9be-000000000000", person+1) }

func (c *cluster) newClient(person int, via route, config client.Config) *client.Client {
	token, err := c.signer.Sign(devissuer.Token{Issuer: issuer, Audience: node.Audience, Issued: time.Now(), Life: time.Hour}, map[string]any{
		"tid": devissuer.HomeTenant.String(), "oid": guid(person), "azp": devissuer.DemoApp, "idtyp": "user", "scp": "Presence.Read.All Presence.ReadWrite",
	})
	testkit.Must(c.t, err)
	process := c.net.Start(netip.AddrFrom4([4]byte{127, 1, 0, byte(person + 1)}))
	config.Token = client.StaticToken(token)
	config.HTTP = &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		m := via(addr)
		m.dialled.Add(1)
		return process.Dial(ctx, m.addr())
	}}}
	made, err := client.New(config)
	testkit.Must(c.t, err)
	c.t.Cleanup(func() {
		_ = made.Close() // it may be between two gateways
		process.Kill()
	})
	return made
}

// connect brings all people online, and lets the last one watch the others.
func (c *cluster) connect(via route, servers ...string) {
	var last *client.Client
	var users []string
	for person := range people {
		last = c.newClient(person, via, client.Config{Servers: servers, OnChange: c.noteOffline})
		_, err := last.Publish(c.t.Context(), client.Device{Availability: presence.Busy})
		testkit.Must(c.t, err)
		users = append(users, "8:orgid:"+guid(person))
	}
	testkit.Must(c.t, last.Watch(c.t.Context(), users...))
	time.Sleep(time.Second)
	if first, _ := last.Presence(users[0]); first.Availability != presence.Busy {
		c.t.Fatalf("the watcher sees %+v", first)
	}
}

func (c *cluster) noteOffline(p client.Presence) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.Availability != presence.Busy {
		c.offline = append(c.offline, p.User)
	}
}

// wantEven waits for the clients to spread, and then checks that they stay.
func (c *cluster) wantEven() {
	time.Sleep(enough)
	counts, dials := c.counts(), c.dials()
	if counts[0]+counts[1] != people || slices.Max(counts) > people*6/10 {
		c.t.Errorf("the gateways have %v clients", counts)
	}
	time.Sleep(spread.Patience + time.Minute)
	if later := c.dials() - dials; later > 0 {
		c.t.Errorf("%d clients were moved after they had spread", later)
	}
}

func TestClientsBehindABalancerSpreadAfterARollingRestart(t *testing.T) {
	play(t, func(c *cluster) {
		c.connect(c.roundRobin, balancer)
		c.restartGateways()
		c.wantEven()
	})
}

func TestClientsWithAllAddressesSpreadAfterARollingRestart(t *testing.T) {
	play(t, func(c *cluster) {
		c.connect(c.direct, "http://"+c.gateways[0].addr(), "http://"+c.gateways[1].addr())
		c.restartGateways()
		c.wantEven()
	})
}

func TestClientsThatReachNoOtherGatewayCostOneTrial(t *testing.T) {
	play(t, func(c *cluster) {
		for person := range people {
			c.net.Cut(netip.AddrFrom4([4]byte{127, 1, 0, byte(person + 1)}), c.gateways[1].ip, true)
		}
		c.connect(c.direct, "http://"+c.gateways[0].addr(), "http://"+c.gateways[1].addr())
		time.Sleep(enough + spread.Patience)
		if moved := c.gateways[0].dialled.Load() - people; moved != 40 || c.counts()[0] != people {
			c.t.Errorf("%d clients were moved, and the gateways have %v", moved, c.counts())
		}
	})
}

func TestPlacedClientsStay(t *testing.T) {
	play(t, func(c *cluster) {
		c.connect(c.direct, "http://"+c.gateways[0].addr()+"/at/team-7")
		time.Sleep(spread.Patience + time.Minute)
		if moved := c.dials() - people; moved > 0 {
			c.t.Errorf("%d clients were moved", moved)
		}
	})
}

func TestANodeThatOnlyStoresHasNoShare(t *testing.T) {
	play(t, func(c *cluster) {
		c.gateways[1].inPool.Store(false)
		_, err := c.gateways[1].node.Drain(context.Background(), nil)
		testkit.Must(c.t, err)
		c.stop(c.gateways[1])
		c.connect(c.roundRobin, balancer)
		time.Sleep(spread.Patience + time.Minute)
		if moved := c.dials() - people; moved > 0 {
			c.t.Errorf("%d clients were moved", moved)
		}
		c.start(c.gateways[1])
	})
}
