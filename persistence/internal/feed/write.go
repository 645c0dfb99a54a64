package feed

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/messages"
	"rollcall/persistence/internal/kv"
	"rollcall/persistence/internal/writer"
	"rollcall/persistence/merge"
	"rollcall/presence"
	"rollcall/shard"
)

const (
	// feedHead is what stands before the Change in an entry: [checksum, if it lies
	// alone][unix ms 8][position before it 8][chain 8][number 8][number before it 8].
	entryHeader = kv.SumSize + 5*8
	// clockMargin is how far two clocks may differ when times of nodes compare.
	clockMargin = 10 * time.Second
)

// One batch's entries in the log of a tenant lie under one key, as a page: a
// key for every entry would cost a commit a quarter more. A page is named by
// the position of its last entry, so the first page at or after a position has
// the entry, if anything has. Pages are removed whole.
const (
	// feedPageHead is what stands before an entry: [position 8][length 4].
	pageHead = 8 + 4
	// feedPageFull is after how many bytes a batch begins another page.
	pageFull = 16 << 10
)

// Position is the lowest position and chain number of a moment. Both rise with
// the clock, so that those of two nodes, and of two lives of one, compare.
func Position(t time.Time) uint64 { return uint64(max(0, t.UnixMilli())) << 20 }

// Encoded is an entry on its way; the writer gives it a position.
type Encoded struct {
	entry *FeedEntry
	value []byte // with feedHead bytes in front; nil for a marker
}

// Encode encodes an entry. The writer looks at e again; own ones are
// numbered when they are queued.
func Encode(e *FeedEntry) (*Encoded, error) {
	if e.Marker() {
		return &Encoded{entry: e}, nil
	}
	m := messages.Change{User: messages.FromUser(e.User), State: messages.FromState(e.State), Version: uint64(e.Version)}
	value := make([]byte, entryHeader+m.SizeVT())
	if len(value)+pageHead > kv.MaxValue {
		return nil, fmt.Errorf("%w: change of %d bytes", kv.ErrTooBig, len(value))
	}
	err := kv.RecoverPanic(func() error {
		if _, err := m.MarshalToSizedBufferVT(value[entryHeader:]); err != nil {
			return err
		}
		return kv.Fields(value[entryHeader:], func(protowire.Number, []byte) error { return nil })
	})
	if err != nil {
		return nil, fmt.Errorf("%w: a change of %s: %w", kv.ErrUnreadable, e.User, err)
	}
	return &Encoded{entry: e, value: value}, nil
}

// head fills in what stands before the Change.
func (w *Encoded) head(e *FeedEntry, before uint64) {
	head := binary.BigEndian.AppendUint64(w.value[:kv.SumSize], uint64(e.At.UnixMilli()))
	for _, n := range [...]uint64{before, e.Origin, e.Seq, e.Prev} {
		head = binary.BigEndian.AppendUint64(head, n)
	}
}

// Size is about what an entry takes, but for its share of a key.
func (w *Encoded) Size() int { return pageHead + len(w.value) + indexBytes }

// Shard returns the shard that the entry belongs to.
func (w *Encoded) Shard() uint16 {
	if w.entry.Marker() {
		return uint16(w.entry.Version)
	}
	return w.entry.User.Shard()
}

// Number gives an own change its number, in the order of the writer's queue,
// whose lock is held.
func (f *Log) Number(w *Encoded) {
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
	if last >= Position(now.Add(chainSlack-ChainLifetime)) {
		prev = last
	}
	return max(last+1, Position(now)), prev
}

// pending is the feed as one batch will leave it.
type pending struct {
	shared  *Log   // the committed state
	next    uint64 // position
	since   uint64
	trimmed uint64
	logs    map[presence.TenantID]*tenantLog
	ends    map[chainKey]chainEnd // with number 0: forgotten
	first   uint64                // no position of the batch is before it
	packing packing
	entries int
}

// Begin implements writer.Participant.
func (f *Log) Begin() {
	f.batch = &pending{
		shared: f, next: f.next, first: f.next, since: f.since, trimmed: f.trimmed, packing: f.packing,
		logs: make(map[presence.TenantID]*tenantLog), ends: make(map[chainKey]chainEnd),
	}
}

// Append adds an entry of this node, which Number has numbered, to the batch.
func (f *Log) Append(b *writer.Batch, w *Encoded) error { return f.batch.put(b.Txn, w, *w.entry) }

// AppendRemote stores an entry of another node if it is the next of its chain; if
// there is a gap before it, it is kept for later. One without a number is
// numbered here, unless stored says that its version is known. A marker closes
// a gap that cannot be filled.
func (f *Log) AppendRemote(b *writer.Batch, w *Encoded, stored presence.Version) error {
	h, txn, e := f.batch, b.Txn, *w.entry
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

func (h *pending) log(t presence.TenantID) *tenantLog {
	if log, ok := h.logs[t]; ok {
		return log
	}
	log := &tenantLog{}
	h.shared.mu.Lock()
	if now, ok := h.shared.tenant[t]; ok {
		log.floor, log.last = now.floor, now.last
	}
	h.shared.mu.Unlock()
	h.logs[t] = log
	return log
}

func (h *pending) end(k chainKey) chainEnd {
	if end, ok := h.ends[k]; ok {
		return end
	}
	for _, end := range h.shared.chains[k.shard] { // only this goroutine changes them
		if end.chain == k.chain {
			return end
		}
	}
	return chainEnd{chain: k.chain}
}

// take gives the next position.
func (h *pending) take() uint64 {
	at := max(h.next, Position(h.shared.now()))
	h.next = at + 1
	return at
}

func (h *pending) forgotten(seq uint64) bool {
	return seq < Position(h.shared.now().Add(-ChainLifetime))
}

// put stores an entry at the next position of its tenant's log.
func (h *pending) put(txn *badger.Txn, w *Encoded, e FeedEntry) error {
	log, at, k := h.log(e.User.Tenant), h.take(), chainKey{e.User.Shard(), e.Origin}
	w.head(&e, log.last)
	entry := w.value[kv.SumSize:]
	if len(log.page.value) >= pageFull || !log.page.fits(entry) {
		if err := h.writePage(txn, e.User.Tenant, log); err != nil {
			return err
		}
	}
	log.page.add(at, entry)
	log.last = at
	h.entries++
	h.grow(k, row{e.User.Tenant, at, e.Seq})
	return nil
}

// grow adds a row to its chain.
func (h *pending) grow(k chainKey, r row) {
	end := h.end(k)
	h.ends[k] = chainEnd{chain: k.chain, seq: r.seq, tail: append(end.tail, r)}
}

// page is one being written.
type page struct {
	value   []byte // with room for the checksum
	entries int
}

// fits tells whether an entry would not make the value too big.
func (s *page) fits(entry []byte) bool {
	return s.entries == 0 || len(s.value)+pageHead+len(entry) <= kv.MaxValue
}

func (s *page) add(position uint64, entry []byte) {
	if s.entries++; s.value == nil {
		s.value = make([]byte, kv.SumSize, kv.SumSize+2*(pageHead+len(entry)))
	}
	s.value = binary.BigEndian.AppendUint64(s.value, position)
	s.value = binary.BigEndian.AppendUint32(s.value, uint32(len(entry)))
	s.value = append(s.value, entry...)
}

func pageSize(value, entries int) int64 {
	return int64(kv.FeedKeySize + value + entries*indexBytes)
}

// writePage stores what the batch has added to a log so far.
func (h *pending) writePage(txn *badger.Txn, t presence.TenantID, log *tenantLog) error {
	if log.page.entries == 0 {
		return nil
	}
	key := kv.FeedKey(t, h.shared.node, log.last)
	log.bytes += pageSize(len(log.page.value), log.page.entries)
	err := txn.SetEntry(&badger.Entry{Key: key, Value: kv.Seal(key, log.page.value)})
	log.page = page{}
	return err
}

// jump notes that a part of a chain can be had no more. If it may have come
// after the readers of this log began, they have to read the state anew.
func (h *pending) jump(txn *badger.Txn, e *FeedEntry) error {
	k := chainKey{uint16(e.Version), e.Origin}
	if e.Version >= shard.Count || e.Origin == 0 || e.Seq <= h.end(k).seq || h.forgotten(e.Seq) {
		return nil
	}
	if Position(e.At.Add(clockMargin)) >= h.since {
		h.since = h.take()
	}
	h.grow(k, row{seq: e.Seq})
	return h.packChain(txn, k) // no log has it
}

// CutOff begins a log anew behind a place in it that cannot be read: a reader at
// that place has to read the present state.
func (f *Log) CutOff(b *writer.Batch, bad *kv.Unreadable) error {
	if len(bad.Key) != kv.FeedKeySize {
		return nil
	}
	h, t := f.batch, presence.TenantID(bad.Key[1:])
	log := h.log(t)
	it := kv.Iterate(b.Txn, logPrefix(t, h.shared.node))
	defer it.Close()
	for it.Seek(kv.FeedKey(t, h.shared.node, log.floor+1)); it.Valid() && kv.FeedSeq(it.Item().Key()) <= bad.Place(); it.Next() {
		if bytes.Equal(it.Item().Key(), bad.Key) {
			continue // it is quarantined
		}
		key := it.Item().KeyCopy(nil)
		if err := b.Reserve(len(key) + kv.EntryHead); err != nil {
			return err
		}
		log.floor, log.bytes = kv.FeedSeq(key), log.bytes-it.Item().EstimatedSize()
		if err := b.Txn.Delete(key); err != nil {
			return err
		}
	}
	log.floor = max(log.floor, bad.Place())
	log.last = max(log.last, log.floor)
	h.trimmed = max(h.trimmed, log.floor)
	return nil
}

// Finish stores the last pages and the changed extents, and packs; it is called once, at the
// batch's end.
func (f *Log) Finish(b *writer.Batch) error {
	h, txn := f.batch, b.Txn
	if err := h.pack(txn); err != nil {
		return err
	}
	for t, log := range h.logs {
		if err := h.writePage(txn, t, log); err != nil {
			return err
		}
		if err := txn.SetEntry(numbersEntry(kv.FeedMetaKey(t, h.shared.node), log.floor, log.last)); err != nil {
			return err
		}
	}
	if h.since == h.shared.since {
		return nil
	}
	return txn.SetEntry(numbersEntry(kv.SinceKey(), h.shared.born, h.since))
}

// numbersEntry is a value of some numbers.
func numbersEntry(key []byte, numbers ...uint64) *badger.Entry {
	value := make([]byte, kv.SumSize, kv.SumSize+8*len(numbers))
	for _, n := range numbers {
		value = binary.BigEndian.AppendUint64(value, n)
	}
	return &badger.Entry{Key: key, Value: kv.Seal(key, value)}
}

// Publish shows what was committed and wakes who waits for it.
func (f *Log) Publish() {
	h := f.batch
	f.batch = nil
	f.mu.Lock()
	defer f.mu.Unlock()
	f.next, f.trimmed, f.packing = h.next, h.trimmed, h.packing
	for t, log := range h.logs {
		now, ok := f.tenant[t]
		if !ok {
			now = &tenantLog{}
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

// Discard implements writer.Participant.
func (f *Log) Discard() { f.batch = nil }

// publishEnd replaces the end of a chain; mu is held.
func (f *Log) publishEnd(shard uint16, end chainEnd) {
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

// wake ends every wait; mu is held.
func (f *Log) wake() {
	for _, now := range f.tenant {
		now.wake()
	}
}

func (d *tenantLog) wake() {
	if d.moved != nil {
		close(d.moved)
		d.moved = nil
	}
}
