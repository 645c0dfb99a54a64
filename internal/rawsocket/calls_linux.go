//go:build !race

package rawsocket

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// Read receives what has arrived, or returns EAGAIN. Unlike read, recvfrom skips the kernel's checks of files.
func Read(fd uintptr, b []byte) (int, error) { return transfer(unix.SYS_RECVFROM, fd, b, 0) }

// Write sends as much as the socket takes, or returns EAGAIN.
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
