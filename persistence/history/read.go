package history

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"

	"rollcall/presence"
)

// window is the buffer through which Read scans a file. Unlike a whole file, it fits into the CPU's cache.
type window [256 << 10]byte

var windows = sync.Pool{New: func() any { return new(window) }}

// Read returns the encoded records of a user. Union decodes them.
func (l *Log) Read(u presence.UserID) ([]byte, error) {
	if err := l.checkFormat(); err != nil {
		return nil, err
	}
	b, user := &l.buckets[bucketOf(u.Shard())], append(u.Tenant[:], u.MRI...)
	b.file.RLock()
	defer b.file.RUnlock()
	pending, _ := b.waiting()
	var content io.Reader = bytes.NewReader(pending)
	if f, err := os.Open(b.path); err == nil {
		defer func() { _ = f.Close() }() // nothing was written
		content = io.MultiReader(f, content)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	list, err := collect(content, func(r Record) bool { return bytes.Equal(r.user(), user) })
	if err != nil {
		return nil, err
	}
	list, size := newest(ordered(list), maxUserBytes)
	return join(make([]byte, 0, size), list), nil
}

// collect copies the wanted records out of a stream.
func collect(from io.Reader, wanted func(Record) bool) (list []Record, err error) {
	w := windows.Get().(*window)
	defer windows.Put(w)
	keep := func(r Record) bool {
		list = append(list, slices.Clone(r))
		return true
	}
	for left := 0; ; {
		n, err := io.ReadFull(from, w[left:])
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			scan(w[:left+n], 0, wanted, keep)
			return list, nil
		case err != nil:
			return nil, err
		}
		left = copy(w[:], scan(w[:], maxRecord, wanted, keep))
	}
}
