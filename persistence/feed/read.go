package feed

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/internal/limit"
	"rollcall/messages"
	"rollcall/persistence/kv"
	"rollcall/presence"
	"rollcall/presence/shard"
)

// Change is one visible change of a user's presence.
type Change struct {
	User    presence.UserID
	State   presence.State
	Version presence.Version
	At      time.Time // time of the commit, by the clock of the node that made it
	Token   Token     // the position just after this change
}

// Changes returns up to limit changes after a token, and the token for the next call. See persistence.Store.ChangesOf.
func (f *Log) Changes(t presence.TenantID, wanted *shard.Set, after Token, limit int) ([]Change, Token, error) {
	p, err := f.place(t, after)
	if err != nil || limit <= 0 {
		return nil, after, err
	}
	next := Token{tenant: t, node: f.node, seq: p.end()}
	if p.last <= p.at {
		next.marks = f.marks(after, p.mark)
		return nil, next, nil
	}
	token := Token{tenant: t, node: f.node, marks: f.marks(after, p.at)}
	var changes []Change
	w := walk{cursor: p, tenant: t, node: f.node, until: p.last}
	var omitted uint64 // the position of the last omitted entry
	omissions, marked := 0, 0
	if wanted != nil {
		w.omit = func(at uint64, number uint16) bool {
			if len(changes) == 0 || omissions == maxSteps || wanted.Has(number) {
				return false
			}
			omissions++
			omitted = at
			return true
		}
	}
	w.each = func(at uint64, e FeedEntry, _ int) bool {
		if len(changes) == limit || omissions == maxSteps {
			return false
		}
		if omissions-marked >= limit {
			// Older marks would repeat more than a page to a reader that moves to another node.
			token.marks = f.marks(after, omitted)
			marked = omissions
		}
		token.seq = at
		changes = append(changes, Change{User: e.User, State: e.State, Version: e.Version, At: e.At, Token: token})
		return true
	}
	if err := f.follow(&w); err != nil {
		return nil, after, err
	}
	n := len(changes)
	if n == 0 && w.begun { // all entries were of erased users
		token.seq = w.at
		return nil, token, nil
	}
	if n == 0 {
		return nil, after, ErrResync // the entries were trimmed after the extent was read
	}
	if w.at == p.last {
		token.marks = f.marks(after, p.mark)
	} else if omitted > token.seq {
		token.marks = f.marks(after, omitted)
	}
	if omitted > token.seq {
		// The last change keeps a token from which a reader of other users misses nothing.
		token.seq = omitted
	} else {
		changes[n-1].Token = token
	}
	return changes, token, nil
}

// cursor is the position in this node's log after which a read starts.
type cursor struct {
	extent
	at          uint64
	approximate bool // the position in at need not be that of an entry, and may fall between two
}

// place converts a token, which another node may have issued, into a position in this node's log.
func (f *Log) place(t presence.TenantID, after Token) (cursor, error) {
	p := cursor{extent: f.extent(t)}
	var known bool
	switch {
	case after == (Token{}):
		p.at, p.approximate, known = p.since, true, p.whole
	case after.tenant != t:
		return p, fmt.Errorf("%w: it belongs to another tenant", ErrToken)
	case after.node == f.node:
		p.at = after.seq
		p.approximate = p.at == p.since
		known = p.at <= p.last || p.approximate
	default:
		p.at, known = after.seen(f.node)
		p.approximate = true
	}
	if !known || p.at < p.start() || p.at > p.mark {
		return p, ErrResync
	}
	return p, nil
}

// End returns the position after the newest change of a tenant.
func (f *Log) End(t presence.TenantID) Token {
	x := f.extent(t)
	return Token{tenant: t, node: f.node, seq: x.end(), marks: f.marks(Token{}, x.mark)}
}

// Start returns the position before the oldest stored change of a tenant.
func (f *Log) Start(t presence.TenantID) Token {
	x := f.extent(t)
	return Token{tenant: t, node: f.node, seq: x.start(), marks: f.marks(Token{}, x.start())}
}

// FeedFrom selects where a FeedQuery starts. Its values are sent between nodes and stored in tokens; never change them.
type FeedFrom uint8

const (
	FeedAfter  FeedFrom = iota + 1 // after At, a position that this store returned
	FeedSeen                       // after At, a position learned from another store; it may fall between two entries
	FeedWhole                      // at the first change ever; ErrResync if any change was removed
	FeedOldest                     // at the oldest change that is still stored
	FeedNewest                     // at the end; no changes are returned
)

// FeedQuery asks for a tenant's changes in some shards.
type FeedQuery struct {
	Tenant presence.TenantID
	From   FeedFrom
	At     uint64
	Until  uint64 // last position to read; 0 means the end of the log
	Shards shard.Set
	Wanted *shard.Set // if not nil, changes of other shards than these are omitted, except for a page's first
	Limit  int        // most changes to return
	Bytes  int        // limit of the changes' stored size; a single larger change is returned alone
}

// FeedPart is one page of a tenant's changes.
type FeedPart struct {
	Changes     []FeedItem
	Next        uint64     // the position up to which the log was read
	Approximate bool       // continue from Next with FeedSeen instead of FeedAfter
	More        bool       // there are entries between Next and Until
	Marks       []FeedMark // the positions in other nodes' logs that correspond to Next, for these shards
}

// FeedItem is a feed entry with its position in this node's log.
type FeedItem struct {
	FeedEntry
	Position uint64
}

// maxSteps limits the entries that one Read examines, including those of other shards, and those that Changes omits.
const maxSteps = 8192

// Read returns a tenant's changes in the given shards, in the order in which this node stored them.
func (f *Log) Read(q FeedQuery) (FeedPart, error) {
	p, err := f.positionOf(&q)
	if err != nil {
		return FeedPart{}, err
	}
	if q.From == FeedNewest || p.last <= p.at {
		return FeedPart{Next: p.end(), Marks: f.known(p.mark, &q.Shards)}, nil
	}
	w := walk{cursor: p, tenant: q.Tenant, node: f.node, until: p.last, steps: maxSteps}
	if q.Until != 0 {
		w.until = min(q.Until, p.last)
	}
	part, room := FeedPart{}, limit.Page{Room: q.Bytes}
	w.omit = func(_ uint64, number uint16) bool {
		return !q.Shards.Has(number) || q.Wanted != nil && len(part.Changes) > 0 && !q.Wanted.Has(number)
	}
	w.each = func(at uint64, e FeedEntry, size int) bool {
		if len(part.Changes) == q.Limit || !room.Take(size) {
			return false
		}
		part.Changes = append(part.Changes, FeedItem{e, at})
		return true
	}
	if err := f.follow(&w); err != nil {
		return FeedPart{}, err
	}
	if !w.begun && w.until == p.last {
		return FeedPart{}, ErrResync // the entries were trimmed after the extent was read
	}
	part.Next, part.More = w.at, !w.complete
	part.Approximate = !w.begun && p.approximate && w.at != p.since
	at := w.at
	if at == p.last {
		at = p.mark
	}
	part.Marks = f.known(at, &q.Shards)
	return part, nil
}

// positionOf returns the position after which a query starts, or ErrResync if changes after it may be missing.
func (f *Log) positionOf(q *FeedQuery) (cursor, error) {
	p := cursor{extent: f.extent(q.Tenant), at: q.At, approximate: true}
	known := true
	switch q.From {
	case FeedAfter:
		p.approximate = p.at == p.since
		known = p.at <= p.last || p.approximate
	case FeedSeen:
	case FeedWhole:
		p.at, known = p.since, p.whole
	case FeedOldest:
		p.at = p.start()
	case FeedNewest:
		p.at = p.end()
	default:
		return p, fmt.Errorf("%w: no start position", ErrToken)
	}
	if !known || p.at < p.start() || p.at > p.mark && p.at != p.end() {
		return p, ErrResync
	}
	return p, nil
}

// Wait blocks until the log has a change after the token. It returns ErrResync or ErrToken if the token is unusable.
func (f *Log) Wait(ctx context.Context, t presence.TenantID, after Token) error {
	p, err := f.place(t, after)
	if err != nil {
		return err
	}
	return f.Arrived(ctx, t, p.at)
}

// Arrived blocks until the tenant's log extends beyond the position after.
func (f *Log) Arrived(ctx context.Context, t presence.TenantID, after uint64) error {
	for {
		x := f.extent(t)
		if x.end() > after {
			return nil
		}
		moved, err := f.wait(t, x)
		if err != nil {
			return err
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// wait returns a channel that is closed when the tenant's log grows beyond the bounds x, or when a gap in the feed
// invalidates all tokens.
func (f *Log) wait(t presence.TenantID, x extent) (<-chan struct{}, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil, kv.ErrClosed
	}
	now := f.logOf(t)
	if now.last > x.last || f.since != x.since {
		passed := make(chan struct{})
		close(passed)
		return passed, nil
	}
	if now.moved == nil {
		now.moved = make(chan struct{})
	}
	return now.moved, nil
}

// walk reads one tenant's log in order, and checks that each entry names the position of the previous one.
type walk struct {
	cursor
	tenant   presence.TenantID
	node     uint64
	until    uint64                                              // last position to read
	steps    int                                                 // entries left to examine; 0 at the start means no limit
	each     func(at uint64, e FeedEntry, size int) (taken bool) // returns false to stop before e
	omit     func(at uint64, shard uint16) bool                  // if not nil, reports whether to pass over an entry without decoding it
	skip     func(FeedEntry) (bool, error)                       // if not nil, reports whether to pass over an entry without calling each
	begun    bool
	complete bool // all entries up to until were read
	stopped  bool // each or steps has ended the walk
	beyond   gap  // the gap before the first entry after until, if the walk has met one
}

// follow reads the log as w specifies, without the entries of erased users. If it meets an unreadable page, it
// quarantines the page and returns ErrResync.
func (f *Log) follow(w *walk) error {
	run := w.run
	if w.tenant == allTenants {
		var end func()
		run, end = f.mergeOf(w)
		defer end()
	}
	err := f.reader.View(func(txn *badger.Txn) error {
		w.skip = func(e FeedEntry) (bool, error) { return erased(txn, &e) }
		return run(txn)
	})
	if kv.AsUnreadable(err) != nil {
		return errors.Join(ErrResync, f.reader.SkipUnreadable(err))
	}
	return err
}

func (w *walk) run(txn *badger.Txn) error {
	it := kv.Iterate(txn, logPrefix(w.tenant, w.node))
	defer it.Close()
	for it.Seek(kv.FeedKey(w.tenant, w.node, w.at+1)); it.Valid(); it.Next() {
		more := true
		err := kv.Open(it.Item(), func(payload []byte) error {
			return eachInPage(payload, func(seq uint64, entry []byte) (_ bool, err error) {
				more, err = w.see(seq, entry)
				return more, err
			})
		})
		if err != nil || !more {
			return err
		}
	}
	w.complete = true
	return nil
}

// see handles one entry of a page. It skips entries before the walk's start, and stops the walk after until.
func (w *walk) see(seq uint64, entry []byte) (more bool, err error) {
	switch {
	case !w.begun && seq <= w.at:
		return true, nil
	case seq > w.until:
		w.complete, w.beyond = true, gap{previousOf(entry), seq}
		return false, nil
	}
	more, err = w.take(seq, entry)
	if w.steps--; err != nil || !more || w.steps == 0 {
		w.complete, w.stopped = w.at == w.until, true
		return false, err
	}
	return true, nil
}

func (w *walk) take(seq uint64, payload []byte) (more bool, err error) {
	number, err := shardOf(payload)
	if err != nil {
		return false, err
	}
	if prev := previousOf(payload); prev != w.at && (w.begun || !w.approximate || prev > w.at) {
		if !w.begun {
			return false, ErrResync
		}
		why := fmt.Errorf("%w: feed entry %d follows %d but names %d", kv.ErrCorrupt, seq, w.at, prev)
		return false, &kv.Unreadable{Key: kv.FeedKey(w.tenant, w.node, seq), Err: why, Gap: prev}
	}
	if w.omit == nil || !w.omit(seq, number) {
		if taken, err := w.offer(seq, payload); !taken {
			return false, err
		}
	}
	w.at, w.begun = seq, true
	return true, nil
}

// offer decodes an entry and passes it to each, unless it is to be skipped. It reports whether the walk may go past it.
func (w *walk) offer(seq uint64, payload []byte) (taken bool, err error) {
	e, _, err := decodeEntry(payload)
	if err != nil {
		return false, err
	}
	if w.skip != nil {
		if skipped, err := w.skip(e); skipped || err != nil {
			return err == nil, err
		}
	}
	return w.each(seq, e, len(payload)), nil
}

// eachInPage passes a page's entries to the callback in order, until that returns false. It must not retain them.
func eachInPage(payload []byte, each func(position uint64, entry []byte) (more bool, err error)) error {
	for more := true; more && len(payload) > 0; {
		if len(payload) < pageHead {
			return fmt.Errorf("%w: a feed page ends with %d bytes", kv.ErrCorrupt, len(payload))
		}
		position, n := binary.BigEndian.Uint64(payload), binary.BigEndian.Uint32(payload[8:])
		payload = payload[pageHead:]
		if uint64(n) > uint64(len(payload)) {
			return fmt.Errorf("%w: a feed entry of %d bytes in %d", kv.ErrCorrupt, n, len(payload))
		}
		var err error
		if more, err = each(position, payload[:n]); err != nil {
			return err
		}
		payload = payload[n:]
	}
	return nil
}

// previousOf returns the position of the entry before the given one, or 0 if that is malformed.
func previousOf(entry []byte) uint64 {
	if len(entry) < entryHeader-kv.SumSize {
		return 0
	}
	return binary.BigEndian.Uint64(entry[8:])
}

// shardOf returns the shard of an entry's user, in a fraction of the time that decodeEntry takes.
func shardOf(entry []byte) (uint16, error) {
	const changeUser, userTenant, userMRI = 1, 1, 2 // the fields' numbers in messages.Change and messages.User
	user := bytesField(entry[min(len(entry), entryHeader-kv.SumSize):], changeUser)
	tenant, mri := bytesField(user, userTenant), bytesField(user, userMRI)
	if len(tenant) != kv.TenantSize || len(mri) == 0 {
		return 0, fmt.Errorf("%w: feed entry without a user", kv.ErrCorrupt)
	}
	return uint16(presence.HashUser(tenant, mri) % shard.Count), nil
}

// bytesField returns the content of a field of an encoded message, or nil if that lacks it or is malformed.
func bytesField(message []byte, field protowire.Number) []byte {
	for len(message) > 0 {
		number, kind, tag := protowire.ConsumeTag(message)
		if tag < 0 {
			return nil
		}
		if number == field && kind == protowire.BytesType {
			content, _ := protowire.ConsumeBytes(message[tag:]) // nil if it is malformed
			return content
		}
		size := protowire.ConsumeFieldValue(number, kind, message[tag:])
		if size < 0 {
			return nil
		}
		message = message[tag+size:]
	}
	return nil
}

// decodeEntry decodes an entry. before is the position of the previous entry in the log.
func decodeEntry(payload []byte) (e FeedEntry, before uint64, err error) {
	if len(payload) < entryHeader-kv.SumSize {
		return e, 0, fmt.Errorf("%w: feed entry of %d bytes", kv.ErrCorrupt, len(payload))
	}
	var numbers [(entryHeader - kv.SumSize) / 8]uint64
	for i := range numbers {
		numbers[i] = binary.BigEndian.Uint64(payload[8*i:])
	}
	var m messages.Change
	if err := m.UnmarshalVT(payload[entryHeader-kv.SumSize:]); err != nil {
		return e, 0, fmt.Errorf("%w: feed entry: %w", kv.ErrCorrupt, err)
	}
	u, err := messages.ToUser(m.User)
	if err != nil {
		return e, 0, fmt.Errorf("%w: feed entry: %w", kv.ErrCorrupt, err)
	}
	e = FeedEntry{
		At: time.UnixMilli(int64(numbers[0])), Origin: numbers[2], Seq: numbers[3], Prev: numbers[4],
		User: u, State: messages.ToState(m.State), Version: presence.Version(m.Version),
	}
	return e, numbers[1], nil
}

// pageStats returns the number of entries in a stored page, and its size including the index.
func pageStats(item *badger.Item) (entries int, size int64, err error) {
	err = kv.Open(item, func(payload []byte) error {
		size = int64(len(payload))
		return eachInPage(payload, func(uint64, []byte) (bool, error) {
			entries++
			return true, nil
		})
	})
	return entries, pageSize(int(size)+kv.SumSize, entries), err
}

// CountEntries returns the number of entries in a stored page.
func CountEntries(item *badger.Item) (int, error) {
	entries, _, err := pageStats(item)
	return entries, err
}

// Validate returns an error if the payload of a page, pack or late entry cannot be decoded.
func Validate(item *badger.Item, payload []byte) (err error) {
	switch kv.Kind(item.Key()[0]) {
	case kv.KindFeed:
		err = eachInPage(payload, func(_ uint64, entry []byte) (bool, error) {
			_, _, err := decodeEntry(entry)
			return true, err
		})
	case kv.KindFeedIndex:
		_, _, err = packIn(item)
	case kv.KindFeedLate:
		_, _, err = decodeEntry(payload)
	}
	return err
}
