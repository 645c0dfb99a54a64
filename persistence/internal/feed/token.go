package feed

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"rollcall/persistence/internal/kv"
	"rollcall/presence"
	"rollcall/shard"
)

const (
	tokenVersion = 2
	tokenHead    = 1 + kv.TenantSize + 8 + 8
	tokenSize    = tokenHead + 4 // without marks
	maxToken     = tokenSize + maxMarks*markSize
)

// Token is a position in one tenant's feed: just after some entry of one node's
// log, with what is known to lie before it in the logs of other nodes. The zero
// Token stands before the first change ever. Clients keep its text and do not
// look inside.
type Token struct {
	tenant presence.TenantID
	node   uint64 // that gave it
	seq    uint64 // position in its log
	marks  string // packed marks by rising node, without the giver's
}

// seen gives the position up to which the reader knows the log of a node.
func (t Token) seen(node uint64) (uint64, bool) {
	for i := 0; i < len(t.marks); i += markSize {
		if m := markAt(t.marks, i); m.Node == node {
			return m.Seen, true
		}
	}
	return 0, false
}

// Open gives what a token holds, its marks by rising node; of the zero Token
// nothing.
func (t Token) Open() (tenant presence.TenantID, node, seq uint64, marks []FeedMark) {
	for i := 0; i < len(t.marks); i += markSize {
		marks = append(marks, markAt(t.marks, i))
	}
	return t.tenant, t.node, t.seq, marks
}

// TokenOf is the token that stands after an entry of a node's log, with marks of
// other nodes.
func TokenOf(tenant presence.TenantID, node, seq uint64, marks []FeedMark) Token {
	return Token{tenant: tenant, node: node, seq: seq, marks: packMarks(slices.Clone(marks), node)}
}

// String is what ParseToken reads; empty for the zero Token.
func (t Token) String() string {
	if t == (Token{}) {
		return ""
	}
	b := make([]byte, 0, tokenSize+len(t.marks))
	b = append(b, tokenVersion)
	b = append(b, t.tenant[:]...)
	b = binary.BigEndian.AppendUint64(b, t.node)
	b = binary.BigEndian.AppendUint64(b, t.seq)
	b = append(b, t.marks...)
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b, kv.Castagnoli))
	return base64.RawURLEncoding.EncodeToString(b)
}

// ParseToken reads exactly what String writes; all else is ErrToken. The empty
// text is the zero Token.
func ParseToken(s string) (Token, error) {
	if s == "" {
		return Token{}, nil
	}
	if len(s) > base64.RawURLEncoding.EncodedLen(maxToken) {
		return Token{}, fmt.Errorf("%w: it has %d characters", ErrToken, len(s))
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(s)
	if err != nil {
		return Token{}, fmt.Errorf("%w: %w", ErrToken, err)
	}
	if len(b) < tokenSize || (len(b)-tokenSize)%markSize != 0 {
		return Token{}, fmt.Errorf("%w: it has %d bytes", ErrToken, len(b))
	}
	if b[0] != tokenVersion {
		return Token{}, fmt.Errorf("%w: version %d", ErrToken, b[0])
	}
	body := b[:len(b)-4]
	if binary.BigEndian.Uint32(b[len(body):]) != crc32.Checksum(body, kv.Castagnoli) {
		return Token{}, fmt.Errorf("%w: checksum", ErrToken)
	}
	t := Token{tenant: presence.TenantID(body[1 : 1+kv.TenantSize]), marks: string(body[tokenHead:])}
	t.node = binary.BigEndian.Uint64(body[1+kv.TenantSize:])
	t.seq = binary.BigEndian.Uint64(body[1+kv.TenantSize+8:])
	if t.node == 0 || !t.ordered() {
		return Token{}, fmt.Errorf("%w: its nodes", ErrToken)
	}
	return t, nil
}

// ordered tells whether the marks are as packMarks makes them.
func (t Token) ordered() bool {
	var before uint64
	for i := 0; i < len(t.marks); i += markSize {
		m := markAt(t.marks, i)
		if m.Node <= before || m.Node == t.node || m.Seen == noPosition {
			return false
		}
		before = m.Node
	}
	return true
}

// FeedMark says: all that the log of a store's node has up to a position was
// read.
type FeedMark struct{ Node, Seen uint64 }

const (
	maxMarks     = 32 // other nodes in one token
	maxPeers     = 64
	marksOfPeer  = 64
	markSize     = 16
	noPosition   = 0
	markNodeSize = 8
)

// peerMark says: everything in the peer's log up to seen, of the shards that
// this node was to hold then, is in this node's log up to at.
type peerMark struct {
	at, seen uint64
	epoch    uint32 // of feeds when it was made
}

// notHeld is the epoch since which this node holds a shard that it does not.
const notHeld = 1<<32 - 1

// Holds says which shards this node is to hold from now on, all at first:
// what FeedComplete says afterwards is of these.
func (f *Log) Holds(shards shard.Set) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.epoch++
	for shard := range uint16(shard.Count) {
		switch {
		case !shards.Has(shard):
			f.held[shard] = notHeld
		case f.held[shard] == notHeld:
			f.held[shard] = f.epoch
		}
	}
}

// heldSince is the epoch since which this node holds all shards of a set; mu is
// held.
func (f *Log) heldSince(shards *shard.Set) (since uint32) {
	for shard, epoch := range f.held {
		if epoch > since && shards.Has(uint16(shard)) {
			since = epoch
		}
	}
	return since
}

// peerMarks adds the newest mark of each peer that was made when this node's
// log had come to a position at most, and is good for all shards held since an
// epoch; mu is held.
func (f *Log) peerMarks(seen []FeedMark, at uint64, since uint32) []FeedMark {
	for node, list := range f.peers {
		i, found := slices.BinarySearchFunc(list, at, func(m peerMark, at uint64) int { return cmp.Compare(m.at, at) })
		if !found {
			i--
		}
		if i >= 0 && list[i].epoch >= since {
			seen = append(seen, FeedMark{node, list[i].seen})
		}
	}
	return seen
}

// known are the marks of peers at a position that are good for some shards, by
// rising node.
func (f *Log) known(at uint64, shards *shard.Set) []FeedMark {
	f.mu.Lock()
	seen := f.peerMarks(nil, at, f.heldSince(shards))
	f.mu.Unlock()
	slices.SortFunc(seen, func(a, b FeedMark) int { return cmp.Compare(a.Node, b.Node) })
	return seen
}

// Complete notes that all which the store of a node had logged up to a
// position, of the shards that this node is to hold, is in this store. Tokens
// given from now on are good at that node.
func (f *Log) Complete(node, mark uint64) {
	if node == 0 || node == f.node || mark == noPosition {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	list := f.peers[node]
	switch n := len(list); {
	case n > 0 && list[n-1].seen >= mark && list[n-1].epoch == f.epoch:
		return
	case n > 0 && list[n-1].at == f.mark:
		list[n-1].seen, list[n-1].epoch = mark, f.epoch
	default:
		list = append(list, peerMark{at: f.mark, seen: mark, epoch: f.epoch})
	}
	f.peers[node] = thin(list)
	if len(f.peers) > maxPeers {
		f.forgetPeer()
	}
}

// thin keeps a list short: the older, the fewer.
func thin(list []peerMark) []peerMark {
	if len(list) <= marksOfPeer {
		return list
	}
	kept := list[:0]
	for i, m := range list {
		if i >= marksOfPeer/2 || i%2 == 0 {
			kept = append(kept, m)
		}
	}
	return kept
}

// forgetPeer drops the node that was complete longest ago; mu is held.
func (f *Log) forgetPeer() {
	var oldest, at uint64
	for node, list := range f.peers {
		if last := list[len(list)-1].at; oldest == 0 || last < at {
			oldest, at = node, last
		}
	}
	delete(f.peers, oldest)
}

// marks are what a reader has seen of other logs when it came with a token and
// has then read this one up to a position.
func (f *Log) marks(after Token, at uint64) string {
	seen := make([]FeedMark, 0, 8)
	for i := 0; i < len(after.marks); i += markSize {
		seen = append(seen, markAt(after.marks, i))
	}
	if after.node != 0 {
		seen = append(seen, FeedMark{after.node, after.seq})
	}
	f.mu.Lock()
	seen = f.peerMarks(seen, at, f.heldSince(&kv.AllShards))
	f.mu.Unlock()
	return packMarks(seen, f.node)
}

// packMarks keeps of each node but one the highest position, of the nodes those
// seen last.
func packMarks(seen []FeedMark, self uint64) string {
	slices.SortFunc(seen, func(a, b FeedMark) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), -cmp.Compare(a.Seen, b.Seen))
	})
	seen = slices.CompactFunc(seen, func(a, b FeedMark) bool { return a.Node == b.Node })
	seen = slices.DeleteFunc(seen, func(m FeedMark) bool { return m.Node == self || m.Seen == noPosition })
	if len(seen) > maxMarks {
		slices.SortFunc(seen, func(a, b FeedMark) int { return -cmp.Compare(a.Seen, b.Seen) })
		seen = seen[:maxMarks]
		slices.SortFunc(seen, func(a, b FeedMark) int { return cmp.Compare(a.Node, b.Node) })
	}
	if len(seen) == 0 {
		return ""
	}
	b := make([]byte, 0, len(seen)*markSize)
	for _, m := range seen {
		b = binary.BigEndian.AppendUint64(b, m.Node)
		b = binary.BigEndian.AppendUint64(b, m.Seen)
	}
	return string(b)
}

func markAt(marks string, i int) FeedMark {
	b := []byte(marks[i : i+markSize])
	return FeedMark{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[markNodeSize:])}
}
