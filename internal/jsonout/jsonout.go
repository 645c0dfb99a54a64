// Package jsonout appends JSON to a buffer, for the few answers that are so long that reflection would dominate their cost.
// The bytes are those that encoding/json writes. The caller supplies the punctuation, and the package does not check it.
package jsonout

import (
	"encoding/json"
	"sync"
)

// maxKept is the largest buffer that is used again. It holds 650 users with short notes.
const maxKept = 512 << 10

// Buffer is memory for one answer. The collector would spend more on a long answer than its encoding takes.
type Buffer struct{ Bytes []byte }

var buffers = sync.Pool{New: func() any { return new(Buffer) }}

// NewBuffer returns an empty buffer.
func NewBuffer() *Buffer { return buffers.Get().(*Buffer) }

// Release lets another answer use the memory.
func (b *Buffer) Release() {
	if cap(b.Bytes) <= maxKept {
		b.Bytes = b.Bytes[:0]
		buffers.Put(b)
	}
}

// plain has the bytes that encoding/json never escapes.
var plain = func() (is [256]bool) {
	for c := ' '; c <= '~'; c++ {
		is[c] = c != '"' && c != '\\' && c != '<' && c != '>' && c != '&'
	}
	return is
}()

// String appends prefix as it is, and then s as a JSON string.
func String(b []byte, prefix, s string) []byte {
	b = append(b, prefix...)
	for i := range len(s) {
		if !plain[s[i]] {
			quoted, _ := json.Marshal(s) // cannot fail for a string
			return append(b, quoted...)
		}
	}
	b = append(b, '"')
	b = append(b, s...)
	return append(b, '"')
}

// Optional is like String, but appends nothing if s is empty.
func Optional(b []byte, prefix, s string) []byte {
	if s == "" {
		return b
	}
	return String(b, prefix, s)
}

// Nullable is like String, but appends null for a nil s.
func Nullable(b []byte, prefix string, s *string) []byte {
	if s == nil {
		return append(append(b, prefix...), "null"...)
	}
	return String(b, prefix, *s)
}

// Flag appends prefix and true if on is set, and otherwise nothing.
func Flag(b []byte, prefix string, on bool) []byte {
	if !on {
		return b
	}
	return append(append(b, prefix...), "true"...)
}
