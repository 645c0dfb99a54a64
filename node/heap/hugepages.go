package heap

import (
	"context"
	"runtime/metrics"
	"time"

	"rollcall/internal/wheel"
)

// This file moves a large heap of a Go program to huge pages, on Linux systems that use them only on request. A node
// visits many small objects in random order, and spends much of that time on the translation of their addresses.
//
// It converts only memory that is in use already, so the process hardly grows. It affects the whole process, so only a
// program's main path may run it. GODEBUG=disablethp=1 keeps the heap on small pages.

const (
	collapseInterval = time.Second
	// minHeap is the size from which a heap is converted. A smaller one gains less than the conversion costs.
	minHeap = 256 << 20
)

// UseHugePages converts the memory that has come into use, until ctx is done. It returns at once on other systems.
func UseHugePages(ctx context.Context) {
	size := pageSize()
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/goal:bytes"}}
	for looked := uint64(0); size > 0 && wheel.Await(ctx, collapseInterval); {
		metrics.Read(samples)
		// A look takes time in proportion to the heap, so a large heap gets fewer.
		if allocated, heap := samples[0].Value.Uint64(), samples[1].Value.Uint64(); heap >= minHeap && allocated-looked >= heap/16 {
			looked = allocated
			collapseAll(ctx, size)
		}
	}
}
