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

	"rollcall/cluster/ratelog"
	"rollcall/cluster/topology"
)

var (
	errVersion = errors.New("its version of memberlist cannot be spoken with")
	errAddress = errors.New("no member can be reached there")
	errName    = errors.New("its name is not that of its description")
	errPanic   = errors.New("its description made this node panic")
)

// delegate is what memberlist calls, mostly under its locks: nothing here calls
// memberlist or waits, and no panic passes, since memberlist would keep the locks.
type delegate struct{ g *Gossip }

// NotifyAlive is part of memberlist.AliveDelegate: an error refuses a member.
func (d delegate) NotifyAlive(n *memberlist.Node) error {
	_, err := d.admit(n)
	if err != nil {
		d.refuse(n, err)
	}
	return err
}

func (d delegate) refuse(n *memberlist.Node, err error) {
	d.g.refuse(n.Addr.String(), reasonOf(err), fmt.Sprintf("member %q: %v", ratelog.Truncate(n.Name), err))
}

// NotifyMerge is part of memberlist.MergeDelegate. A list with some members that
// are refused is taken for the others; one without any other is no cluster to
// join. All members are looked at, because any of them may exclude this node.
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
	if errors.Is(refused, errDevelopment) { // NotifyAlive is not called for a list that is refused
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
		return topology.Member{}, errVersion // taken in, it would stop all merges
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
	return m, d.g.roster.room(n.Name)
}

func reasonOf(err error) string {
	switch {
	case errors.Is(err, errCluster):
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

// NotifyConflict is part of memberlist.ConflictDelegate.
func (d delegate) NotifyConflict(_, other *memberlist.Node) {
	d.g.refuse(other.Addr.String(), reasonConflict,
		fmt.Sprintf("%q is the name of a member at another address", ratelog.Truncate(other.Name)))
}

// NotifyJoin is part of memberlist.EventDelegate.
func (d delegate) NotifyJoin(n *memberlist.Node) { d.NotifyUpdate(n) }

// NotifyUpdate is part of memberlist.EventDelegate.
func (d delegate) NotifyUpdate(n *memberlist.Node) {
	defer d.g.panics.All("the list of members")
	if n.Name == d.g.name {
		return
	}
	m, err := decode(d.g.config.Cluster, n.Meta) // as NotifyAlive did
	if err != nil {
		return
	}
	d.g.roster.seen(m, net.JoinHostPort(n.Addr.String(), strconv.Itoa(int(n.Port))), n.Meta)
	d.g.joined.Store(true)
	d.g.touch()
}

// NotifyLeave is part of memberlist.EventDelegate.
func (d delegate) NotifyLeave(n *memberlist.Node) {
	defer d.g.panics.All("the list of members")
	if was, ok := d.g.roster.lost(n.Name); ok {
		d.g.metrics.gone.WithLabelValues(string(was.State)).Inc()
		d.g.config.Log.Info("a member is gone", "member", was.ID, "state", was.State, "addr", was.Addr)
		d.g.touch()
	}
}

// NotifyPingComplete is part of memberlist.PingDelegate.
func (d delegate) NotifyPingComplete(n *memberlist.Node, _ time.Duration, payload []byte) {
	defer d.g.panics.All("the list of members")
	d.g.roster.answered(n.Name, true)
	d.g.roster.noteSyncTime(n.Name, payload)
}

// AckPayload is part of memberlist.PingDelegate.
func (d delegate) AckPayload() []byte {
	if d.g.config.SyncTime == nil {
		return nil
	}
	return encodeSyncTime(d.g.config.SyncTime())
}

// NodeMeta is part of memberlist.Delegate.
func (d delegate) NodeMeta(int) []byte { return d.g.roster.description() }

// NotifyMsg is part of memberlist.Delegate. Messages of unknown kinds are of newer members.
func (d delegate) NotifyMsg(b []byte) {
	defer d.g.panics.One("the message of a member")
	if ids, ok := strings.CutPrefix(string(b), forgetMessage); ok {
		d.g.drop(strings.SplitN(ids, " ", maxMembers))
	}
}

// GetBroadcasts is part of memberlist.Delegate: there are none.
func (delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState is part of memberlist.Delegate: there is none.
func (delegate) LocalState(bool) []byte { return nil }

// MergeRemoteState is part of memberlist.Delegate: there is none.
func (delegate) MergeRemoteState([]byte, bool) {}

var (
	errDevelopment = errors.New("it runs in development mode and gives tokens to everybody: give it the --issuer of this cluster")
	errProduction  = errors.New("a node in development mode gives tokens to everybody, so it must not be in a cluster with nodes that have an issuer")
)

// checkMode refuses a member of the other mode. A node in development mode also excludes itself from
// the cluster, because it could otherwise read real users through the members that tell no mode.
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

// exclusion is the reason why this node must not be in the cluster, or nil.
func (g *Gossip) exclusion() error {
	if err := g.excluded.Load(); err != nil {
		return *err
	}
	return nil
}

// end has the process ended.
func (g *Gossip) end(err error) {
	if g.config.Fatal == nil {
		panic(err)
	}
	g.config.Fatal(err)
}
