package system

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// SetSocketOption sets an integer option of a socket. Like ReadSocket, it leaves the runtime's monitor thread asleep.
func SetSocketOption(fd uintptr, level, name, value int) error {
	v := int32(value)
	_, _, errno := unix.RawSyscall6(unix.SYS_SETSOCKOPT, fd, uintptr(level), uintptr(name), uintptr(unsafe.Pointer(&v)), unsafe.Sizeof(v), 0)
	if errno != 0 {
		return errno
	}
	return nil
}
