// Package machine reports the resources from which a node derives its default limits.
package machine

import (
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// assumedMemory is used on a system that does not report its memory.
const assumedMemory = 2 << 30

// Memory returns the bytes that the process may use: the least of Go's memory limit, its cgroup's limit and the
// machine's memory.
func Memory() int64 {
	total, err := memlimit.FromSystem()
	if err != nil {
		total = assumedMemory
	}
	if limit, err := memlimit.FromCgroup(); err == nil {
		total = min(total, limit)
	}
	return min(debug.SetMemoryLimit(-1), int64(total))
}

// LeastSockets is the default limit of sockets on a small machine. There the limit of memory decides.
const LeastSockets = 15_000

// Sockets returns the default limit of sockets for a process with so many bytes of memory. An open page with TLS takes
// about two thirds of what is allowed for.
func Sockets(memory int64) int { return max(LeastSockets, int(memory/(64<<10))) }
