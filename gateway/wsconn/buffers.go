package wsconn

import (
	"math/bits"
	"sync"
)

// Buffers are pooled in a few size classes, so that a connection with one small frame to send does not hold a large
// buffer.
var (
	bufferSizes = [...]int{1 << 10, 4 << 10, 16 << 10, 64 << 10, 256<<10 + 4<<10}
	bufferPools [len(bufferSizes)]sync.Pool
)

// readSize is the buffer size for one read. A message of the default maximum size rarely needs more than two reads.
const readSize = 16 << 10

// getBuffer returns an empty buffer with room for at least n bytes.
func getBuffer(n int) *[]byte {
	for i, size := range bufferSizes {
		if n > size {
			continue
		}
		if b, ok := bufferPools[i].Get().(*[]byte); ok {
			return b
		}
		b := make([]byte, 0, size)
		return &b
	}
	b := make([]byte, 0, 1<<bits.Len(uint(n-1))) // round up to a power of two, so that growth has amortized linear cost
	return &b
}

// putBuffer returns a buffer to its pool. A buffer that fits no size class is left to the garbage collector.
func putBuffer(b *[]byte) {
	for i, size := range bufferSizes {
		if cap(*b) == size {
			*b = (*b)[:0]
			bufferPools[i].Put(b)
			return
		}
	}
}
