package gossip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"

	"rollcall/cluster/topology"
	"rollcall/internal/logging"
)

var (
	errVersion  = errors.New("its memberlist version is incompatible")
	errAddress  = errors.New("its address is not a usable unicast address")
	errName     = errors.New("its name does not match its description")
	errStranger = errors.New("its data does not belong to this cluster")
	errPanic    = errors.New("its description made this node panic")
)

// delegate implements memberlist's callbacks. Most of them run under memberlist's locks, so they must not block or call
// memberlist. They must also recover from panics, which would leave those locks held.
type delegate struct{ g *Gossip }

// NotifyAlive refuses a member by returning an error.
func (d delegate) NotifyAlive(n *memberlist.Node) error {
	_, err := d.admit(n)
	if err != nil {
		d.refuse(n, err)
	}
	return err
}

func (d delegate) refuse(n *memberlist.Node, err error) {
	d.g.refuse(n.Addr.String(), reasonOf(err), fmt.Sprintf("member %q: %v", logging.Truncate(n.Name), err))
}

// NotifyMerge decides whether to merge another node's member list. It refuses the list if admit refuses every live
// member in it. It does not stop at the first acceptable member, because any member may force this node out of the
// cluster (see checkMode).
func (d delegate) NotifyMerge(nodes []*memberlist.Node) error {
	var refused error
	var last *memberlist.Node
	taken := false
	for _, n := range nodes {
		switch _, err := d.admit(n); {
		case n.State != memberlist.StateAlive:
		case err == nil:
			taken = true
		default:
			refused, last = err, n
		}
	}
	if err := d.g.exclusion(); err != nil || taken {
		return err
	}
	// Count this refusal here, because memberlist does not call NotifyAlive for the members of a refused list.
	if errors.Is(refused, errDevelopment) || errors.Is(refused, errStranger) {
		d.refuse(last, refused)
	}
	return refused
}

func (d delegate) admit(n *memberlist.Node) (m topology.Member, err error) {
	err = errPanic
	defer d.g.panics.One("the description of a member")
	ip, ok := netip.AddrFromSlice(n.Addr)
	switch {
	case !ok || !unicast(ip.Unmap()) || n.Port == 0:
		return topology.Member{}, errAddress
	case n.PMin == 0 || n.PMin > n.PCur || n.PCur > n.PMax || n.PCur != memberlist.ProtocolVersion2Compatible,
		n.DMin != 0, n.DCur != 0:
		return topology.Member{}, errVersion // admitting this member would make all later merges fail
	}
	if m, ok = d.g.roster.same(n.Name, n.Meta); !ok {
		if m, err = decode(d.g.config.Cluster, n.Meta); err != nil {
			return m, err
		}
	}
	if m.Name() != n.Name {
		return m, errName
	}
	if err := d.g.checkMode(m); err != nil && n.Name != d.g.name {
		return m, err
	}
	running := n.State == memberlist.StateAlive
	// The updates of a listed node are accepted, or it would stay in the list with its previous badge.
	if refuse := d.g.config.Refuse; refuse != nil && running && !d.g.roster.listed(n.Name) {
		if err := refuse(m, n.Address()); err != nil {
			d.g.strangers.add(netip.AddrPortFrom(ip.Unmap(), n.Port))
			return m, fmt.Errorf("%w: %w", errStranger, err)
		}
	}
	return m, d.g.roster.room(n.Name)
}

func reasonOf(err error) string {
	switch {
	case errors.Is(err, errCluster), errors.Is(err, errStranger):
		return reasonCluster
	case errors.Is(err, errProtocol), errors.Is(err, errVersion):
		return reasonProtocol
	case errors.Is(err, errAddress):
		return reasonAddress
	case errors.Is(err, errDevelopment), errors.Is(err, errProduction):
		return reasonMode
	case errors.Is(err, errFull):
		return reasonFull
	}
	return reasonMeta
}

func (d delegate) NotifyConflict(_, other *memberlist.Node) {
	d.g.refuse(other.Addr.String(), reasonConflict,
		fmt.Sprintf("%q is the name of a member at another address", logging.Truncate(other.Name)))
}

func (d delegate) NotifyJoin(n *memberlist.Node) { d.NotifyUpdate(n) }

func (d delegate) NotifyUpdate(n *memberlist.Node) {
	defer d.g.panics.All("the list of members")
	d.g.hurry()
	if n.Name == d.g.name {
		return
	}
	m, err := decode(d.g.config.Cluster, n.Meta) // cannot fail: NotifyAlive has accepted the same description
	if err != nil {
		return
	}
	d.g.roster.seen(m, net.JoinHostPort(n.Addr.String(), strconv.Itoa(int(n.Port))), n.Meta)
	d.g.joined.Store(true)
	d.g.touch()
}

func (d delegate) NotifyLeave(n *memberlist.Node) {
	defer d.g.panics.All("the list of members")
	d.g.hurry()
	if was, ok := d.g.roster.lost(n.Name); ok {
		d.g.metrics.gone.WithLabelValues(string(was.State)).Inc()
		d.g.config.Log.Info("a member is gone", "member", was.ID, "state", was.State, "addr", was.Addr)
		d.g.touch()
	}
}

func (d delegate) NotifyPingComplete(n *memberlist.Node, _ time.Duration, payload []byte) {
	defer d.g.panics.All("the list of members")
	d.g.roster.answered(n.Name, true)
	d.g.roster.noteSyncTime(n.Name, payload)
}

func (d delegate) AckPayload() []byte {
	if d.g.config.SyncTime == nil {
		return nil
	}
	return encodeSyncTime(d.g.config.SyncTime())
}

func (d delegate) NodeMeta(int) []byte { return d.g.roster.description() }

// NotifyMsg handles a message from a member. It ignores unknown kinds, which come from newer releases.
func (d delegate) NotifyMsg(b []byte) {
	defer d.g.panics.One("the message of a member")
	if ids, ok := strings.CutPrefix(string(b), forgetMessage); ok {
		d.g.drop(strings.SplitN(ids, " ", maxMembers))
	}
}

// GetBroadcasts and the two methods below complete memberlist.Delegate. This package gossips no state of its own.
func (delegate) GetBroadcasts(int, int) [][]byte { return nil }

func (delegate) LocalState(bool) []byte { return nil }

func (delegate) MergeRemoteState([]byte, bool) {}

var (
	errDevelopment = errors.New("it runs in development mode and gives tokens to everybody: give it the --issuer of this cluster")
	errProduction  = errors.New("a node in development mode gives tokens to everybody, so it must not be in a cluster with nodes that have an issuer")
)

// checkMode keeps development and production nodes apart. A production node refuses a member in development mode. A
// development node that meets a production member leaves the cluster. If it stayed, it could read real users through
// members that announce no mode.
func (g *Gossip) checkMode(other topology.Member) error {
	switch own := g.config.Self.Mode; {
	case own == topology.Production && other.Mode == topology.Development:
		return errDevelopment
	case own == topology.Development && other.Mode == topology.Production:
		err := fmt.Errorf("%w, as member %s at %s does: give this node its --issuer", errProduction, other.ID, other.Addr)
		g.excluded.CompareAndSwap(nil, &err)
		g.touch()
	}
	return g.exclusion()
}

// exclusion returns the reason why this node must not be in the cluster, or nil.
func (g *Gossip) exclusion() error {
	if err := g.excluded.Load(); err != nil {
		return *err
	}
	return nil
}

// end shuts the process down through Config.Fatal, or panics if that is nil.
func (g *Gossip) end(err error) {
	if g.config.Fatal == nil {
		panic(err)
	}
	g.config.Fatal(err)
}
