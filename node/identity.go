package node

import (
	"context"
	"net/netip"

	"rollcall/cluster/topology"
	"rollcall/internal/condition"
	"rollcall/messages"
	"rollcall/node/admin"
	"rollcall/node/roster"
	"rollcall/persistence/table/access"
	"rollcall/persistence/table/policy"
	"rollcall/persistence/table/userids"
)

// openIdentity reads which cluster the data belongs to.
func (n *Node) openIdentity(c *Config) {
	n.UseUserIDs(c.UserIDs)
	host := &identityHost{node: n}
	v := roster.KeeperConfig{Host: host, Self: n.self, Dir: c.Store.Dir, Log: c.Log, Now: c.Now}
	if c.Cluster != nil {
		host.met = c.Cluster.Met
		v.HasSeeds, v.Seeks = len(c.Cluster.Join) > 0, len(c.Cluster.Join)+len(c.Cluster.Met) > 0
		// Both files came with one release, so a directory that lacks only the roster was never in a cluster.
		v.NoRoster = len(n.roster.Members()) == 0 && (len(c.UserIDs.Used) == 0 || len(c.Cluster.Met) > 0)
	}
	n.identity = roster.OpenKeeper(v)
	if c.Cluster != nil {
		n.actors.Data.Table.UseRoster(n.roster)
	}
	n.conditions.Watch(n.identity.Conditions)
	n.conditions.Watch(n.userIDConditions)
	n.conditions.Watch(n.twinConditions)
}

// twinConditions reports the members whose data directory has been copied to a second machine that runs too.
func (n *Node) twinConditions() (results []condition.Result) {
	g := n.gossip.Load()
	if g == nil {
		return nil
	}
	for _, pair := range g.Twins() {
		results = append(results, condition.Part{Check: "members", Subject: pair[0].ID}.Failing(
			"Stop the one that has the copy, and start it once with --reset-data. Then restart the other.",
			"The nodes at %s and %s run from copies of one data directory, and only the second takes part.", pair[0].Addr, pair[1].Addr))
	}
	return results
}

// Accepted reports whether the node has founded its cluster, or has been checked and filled by a member.
func (n *Node) Accepted() bool { return n.identity.Identity().Filled }

// identityHost implements roster.Host.
type identityHost struct {
	node *Node
	met  []netip.AddrPort
}

func (h *identityHost) Roster() (ids []string) {
	record := h.node.roster.Record()
	for _, e := range record.Entries {
		ids = append(ids, e.ID)
	}
	for _, f := range record.Forgotten {
		ids = append(ids, f.ID)
	}
	return ids
}

func (h *identityHost) HasData() bool {
	sums := h.node.actors.Data.Table.Sums()
	for _, automatic := range []rune{policy.DefaultPrefix, access.CookieKeyPrefix, userids.Prefix} {
		delete(sums, string(automatic))
	}
	return len(sums) > 0 || h.node.HasUsers()
}

func (h *identityHost) Search() roster.Search {
	g := h.node.gossip.Load()
	if g == nil {
		return roster.Search{}
	}
	status := g.Status()
	s := roster.Search{
		SeedStatus: g.SeedStatus(), Addr: status.Addr,
		Whole: len(h.node.roster.Absent()) == 0, Majority: h.node.roster.HasMajority(h.node.actors.Table()),
	}
	for _, p := range status.Members {
		s.Addresses = append(s.Addresses, p.Gossip)
	}
	for _, at := range h.met {
		s.Addresses = append(s.Addresses, at.String())
	}
	return s
}

func (h *identityHost) Admitted() []topology.Member { return h.node.actors.Table().Members }

func (h *identityHost) UserIDs() userids.Settings { return *h.node.userIDs.Load() }

func (h *identityHost) CheckUserIDs(s userids.Settings) error {
	stored := h.node.actors.Data.IDRules.Schemes()
	if len(stored) == 0 && h.HasData() { // none are stored before the first user
		stored = h.UserIDs().Schemes
	}
	return s.Check(stored)
}

func (h *identityHost) Vouches(applicants []string) error {
	reach := h.node.reach(applicants...)
	return reach.Vouches(h.node.answers() == nil)
}

// CaughtUp also asks whom the node reaches, because nothing is out of sync once the members that had the users are gone.
func (h *identityHost) CaughtUp() bool {
	n := h.node
	table := n.actors.Table()
	self, joined := table.Member(n.self.ID)
	if !joined || !self.Owns() || !n.roster.Known() || n.replicator.Status().OutOfSync > 0 {
		return false
	}
	reach := n.reach()
	return !reach.LacksUsers() && n.actors.Table() == table
}

func (h *identityHost) Reached(id string) bool { return h.node.cluster.peers.HasMet(id) }

func (h *identityHost) Ask(ctx context.Context, id string, question []byte) ([]byte, error) {
	reply, err := h.node.actors.Cluster().RequestNode(ctx, id, &messages.Survey{Topic: admin.VetTopic, Question: question})
	answer, _ := reply.(*messages.SurveyAnswer)
	return answer.GetAnswer(), err
}

func (h *identityHost) Fill(ctx context.Context, from topology.Member) error {
	return h.node.actors.Data.Table.Fill(ctx, from)
}

func (h *identityHost) Announce(self topology.Member) {
	if g := h.node.gossip.Load(); g != nil {
		g.Update(func(m *topology.Member) {
			m.Badge, m.Roles = self.Badge, self.Roles
			m.Leaving = self.Leaving || h.node.drain.draining() || h.node.clockGuard.Err() != nil
		})
	}
}
