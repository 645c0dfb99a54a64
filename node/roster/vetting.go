package roster

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/cluster/gossip"
	"rollcall/cluster/topology"
	"rollcall/internal/logging"
	"rollcall/persistence/table/userids"
)

// Vetting keeps a node out of a cluster until a member has checked and filled it, and keeps clusters apart.
//
//	new node ─▶ application ─▶ a member checks it ─▶ fetches the table ─▶ stores the identity ─▶ announces it
//
// It owns the node's identity while the node runs. It never assigns a shard. Gossip only tells it whom to ask: an identity
// is taken over the data port, which requires a certificate. cluster/DESIGN.md gives the reasons for the rules.

// Host is the node that a Keeper works for. Only Ask and Fill may block.
type Host interface {
	// Roster returns the ids of all present and former members.
	Roster() []string
	// HasData reports whether the node stores anything that users or operators have written.
	HasData() bool
	// Search describes the node's search for members.
	Search() Search
	// Admitted returns the members that the node works with.
	Admitted() []topology.Member
	// UserIDs returns the node's settings that decide who a user is.
	UserIDs() userids.Settings
	// CheckUserIDs returns an error if a new node's settings contradict the cluster's.
	CheckUserIDs(userids.Settings) error
	// Vouches returns an error if the node knows too little to fill the empty nodes at the given peer addresses.
	Vouches(applicants []string) error
	// CaughtUp reports whether the node has fetched all users that it is to store, from members that had them.
	CaughtUp() bool

	// Reached reports whether a connection to a node's data port has succeeded.
	Reached(id string) bool
	// Ask passes a question to Keeper.Answer on another node.
	Ask(ctx context.Context, id string, question []byte) ([]byte, error)
	// Fill fetches and stores the rows of a member's replicated table.
	Fill(ctx context.Context, from topology.Member) error
	// Announce gossips the badge and the roles of self, and whether it is leaving.
	Announce(self topology.Member)
}

// Search is the state of a node's search for members.
type Search struct {
	gossip.SeedStatus
	Whole     bool     // no member is missing
	Majority  bool     // more than half of the members that store users take part
	Addr      string   // the node's gossip address
	Addresses []string // the gossip addresses of present and former members
}

// KeeperConfig configures OpenKeeper.
type KeeperConfig struct {
	Host     Host
	Self     topology.Member
	Dir      string // the data directory
	HasSeeds bool
	Seeks    bool // the node has seeds, or the addresses of the members of its last run
	NoRoster bool // see topology.Lineage; it counts only if the directory has no identity yet
	Log      *slog.Logger
	Now      func() time.Time
}

// Keeper holds a node's identity and judges the other nodes by it. It is safe for concurrent use.
type Keeper struct {
	cfg      KeeperConfig
	wake     chan struct{}
	warnings *logging.Limited
	unheard  atomic.Bool // the node is filled, but some members do not work with it yet

	// These belong to Run.
	saved     bool
	dataSince time.Time // when the node was first seen to have data
	sawOthers bool      // it has seen an established cluster, so it must not found one
	stoodBack bool      // what it has last announced of StandsBack
	retryAt   time.Time
	filledAt  time.Time
	turn      int // chooses the member to apply to; each must be asked, or it cannot say why this node is refused

	mu        sync.Mutex
	record    topology.Lineage
	saveError error
	gossiped  []topology.Member // the nodes that gossip reports, including this one
	list      []topology.Member // the same, without those of older
	older     older
	listed    time.Time           // when gossip first reported them
	started   bool                // see Started
	failure   error               // of the last application
	rejected  topology.ClusterID  // the cluster that has last refused this node as foreign
	visitors  map[string]*visitor // by the address of the data port
}

// OpenKeeper reads the identity of a data directory. A directory of release 1.0.0 or earlier gets one, and so does a new node that
// seeks no other.
func OpenKeeper(c KeeperConfig) *Keeper {
	k := &Keeper{cfg: c, wake: make(chan struct{}, 1), warnings: logging.NewLimited(c.Log, c.Now), visitors: map[string]*visitor{}}
	k.turn = rand.IntN(1 << 16)
	stored, err := topology.ReadLineage(c.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.Log.Warn("could not read the cluster's identity; the members in the roster will supply it", "error", err)
	}
	r := stored
	wasMember := slices.ContainsFunc(c.Host.Roster(), func(id string) bool { return id != c.Self.ID })
	switch {
	case !r.Filled && wasMember, err != nil && c.Host.HasData():
		r = topology.Lineage{Identity: k.found(topology.Identity{Inherited: true}), NoRoster: c.NoRoster}
	case r.ID == 0 && !c.Seeks:
		r.Identity = k.found(r.Identity)
	case r.Filled && !r.Established() && c.Host.HasData():
		r.Final = true // this is no longer the cluster's first start
	}
	k.record, k.saved = r, err == nil && (r == stored || r.ID == 0) // without a cluster, nothing of this start is worth keeping
	k.save()
	return k
}

// found returns i as the identity of a new cluster.
func (k *Keeper) found(i topology.Identity) topology.Identity {
	i.ID, i.Founded, i.Filled = max(topology.ClusterID(rand.Uint64()), topology.UnnamedCluster+1), k.cfg.Now().UnixMilli(), true
	return i
}

// Identity returns the node's identity.
func (k *Keeper) Identity() topology.Identity {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.record.Identity
}

// Self returns this node as gossip should describe it. It has no role until it is filled.
func (k *Keeper) Self() topology.Member {
	m, own := k.cfg.Self, k.Identity()
	m.Badge, m.Leaving = own.Badge(), k.StandsBack()
	if !own.Filled {
		m.Roles = 0
	}
	return m
}

// set stores and announces an identity.
func (k *Keeper) set(i topology.Identity) {
	k.mu.Lock()
	k.record.Identity = i
	k.mu.Unlock()
	k.saved = false
	k.save()
	k.cfg.Host.Announce(k.Self())
}

// save writes the record if it has changed. A node with a full disk goes on without the file.
func (k *Keeper) save() {
	if k.saved {
		return
	}
	err := k.record.Write(k.cfg.Dir) // only this goroutine changes the record
	k.saved = err == nil
	k.mu.Lock()
	defer k.mu.Unlock()
	k.saveError = err
}
