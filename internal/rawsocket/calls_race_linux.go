//go:build race

package rawsocket

import "golang.org/x/sys/unix"

// Only the ordinary calls tell the race detector of their buffers, and that a write comes before its read.

// Read receives what has arrived, or returns EAGAIN.
func Read(fd uintptr, b []byte) (int, error) { return unix.Read(int(fd), b) }

// Write sends as much as the socket takes, or returns EAGAIN.
func Write(fd uintptr, b []byte) (int, error) { return unix.Write(int(fd), b) }
