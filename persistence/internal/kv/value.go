package kv

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime/debug"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/persistence/shortrecord"
)

const (
	// maxValue keeps a value well inside one write transaction and out of
	// Badger's value log.
	MaxValue = 512 << 10

	SumSize = 4
)

// EntryHead is what Badger counts for an entry beside its key and its value.
const EntryHead = 12

func EntrySize(e *badger.Entry) int { return len(e.Key) + len(e.Value) + EntryHead }

var Castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Seal writes the checksum of key and payload into the first bytes of value,
// which the caller left free. A value moved under another key fails.
func Seal(key, value []byte) []byte {
	binary.BigEndian.PutUint32(value, sum(key, value[SumSize:]))
	return value
}

// Unseal returns the payload of a sealed value; it shares value's memory.
func Unseal(key, value []byte) ([]byte, error) {
	if len(value) < SumSize {
		return nil, fmt.Errorf("%w: the value of key %x has %d bytes", ErrCorrupt, key, len(value))
	}
	if binary.BigEndian.Uint32(value) != sum(key, value[SumSize:]) {
		return nil, fmt.Errorf("%w: checksum of key %x", ErrCorrupt, key)
	}
	return value[SumSize:], nil
}

func sum(key, payload []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, Castagnoli), Castagnoli, payload)
}

// Encode encodes what is to be stored and sees that it can be read back. A
// failure concerns that caller alone, also where the encoder panics.
func Encode(key []byte, encode func() ([]byte, error), read func(payload []byte) error) ([]byte, error) {
	var payload []byte
	err := RecoverPanic(func() (err error) {
		if payload, err = encode(); err == nil {
			err = read(payload)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrUnreadable, Describe(key), err)
	}
	value, err := box(payload)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", Describe(key), err)
	}
	return Seal(key, value), nil
}

// box returns payload as a value with room for its checksum.
func box(payload []byte) ([]byte, error) {
	if len(payload) > MaxValue-SumSize {
		return nil, fmt.Errorf("%w: %d bytes, at most %d", ErrTooBig, len(payload), MaxValue-SumSize)
	}
	return append(make([]byte, SumSize, SumSize+len(payload)), payload...), nil
}

// ErrPanic marks what was a panic.
var ErrPanic = errors.New("panic")

// RecoverPanic makes an error of a panic: one user's data never ends the process.
func RecoverPanic(do func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v\n%s", ErrPanic, p, debug.Stack())
		}
	}()
	return do()
}

// ErrBadger marks what Badger cannot read. That concerns the whole store.
var ErrBadger = errors.New("persistence: the store cannot be read")

// Find looks for a key.
func Find(txn *badger.Txn, key []byte) (item *badger.Item, found bool, err error) {
	item, err = txn.Get(key)
	switch {
	case errors.Is(err, badger.ErrKeyNotFound):
		return nil, false, nil
	case err != nil:
		return nil, false, fmt.Errorf("%w: key %x: %w", ErrBadger, key, err)
	}
	return item, true, nil
}

func Iterate(txn *badger.Txn, prefix []byte) *badger.Iterator {
	o := badger.DefaultIteratorOptions
	o.PrefetchValues = false
	o.Prefix = prefix
	return txn.NewIterator(o)
}

// Open verifies an item and shows its payload, which is not to be kept. A fault
// of the item alone comes as unreadable.
func Open(item *badger.Item, use func(payload []byte) error) error {
	shown := false
	err := item.Value(func(value []byte) error {
		shown = true
		payload, err := Unseal(item.Key(), value)
		if err == nil && shortrecord.IsShort(payload) && Kind(item.Key()[0]) == KindPresence {
			if whole, ok := shortrecord.Stored(payload); ok {
				payload = whole
			}
		}
		if err != nil {
			return err
		}
		return RecoverPanic(func() error { return use(payload) })
	})
	switch {
	case err != nil && !shown:
		return fmt.Errorf("%w: key %x: %w", ErrBadger, item.Key(), err)
	case AsUnreadable(err) == nil && (errors.Is(err, ErrCorrupt) || errors.Is(err, ErrPanic)):
		return &Unreadable{Key: item.KeyCopy(nil), Err: err}
	}
	return err
}

func IsShort(item *badger.Item) (yes bool) {
	err := item.Value(func(value []byte) error {
		yes = len(value) > SumSize && shortrecord.IsShort(value[SumSize:])
		return nil
	})
	return yes && err == nil
}

// Fields shows the fields of a message: the content of those with a length, the
// encoded number of others. It checks that every field is whole.
func Fields(b []byte, each func(protowire.Number, []byte) error) error {
	for len(b) > 0 {
		n, wire, tag := protowire.ConsumeTag(b)
		if tag < 0 {
			return fmt.Errorf("%w: %w", ErrCorrupt, protowire.ParseError(tag))
		}
		size := protowire.ConsumeFieldValue(n, wire, b[tag:])
		if size < 0 {
			return fmt.Errorf("%w: %w", ErrCorrupt, protowire.ParseError(size))
		}
		value := b[tag : tag+size]
		if wire == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(value)
		}
		if err := each(n, value); err != nil {
			return err
		}
		b = b[tag+size:]
	}
	return nil
}

// Unreadable is a value that does not match its checksum or its form. It concerns
// nothing but what lies under its key.
type Unreadable struct {
	Key []byte
	Err error
	Gap uint64 // a position: the value is sound, but what its log had up to there is gone
}

// Place is where a log of changes begins anew because of it.
func (u *Unreadable) Place() uint64 {
	if u.Gap != 0 {
		return u.Gap
	}
	return FeedSeq(u.Key)
}

func (u *Unreadable) Error() string { return u.Err.Error() }

func (u *Unreadable) Unwrap() error { return u.Err }

// AsUnreadable gives the value that an error is about; nil if it is about more.
func AsUnreadable(err error) *Unreadable {
	var u *Unreadable
	if errors.As(err, &u) {
		return u
	}
	return nil
}
