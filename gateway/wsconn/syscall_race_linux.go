//go:build race

package wsconn

import "golang.org/x/sys/unix"

// Only the ordinary calls tell the race detector of their buffers, and that a write comes before its read.

func sysRead(fd uintptr, b []byte) (int, error) { return unix.Read(int(fd), b) }

func sysWrite(fd uintptr, b []byte) (int, error) { return unix.Write(int(fd), b) }
