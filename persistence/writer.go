package persistence

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/limit"
)

const (
	maxQueued = 10_000
	maxBatch  = 1024
)

// maxBatchSize is how many bytes a transaction may have before nothing more is
// added. Badger takes 15 % of a memtable in one.
func (c *Config) maxBatchSize() int {
	if c.faults.batch > 0 {
		return c.faults.batch
	}
	return int(c.memTable() / 16)
}

// scanPiece is how long one look of the writer at shards takes.
func (c *Config) scanPiece() time.Duration {
	if c.faults.piece > 0 {
		return c.faults.piece
	}
	return scanPiece
}

// step is something that the writer does inside its transactions. apply begins
// with one of its parts and goes on while there is room: after errFull the next
// transaction begins with next. An error of callers comes before anything of the
// part is written. After another one, or a panic, the transaction is begun anew
// without this step; only what Badger cannot read ends the store.
type step interface {
	apply(b *batch, part int) (next int, err error)
}

// callers tells whether an error is about what one caller wants stored.
func callers(err error) bool { return errors.Is(err, ErrTooBig) || errors.Is(err, ErrUnreadable) }

// write is one caller's unit. A write that fits into a transaction is stored whole or
// not at all.
type write struct {
	step     step
	part     int        // to begin with
	size     int        // of large values, see turn
	numbered *feedWrite // gets its number when it is queued
	spare    bool       // may wait for SpareDelay
	err      error
	done     func(error)
}

// writer owns the only goroutine that writes to Badger. Everything queued while
// one batch was on its way to the disk is the next batch, so a lone commit
// waits for one sync and a crowd shares it. Between batches it reads shards
// whose digest is not known yet, a piece at a time.
type writer struct {
	store *Store
	apply func(*badger.Txn) error // commits the transaction; replaced by tests

	mu             sync.Mutex
	arrived        sync.Cond
	queue          []*write
	due            bool // the queue is not empty, and does not wait for spareTimer
	spareTimer     *time.Timer
	scans          []uint16 // shards that somebody asks for
	idle           bool     // a piece of any shard is due
	closed         bool
	largeQueued    int           // bytes of large values in the queue
	largeBatchTime time.Duration // that one with some of them has taken of late

	firstUser  func() // nil once it was called
	largeUsers largeUsers
	cache      valueCache
	nextScanAt time.Time // a piece may be read although commits wait
}

func newWriter(s *Store) *writer {
	w := &writer{store: s, apply: (*badger.Txn).Commit, firstUser: s.cfg.FirstUser}
	w.arrived.L = &w.mu
	return w
}

// add queues what belongs together, or answers all of it at once with the same
// error. The caller has checked the disk guard.
func (w *writer) add(ops ...*write) {
	if err := w.enqueue(ops); err != nil {
		for _, op := range ops {
			op.done(err)
		}
	}
}

func (w *writer) enqueue(ops []*write) error {
	if err := w.store.failure(); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return ErrClosed
	}
	if len(w.queue) >= maxQueued {
		w.store.metrics.refused.Inc()
		return ErrOverloaded
	}
	for _, op := range ops {
		if op.numbered != nil {
			w.store.feeds.number(op.numbered)
		}
		op.size = w.largeUsers.weigh(op)
		w.largeQueued += op.size
	}
	w.queue = append(w.queue, ops...)
	w.schedule(ops)
	return nil
}

// wantScan has a shard read soon. A long list is only a hint: a caller may
// ask again.
func (w *writer) wantScan(shard uint16) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.scans) < maxBatch {
		w.scans = append(w.scans, shard)
		w.arrived.Signal()
	}
}

// close lets the writer end once everything queued is stored.
func (w *writer) close() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.arrived.Signal()
}

func (w *writer) depth() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.queue)
}

// take waits for work and moves one batch out of the queue into batch, which
// is empty when a shard is to be read instead. It returns false when the
// writer is closed and the queue empty.
func (w *writer) take(batch []*write) ([]*write, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for !w.due && !w.closed && len(w.scans) == 0 && !w.idle {
		w.arrived.Wait()
	}
	defer w.taken()
	if w.largeQueued > 0 {
		batch, w.queue = nextBatch(w.queue, w.store.cfg.largeRoom(), maxBatch)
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

func (w *writer) run() {
	var batch []*write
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
		w.scan(len(batch) > 0)
	}
}

// serve stores as much of the operations as fits into one transaction, answers
// those that are over, and returns their number.
func (w *writer) serve(ops []*write) int {
	begin, n := time.Now(), len(ops)
	err := w.store.failure()
	if err == nil {
		n, err = w.tryCommit(ops)
	}
	w.store.metrics.batch(n, time.Since(begin), err)
	w.reportFirstUser()
	for _, op := range ops[:n] {
		if err != nil {
			op.err = err
		}
		w.store.answer(op.done, op.err)
	}
	return n
}

// reportFirstUser calls Config.FirstUser if that is due.
func (w *writer) reportFirstUser() {
	if w.firstUser == nil {
		return
	}
	defer w.store.panics.All("the report of the first user")
	if shards, err := w.store.Shards(); err == nil && len(shards) > 0 {
		report := w.firstUser
		w.firstUser = nil
		report()
	}
}

// tryCommit is commit. A panic in it, outside of a step, leaves open what is stored and
// what others see of it: the store ends, and all are told.
func (w *writer) tryCommit(ops []*write) (n int, err error) {
	over := false
	defer func() {
		if !over {
			n, err = len(ops), w.store.failure()
		}
	}()
	defer w.store.panics.All("a commit")
	n, err = w.commit(ops)
	over = true
	return n, err
}

// commit stores what fits into one transaction. Any error is a storage error. A
// transaction that Badger finds too big all the same is begun anew with less.
func (w *writer) commit(ops []*write) (int, error) {
	for room := w.store.cfg.maxBatchSize(); ; room /= 16 {
		n, err := w.transact(ops, room)
		switch {
		case !errors.Is(err, badger.ErrTxnTooBig):
			return n, err
		case room == 0: // not even a single part fits
			ops[0].err = fmt.Errorf("%w: %w", ErrTooBig, err)
			return 1, nil
		}
	}
}

// transact commits one transaction and then shows its digests and feed entries.
func (w *writer) transact(ops []*write, room int) (int, error) {
	b := batch{store: w.store, heads: w.store.feeds.begin(), now: w.store.cfg.Now(), page: limit.Page{Room: room}}
	b.txn = w.store.db.NewTransaction(true)
	n, next, err := b.fill(ops)
	switch {
	case err == nil:
		err = b.heads.finish(b.txn)
	case !errors.Is(err, badger.ErrTxnTooBig) && !errors.Is(err, errBadger):
		b.discard()
		w.store.cfg.Log.Error("something could not be stored", "error", err)
		ops[n].step, ops[n].err = nil, fmt.Errorf("persistence: not stored: %w", err)
		return w.transact(ops, room) // the others
	}
	if err != nil {
		b.discard()
		if errors.Is(err, badger.ErrTxnTooBig) {
			return 0, err
		}
		return len(ops), w.store.fail(fmt.Errorf("prepare a transaction: %w", err))
	}
	defer b.txn.Discard()
	if err := w.apply(b.txn); err != nil {
		return len(ops), w.store.fail(fmt.Errorf("commit a transaction: %w", err))
	}
	if err := w.store.syncLog(); err != nil {
		return len(ops), w.store.fail(fmt.Errorf("sync a transaction: %w", err))
	}
	if n < len(ops) {
		ops[n].part = next
	}
	w.store.snapshots.renew(w.store.db)
	w.store.digests.publish(b.moves)
	b.heads.publish()
	for _, shard := range b.stale {
		w.store.digests.forget(shard)
		w.wantScan(shard)
	}
	w.store.reportLoss(b.lost)
	return n, nil
}

// fill gives how many operations are over, and with which part the next goes on.
// An error is that of the next.
func (b *batch) fill(ops []*write) (n, next int, err error) {
	for ; n < len(ops); n++ {
		op := ops[n]
		if op.step == nil { // it was given up
			continue
		}
		err = recoverPanic(func() (err error) {
			next, err = op.step.apply(b, op.part)
			return err
		})
		switch op.err = nil; {
		case errors.Is(err, errFull):
			return n, next, nil
		case callers(err):
			op.err = err
		case err != nil:
			return n, 0, err
		}
	}
	return n, 0, nil
}

// scan reads a piece of a shard whose digest is not known: at once while
// nothing else is to be done, else with long rests.
func (w *writer) scan(busy bool) {
	defer w.store.panics.All("the digest of a shard")
	if busy && time.Now().Before(w.nextScanAt) || w.store.failure() != nil {
		return
	}
	begin := time.Now()
	until := begin.Add(w.store.cfg.scanPiece())
	for more := true; more; more = time.Now().Before(until) {
		shard, ok := w.nextScan()
		if !ok {
			break
		}
		if err := w.store.digests.read(shard, until); err != nil {
			w.store.cfg.Log.Error("a shard could not be read", "shard", shard, "error", err)
			w.store.digests.skip(shard)
			break
		}
	}
	w.endScan()
	w.nextScanAt = time.Now().Add(scanRest * time.Since(begin))
}

// endScan waits for the next turn of what nobody asks for.
func (w *writer) endScan() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.idle = false
}

// nextScan chooses the shard to read: the one under way, one that somebody
// asks for, any.
func (w *writer) nextScan() (uint16, bool) {
	d := w.store.digests
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.scans) > 0 && d.known[w.scans[0]].Load() {
		w.scans = w.scans[1:]
	}
	if d.scan != nil && (w.idle || len(w.scans) > 0) {
		return d.scan.shard, true
	}
	if len(w.scans) > 0 {
		return w.scans[0], true
	}
	if w.idle {
		return d.next()
	}
	return 0, false
}

// scanAll has all shards read, slowly.
func (s *Store) scanAll() {
	tick := time.NewTicker(scanPeriod)
	defer tick.Stop()
	for s.digests.unknown.Load() > 0 {
		select {
		case <-tick.C:
			s.writer.mu.Lock()
			s.writer.idle = true
			s.writer.mu.Unlock()
			s.writer.arrived.Signal()
		case <-s.stop:
			return
		}
	}
}
