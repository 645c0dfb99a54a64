package gossip

import (
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"rollcall/cluster/flapping"
	"rollcall/cluster/topology"
)

const (
	maxMembers = 1024           // remembered, of which the dead and the left give way
	forgetDead = 24 * time.Hour // a member out of sight for longer is no longer sought
	forgetLeft = 10 * time.Minute

	// holdTime is how long a flapping member stays in the list after it was taken for dead,
	// so that shards are not copied each time a connection breaks for a moment. The next
	// search for it comes after 11 s at most.
	holdTime = 15 * time.Second
	// A dead member that still answers on its data port stays in the list for doubtTime at most.
	// It is asked again after askEvery.
	doubtTime = time.Minute
	askEvery  = 50 * time.Millisecond
)

var errFull = errors.New("there are too many members")

// State is what this node thinks of a member.
type State string

// The states. A suspect does not answer this node's probes and is still a
// member.
const (
	Alive   State = "alive"
	Suspect State = "suspect"
	Dead    State = "dead"
	Left    State = "left" // it had said that it would leave
)

// Peer is a member as this node knows it.
type Peer struct {
	topology.Member
	Profile Profile
	Gossip  string    // host:port of its gossip
	State   State     // of this node itself: alive, or left
	Since   time.Time // it is in this state
}

func (p *Peer) live() bool { return p.State == Alive || p.State == Suspect }

// roster is what is known of the members, by the names of their processes. Its
// methods are called under memberlist's locks and call nothing of it.
type roster struct {
	cluster string
	now     func() time.Time
	answers func(id string) bool // may be nil; called without mu

	mu    sync.Mutex
	self  Peer
	meta  []byte // of self
	peers map[string]*record
}

type record struct {
	Peer
	meta          []byte // that was read last
	history       flapping.History
	flappingUntil time.Time // dead before that moment it is held in the list

	streamed int // probes in a row that only TCP has answered

	syncTime   time.Duration
	syncTimeAt time.Time
}

// fail notes that a member was suspected. One that flaps does so for another
// flapping.Window.
func (p *record) fail(now time.Time) {
	if p.history.Fail(now); p.history.Flaps(now) {
		p.flappingUntil = now.Add(flapping.Window)
	}
}

// heldFor is for how long a dead member stays in the list.
func (p *record) heldFor(now time.Time) time.Duration {
	if p.State != Dead || !p.Since.Before(p.flappingUntil) {
		return 0
	}
	return max(holdTime-now.Sub(p.Since), 0)
}

// update changes this member's own description, unless the outcome is no member.
func (r *roster) update(f func(*topology.Member)) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.self.Member
	f(&m)
	m.ID, m.Incarnation = r.self.ID, r.self.Incarnation
	meta, err := encode(r.cluster, m)
	if err != nil {
		return err
	}
	r.self.Member, r.meta = m, r.self.Profile.appendTo(meta)
	return nil
}

// leave notes that this member has left.
func (r *roster) leave() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.self.State, r.self.Since = Left, r.now()
}

func (r *roster) description() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.meta
}

// room says whether a member may be added, and makes room if it can.
func (r *roster) room(name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.peers[name] != nil || len(r.peers) < maxMembers {
		return nil
	}
	r.forget()
	if len(r.peers) < maxMembers {
		return nil
	}
	var oldest *record
	for _, p := range r.peers {
		if !p.live() && (oldest == nil || p.Since.Before(oldest.Since)) {
			oldest = p
		}
	}
	if oldest == nil {
		return errFull
	}
	delete(r.peers, oldest.Name())
	return nil
}

// seen notes that a member is alive, or describes itself anew.
func (r *roster) seen(m topology.Member, gossip string, meta []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.peers[m.Name()]
	if p == nil {
		p = &record{}
		r.peers[m.Name()] = p
	}
	if !p.live() {
		if p.State == Dead {
			p.flappingUntil = r.now().Add(flapping.Window)
		}
		p.State, p.Since = Alive, r.now()
	}
	p.Member, p.Profile, p.Gossip, p.meta = m, profileOf(meta), gossip, meta
	r.forget()
}

// same returns what was read before, if a member describes itself as before.
func (r *roster) same(name string, meta []byte) (topology.Member, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.peers[name]
	if p == nil || string(p.meta) != string(meta) {
		return topology.Member{}, false
	}
	return p.Member, true
}

// lost notes that a member is no more, and says what it was.
func (r *roster) lost(name string) (was Peer, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.peers[name]
	if p == nil || !p.live() {
		return Peer{}, false
	}
	p.State, p.Since = Dead, r.now()
	if p.Leaving {
		p.State = Left
	}
	was = p.Peer
	r.forget()
	return was, true
}

// answered notes whether a member answers probes. It says whether that is new.
func (r *roster) answered(name string, well bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, state := r.peers[name], Alive
	if !well {
		state = Suspect
	}
	if p != nil && well && p.streamed < streamedTimes {
		p.streamed = 0
	}
	if p == nil || !p.live() || p.State == state {
		return false
	}
	p.State, p.Since = state, r.now()
	if !well {
		p.fail(p.Since)
	}
	return true
}

// streamedTimes in a row are no datagrams lost by chance.
const streamedTimes = 5

// streamed notes that only TCP has reached a member. Once for each process it says
// where that is, when no datagram comes through.
func (r *roster) streamed(name string) (gossip string, tell bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.peers[name]
	if p == nil || p.streamed >= streamedTimes {
		return "", false
	}
	p.streamed++
	return p.Gossip, p.streamed == streamedTimes
}

// forget drops what is of no more use: processes that are gone and have a
// successor, and those that have been gone for long.
func (r *roster) forget() {
	now := r.now()
	newest := map[string]uint64{r.self.ID: r.self.Incarnation}
	for _, p := range r.peers {
		newest[p.ID] = max(newest[p.ID], p.Incarnation)
	}
	for name, p := range r.peers {
		gone := now.Sub(p.Since)
		switch {
		case p.live():
		case p.Incarnation < newest[p.ID], p.State == Left && gone > forgetLeft, gone > forgetDead:
			delete(r.peers, name)
		}
	}
}

// members are the live ones and those with a holdTime, sorted by id: of several
// processes of a member the newest. This one is always itself. The list may be
// another one after a while, if that is not zero.
func (r *roster) members() (list []topology.Member, after time.Duration) {
	self := r.own().ID
	for _, p := range r.known() {
		left := r.heldFor(p.Name())
		if left == 0 && r.contradicts(&p) {
			left = askEvery
		}
		if p.live() || p.ID == self || left > 0 {
			list = append(list, p.Member)
		}
		if left > 0 && (after == 0 || left < after) {
			after = left
		}
	}
	return list, after
}

// contradicts reports whether this node can disprove a member's death. A death may be the word of
// one node that was cut off or starved, and the member's denial takes a while to arrive.
func (r *roster) contradicts(p *Peer) bool {
	return p.State == Dead && r.answers != nil && r.now().Sub(p.Since) < doubtTime && r.answers(p.ID)
}

func (r *roster) heldFor(name string) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.peers[name]; p != nil {
		return p.heldFor(r.now())
	}
	return 0
}

// own is this member.
func (r *roster) own() topology.Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.self.Member
}

// known are all members, sorted by id, each once: the newest process that is
// alive, or else the newest one that was.
func (r *roster) known() []Peer {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget()
	best := map[string]*Peer{}
	for _, p := range r.peers {
		b := best[p.ID]
		if b == nil || p.live() && !b.live() || p.live() == b.live() && p.Incarnation > b.Incarnation {
			best[p.ID] = &p.Peer
		}
	}
	best[r.self.ID] = &r.self
	list := make([]Peer, 0, len(best))
	for _, p := range best {
		list = append(list, *p)
	}
	slices.SortFunc(list, func(a, b Peer) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// missing are the members that are dead and have not left.
func (r *roster) missing() []Peer {
	return slices.DeleteFunc(r.known(), func(p Peer) bool { return p.State != Dead })
}

// successor is a newer live process of this member.
func (r *roster) successor() (Peer, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.peers {
		if p.ID == r.self.ID && p.live() && p.Incarnation > r.self.Incarnation {
			return p.Peer, true
		}
	}
	return Peer{}, false
}

// The answer to a probe carries the time that the member's disk takes for a sync, in microseconds
// as a varint. Earlier releases send nothing and ignore it. Bytes after the number are skipped.

// syncTimeAge is how long a member's sync time counts.
const syncTimeAge = 1500 * time.Millisecond

func encodeSyncTime(d time.Duration) []byte {
	return binary.AppendUvarint(nil, uint64(d.Microseconds()))
}

// noteSyncTime reads the payload of a member's answer.
func (r *roster) noteSyncTime(name string, payload []byte) {
	micros, _ := binary.Uvarint(payload) // 0 if there is none
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.peers[name]; p != nil {
		p.syncTime = time.Duration(min(micros, uint64(time.Hour.Microseconds()))) * time.Microsecond
		p.syncTimeAt = r.now()
	}
}

// SyncTimes returns the current Config.SyncTime of some other members that own shards: of those
// that were probed last, about six at most.
func (g *Gossip) SyncTimes() (times []time.Duration) {
	r := &g.roster
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.now()
	for _, p := range r.peers {
		if p.syncTime > 0 && p.Owns() && now.Sub(p.syncTimeAt) < syncTimeAge {
			times = append(times, p.syncTime)
		}
	}
	return times
}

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
