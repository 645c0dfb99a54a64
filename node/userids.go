package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/condition"
	"rollcall/internal/wheel"
	"rollcall/persistence/table"
	"rollcall/persistence/table/userids"
)

// recordEvery is the interval at which a node looks whether it has to store its settings for user ids.
const recordEvery = 250 * time.Millisecond

// CheckUserIDs returns an error if this node may not use the given settings, because they contradict the cluster's.
func (n *Node) CheckUserIDs(s userids.Settings) error {
	return checkUserIDs(s, n.actors.Data.IDRules.Schemes())
}

func checkUserIDs(s userids.Settings, stored userids.Schemes) error {
	if err := s.Check(stored); err != nil {
		return fmt.Errorf("%w. %s", err, s.Remedy())
	}
	return nil
}

// checkStoredUserIDs returns an error if the settings contradict the node's own data. It comes before the parts that write.
func (n *Node) checkStoredUserIDs(c *Config) error {
	stored, err := userids.Stored(n.store)
	switch {
	case err != nil:
		return err
	case len(stored) > 0 && c.UserIDs.Missing:
		return fmt.Errorf("an --issuer is needed because --data %s has users who are stored with %v: "+
			"without one the node gives tokens to everybody, which only --dev allows here", c.Store.Dir, stored)
	}
	return checkUserIDs(c.UserIDs, stored)
}

// UseUserIDs tells the node which settings decide its users' ids from now on.
func (n *Node) UseUserIDs(s userids.Settings) { n.userIDs.Store(&s) }

// userIDsBind reports whether the cluster has users. Until then an operator may try out settings.
func (n *Node) userIDsBind() bool {
	if len(n.actors.Data.IDRules.Schemes()) > 0 {
		return true
	}
	if n.self.Roles&topology.Presence != 0 {
		return n.HasUsers()
	}
	// A pure gateway cannot know with which settings the users were stored. It decides only if no storing member can.
	has := func(roles topology.Role) bool {
		return slices.ContainsFunc(n.actors.Table().Members, func(m topology.Member) bool { return m.Roles == roles })
	}
	return n.identity.Identity().Established() && has(topology.Presence) && !has(everyRole)
}

// recordUserIDs stores the node's settings as the cluster's, once after the start and after each reload.
func (n *Node) recordUserIDs(ctx context.Context) {
	defer n.panics.One("the settings that decide users' ids")
	for recorded := (*userids.Settings)(nil); wheel.Await(ctx, recordEvery); {
		own := n.userIDs.Load()
		if own != recorded && len(own.Schemes) > 0 && n.userIDsBind() && table.InForce(n.actors.Data.IDRules.Record(ctx, *own)) {
			recorded = own
		}
	}
}

// userIDConditions reports a member whose settings contradict the cluster's, as while they are changed node by node.
func (n *Node) userIDConditions() []condition.Result {
	part, own := condition.Part{Check: "configuration", Subject: "user ids"}, n.userIDs.Load()
	if wrong := n.actors.Data.IDRules.Schemes().Contradicted(own.Schemes); len(wrong) > 0 {
		return []condition.Result{part.Failing(own.Remedy(),
			"The settings %v give users other ids than the cluster's %v, so their revocations and blocks do not apply.", own.Schemes, wrong)}
	}
	return []condition.Result{part.OK()}
}
