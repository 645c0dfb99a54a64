package node

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"rollcall/actors"
	"rollcall/cluster/gossip"
	"rollcall/cluster/peers"
	"rollcall/cluster/topology"
	"rollcall/internal/node/admission"
	"rollcall/persistence"
	"rollcall/persistence/history"
	"rollcall/replication"
	"rollcall/tracing"
	"rollcall/trouter"
)

// ClusterConfig makes a node a member of a cluster. Name, Gossip and Peer are
// required.
type ClusterConfig struct {
	Name    string           // of the cluster: 1 to 64 of a-z 0-9 . - _
	Gossip  string           // host:port of membership, UDP and TCP; port 0 is a free one
	Peer    string           // host:port of the way to other nodes, TCP; port 0 is a free one
	Secrets string           // directory with certificates and keys; empty on loopback addresses only
	Join    []string         // seeds, as gossip.Config.Join takes them; none: the first node
	Met     []netip.AddrPort // members of before, as gossip.Met reads them
	Expect  int              // members below which the node is not ready; 0: none
	Roles   topology.Role    // 0: all
	Zone    string

	GossipAdvertise, PeerAdvertise string // host:port at which others reach Gossip and Peer; empty: those themselves
}

// everyRole is what a node does that is told nothing else.
const everyRole = topology.Gateway | topology.Presence

// MetFile is where a node writes down who the other members are. It lies in the data
// directory: a restart finds them there.
func MetFile(dir string) string { return filepath.Join(dir, "members") }

// membership is a node's part in a cluster. A node without one is alone.
type membership struct {
	name      string
	peers     *peers.Peers
	gossip    *gossip.Gossip
	admission *admission.Gate

	credentials *peers.Credentials // nil: no encryption
}

// roles are what this node does.
func (c *Config) roles() topology.Role {
	if c.Cluster == nil || c.Cluster.Roles == 0 {
		return everyRole
	}
	return c.Cluster.Roles
}

// mode is zero for a node without an issuer that serves no client: it fits into any cluster.
func (c *Config) mode() topology.Mode {
	switch {
	case c.Issuer == nil:
		return topology.Production
	case c.roles()&topology.Gateway != 0:
		return topology.Development
	}
	return 0
}

// member is this node as others see it; Addr is not known yet.
func (n *Node) member(c *Config) topology.Member {
	m := topology.Member{
		ID:          topology.IDOf(n.store.Node()),
		Incarnation: uint64(max(c.Now().UnixMilli(), 1)),
		Roles:       c.roles(),
		Mode:        c.mode(),
		Protocol:    peers.Protocol,
	}
	if c.Cluster != nil {
		m.Zone = c.Cluster.Zone
	}
	if m.Roles&topology.Gateway != 0 {
		m.URL = c.Base
	}
	return m
}

// openActors starts the actors' engine. One that joins others serves nothing
// before it knows them.
func (n *Node) openActors(c *Config) (err error) {
	n.self = n.member(c)
	n.replicator, err = replication.New(replication.Config{
		Disk: n.store, Node: n.store.Node(), Self: n.self, Ack: c.Ack, Min: c.Min,
		History: history.Open(filepath.Join(c.Store.Dir, persistence.HistoryDir), n.store.Writable),
		Wheel:   n.wheel, Now: c.Now, Log: c.Log, Registerer: n.registry, Fatal: c.Fatal,
	})
	if err != nil {
		return err
	}
	n.tracer = tracing.New(c.Traces, n.self.ID, c.Name, c.Build.Version, c.Now)
	n.actors, err = actors.New(actors.Config{
		Self: n.self, Joining: c.Cluster != nil && len(c.Cluster.Join)+len(c.Cluster.Met) > 0, Seed: n.store.Node(),
		Store: n.replicator, Replicator: n.replicator, Log: c.Log, Wheel: n.wheel, Now: c.Now, Registerer: n.registry, Limits: trouter.DefaultLimits,
		Fatal: c.Fatal, Tracer: n.tracer, Revocations: n.store, Latest: n.clock.Latest,
	})
	return err
}

// join makes the node a member: first the way to the others is open, then they
// are told of it. After a failure leave closes the opened parts.
func (n *Node) join(c *Config) error {
	if c.Cluster == nil {
		return nil
	}
	m := &membership{name: c.Cluster.Name, admission: admission.New(n.panics, c.Log, n.self.ID, c.Now)}
	n.cluster = m
	var err error
	if m.peers, err = n.openPeers(c); err != nil {
		return err
	}
	n.self.Addr = m.peers.Addr()
	n.actors.Cluster().Connect(m.peers)
	m.admission.Start(admission.Hooks{
		Connect: n.setPeers, Reached: m.peers.HasMet, ClockKnown: n.clock.Knows, ClockRight: n.clockGuard.Fits, Admit: n.actors.Cluster().SetMembers,
	})
	keys := ""
	if c.Cluster.Secrets != "" {
		keys = filepath.Join(c.Cluster.Secrets, "gossip.keys")
	}
	m.gossip, err = gossip.Start(gossip.Config{
		Self: n.self, Cluster: c.Cluster.Name, Bind: c.Cluster.Gossip, Keys: keys,
		Name: c.Name, Version: c.Build.Version, Advertise: c.Cluster.GossipAdvertise,
		Join: c.Cluster.Join, Expect: c.Cluster.Expect, Met: c.Cluster.Met, MetFile: MetFile(c.Store.Dir),
		Log: c.Log, Registerer: n.registry, Now: c.Now, Changed: m.admission.Changed, Fatal: c.Fatal,
		SyncTime: n.store.SyncTime, Answers: func(id string) bool { return m.peers.Answers(id, n.silenceGrace(c, id)) },
	})
	if err != nil {
		return fmt.Errorf("gateway: %w", err)
	}
	n.gossip.Store(m.gossip)
	c.Log.Info("member of a cluster", "cluster", m.name, "id", n.self.ID, "roles", topology.RoleNames(n.self.Roles),
		"zone", n.self.Zone, "gossip", m.gossip.Addr(), "peer", m.peers.Addr(), "next", "--join "+m.gossip.Addr())
	return nil
}

// setPeers says whom this node knows of: what their clocks show is kept.
func (n *Node) setPeers(list []topology.Member) {
	n.cluster.peers.SetMembers(list)
	n.clockGuard.SetMembers(n.self.ID, list)
	n.clock.Forget(func(peer string) bool {
		return slices.ContainsFunc(list, func(m topology.Member) bool { return m.ID == peer })
	})
}

// watchClock starts the clock guard. A standalone node has no other clock to compare its own with.
func (n *Node) watchClock() {
	if n.cluster == nil {
		return
	}
	joined := func() bool { return n.cluster.admission.Ready() == nil }
	n.clockGuard.Start(joined, func(withdraw bool) bool {
		draining := false
		n.cluster.gossip.Update(func(m *topology.Member) { // a drain may begin at any time
			draining = n.drain.draining()
			m.Leaving = withdraw || draining
		})
		return !draining
	})
}

// unreachableFor is longer than a client keeps a silent connection.
const unreachableFor = 2 * time.Minute

// unreachableGateways returns the ids of gateways that have recently dropped out of the table without
// leaving. Such a node may be paused or cut off, and still hold endpoints.
func (n *Node) unreachableGateways() (ids []string) {
	if n.cluster == nil {
		return nil
	}
	table := n.actors.Table()
	for _, p := range n.cluster.gossip.Status().Members {
		_, admitted := table.Member(p.ID)
		if !admitted && p.State != gossip.Left && p.Roles&topology.Gateway != 0 && time.Since(p.Since) < unreachableFor {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// briefSilence is longer than what a link's outage of a second does to a connection.
const briefSilence = 3 * time.Second

// silenceGrace returns how long a silent member that gossip reports as dead stays in the table. Its
// removal would copy its shards and start the grace of its devices. Where commits wait for the
// member and no shard would be copied, it is removed at once, unless it flaps.
func (n *Node) silenceGrace(c *Config, id string) time.Duration {
	node := n.actors.Cluster()
	t := node.Table()
	spare := c.Ack != 0 && max(c.Ack, c.Min) < t.Copies()
	if spare && (node.SuspectsOnly(id) || !t.HoldsAll(id)) || node.Flaps(id) {
		return briefSilence
	}
	return 0
}

func (n *Node) openPeers(c *Config) (*peers.Peers, error) {
	var secrets *peers.Credentials
	var err error
	if dir := c.Cluster.Secrets; dir != "" {
		if secrets, err = peers.LoadCredentials(dir, c.Cluster.Name, c.Log, c.Now); err != nil {
			return nil, err
		}
	}
	n.cluster.credentials = secrets
	return peers.Start(peers.Config{
		System: n.actors.Cluster().System, Cluster: c.Cluster.Name, Self: n.self, Bind: c.Cluster.Peer, Credentials: secrets,
		Log: n.peerLog(), Wheel: n.wheel, Now: c.Now, Registerer: n.registry, Fatal: c.Fatal,
		Node: n.actors.Cluster(), Clock: n.clock, Met: n.cluster.admission.Wake, Advertise: c.Cluster.PeerAdvertise,
	})
}

// leaveTime bounds the goodbye to the other members.
const leaveTime = 2 * time.Second

// leave says goodbye, so that nobody waits for this node, and ends the way to
// the others. The actors cannot send to other nodes after it.
func (n *Node) leave() {
	m := n.cluster
	if m == nil {
		return
	}
	if m.gossip != nil {
		if err := m.gossip.Leave(leaveTime); err != nil {
			n.peerLog().Warn("not every member was told that this one leaves: they will find out", "error", err)
		}
	}
	m.admission.Close()
	if m.peers != nil {
		m.peers.Close()
	}
}

// close ends what leave left.
func (m *membership) close() error {
	if m == nil || m.gossip == nil {
		return nil
	}
	return m.gossip.Close()
}

// ready says why a member should get no traffic. One that still takes over
// shards should: their owners serve them until it has them.
func (m *membership) ready() error {
	if m == nil {
		return nil
	}
	if m.gossip == nil {
		return errors.New("the node has not joined its cluster")
	}
	if err := m.gossip.Ready(); err != nil {
		return err
	}
	return m.admission.Ready()
}

// Membership says where a node of a cluster is reached by the others.
type Membership struct {
	Cluster string
	ID      string
	Gossip  string // host:port, what the next node joins
	Peer    string // host:port
	Roles   topology.Role
}

// Membership is false for a node that is alone.
func (n *Node) Membership() (Membership, bool) {
	if n.cluster == nil {
		return Membership{}, false
	}
	return Membership{
		Cluster: n.cluster.name, ID: n.self.ID, Gossip: n.cluster.gossip.Addr(), Peer: n.cluster.peers.Addr(),
		Roles: n.self.Roles,
	}, true
}
