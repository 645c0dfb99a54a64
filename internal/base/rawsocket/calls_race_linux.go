//go:build race

package rawsocket

import "golang.org/x/sys/unix"

// Builds with the race detector use the ordinary system calls. Only those tell the detector about their accesses to the
// buffer, and that a write to a socket happens before the matching read.

// Read reads the data that is available, or returns EAGAIN.
func Read(fd uintptr, b []byte) (int, error) { return unix.Read(int(fd), b) }

// Write writes as much of b as the socket accepts, or returns EAGAIN.
func Write(fd uintptr, b []byte) (int, error) { return unix.Write(int(fd), b) }
