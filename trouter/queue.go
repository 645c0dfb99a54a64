package trouter

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"time"

	"rollcall/limit"
)

// ErrAck is returned for an acknowledgement of a batch that was never sent. The
// client is broken or speaks of another session; its socket should be closed.
var ErrAck = errors.New("trouter: acknowledgement of a batch that was never sent")

// Item is the state of one publisher, as it is going to be sent.
type Item[V any] struct {
	Publisher uint32 // the owner's number for the publisher, the key of coalescing
	at        uint32 // arrival, in ticks after Queue.base; fills what would be padding
	Version   uint64
	Size      int // encoded bytes; below 1 counts as 1
	Value     V   // what is rendered; shared, never changed
}

// Batch is a set of items under one number. Items is shared with the queue and
// must not be written to.
type Batch[V any] struct {
	Seq   uint64 // rises by one from batch to batch of a session, from 1
	Items []Item[V]
	Sent  int // times handed out, this one included

	sentAt   time.Duration // last hand-out, after Queue.base
	since    time.Duration // arrival of its oldest item
	progress time.Duration // of the oldest batch: since when no acknowledgement came
	bytes    int32
	tries    uint8 // step of Backoff: sends on the present socket, and those skipped
}

// Outcome says what Put did.
type Outcome uint8

// The outcomes of Put.
const (
	Queued   Outcome = iota // first pending item of its publisher
	Replaced                // took the place, and the turn, of an older pending item
	Stale                   // not newer than the pending item: nothing changed
	Overflow                // no room, or a resync is awaited: nothing is pending any more
)

// Loss says what Expire found.
type Loss uint8

// The findings of Expire.
const (
	None    Loss = iota
	Stalled      // batches go out but nothing is acknowledged: close the socket and Detach
	Resync       // an item was older than the TTL: all was dropped, NeedsResync is set
)

// Queue is what one endpoint has not acknowledged. The zero value is an empty
// queue with a socket. At most one item per publisher is pending, and all items
// together stay within Limits.QueueBytes. An empty queue refers to no memory
// but its own.
type Queue[V any] struct {
	base     time.Time  // times below count from here; zero when empty
	pending  []Item[V]  // oldest first arrival first
	flight   []Batch[V] // oldest first, at most Window
	index    *index     // of pending, or nil
	seq      uint64
	bytes    int32 // pending and in flight
	lastLen  uint8 // items of the last batch: a first guess for the next
	lastAck  uint8 // batches of the last acknowledgement, likewise
	detached bool
	resync   bool
}

// Put adds an item. It leaves in-flight batches alone: a newer version of an
// item in flight waits for the next batch. Overflow drops what is pending (not
// what is in flight), sets NeedsResync and refuses all items until Resynced.
func (q *Queue[V]) Put(it Item[V], now time.Time, lim *Limits) Outcome {
	if q.resync {
		return Overflow
	}
	it.Size = max(it.Size, 1)
	at := q.find(it.Publisher)
	if at >= 0 {
		return q.replace(at, it, lim)
	}
	if !q.Fits(it.Size, lim) {
		return q.overflow()
	}
	it.at = ticks(q.elapsed(now))
	if q.pending == nil {
		q.pending = make([]Item[V], 0, q.lastLen)
	}
	q.pending = append(q.pending, it)
	q.bytes += int32(it.Size)
	if q.index != nil {
		q.index = q.index.add(len(q.pending)-1, it.Publisher, q.publisher)
	}
	return Queued
}

func (q *Queue[V]) replace(at int, it Item[V], lim *Limits) Outcome {
	old := &q.pending[at]
	if it.Version <= old.Version {
		return Stale
	}
	if it.Size-old.Size > lim.QueueBytes-int(q.bytes) {
		return q.overflow()
	}
	q.bytes += int32(it.Size - old.Size)
	it.at = old.at
	*old = it
	return Replaced
}

// Next makes a batch of the oldest pending items, if there are any, the window
// is open and there is a socket. Its first send is on the caller.
func (q *Queue[V]) Next(now time.Time, lim *Limits) (Batch[V], bool) {
	if len(q.pending) == 0 || len(q.flight) >= lim.Window || q.detached {
		return Batch[V]{}, false
	}
	t := q.elapsed(now)
	n, bytes := q.cut(lim)
	q.seq++
	b := Batch[V]{
		Seq: q.seq, Items: q.pending[:n:n], Sent: 1,
		sentAt: t, since: sinceTicks(q.pending[0].at), progress: t,
		bytes: int32(bytes), tries: 1 + lim.skipped,
	}
	// The rest moves to memory of its own: an acknowledged batch must not stay
	// alive because of items that came after it.
	q.pending = append([]Item[V](nil), q.pending[n:]...)
	q.index = nil
	q.lastLen = uint8(min(n, maxFirstCap))
	if len(q.flight) == cap(q.flight) && len(q.flight) > 0 {
		q.flight = slices.Grow(q.flight, int(q.lastAck))
	}
	q.flight = append(q.flight, b)
	return b, true
}

// maxFirstCap bounds the room reserved in advance for pending items.
const maxFirstCap = 32

// cut is the number of pending items, and their bytes, that form the next batch.
func (q *Queue[V]) cut(lim *Limits) (n, bytes int) {
	page := limit.Page{Room: lim.BatchBytes}
	for n < len(q.pending) && n < lim.BatchItems && page.Take(q.pending[n].Size) {
		n++
	}
	return n, page.Used
}

// Ack takes a cumulative acknowledgement: every batch up to seq has arrived. It
// returns the batches this one settles, oldest first; a repeated or older
// acknowledgement settles none. ErrAck leaves the queue as it was.
func (q *Queue[V]) Ack(seq uint64, now time.Time) ([]Batch[V], error) {
	if seq > q.seq {
		return nil, fmt.Errorf("%w: %d, last sent %d", ErrAck, seq, q.seq)
	}
	n := 0
	for n < len(q.flight) && q.flight[n].Seq <= seq {
		q.bytes -= q.flight[n].bytes
		n++
	}
	if n == 0 {
		return nil, nil
	}
	q.lastAck = uint8(min(n, LazyWindow/2))
	acked := q.flight[:n:n]
	q.flight = q.flight[n:]
	if len(q.flight) > 0 {
		q.flight[0].progress = q.elapsed(now)
	}
	q.rest()
	return acked, nil
}

// Drop removes the pending item of a publisher that is watched no longer. An
// item in flight still arrives.
func (q *Queue[V]) Drop(publisher uint32) {
	i := q.scan(publisher)
	if i < 0 {
		return
	}
	q.bytes -= int32(q.pending[i].Size)
	copy(q.pending[i:], q.pending[i+1:])
	last := len(q.pending) - 1
	q.pending[last] = Item[V]{}
	q.pending = q.pending[:last]
	q.index = nil
	q.rest()
}

// Fits reports whether an item of a publisher that is not pending would be
// queued. An owner that sends a snapshot larger than Limits.QueueBytes puts
// while it fits and goes on after the next Ack.
func (q *Queue[V]) Fits(size int, lim *Limits) bool {
	return !q.resync && max(size, 1) <= lim.QueueBytes-int(q.bytes) && len(q.pending) < maxPending
}

// NeedsResync reports that items were dropped and none is taken until Resynced.
func (q *Queue[V]) NeedsResync() bool { return q.resync }

// Resynced opens the queue again. The owner calls it when it is about to put the
// present state of every publisher the endpoint watches.
func (q *Queue[V]) Resynced() { q.resync = false }

// Len is the number of pending items; those in flight are not among them.
func (q *Queue[V]) Len() int { return len(q.pending) }

// Bytes is the encoded size of all pending and in-flight items.
func (q *Queue[V]) Bytes() int { return int(q.bytes) }

// InFlight is the number of batches sent and not acknowledged.
func (q *Queue[V]) InFlight() int { return len(q.flight) }

// LastSeq is the number of the newest batch made, 0 before the first.
func (q *Queue[V]) LastSeq() uint64 { return q.seq }

// Shed drops what is pending, as an overflow does: the endpoint needs a resync.
func (q *Queue[V]) Shed() { q.overflow() }

func (q *Queue[V]) overflow() Outcome {
	q.resync = true
	for i := range q.pending {
		q.bytes -= int32(q.pending[i].Size)
	}
	q.pending, q.index = nil, nil
	q.rest()
	return Overflow
}

// rest lets go of all memory when nothing is left to deliver.
func (q *Queue[V]) rest() {
	if len(q.pending) == 0 {
		q.pending, q.index = nil, nil
	}
	if len(q.flight) == 0 {
		q.flight = nil
	}
	if q.pending == nil && q.flight == nil {
		q.base = time.Time{}
	}
}

// Due returns, oldest first, the batches whose re-send time has come and counts
// them as sent. They carry their old number and content.
func (q *Queue[V]) Due(now time.Time) []Batch[V] {
	if len(q.flight) == 0 || q.detached {
		return nil
	}
	t := q.elapsed(now)
	var due []Batch[V]
	for i := range q.flight {
		b := &q.flight[i]
		if t < b.resendAt() {
			continue
		}
		b.sentAgain(t)
		due = append(due, *b)
	}
	return due
}

// Detach says that the socket is gone: there are no new batches, no re-sends and
// no stall until Replay. Items are still taken and still age.
func (q *Queue[V]) Detach() { q.detached = true }

// Replay says that a socket is there and returns what must go over it first:
// all batches in flight, oldest first. Waiting times start anew, as on a first
// send.
func (q *Queue[V]) Replay(now time.Time) []Batch[V] {
	q.detached = false
	if len(q.flight) == 0 {
		return nil
	}
	t := q.elapsed(now)
	q.flight[0].progress = t
	for i := range q.flight {
		q.flight[i].tries = 0
		q.flight[i].sentAgain(t)
	}
	return append([]Batch[V](nil), q.flight...)
}

// Deadline is the next moment at which Due or Expire has something to say; false
// when there is none. It may change with every other call.
func (q *Queue[V]) Deadline(lim *Limits) (time.Time, bool) {
	oldest, ok := q.oldest()
	if !ok {
		return time.Time{}, false
	}
	at := oldest + lim.TTL
	if len(q.flight) > 0 && !q.detached {
		at = min(at, q.flight[0].progress+lim.Stall)
		for i := range q.flight {
			at = min(at, q.flight[i].resendAt())
			if q.flight[i].Sent == 1 {
				break // so are those behind it, which were sent later
			}
		}
	}
	return q.base.Add(at), true
}

// Expire looks for an endpoint that is lost. Ages are measured to about 0.07 s
// and never come out too high. Stalled is repeated until the owner acts on it;
// Resync is said once, when the items are dropped. The numbers of dropped
// batches are not used again, so the client must not wait for them: it is told
// LastSeq, or begins a new session with a new Queue (Receiver.Reset).
func (q *Queue[V]) Expire(now time.Time, lim *Limits) Loss {
	oldest, ok := q.oldest()
	if !ok {
		return None
	}
	t := q.elapsed(now)
	if t >= oldest+lim.TTL {
		q.pending, q.flight, q.bytes = nil, nil, 0
		q.resync = true
		q.rest()
		return Resync
	}
	if len(q.flight) > 0 && !q.detached && t >= q.flight[0].progress+lim.Stall {
		return Stalled
	}
	return None
}

// oldest is the arrival of the oldest undelivered item. Items in flight were
// taken from the front of the pending list, so its oldest batch comes first.
func (q *Queue[V]) oldest() (time.Duration, bool) {
	if len(q.flight) > 0 {
		return q.flight[0].since, true
	}
	if len(q.pending) > 0 {
		return sinceTicks(q.pending[0].at), true
	}
	return 0, false
}

func (b *Batch[V]) resendAt() time.Duration { return b.sentAt + Backoff(int(b.tries)) }

func (b *Batch[V]) sentAgain(t time.Duration) {
	b.Sent++
	b.sentAt = t
	if b.tries < 255 {
		b.tries++
	}
}

// elapsed is the time since the queue was last empty. Counting from there keeps
// the monotonic reading of now, in eight bytes per stamp.
func (q *Queue[V]) elapsed(now time.Time) time.Duration {
	if q.base.IsZero() {
		q.base = now
	}
	return max(now.Sub(q.base), 0)
}

// A tick of an item's age is 2^26 ns (67 ms): 32 bits of them last nine years.
const tickBits = 26

func ticks(d time.Duration) uint32 {
	return uint32((uint64(d) + 1<<tickBits - 1) >> tickBits)
}

func sinceTicks(n uint32) time.Duration { return time.Duration(n) << tickBits }

// Held is an item that is not acknowledged.
type Held[V any] struct {
	Item[V]
	Since time.Time // its arrival, or that of its batch's oldest item; up to 0.07 s late
	Sent  int       // how often; 0: it is pending
}

// All yields what the queue holds, oldest first.
func (q *Queue[V]) All() iter.Seq[Held[V]] {
	return func(yield func(Held[V]) bool) {
		for _, b := range q.flight {
			for _, it := range b.Items {
				if !yield(Held[V]{it, q.base.Add(b.since), b.Sent}) {
					return
				}
			}
		}
		for _, it := range q.pending {
			if !yield(Held[V]{it, q.base.Add(sinceTicks(it.at)), 0}) {
				return
			}
		}
	}
}

// linearMax is the length up to which a pending list is searched item by item;
// above it an index is cheaper (see BenchmarkPut).
const linearMax = 32

// maxPending keeps positions within an index slot.
const maxPending = 1<<16 - 2

// index finds a publisher in a long pending list: an open-addressing table of
// positions plus one, at most half full. It is thrown away whenever positions
// shift and built again by the next search.
type index struct {
	slots []uint16
}

func buildIndex(n int, publisher func(int) uint32) *index {
	size := 4 * linearMax
	for size < 4*n {
		size *= 2
	}
	x := &index{slots: make([]uint16, size)}
	for i := range n {
		x.place(i, publisher(i))
	}
	return x
}

// add notes a new last item and returns the index to use from now on.
func (x *index) add(pos int, p uint32, publisher func(int) uint32) *index {
	if 2*(pos+1) > len(x.slots) {
		return buildIndex(pos+1, publisher)
	}
	x.place(pos, p)
	return x
}

func (x *index) place(pos int, p uint32) {
	mask := uint32(len(x.slots) - 1)
	for s := spread(p) & mask; ; s = (s + 1) & mask {
		if x.slots[s] == 0 {
			x.slots[s] = uint16(pos + 1)
			return
		}
	}
}

// spread mixes publisher numbers, which often are neighbours or multiples.
func spread(p uint32) uint32 {
	p = (p ^ p>>16) * 0x7feb352d
	return p ^ p>>15
}

// find is the position of a publisher's pending item, or -1.
func (q *Queue[V]) find(publisher uint32) int {
	if len(q.pending) <= linearMax {
		return q.scan(publisher)
	}
	if q.index == nil {
		q.index = buildIndex(len(q.pending), q.publisher)
	}
	slots := q.index.slots
	mask := uint32(len(slots) - 1)
	for s := spread(publisher) & mask; slots[s] != 0; s = (s + 1) & mask {
		if pos := int(slots[s]) - 1; q.pending[pos].Publisher == publisher {
			return pos
		}
	}
	return -1
}

func (q *Queue[V]) scan(publisher uint32) int {
	for i := range q.pending {
		if q.pending[i].Publisher == publisher {
			return i
		}
	}
	return -1
}

func (q *Queue[V]) publisher(i int) uint32 { return q.pending[i].Publisher }

// ErrLimits is returned by Limits.Validate.
var ErrLimits = errors.New("trouter: limits out of range")

// MaxWindow is the largest number of batches an endpoint may have in flight,
// unless its client acknowledges lazily. Receivers rely on it.
const MaxWindow = 4

// Limits bound what one endpoint may cost. They are shared by all queues of a
// node and handed to each call, so that a queue does not store them; they may
// be exchanged between two calls.
type Limits struct {
	Window     int           // batches in flight, 1 to MaxWindow
	BatchItems int           // items that close a batch
	BatchBytes int           // encoded bytes that close a batch; a single larger item travels alone
	QueueBytes int           // encoded bytes of all pending and in-flight items together
	TTL        time.Duration // age at which an undelivered item makes the endpoint need a resync
	Stall      time.Duration // time without a new acknowledgement after which a socket is given up

	skipped uint8 // steps of Backoff
}

// DefaultLimits are used where the operator says nothing else.
var DefaultLimits = Limits{
	Window:     4,
	BatchItems: 100,
	BatchBytes: 64 << 10,
	QueueBytes: 64 << 10,
	TTL:        600 * time.Second,
	Stall:      90 * time.Second,
}

// Validate returns ErrLimits, with the field and its range, for limits under
// which a queue could not work.
func (l *Limits) Validate() error {
	for _, f := range []struct {
		name           string
		value, low, up int64
	}{
		{"window", int64(l.Window), 1, MaxWindow},
		{"batch items", int64(l.BatchItems), 1, maxPending},
		{"batch bytes", int64(l.BatchBytes), 1, math.MaxInt32},
		{"queue bytes", int64(l.QueueBytes), 1, math.MaxInt32},
		{"ttl", int64(l.TTL), int64(time.Second), int64(30 * 24 * time.Hour)},
		{"stall", int64(l.Stall), int64(time.Second), int64(30 * 24 * time.Hour)},
	} {
		if f.value < f.low || f.value > f.up {
			return fmt.Errorf("%w: %s is %d, must be %d to %d", ErrLimits, f.name, f.value, f.low, f.up)
		}
	}
	return nil
}

// Backoff is the wait after the n-th send of a batch: 1, 2, 4, 8, 16 s and
// then 30 s for ever. n below 1 counts as 1.
func Backoff(n int) time.Duration {
	if n > 5 {
		return 30 * time.Second
	}
	return time.Second << (max(n, 1) - 1)
}

// A socket loses no batch while it lasts, and reading an acknowledgement costs a node more than writing a batch.
// So a client may agree with its node to acknowledge lazily: only before the queue would have to wait for it.
const (
	// LazyWindow is the number of batches in flight to such a client.
	LazyWindow = 32
	// LazyAckDelay takes the place of AckDelay. The first re-send comes after 8 s.
	LazyAckDelay = 5 * time.Second
	// LazyAckBytes of batches are acknowledged at once, since they take room in the queue.
	LazyAckBytes = 4 << 10
)

// Lazy are the same limits for a client that acknowledges lazily.
func (l *Limits) Lazy() Limits {
	lazy := *l
	lazy.Window, lazy.skipped = LazyWindow, 3
	return lazy
}
