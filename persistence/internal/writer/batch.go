package writer

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/limit"
	"rollcall/persistence/internal/kv"
)

// Step is work that the writer does inside transactions. It has one or more parts. Apply starts at the given part. If
// it returns ErrFull, the next transaction continues at part next. It may return a refusal (see IsRefusal) only before
// it has written anything of the part. After any other error or a panic, the transaction is redone without the step,
// except that kv.ErrBadger fails the store.
type Step interface {
	Apply(b *Batch, part int) (next int, err error)
}

// Sharded is a Step that writes users. Its order relative to other Sharded steps is kept within each shard.
type Sharded interface {
	Step
	// Queued is called once, with the queue locked, so calls are in queue order. It returns the size of the large
	// values that the step will rewrite. Such a step may be overtaken by small steps of other shards.
	Queued() (largeBytes int)
	Shards() []uint16
}

// Participant keeps state in memory that must match the committed transactions. Each transaction calls Begin, applies
// its steps, and calls Finish. It ends with Publish once it is on the disk, or with Discard.
type Participant interface {
	Begin()
	Finish(*Batch) error
	Publish()
	Discard()
}

// IsRefusal reports whether err rejects one caller's data and leaves the transaction usable.
func IsRefusal(err error) bool {
	return errors.Is(err, kv.ErrTooBig) || errors.Is(err, kv.ErrUnreadable)
}

// ErrFull means that the transaction has no room for the next part of a step. Nothing of that part was written.
var ErrFull = errors.New("persistence: the transaction is full")

// Batch is the transaction that the writer is filling. Steps must account for the bytes that they write.
type Batch struct {
	Txn *badger.Txn
	Now time.Time // when the batch began

	page       limit.Page
	quarantine func(*Batch, *kv.Unreadable) error
	committed  []func()
}

// Room returns ErrFull if the batch has no room for this many more bytes.
func (b *Batch) Room(bytes int) error {
	if !b.page.Fits(bytes) {
		return ErrFull
	}
	return nil
}

// Use accounts for bytes that are written, even if they exceed the room.
func (b *Batch) Use(bytes int) { b.page.Used += bytes }

// Reserve accounts for bytes, or returns ErrFull if they do not fit.
func (b *Batch) Reserve(bytes int) error {
	if !b.page.Take(bytes) {
		return ErrFull
	}
	return nil
}

// AfterCommit has f called once the batch is on the disk and published. If the batch is discarded, f is not called.
func (b *Batch) AfterCommit(f func()) { b.committed = append(b.committed, f) }

// Get calls use with the payload under key, if there is one. It sees the batch's own writes. If the value is
// unreadable, Get quarantines it and calls use with its placeholder, if any.
func (b *Batch) Get(key []byte, use func(payload []byte) error) error {
	item, found, err := kv.Find(b.Txn, key)
	if err != nil || !found {
		return err
	}
	err = kv.Open(item, use)
	bad := kv.AsUnreadable(err)
	if bad == nil {
		return err
	}
	if err := b.quarantine(b, bad); err != nil {
		return err
	}
	return b.Get(key, use)
}

// tryCommit calls commit. A panic outside a step fails the store and all of ops, because it is unknown what was stored.
func (w *Writer) tryCommit(ops []*Write) (n int, err error) {
	over := false
	defer func() {
		if !over {
			n, err = len(ops), w.cfg.Failure.Err()
		}
	}()
	defer w.cfg.Panics.All("a commit")
	n, err = w.commit(ops)
	over = true
	return n, err
}

// commit stores as many of ops as fit into one transaction. If Badger finds that too big, commit retries with fewer.
func (w *Writer) commit(ops []*Write) (int, error) {
	for room := w.cfg.MaxBytes; ; room /= 16 {
		n, err := w.transact(ops, room)
		switch {
		case !errors.Is(err, badger.ErrTxnTooBig):
			return n, err
		case room == 0: // not even a single part fits
			ops[0].err = fmt.Errorf("%w: %w", kv.ErrTooBig, err)
			return 1, nil
		}
	}
}

// transact stores the leading writes that fit into room bytes in one transaction, and returns their number.
func (w *Writer) transact(ops []*Write, room int) (int, error) {
	for _, p := range w.hooks.Participants {
		p.Begin()
	}
	b := &Batch{Now: w.cfg.Now(), Txn: w.cfg.DB.Begin(), page: limit.Page{Room: room}, quarantine: w.hooks.Quarantine}
	n, next, err := b.fill(ops)
	if err != nil && !errors.Is(err, badger.ErrTxnTooBig) && !errors.Is(err, kv.ErrBadger) {
		w.discard(b)
		w.cfg.Log.Error("a write could not be stored", "error", err)
		ops[n].Step, ops[n].err = nil, fmt.Errorf("persistence: not stored: %w", err)
		return w.transact(ops, room) // retry without the failed step
	}
	for _, p := range w.hooks.Participants {
		if err == nil {
			err = p.Finish(b)
		}
	}
	if err != nil {
		w.discard(b)
		if errors.Is(err, badger.ErrTxnTooBig) {
			return 0, err
		}
		return len(ops), w.cfg.Failure.Set(fmt.Errorf("prepare a transaction: %w", err))
	}
	defer b.Txn.Discard()
	if err := w.cfg.DB.Commit(b.Txn); err != nil {
		return len(ops), w.cfg.Failure.Set(err)
	}
	if n < len(ops) {
		ops[n].part = next
	}
	w.cfg.DB.Publish()
	for _, p := range w.hooks.Participants {
		p.Publish()
	}
	for _, f := range b.committed {
		f()
	}
	return n, nil
}

func (w *Writer) discard(b *Batch) {
	b.Txn.Discard()
	for _, p := range w.hooks.Participants {
		p.Discard()
	}
}

// fill applies ops until the batch is full or a step fails. It returns the number of finished writes, and the part at
// which the following write must continue. An error belongs to that following write.
func (b *Batch) fill(ops []*Write) (n, next int, err error) {
	for ; n < len(ops); n++ {
		op := ops[n]
		if op.Step == nil { // the step failed in an earlier attempt
			continue
		}
		err = kv.RecoverPanic(func() (err error) {
			next, err = op.Step.Apply(b, op.part)
			return err
		})
		switch op.err = nil; {
		case errors.Is(err, ErrFull):
			return n, next, nil
		case IsRefusal(err):
			op.err = err
		case err != nil:
			return n, 0, err
		}
	}
	return n, 0, nil
}

// Pad writes more than the given number of bytes of filler and deletes it again. It returns when that is stored.
func (w *Writer) Pad(bytes int64) error { return w.Await(padWrite(bytes/padSize + 1)) }

const padSize = 256 << 10

// padWrite writes the same key this many times and then deletes it. That fills Badger's write-ahead log.
type padWrite int

func (p padWrite) Apply(b *Batch, part int) (int, error) {
	if err := b.Room(b.page.Room); err != nil { // each part needs an empty transaction
		return part, err
	}
	if part == int(p) {
		return 0, b.Txn.Delete(kv.PadKey())
	}
	b.Use(b.page.Room)
	value := append(make([]byte, kv.SumSize, kv.SumSize+padSize), bytes.Repeat([]byte{'.'}, padSize)...)
	if err := b.Txn.Set(kv.PadKey(), kv.Seal(kv.PadKey(), value)); err != nil {
		return part, err
	}
	return part + 1, ErrFull
}
