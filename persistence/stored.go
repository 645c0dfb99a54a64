package persistence

import (
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/encoding/protowire"

	"rollcall/messages"
	"rollcall/persistence/merge"
	"rollcall/presence"
)

// storedUser is the content of a presence value.
type storedUser struct {
	merge.User
	blocks bool
}

// stored reads a presence value; one that is not there is empty.
func (b *batch) stored(key []byte) (u storedUser, err error) {
	if value := b.store.writer.cache.get(ownerHash(ownerIn(key))); value != nil {
		if payload, err := unseal(key, value); err == nil { // else it is of another user
			if u, err = readStored(key, payload); err == nil {
				return u, nil
			}
		}
	}
	err = b.get(key, func(payload []byte) (err error) {
		u, err = readStored(key, payload)
		return err
	})
	return u, err
}

func readStored(key, payload []byte) (storedUser, error) {
	m, err := messages.DecodeStored(payload)
	if err != nil {
		return storedUser{}, fmt.Errorf("%w: presence %x: %w", ErrCorrupt, key, err)
	}
	return storedUser{merge.User{Record: m.Record, State: m.State, Version: m.Version, Wake: m.Wake}, m.Blocks}, nil
}

func (u *storedUser) entry(key []byte) (*badger.Entry, error) {
	user := ownerHash(ownerIn(key))
	value, err := checkedValue(key, func() ([]byte, error) {
		return messages.EncodeStored(&messages.StoredUser{
			Record: u.Record, State: u.State, Version: u.Version, Wake: u.Wake, Blocks: u.blocks,
		})
	}, func(payload []byte) error { return intact(payload, user, u.Digest(user)) })
	if err != nil {
		return nil, err
	}
	e := &badger.Entry{Key: key, Value: value}
	if !u.Wake.IsZero() {
		e.UserMeta = metaWake
	}
	return e, nil
}

// elementValue is a block or a list as it is stored.
func elementValue(key []byte, e presence.Element) ([]byte, error) {
	return checkedValue(key, func() ([]byte, error) { return messages.EncodeElement(e) }, func(payload []byte) error {
		_, err := element(payload)
		return err
	})
}

// checkedValue encodes what is to be stored and sees that it can be read back. A
// failure concerns that caller alone, also where the encoder panics.
func checkedValue(key []byte, encode func() ([]byte, error), read func(payload []byte) error) ([]byte, error) {
	var payload []byte
	err := recoverPanic(func() (err error) {
		if payload, err = encode(); err == nil {
			err = read(payload)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrUnreadable, ownerName(key), err)
	}
	value, err := box(payload)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", ownerName(key), err)
	}
	return seal(key, value), nil
}

// errPanic marks what was a panic.
var errPanic = errors.New("panic")

// recoverPanic makes an error of a panic: one user's data never ends the process.
func recoverPanic(do func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v\n%s", errPanic, p, debug.Stack())
		}
	}()
	return do()
}

var errOther = errors.New("it says something else")

// intact reads a presence value to the last field and compares what it has with
// what it should have. That costs a seventh of decoding it.
func intact(payload []byte, user, digest uint64) error {
	err := fields(payload, func(n protowire.Number, value []byte) error {
		switch n {
		case storedElements:
			h, err := headOf(value)
			digest -= merge.Term(user, h.key, h.stamp)
			if err != nil || h.kept == 0 {
				return err
			}
			return fields(h.value, func(protowire.Number, []byte) error { return nil })
		case storedVersion:
			v, _ := protowire.ConsumeFixed64(value)
			digest -= merge.Version(user, presence.Version(v))
		}
		return nil
	})
	if err == nil && digest != 0 {
		return errOther
	}
	return err
}
