// Package writer runs the only goroutine that writes to the database. Writes that are queued while one transaction is
// being synced share the next one, so a single write waits for one sync and many writes share one.
//
// Each write is answered exactly once, after its transaction is synced and visible to readers. Writes to the same
// shard keep their order. The package does not know what it stores: callers pass a Step.
package writer

import (
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/limit"
	"rollcall/panics"
	"rollcall/persistence/internal/badgerdb"
	"rollcall/persistence/internal/datadir"
	"rollcall/persistence/internal/kv"
	"rollcall/shard"
)

const (
	MaxQueued = 10_000
	maxBatch  = 1024
)

// SpareDelay is how long a spare write waits for another write with which it can share a transaction and a sync. A
// commit whose other replica fails is delayed by at most this long.
const SpareDelay = 25 * time.Millisecond

// Config configures a Writer. All fields are required.
type Config struct {
	DB        *badgerdb.DB
	Failure   *datadir.Failure
	Now       func() time.Time
	Log       *slog.Logger
	Panics    *panics.Log
	MaxBytes  int           // size of a transaction after which nothing is added
	LargeWait time.Duration // longest acceptable wait of a large write; see Backlogged

	Refused, Commits, Failures prometheus.Counter
	BatchSizes, BatchSeconds   prometheus.Observer
}

// Hooks are the parts of the store that the writer calls, always from its own goroutine. All fields are required.
type Hooks struct {
	Participants []Participant
	Background   Background
	// Quarantine moves an unreadable value out of the way within the batch.
	Quarantine func(*Batch, *kv.Unreadable) error
	// BeforeAnswers runs after each transaction, before its writes are answered.
	BeforeAnswers func()
}

// Background is work that must not run concurrently with a transaction.
type Background interface {
	// Pending reports whether there is work. It is called with the queue locked. Call Wake when it becomes true.
	Pending() bool
	// Work does a short piece of the work. busy is true if writes were just stored.
	Work(busy bool)
}

// Write is one caller's request. If it fits into one transaction, it is stored completely or not at all.
type Write struct {
	Step  Step
	Spare bool        // the write may wait up to SpareDelay for another write
	Done  func(error) // called exactly once; must not block

	part   int      // the part of Step to apply next
	size   int      // bytes of large values that Step rewrites
	shards []uint16 // cached result of Sharded.Shards
	err    error
}

// Writer queues writes and stores them in batches.
type Writer struct {
	cfg   Config
	hooks Hooks

	mu             sync.Mutex
	arrived        sync.Cond
	queue          []*Write
	due            bool // the queue holds writes that need not wait for spareTimer
	spareTimer     *time.Timer
	closed         bool
	largeQueued    int           // bytes of large values in the queue
	largeBatchTime time.Duration // moving average of the duration of batches with large values
}

// New returns a Writer that queues writes until Run is called.
func New(cfg Config) *Writer {
	w := &Writer{cfg: cfg}
	w.arrived.L = &w.mu
	return w
}

// Add queues all of ops, or answers all of them immediately with the same error. It does not check the free space.
func (w *Writer) Add(ops ...*Write) {
	if err := w.enqueue(ops); err != nil {
		for _, op := range ops {
			op.Done(err)
		}
	}
}

// Await queues one step and returns its result.
func (w *Writer) Await(s Step) error {
	stored := make(chan error, 1)
	w.Add(&Write{Step: s, Done: func(err error) { stored <- err }})
	return <-stored
}

// Post queues one step whose result does not matter. The step is dropped if the queue is full.
func (w *Writer) Post(s Step) { w.Add(&Write{Step: s, Done: func(error) {}}) }

func (w *Writer) enqueue(ops []*Write) error {
	if err := w.cfg.Failure.Err(); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return kv.ErrClosed
	}
	if len(w.queue) >= MaxQueued {
		w.cfg.Refused.Inc()
		return kv.ErrOverloaded
	}
	for _, op := range ops {
		if s, ok := op.Step.(Sharded); ok {
			op.size = s.Queued()
		}
		w.largeQueued += op.size
	}
	w.queue = append(w.queue, ops...)
	w.schedule(ops)
	return nil
}

// schedule wakes the writer for newly queued writes, or starts the delay of a spare write. The caller holds mu.
func (w *Writer) schedule(queued []*Write) {
	switch {
	case len(queued) > 1 || !queued[0].Spare:
		w.due = true
		w.arrived.Signal()
	case len(w.queue) == 1:
		w.spareTimer = time.AfterFunc(SpareDelay, w.endDelay)
	}
}

func (w *Writer) endDelay() {
	defer w.cfg.Panics.All("the delay of a spare copy")
	w.mu.Lock()
	defer w.mu.Unlock()
	w.due = len(w.queue) > 0
	w.arrived.Signal()
}

// taken updates due and stops the spare timer after a batch has left the queue. The caller holds mu.
func (w *Writer) taken() {
	w.due = len(w.queue) > 0
	if w.spareTimer != nil {
		w.spareTimer.Stop()
		w.spareTimer = nil
	}
}

// Wake makes the writer check for background work.
func (w *Writer) Wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.arrived.Signal()
}

// Close refuses further writes, and makes Run return once the queue is empty.
func (w *Writer) Close() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.arrived.Signal()
}

func (w *Writer) Depth() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.queue)
}

// take waits for writes or background work, and returns the next batch, which may be empty. It reuses the slice batch.
// It returns false when the writer is closed and the queue is empty.
func (w *Writer) take(batch []*Write) ([]*Write, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for !w.due && !w.closed && !w.hooks.Background.Pending() {
		w.arrived.Wait()
	}
	defer w.taken()
	if w.largeQueued > 0 {
		batch, w.queue = nextBatch(w.queue, w.largeRoom(), maxBatch)
		w.largeQueued -= sizeOf(batch)
		return batch, true
	}
	n := min(len(w.queue), maxBatch)
	batch = append(batch[:0], w.queue[:n]...)
	left := copy(w.queue, w.queue[n:])
	clear(w.queue[left:])
	w.queue = w.queue[:left]
	return batch, n > 0 || !w.closed
}

func (w *Writer) Run(hooks Hooks) {
	w.hooks = hooks
	var batch []*Write
	for {
		var more bool
		if batch, more = w.take(batch); !more {
			return
		}
		begun := time.Now()
		for rest := batch; len(rest) > 0; {
			rest = rest[w.serve(rest):]
		}
		w.pace(sizeOf(batch), time.Since(begun))
		clear(batch)
		w.hooks.Background.Work(len(batch) > 0)
	}
}

// serve stores as many of ops as fit into one transaction, answers the finished ones, and returns their number.
func (w *Writer) serve(ops []*Write) int {
	begin, n := time.Now(), len(ops)
	err := w.cfg.Failure.Err()
	if err == nil {
		n, err = w.tryCommit(ops)
	}
	w.count(n, time.Since(begin), err)
	w.hooks.BeforeAnswers()
	for _, op := range ops[:n] {
		if err != nil {
			op.err = err
		}
		w.answer(op)
	}
	return n
}

// answer calls one write's callback. A panic in it does not affect the other writes.
func (w *Writer) answer(op *Write) {
	defer w.cfg.Panics.One("an answer of the store")
	op.Done(op.err)
}

func (w *Writer) count(n int, took time.Duration, err error) {
	if err != nil {
		w.cfg.Failures.Add(float64(n))
		return
	}
	w.cfg.Commits.Add(float64(n))
	w.cfg.BatchSizes.Observe(float64(n))
	w.cfg.BatchSeconds.Observe(took.Seconds())
}

// Backlogged reports whether a large write that is queued now would wait longer than Config.LargeWait.
func (w *Writer) Backlogged() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	turns := w.largeQueued / w.largeRoom()
	return time.Duration(turns)*w.largeBatchTime > w.cfg.LargeWait
}

// largeRoom returns the bytes of a transaction that large values may use. The rest is reserved for small writes.
func (w *Writer) largeRoom() int { return max(1, w.cfg.MaxBytes*3/4) }

// pace updates largeBatchTime after a batch that held this many bytes of large values.
func (w *Writer) pace(bytes int, took time.Duration) {
	if bytes == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.largeBatchTime += (took - w.largeBatchTime) / 4
}

func sizeOf(ops []*Write) (bytes int) {
	for _, op := range ops {
		bytes += op.size
	}
	return bytes
}

// nextBatch splits the queue into a batch of at most most writes and the remainder. The batch gets all small writes,
// and large ones up to room bytes: first the oldest, then those that hold up small writes. Each shard keeps its order.
func nextBatch(queue []*Write, room, most int) (now, later []*Write) {
	var large, awaited, held shard.Set
	for _, op := range queue {
		op.each(func(shard uint16) {
			if op.size > 0 {
				large.Add(shard)
			} else if large.Has(shard) {
				awaited.Add(shard)
			}
		})
	}
	page, chosen := limit.Page{Room: room}, make([]bool, len(queue))
	choose := func(which func(op *Write) bool) {
		for i, op := range queue {
			if op.size > 0 && !chosen[i] && which(op) {
				chosen[i] = page.Take(op.size)
			}
		}
	}
	choose(func(*Write) bool { return page.Used == 0 })
	choose(func(op *Write) bool { return op.within(&awaited) })
	choose(func(*Write) bool { return true })
	for i, op := range queue {
		if len(now) < most && (op.size == 0 || chosen[i]) && !op.within(&held) {
			now = append(now, op)
			continue
		}
		later = append(later, op)
		op.each(held.Add)
	}
	return now, later
}

// each calls f with every shard in which the write must keep its order.
func (op *Write) each(f func(shard uint16)) {
	if s, ok := op.Step.(Sharded); ok && op.shards == nil {
		op.shards = s.Shards()
	}
	for _, shard := range op.shards {
		f(shard)
	}
}

func (op *Write) within(shards *shard.Set) (any bool) {
	op.each(func(shard uint16) { any = any || shards.Has(shard) })
	return any
}
