package vetting

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/base/lineage"
	"rollcall/internal/userids"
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

func identityOf(m topology.Member) lineage.Identity { return lineage.FromBadge(m.Badge) }

// judge returns the standing of other. known reports whether it is in the roster of self. Such a node is a fellow under
// any established identity, because the nodes of an upgraded cluster may each have made one before they met.
func judge(self, other topology.Member, known bool) standing {
	own, theirs := identityOf(self), identityOf(other)
	both := own.Filled && theirs.Filled
	known = known && (own.Established() && theirs.Established() || theirs.ID == lineage.Unnamed)
	switch {
	case self.ID == other.ID, both && (own.ID == theirs.ID || known):
		return fellow
	case own.Supersedes(theirs, int64(other.Incarnation)):
		return outdated
	case theirs.Supersedes(own, int64(self.Incarnation)):
		return superseder
	case own.Final && theirs.Final && own.ID != theirs.ID:
		return foreign
	case both && theirs.ID == lineage.Unnamed: // an earlier release cannot be checked
		return fellow
	}
	return unchecked
}

const (
	emptyRemedy    = "start it once with --reset-data, which moves its data aside"
	strangerRemedy = "Give each cluster its own --cluster name, and check --join. To move a node into the other cluster, " + emptyRemedy + "."
	restoreRemedy  = "Stop each node that has a directory from before the restore, and " + emptyRemedy + ". " +
		"To bring lost data into a cluster instead, restore into a new directory while that cluster runs."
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
	at := func(i lineage.Identity) string { return time.UnixMilli(i.Restored).UTC().Format(time.RFC3339) }
	r := &refusal{Remedy: restoreRemedy, Foreign: true}
	switch s {
	case outdated:
		r.Cause = fmt.Sprintf("the data directory of the node at %s is from before the restore of %s", other.Addr, at(own))
	case superseder:
		r.Cause = fmt.Sprintf("the node at %s has the data of a restore of %s, and this node's data directory is from before that", other.Addr, at(theirs))
	default:
		r.Cause = fmt.Sprintf("the node at %s belongs to another cluster: its identity is %s, and this node's is %s", other.Addr, theirs.ID, own.ID)
		r.Remedy = strangerRemedy
		return r
	}
	if !own.Replaces(theirs) && !theirs.Replaces(own) {
		r.Cause += ", or from another cluster"
		r.Remedy = "If these are two clusters, give each its own --cluster name, and check --join. Otherwise: " + restoreRemedy
	}
	return r
}

var errTwoClusters = errors.New("the seeds lead to more than one cluster, and this node cannot tell which is its own. " +
	`Run "rollcall health" at a member, stop the nodes that do not belong there or correct --join, and restart this node`)

// sponsors returns the members of the cluster whose identity a node should take, or none if it keeps its own. others are
// the nodes that it has not refused.
func sponsors(own lineage.Identity, others []topology.Member) ([]topology.Member, error) {
	var named, unnamed []topology.Member
	for _, m := range others {
		theirs := identityOf(m)
		superseded := slices.ContainsFunc(others, func(o topology.Member) bool { return identityOf(o).Supersedes(theirs, int64(m.Incarnation)) })
		switch {
		case !theirs.Filled || superseded:
		case theirs.ID == lineage.Unnamed:
			unnamed = append(unnamed, m)
		case !own.Filled || theirs.ID != own.ID && lineage.Compare(theirs, own) < 0:
			named = append(named, m)
		}
	}
	if len(named) == 0 && own.Filled {
		return nil, nil
	}
	if len(named) == 0 {
		return unnamed, nil
	}
	first := identityOf(slices.MinFunc(named, func(a, b topology.Member) int { return lineage.Compare(identityOf(a), identityOf(b)) }))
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
	Record  lineage.Record   `json:"record"`
	Fellows []string         `json:"fellows"` // the ids of its present and former fellow members, and its own
	HasData bool             `json:"hasData"`
	Seeks   bool             `json:"seeks"`  // it was started to join other nodes
	Gossip  string           `json:"gossip"` // its address
	UserIDs userids.Settings `json:"userIds"`
}

// decision is the answer to an application.
type decision struct {
	Refusal  *refusal         `json:"refusal,omitempty"`
	Identity lineage.Identity `json:"identity"`
	Stores   []string         `json:"stores"` // the ids of the members that store users
}

// related reports whether two nodes have been members of one cluster before.
func related(a, b *application) bool {
	unknowable := a.Record.Inherited && b.Record.Inherited && (a.Record.NoRoster || b.Record.NoRoster)
	return a.Record.Filled && (unknowable || slices.ContainsFunc(a.Fellows, func(id string) bool { return slices.Contains(b.Fellows, id) }))
}

// mayMerge reports whether an unrelated applicant may bring its data into the cluster of own. That holds for a new node
// that has served for a moment before it found the others, such as a first node that has lost its disk.
func mayMerge(a, own *application, hasMembersAddress bool) bool {
	if !a.Record.Filled || !a.HasData || !own.HasData && !own.Record.Established() {
		return true
	}
	return !a.Record.Established() && (a.Seeks || hasMembersAddress)
}
