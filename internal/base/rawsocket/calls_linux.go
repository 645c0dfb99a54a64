//go:build !race

package rawsocket

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// Read reads the data that is available, or returns EAGAIN. It uses recvfrom, which skips the kernel's file checks that
// read makes.
func Read(fd uintptr, b []byte) (int, error) { return transfer(unix.SYS_RECVFROM, fd, b, 0) }

// Write writes as much of b as the socket accepts, or returns EAGAIN.
func Write(fd uintptr, b []byte) (int, error) {
	return transfer(unix.SYS_SENDTO, fd, b, unix.MSG_NOSIGNAL)
}

func transfer(call, fd uintptr, b []byte, flags uintptr) (int, error) {
	n, _, errno := unix.RawSyscall6(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), flags|unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
