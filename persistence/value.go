package persistence

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/dgraph-io/badger/v4"

	"rollcall/persistence/shortrecord"
)

const (
	// maxValue keeps a value well inside one write transaction and out of
	// Badger's value log.
	maxValue = 512 << 10

	sumSize = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// seal writes the checksum of key and payload into the first bytes of value,
// which the caller left free. A value moved under another key fails.
func seal(key, value []byte) []byte {
	binary.BigEndian.PutUint32(value, sum(key, value[sumSize:]))
	return value
}

// unseal returns the payload of a sealed value; it shares value's memory.
func unseal(key, value []byte) ([]byte, error) {
	if len(value) < sumSize {
		return nil, fmt.Errorf("%w: the value of key %x has %d bytes", ErrCorrupt, key, len(value))
	}
	if binary.BigEndian.Uint32(value) != sum(key, value[sumSize:]) {
		return nil, fmt.Errorf("%w: checksum of key %x", ErrCorrupt, key)
	}
	return value[sumSize:], nil
}

func sum(key, payload []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, payload)
}

// errBadger marks what Badger cannot read. That concerns the whole store.
var errBadger = errors.New("persistence: the store cannot be read")

// find looks for a key.
func find(txn *badger.Txn, key []byte) (item *badger.Item, found bool, err error) {
	item, err = txn.Get(key)
	switch {
	case errors.Is(err, badger.ErrKeyNotFound):
		return nil, false, nil
	case err != nil:
		return nil, false, fmt.Errorf("%w: key %x: %w", errBadger, key, err)
	}
	return item, true, nil
}

// open verifies an item and shows its payload, which is not to be kept. A fault
// of the item alone comes as unreadable.
func open(item *badger.Item, use func(payload []byte) error) error {
	shown := false
	err := item.Value(func(value []byte) error {
		shown = true
		payload, err := unseal(item.Key(), value)
		if err == nil && shortrecord.IsShort(payload) && kind(item.Key()[0]) == kindPresence {
			if whole, ok := shortrecord.Stored(payload); ok {
				payload = whole
			}
		}
		if err != nil {
			return err
		}
		return recoverPanic(func() error { return use(payload) })
	})
	switch {
	case err != nil && !shown:
		return fmt.Errorf("%w: key %x: %w", errBadger, item.Key(), err)
	case singleValue(err) == nil && (errors.Is(err, ErrCorrupt) || errors.Is(err, errPanic)):
		return &unreadable{key: item.KeyCopy(nil), why: err}
	}
	return err
}

// box returns payload as a value with room for its checksum.
func box(payload []byte) ([]byte, error) {
	if len(payload) > maxValue-sumSize {
		return nil, fmt.Errorf("%w: %d bytes, at most %d", ErrTooBig, len(payload), maxValue-sumSize)
	}
	return append(make([]byte, sumSize, sumSize+len(payload)), payload...), nil
}
