package history

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"rollcall/shard"
)

const (
	// Buckets is the number of files. It is part of the protocol between nodes.
	Buckets = 256

	maxBytes   = 1 << 30   // total size limit of all files
	maxPending = 128 << 10 // bytes of a bucket that wait for Flush; further records are dropped
)

// Log is the history on one node. It is safe for concurrent use. All methods except Append do disk I/O.
type Log struct {
	dir      string
	writable func() bool
	room     int64                // size limit of each file
	syncFile func(*os.File) error // replaced by tests
	marked   atomic.Bool          // the format file names this release's format
	buckets  [Buckets]bucket
}

type bucket struct {
	path string
	file sync.RWMutex // guards the file; lock it before mu
	size atomic.Int64

	mu      sync.Mutex // guards pending and erased; never held during I/O
	pending []byte
	erased  bool // the file may hold records that an erasure hides
}

// Open returns the history in dir, which is created on the first write. No file grows while writable returns false.
func Open(dir string, writable func() bool) *Log {
	l := &Log{dir: dir, writable: writable, room: maxBytes / Buckets, syncFile: (*os.File).Sync}
	for i := range l.buckets {
		b := &l.buckets[i]
		b.path = filepath.Join(dir, fmt.Sprintf("%02x", i))
		if info, err := os.Stat(b.path); err == nil { // any other error is reported on first use
			b.size.Store(info.Size())
			_ = os.Remove(b.path + halfWritten) // a crash may have left this file
		}
	}
	return l
}

func bucketOf(number uint16) int { return int(number) / (shard.Count / Buckets) }

// Append buffers a record in memory. It does nothing if the record is invalid, the buffer is full, or l is nil.
func (l *Log) Append(record []byte) {
	r := first(record)
	if l == nil || !r.sound() {
		return
	}
	b := &l.buckets[bucketOf(r.shard())]
	b.mu.Lock()
	defer b.mu.Unlock()
	room := maxPending
	if r.erases() {
		b.erased, room = true, 2*maxPending
	}
	if len(b.pending)+len(r) <= room {
		b.pending = append(b.pending, r...)
	}
}

// Flush writes the buffered records and removes erased ones from the files. After an error the records stay buffered.
func (l *Log) Flush(keep Retention) (err error) {
	for i := range l.buckets {
		b := &l.buckets[i]
		switch pending, erased := b.waiting(); {
		case !erased && (len(pending) == 0 || !l.writable()):
		case erased || b.size.Load()+int64(len(pending)) > l.room:
			err = cmp.Or(err, l.Compact(i, nil, keep))
		default:
			err = cmp.Or(err, l.flush(b))
		}
	}
	return err
}

func (l *Log) flush(b *bucket) error {
	if err := l.markFormat(); err != nil {
		return err
	}
	b.file.Lock()
	defer b.file.Unlock()
	pending, _ := b.waiting()
	n, err := l.write(b.path, os.O_APPEND, pending, nil)
	b.size.Add(int64(n))
	if err == nil {
		b.written(len(pending), false)
	}
	return err
}

// waiting returns the buffered records. The bytes remain valid while the caller holds the file lock.
func (b *bucket) waiting() (pending []byte, erased bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pending, b.erased
}

// written removes the first n bytes from the buffer, after they were written to the file.
func (b *bucket) written(n int, compacted bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	rest := b.pending[n:]
	if cap(b.pending) > 4*n { // release the memory left from a burst
		b.pending = nil
	}
	b.pending = append(b.pending[:0], rest...)
	if compacted {
		b.erased = false
		for r := range records(b.pending) {
			b.erased = b.erased || r.erases()
		}
	}
}

// write opens a file with the given mode and writes content. If syncFile is not nil, it is called before closing.
func (l *Log) write(path string, mode int, content []byte, syncFile func(*os.File) error) (int, error) {
	mode |= os.O_WRONLY | os.O_CREATE
	f, err := os.OpenFile(path, mode, 0o600)
	if errors.Is(err, fs.ErrNotExist) {
		_ = os.Mkdir(l.dir, 0o700) // if this fails, OpenFile reports it
		f, err = os.OpenFile(path, mode, 0o600)
	}
	if err != nil {
		return 0, err
	}
	n, err := f.Write(content)
	if err == nil && syncFile != nil {
		err = syncFile(f)
	}
	return n, errors.Join(err, f.Close())
}

var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// load reads the file and the buffered records into into. It returns the size of the latter. The caller holds b.file.
func (b *bucket) load(into *bytes.Buffer) (int, error) {
	pending, _ := b.waiting()
	into.Reset()
	into.Grow(int(b.size.Load()) + len(pending) + bytes.MinRead)
	f, err := os.Open(b.path)
	if err == nil {
		_, err = into.ReadFrom(f)
		err = errors.Join(err, f.Close())
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	return into.Write(pending)
}

// view calls use with the bucket's matching records, which use must not retain.
func (b *bucket) view(match func(Record) bool, use func([]Record)) error {
	content := buffers.Get().(*bytes.Buffer)
	defer buffers.Put(content)
	b.file.RLock()
	defer b.file.RUnlock()
	if _, err := b.load(content); err != nil {
		return err
	}
	use(slices.Collect(matching(content.Bytes(), match)))
	return nil
}
