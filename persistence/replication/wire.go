package replication

import (
	"errors"
	"fmt"
	"math/bits"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"rollcall/messages"
	"rollcall/persistence/feed"
	"rollcall/persistence/replication/protocol"
	"rollcall/persistence/users"
	"rollcall/presence"
	"rollcall/presence/shard"
)

// bitmapBytes is the length of an encoded set of shards.
const bitmapBytes = shard.Count / 8

// toWire converts a protocol message to its protobuf form. It returns nil for the messages that carry stored data,
// which are built elsewhere.
func toWire(m protocol.Message) proto.Message {
	switch m := m.(type) {
	case protocol.Fetch:
		u := userOf(m.User)
		return &messages.Fetch{Id: m.ID, User: messages.FromUser(u)}
	case protocol.Roots:
		shards, roots := toBitmap(m.Shards, m.Roots)
		return &messages.Roots{Round: m.Round, View: m.View, Table: m.Table, Shards: shards, Roots: roots}
	case protocol.Differs:
		shards, roots := toBitmap(m.Shards, m.Roots)
		unknown, _ := toBitmap(m.Unknown, nil)
		return &messages.Differs{
			Round: m.Round, View: m.View, Table: m.Table, Mark: m.Mark, Shards: shards, Roots: roots, Unknown: unknown,
		}
	case protocol.ExtraReplicas:
		shards, roots := toBitmap(m.Shards, m.Roots)
		return &messages.Surplus{Round: m.Round, Table: m.Table, Shards: shards, Roots: roots}
	case protocol.CaughtUp:
		shards, _ := toBitmap(m.Shards, nil)
		return &messages.Covered{Round: m.Round, Table: m.Table, Shards: shards}
	case protocol.MaybeStale:
		shards, _ := toBitmap(m.Shards, nil)
		return &messages.Behind{Shards: shards}
	}
	return nil
}

// fromWire converts the protobuf messages that need no further processing. It returns nil, nil for any other type.
func fromWire(m proto.Message) (protocol.Message, error) {
	switch m := m.(type) {
	case *messages.Fetch:
		u, err := user(m.User)
		return protocol.Fetch{ID: m.Id, Shard: u.Shard(), User: nameUser(u)}, err
	case *messages.Roots:
		shards, err := fromBitmap(m.Shards, m.Roots)
		return protocol.Roots{Round: m.Round, View: m.View, Table: m.Table, Shards: shards, Roots: m.Roots}, err
	case *messages.Differs:
		shards, err := fromBitmap(m.Shards, m.Roots)
		if err != nil {
			return nil, err
		}
		unknown, err := fromSet(m.Unknown)
		return protocol.Differs{
			Round: m.Round, View: m.View, Table: m.Table, Mark: m.Mark, Shards: shards, Roots: m.Roots, Unknown: unknown,
		}, err
	case *messages.Surplus:
		shards, err := fromBitmap(m.Shards, m.Roots)
		return protocol.ExtraReplicas{Round: m.Round, Table: m.Table, Shards: shards, Roots: m.Roots}, err
	case *messages.Covered:
		shards, err := fromSet(m.Shards)
		return protocol.CaughtUp{Round: m.Round, Table: m.Table, Shards: shards}, err
	case *messages.Behind:
		shards, err := fromSet(m.Shards)
		return protocol.MaybeStale{Shards: shards}, err
	}
	return nil, nil
}

// toBitmap encodes shards as a bitmap, and reorders their digests in roots by ascending shard number to match.
func toBitmap(shards []uint16, roots []uint64) ([]byte, []uint64) {
	if len(shards) == 0 {
		return nil, nil
	}
	b := make([]byte, bitmapBytes)
	var at [shard.Count]uint64
	for i, s := range shards {
		b[s/8] |= 1 << (s % 8)
		if roots != nil {
			at[s] = roots[i]
		}
	}
	if roots == nil {
		return b, nil
	}
	sorted := make([]uint64, 0, len(shards))
	for s := range at {
		if b[s/8]&(1<<(s%8)) != 0 {
			sorted = append(sorted, at[s])
		}
	}
	return b, sorted
}

// fromSet decodes a bitmap into shard numbers in ascending order.
func fromSet(b []byte) ([]uint16, error) {
	if len(b) == 0 {
		return nil, nil
	}
	if len(b) != bitmapBytes {
		return nil, fmt.Errorf("%w: a set of shards of %d bytes", errInvalid, len(b))
	}
	n := 0
	for _, x := range b {
		n += bits.OnesCount8(x)
	}
	shards := make([]uint16, 0, n)
	for i, x := range b {
		for ; x != 0; x &= x - 1 {
			shards = append(shards, uint16(i*8+bits.TrailingZeros8(x)))
		}
	}
	return shards, nil
}

func fromBitmap(b []byte, roots []uint64) ([]uint16, error) {
	shards, err := fromSet(b)
	if err == nil && len(shards) != len(roots) {
		err = fmt.Errorf("%w: %d digests of %d shards", errInvalid, len(roots), len(shards))
	}
	return shards, err
}

// Limits on one user's data in a message from another node.
const (
	maxElements = 64 << 10
	maxText     = 8 << 10 // bytes of text in a state
)

// errInvalid is the error for a malformed message from another node.
var errInvalid = errors.New("replication: invalid message from another node")

func fromCommit(c *users.Commit) *messages.UserCopy {
	m := c.Message()
	m.History = c.History
	if f := c.Feed; f != nil { // the entry's user, state and version are those of the copy
		m.Feed = &messages.FeedEntry{Origin: f.Origin, Seq: f.Seq, Prev: f.Prev, At: f.At.UnixMilli()}
	}
	return m
}

// checker decodes and validates data from other nodes. It rejects versions that are too far in the future.
type checker struct {
	now    time.Time
	latest int64 // the latest acceptable time in a version, in Unix milliseconds
}

func newChecker(now time.Time) checker { return checker{now, now.Add(presence.MaxAhead).UnixMilli()} }

func (k checker) version(v uint64) (presence.Version, error) {
	if presence.Version(v).Millis() > k.latest {
		return 0, fmt.Errorf("version %d: %w", v, presence.ErrClockAhead)
	}
	return presence.Version(v), nil
}

// commit decodes and validates a user's copy, or one piece of it.
func (k checker) commit(m *messages.UserCopy) (c users.Commit, err error) {
	if len(m.GetElements()) > maxElements {
		return c, fmt.Errorf("%w: %d elements", errInvalid, len(m.Elements))
	}
	if m.GetVersion() != 0 && m.State == nil {
		return c, errNoState
	}
	if c, err = users.CommitOf(m); err != nil {
		return c, err
	}
	if err = checkUser(c.User); err != nil {
		return c, err
	}
	for i := range c.Elements {
		if err = k.element(&c.Elements[i]); err != nil {
			return c, err
		}
	}
	if _, err = k.version(m.Version); err != nil {
		return c, err
	}
	if err = checkState(&c.State); err != nil {
		return c, err
	}
	c.History = m.History
	if f := m.Feed; f != nil {
		if c.Version == 0 || !numbered(f) && f.Origin|f.Seq|f.Prev != 0 {
			return c, fmt.Errorf("%w: feed entry %d of %x", errInvalid, f.Seq, f.Origin)
		}
		c.Feed = &feed.FeedEntry{
			Origin: f.Origin, Seq: f.Seq, Prev: f.Prev, At: time.UnixMilli(f.At),
			User: c.User, State: c.State, Version: c.Version,
		}
	}
	return c, nil
}

// delta decodes a delta. If that fails, it still returns the ID if it can be read, so that the delta can be refused.
func (k checker) delta(b []byte) (id uint64, copied *messages.UserCopy, err error) {
	var d messages.Delta
	if err = d.UnmarshalVT(b); err == nil {
		return d.Id, d.Copy, nil
	}
	if field, _, n := protowire.ConsumeTag(b); n > 0 && field == 1 {
		id, _ = protowire.ConsumeVarint(b[n:])
	}
	return id, nil, errors.Join(errInvalid, err)
}

func (k checker) element(e *presence.Element) error {
	if _, err := k.version(uint64(e.Stamp.Version)); err != nil {
		return err
	}
	return e.Check()
}

func numbered(f *messages.FeedEntry) bool { return f.GetOrigin() != 0 && f.GetSeq() > f.GetPrev() }

// feed decodes a change feed entry of a page. An entry without a user marks a gap in the feed, and its version field
// holds the shard number.
func (k checker) feed(m *messages.FeedEntry, shard uint16) (f feed.FeedEntry, err error) {
	f = feed.FeedEntry{Origin: m.GetOrigin(), Seq: m.GetSeq(), Prev: m.GetPrev(), At: time.UnixMilli(m.GetAt())}
	if !numbered(m) {
		return f, fmt.Errorf("%w: feed entry %d of %x", errInvalid, f.Seq, f.Origin)
	}
	if m.User == nil {
		if m.Version != uint64(shard) {
			return f, fmt.Errorf("%w: a marker of another shard", errInvalid)
		}
		f.Version = presence.Version(shard)
		return f, nil
	}
	if f.User, err = user(m.User); err != nil {
		return f, err
	}
	if f.User.Shard() != shard {
		return f, fmt.Errorf("%w: a change of another shard", errInvalid)
	}
	if f.Version, err = k.version(m.Version); err != nil {
		return f, err
	}
	f.State, err = state(m.State)
	return f, err
}

func fromFeed(f *feed.FeedEntry) *messages.FeedEntry {
	m := &messages.FeedEntry{Origin: f.Origin, Seq: f.Seq, Prev: f.Prev, At: f.At.UnixMilli(), Version: uint64(f.Version)}
	if !f.Marker() {
		m.User, m.State = messages.FromUser(f.User), messages.FromState(f.State)
	}
	return m
}

func user(m *messages.User) (presence.UserID, error) {
	u, err := messages.ToUser(m)
	if err == nil {
		err = checkUser(u)
	}
	return u, err
}

func checkUser(u presence.UserID) error {
	if u.Tenant == (presence.TenantID{}) {
		return fmt.Errorf("%w: user without a tenant", presence.ErrBadID)
	}
	return nil
}

var errNoState = fmt.Errorf("%w: a version without a state", errInvalid)

func state(m *messages.State) (presence.State, error) {
	if m == nil {
		return presence.State{}, errNoState
	}
	s := messages.ToState(m)
	return s, checkState(&s)
}

func checkState(s *presence.State) error {
	if n := len(s.OutOfOfficeMessage) + len(s.Note.Content) + len(s.Note.Data) + len(s.Location.PlaceID); n > maxText {
		return fmt.Errorf("%w: a state with %d bytes of text", errInvalid, n)
	}
	return nil
}
