package gossip

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/memberlist"
)

// Why Forget refuses.
var (
	ErrUnknownMember = errors.New("this node knows no member of that name or id: ask one that lists it")
	ErrLiveMember    = errors.New("that member is alive: drain or stop it first")
)

// forgetMessage begins the only message between members; ids follow, with spaces between them.
// Earlier releases ignore it.
const forgetMessage = "forget "

// Forget drops the members of this name or id that are gone, here and at every live member: they are
// no longer listed, counted as missing or sought. One that starts again joins as any other does.
// untold are the live members that were not reached.
func (g *Gossip) Forget(member string) (forgotten, untold []Peer, err error) {
	err = ErrUnknownMember
	var ids []string
	var others []Peer
	for _, p := range g.roster.known() {
		meant := p.ID == member || member != "" && strings.EqualFold(p.Profile.Name, member)
		self := p.ID == g.config.Self.ID
		if p.live() && !self {
			others = append(others, p)
		}
		if meant && (p.live() || self) {
			err = ErrLiveMember
		} else if meant {
			forgotten, ids = append(forgotten, p), append(ids, p.ID)
		}
	}
	if len(ids) == 0 {
		return nil, nil, err
	}
	g.drop(ids)
	return forgotten, g.send(others, forgetMessage+strings.Join(ids, " ")), nil
}

// drop never removes a member that this node sees alive.
func (g *Gossip) drop(ids []string) {
	for _, p := range g.roster.known() {
		if !p.live() && slices.Contains(ids, p.ID) {
			g.config.Log.Info("a member is forgotten, as an operator has asked", "member", p.ID)
			g.roster.drop(p.ID)
			g.forgot.Store(true)
			g.touch()
		}
	}
}

func (r *roster) drop(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.peers, func(_ string, p *record) bool { return p.ID == id && !p.live() })
}

// send gives each member a message over TCP.
func (g *Gossip) send(to []Peer, message string) (failed []Peer) {
	reached := make([]bool, len(to))
	var sending sync.WaitGroup
	for i, p := range to {
		sending.Go(func() {
			defer g.panics.One("a message to a member")
			at, err := netip.ParseAddrPort(p.Gossip)
			node := &memberlist.Node{Name: p.Name(), Addr: at.Addr().AsSlice(), Port: at.Port()}
			reached[i] = err == nil && g.list.SendReliable(node, []byte(message)) == nil
		})
	}
	sending.Wait()
	for i, p := range to {
		if !reached[i] {
			failed = append(failed, p)
		}
	}
	return failed
}
