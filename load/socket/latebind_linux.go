package socket

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// latePort makes the kernel choose the source port at connect time instead of at bind time. A source address can then
// use its whole port range for each target.
func latePort(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1) // best effort
	})
}
