package roster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"rollcall/cluster/topology"
	"rollcall/persistence/table/userids"
)

// standing is what another node is to this one.
type standing int

const (
	fellow     standing = iota // both are members of one cluster
	unchecked                  // one of them has yet to be accepted by the other's cluster
	foreign                    // it belongs to another cluster
	outdated                   // its data would undo the restore that this node's data comes from
	superseder                 // this node's data would undo the restore that its data comes from
)

// refused reports whether the two nodes must not even be connected.
func (s standing) refused() bool { return s >= foreign }

func identityOf(m topology.Member) topology.Identity { return topology.IdentityFromBadge(m.Badge) }

// ranThrough reports whether m stores users and has been running since before the restore of the other node's data.
func ranThrough(m, restored topology.Member) bool {
	return m.Roles&topology.Presence != 0 && int64(m.Incarnation) < identityOf(restored).Restored
}

// supersedes reports whether the data of b would undo the restore that a's data comes from.
func supersedes(a, b topology.Member) bool {
	return identityOf(a).Supersedes(identityOf(b), ranThrough(b, a))
}

// judge returns the standing of other. known reports whether it is in the roster of self. Such a node is a fellow under
// any established identity, because the nodes of an upgraded cluster may each have made one before they met.
func judge(self, other topology.Member, known bool) standing {
	own, theirs := identityOf(self), identityOf(other)
	both := own.Filled && theirs.Filled
	known = known && own.Established() && theirs.Established()
	switch {
	case self.ID == other.ID, both && (own.ID == theirs.ID || known):
		return fellow
	case supersedes(self, other):
		return outdated
	case supersedes(other, self):
		return superseder
	case own.Final && theirs.Final && own.ID != theirs.ID:
		return foreign
	}
	return unchecked
}

const (
	emptyRemedy    = "start each once with --reset-data, which moves its data aside"
	strangerRemedy = "If these are two clusters, give each its own --cluster name, and check --join. If nodes have lost their disks " +
		"and begun anew, keep the disks of the older cluster: stop all nodes of the newer one, then " + emptyRemedy + "."
	restoreRemedy = "If that restore was meant, stop all nodes with a directory from before it, then " + emptyRemedy + ". " +
		"If it was a mistake, stop the restored node, and start it once with --reset-data or restore into a new directory without --replace."
)

// refusal says why two nodes do not work together, and what to do.
type refusal struct {
	Cause   string `json:"cause"`
	Remedy  string `json:"remedy"`
	Foreign bool   `json:"foreign,omitempty"` // they belong to different clusters
}

func (r *refusal) Error() string { return r.Cause + ". " + r.Remedy }

// explain returns the refusal for a standing that is refused.
func explain(s standing, self, other topology.Member) *refusal {
	own, theirs := identityOf(self), identityOf(other)
	r := &refusal{Remedy: restoreRemedy, Foreign: true}
	switch s {
	case outdated:
		r.Cause = fmt.Sprintf("the data directory of the node at %s is from before the restore of %s", other.Addr, timeText(own.Restored))
	case superseder:
		r.Cause = fmt.Sprintf("the node at %s has the data of a restore of %s, and this node's data directory is from before that", other.Addr, timeText(theirs.Restored))
	default:
		return stranger(other, own)
	}
	if !own.Replaces(theirs) && !theirs.Replaces(own) {
		r.Cause += ", or from another cluster"
		r.Remedy = "If these are two clusters, give each its own --cluster name, and check --join. Otherwise: " + restoreRemedy
	}
	return r
}

// stranger returns the refusal of m by a cluster that it does not belong to.
func stranger(m topology.Member, cluster topology.Identity) *refusal {
	describe := func(i topology.Identity) string {
		if i.Inherited {
			return fmt.Sprintf("%s, which began under an earlier release", i.ID)
		}
		return fmt.Sprintf("%s, which began at %s", i.ID, timeText(i.Founded))
	}
	cause := fmt.Sprintf("the node at %s belongs to another cluster: it has the data of %s, and not of %s", m.Addr, describe(identityOf(m)), describe(cluster))
	return &refusal{cause, strangerRemedy, true}
}

func timeText(unixMilli int64) string { return time.UnixMilli(unixMilli).UTC().Format(time.RFC3339) }

var errTwoClusters = errors.New("the seeds lead to more than one cluster, and this node cannot tell which is its own. " +
	`Run "rollcall health" at a member, stop the nodes that do not belong there or correct --join, and restart this node`)

// sponsors returns the members of the cluster whose identity a node should take, or none if it keeps its own. others are
// the nodes that it has not refused.
func sponsors(own topology.Identity, others []topology.Member) ([]topology.Member, error) {
	var named []topology.Member
	for _, m := range others {
		theirs := identityOf(m)
		superseded := slices.ContainsFunc(others, func(o topology.Member) bool { return supersedes(o, m) })
		switch {
		case !theirs.Filled || superseded:
		case !own.Filled || theirs.ID != own.ID && topology.CompareIdentities(theirs, own) < 0:
			named = append(named, m)
		}
	}
	if len(named) == 0 {
		return nil, nil
	}
	first := identityOf(slices.MinFunc(named, func(a, b topology.Member) int { return topology.CompareIdentities(identityOf(a), identityOf(b)) }))
	rival := func(m topology.Member) bool { return identityOf(m).ID != first.ID }
	if !own.Established() && slices.ContainsFunc(named, func(m topology.Member) bool { return rival(m) && identityOf(m).Established() }) {
		return nil, errTwoClusters
	}
	return slices.DeleteFunc(named, rival), nil
}

// foundsBefore reports whether a comes before b in the order in which new nodes found a cluster. A restored one is first,
// so that the cluster's identity records the restore.
func foundsBefore(a, b topology.Member) bool {
	if x, y := identityOf(a).Restored, identityOf(b).Restored; x != y {
		return x > y
	}
	return a.ID < b.ID
}

// application describes a node to a member of the cluster that it wants to join. Nodes exchange it as JSON.
type application struct {
	Node    string           `json:"node"`
	Record  topology.Lineage `json:"record"`
	Fellows []string         `json:"fellows"` // the ids of its present and former fellow members, and its own
	HasData bool             `json:"hasData"`
	Seeded  []string         `json:"seeded"` // the ids of the nodes that its seeds lead to
	Gossip  string           `json:"gossip"` // its address, if it has no seed but itself
	UserIDs userids.Settings `json:"userIds"`
}

// decision is the answer to an application.
type decision struct {
	Refusal  *refusal          `json:"refusal,omitempty"`
	Identity topology.Identity `json:"identity"`
	Stores   []string          `json:"stores"`   // the ids of the members that store users
	HasData  bool              `json:"hasData"`  // the member stores something that users or operators have written
	Admitted bool              `json:"admitted"` // the member already works with the applicant
}

// mayHaveUsers reports whether the cluster may store users. The member that has decided need not store any itself.
func (d *decision) mayHaveUsers() bool {
	return d.HasData || d.Identity.LacksUsers || d.Identity.Established()
}

// related reports whether two nodes have been members of one cluster before.
func related(a, b *application) bool {
	unknowable := a.Record.Inherited && b.Record.Inherited && (a.Record.NoRoster || b.Record.NoRoster)
	return a.Record.Filled && (unknowable || shareAny(a.Fellows, b.Fellows))
}

// mayMerge reports whether an unrelated applicant may bring its data into the cluster of own. That holds for a new node
// that has served before it found the others: one whose seeds lead to them, or a first node that has lost its disk.
func mayMerge(a, own *application, hasMembersAddress bool) bool {
	if !a.Record.Filled || !a.HasData || !own.HasData && !own.Record.Established() {
		return true
	}
	return !a.Record.Established() && (hasMembersAddress || shareAny(a.Seeded, own.Fellows) || !own.Record.Established() && shareAny(own.Seeded, a.Fellows))
}

func shareAny(a, b []string) bool {
	return slices.ContainsFunc(a, func(id string) bool { return slices.Contains(b, id) })
}
