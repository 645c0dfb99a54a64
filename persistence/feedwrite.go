package persistence

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/messages"
	"rollcall/persistence/merge"
	"rollcall/presence"
	"rollcall/shard"
)

const (
	// feedHead is what stands before the Change in an entry: [checksum, if it lies
	// alone][unix ms 8][position before it 8][chain 8][number 8][number before it 8].
	feedHead = sumSize + 5*8
	// clockMargin is how far two clocks may differ when times of nodes compare.
	clockMargin = 10 * time.Second
)

// feedWrite is an entry on its way; the writer gives it a position.
type feedWrite struct {
	entry *FeedEntry
	value []byte // with feedHead bytes in front; nil for a marker
}

// feedWrite encodes an entry. The writer looks at e again; own ones are
// numbered when they are queued.
func (s *Store) feedWrite(e *FeedEntry) (*feedWrite, error) {
	if e.Marker() {
		return &feedWrite{entry: e}, nil
	}
	m := messages.Change{User: messages.FromUser(e.User), State: messages.FromState(e.State), Version: uint64(e.Version)}
	value := make([]byte, feedHead+m.SizeVT())
	if len(value)+feedPageHead > maxValue {
		return nil, fmt.Errorf("%w: change of %d bytes", ErrTooBig, len(value))
	}
	err := recoverPanic(func() error {
		if _, err := m.MarshalToSizedBufferVT(value[feedHead:]); err != nil {
			return err
		}
		return fields(value[feedHead:], func(protowire.Number, []byte) error { return nil })
	})
	if err != nil {
		return nil, fmt.Errorf("%w: a change of %s: %w", ErrUnreadable, e.User, err)
	}
	return &feedWrite{entry: e, value: value}, nil
}

// bytes is about what an entry takes, but for its share of a key.
func (w *feedWrite) bytes() int { return feedPageHead + len(w.value) + feedIndexSize }

// number gives an own change its number, in the order of the writer's queue,
// whose lock is held.
func (f *feeds) number(w *feedWrite) {
	shard := w.entry.User.Shard()
	now := f.now()
	w.entry.Origin = f.own
	w.entry.Seq, w.entry.Prev = number(f.numbers[shard], now)
	f.numbers[shard] = w.entry.Seq
	if w.entry.At.IsZero() {
		w.entry.At = now
	}
}

// number is what follows last in a chain. A chain whose end may be forgotten
// begins anew.
func number(last uint64, now time.Time) (seq, prev uint64) {
	if last >= position(now.Add(chainSlack-chainsFor)) {
		prev = last
	}
	return max(last+1, position(now)), prev
}

// chainKey names one chain.
type chainKey struct {
	shard uint16
	chain uint64
}

// feedHeads is the feed as one batch will leave it.
type feedHeads struct {
	feeds   *feeds
	next    uint64 // position
	since   uint64
	trimmed uint64
	logs    map[presence.TenantID]*feed
	ends    map[chainKey]chainEnd // with number 0: forgotten
	first   uint64                // no position of the batch is before it
	packing packing
	entries int
}

func (f *feeds) begin() *feedHeads {
	return &feedHeads{
		feeds: f, next: f.next, first: f.next, since: f.since, trimmed: f.trimmed, packing: f.packing,
		logs: make(map[presence.TenantID]*feed), ends: make(map[chainKey]chainEnd),
	}
}

func (h *feedHeads) log(t presence.TenantID) *feed {
	if log, ok := h.logs[t]; ok {
		return log
	}
	log := &feed{}
	h.feeds.mu.Lock()
	if now, ok := h.feeds.tenant[t]; ok {
		log.floor, log.last = now.floor, now.last
	}
	h.feeds.mu.Unlock()
	h.logs[t] = log
	return log
}

func (h *feedHeads) end(k chainKey) chainEnd {
	if end, ok := h.ends[k]; ok {
		return end
	}
	for _, end := range h.feeds.chains[k.shard] { // only this goroutine changes them
		if end.chain == k.chain {
			return end
		}
	}
	return chainEnd{chain: k.chain}
}

// take gives the next position.
func (h *feedHeads) take() uint64 {
	at := max(h.next, position(h.feeds.now()))
	h.next = at + 1
	return at
}

// own stores a change of this node that number has numbered.
func (h *feedHeads) own(txn *badger.Txn, w *feedWrite) error {
	return h.put(txn, w, *w.entry)
}

// appendRemote stores an entry of another node if it is the next of its chain; if
// there is a gap before it, it is kept for later. One without a number is
// numbered here, unless stored says that its version is known. A marker closes
// a gap that cannot be filled.
func (h *feedHeads) appendRemote(txn *badger.Txn, w *feedWrite, stored presence.Version) error {
	e := *w.entry
	switch {
	case w.value == nil:
		return h.jump(txn, &e)
	case e.Seq == 0:
		if e.Version == stored {
			return nil
		}
		e = h.adopt(e)
	}
	end := h.end(chainKey{e.User.Shard(), e.Origin})
	switch {
	case e.Origin == 0 || e.Seq <= end.seq || h.forgotten(e.Seq):
		return nil
	case e.Prev > end.seq:
		return h.keepLate(txn, w, e)
	}
	return h.put(txn, w, e)
}

func (h *feedHeads) forgotten(seq uint64) bool {
	return seq < position(h.feeds.now().Add(-chainsFor))
}

// put stores an entry at the next position of its tenant's log.
func (h *feedHeads) put(txn *badger.Txn, w *feedWrite, e FeedEntry) error {
	log, at, k := h.log(e.User.Tenant), h.take(), chainKey{e.User.Shard(), e.Origin}
	w.head(&e, log.last)
	entry := w.value[sumSize:]
	if len(log.page.value) >= feedPageFull || !log.page.fits(entry) {
		if err := h.writePage(txn, e.User.Tenant, log); err != nil {
			return err
		}
	}
	log.page.add(at, entry)
	log.last = at
	h.entries++
	h.grow(k, feedRow{e.User.Tenant, at, e.Seq})
	return nil
}

// grow adds a row to its chain.
func (h *feedHeads) grow(k chainKey, row feedRow) {
	end := h.end(k)
	h.ends[k] = chainEnd{chain: k.chain, seq: row.seq, tail: append(end.tail, row)}
}

// jump notes that a part of a chain can be had no more. If it may have come
// after the readers of this log began, they have to read the state anew.
func (h *feedHeads) jump(txn *badger.Txn, e *FeedEntry) error {
	k := chainKey{uint16(e.Version), e.Origin}
	if e.Version >= shard.Count || e.Origin == 0 || e.Seq <= h.end(k).seq || h.forgotten(e.Seq) {
		return nil
	}
	if position(e.At.Add(clockMargin)) >= h.since {
		h.since = h.take()
	}
	h.grow(k, feedRow{seq: e.Seq})
	return h.packChain(txn, k) // no log has it
}

// cutOff begins a log anew behind a place in it that cannot be read: a reader at
// that place has to read the present state.
func (h *feedHeads) cutOff(b *batch, bad *unreadable) error {
	if len(bad.key) != feedKeySize {
		return nil
	}
	t := presence.TenantID(bad.key[1:])
	log := h.log(t)
	it := keysOf(b.txn, feedKey(t, h.feeds.node, 0)[:feedKeySize-8])
	defer it.Close()
	for it.Seek(feedKey(t, h.feeds.node, log.floor+1)); it.Valid() && feedSeq(it.Item().Key()) <= bad.place(); it.Next() {
		if bytes.Equal(it.Item().Key(), bad.key) {
			continue // it is quarantined
		}
		key := it.Item().KeyCopy(nil)
		if err := b.room(len(key) + entryHead); err != nil {
			return err
		}
		b.page.Used += len(key) + entryHead
		log.floor, log.bytes = feedSeq(key), log.bytes-it.Item().EstimatedSize()
		if err := b.txn.Delete(key); err != nil {
			return err
		}
	}
	log.floor = max(log.floor, bad.place())
	log.last = max(log.last, log.floor)
	h.trimmed = max(h.trimmed, log.floor)
	return nil
}

// finish stores the last pages and the changed extents, and packs; it is called once, at the
// batch's end.
func (h *feedHeads) finish(txn *badger.Txn) error {
	if err := h.pack(txn); err != nil {
		return err
	}
	for t, log := range h.logs {
		if err := h.writePage(txn, t, log); err != nil {
			return err
		}
		if err := txn.SetEntry(numbersEntry(feedMetaKey(t, h.feeds.node), log.floor, log.last)); err != nil {
			return err
		}
	}
	if h.since == h.feeds.since {
		return nil
	}
	return txn.SetEntry(numbersEntry(sinceKey(), h.feeds.born, h.since))
}

func sinceKey() []byte { return []byte{byte(kindMeta), 's'} }

// numbersEntry is a value of some numbers.
func numbersEntry(key []byte, numbers ...uint64) *badger.Entry {
	value := make([]byte, sumSize, sumSize+8*len(numbers))
	for _, n := range numbers {
		value = binary.BigEndian.AppendUint64(value, n)
	}
	return &badger.Entry{Key: key, Value: seal(key, value)}
}

// publish shows what was committed and wakes who waits for it.
func (h *feedHeads) publish() {
	f := h.feeds
	f.mu.Lock()
	defer f.mu.Unlock()
	f.next, f.trimmed, f.packing = h.next, h.trimmed, h.packing
	for t, log := range h.logs {
		now, ok := f.tenant[t]
		if !ok {
			now = &feed{}
			f.tenant[t] = now
		}
		now.bytes += log.bytes
		rose := log.last > now.last
		now.floor, now.last = log.floor, log.last
		f.mark = max(f.mark, log.last)
		if rose {
			now.wake()
		}
	}
	for k, end := range h.ends {
		f.publishEnd(k.shard, end)
	}
	if f.since != h.since {
		f.since = h.since
		f.mark = max(f.mark, h.since)
		f.wake()
	}
}

// publishEnd replaces the end of a chain; mu is held.
func (f *feeds) publishEnd(shard uint16, end chainEnd) {
	chains := f.chains[shard]
	at := 0
	for at < len(chains) && chains[at].chain != end.chain {
		at++
	}
	root := f.roots[shard].Load()
	if at < len(chains) {
		root -= merge.Feed(chains[at].chain, chains[at].seq)
	}
	switch {
	case end.seq != 0 && at == len(chains):
		f.chains[shard] = append(chains, end)
	case end.seq != 0:
		chains[at] = end
	case at < len(chains):
		chains[at] = chains[len(chains)-1]
		f.chains[shard] = chains[:len(chains)-1]
	}
	if end.seq != 0 {
		root += merge.Feed(end.chain, end.seq)
	}
	f.roots[shard].Store(root)
}
