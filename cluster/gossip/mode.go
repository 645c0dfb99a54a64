package gossip

import (
	"errors"
	"fmt"

	"rollcall/cluster/topology"
)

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
