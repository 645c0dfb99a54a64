//go:build !race

package wsconn

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// These calls never block, so Go's scheduler is not told of them: it would wake its monitor thread for the first
// after each pause, which then polls every 20 µs. Unlike read and write they skip the kernel's checks of files.

func sysRead(fd uintptr, b []byte) (int, error) { return transfer(unix.SYS_RECVFROM, fd, b, 0) }

func sysWrite(fd uintptr, b []byte) (int, error) {
	return transfer(unix.SYS_SENDTO, fd, b, unix.MSG_NOSIGNAL)
}

func transfer(call, fd uintptr, b []byte, flags uintptr) (int, error) {
	n, _, errno := unix.RawSyscall6(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), flags|unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
