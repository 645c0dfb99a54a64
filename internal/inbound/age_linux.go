package inbound

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func sinceData(raw syscall.RawConn) (age time.Duration, ok bool) {
	_ = raw.Control(func(fd uintptr) { // fails only on a closed socket
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			age, ok = time.Duration(info.Last_data_recv)*time.Millisecond, true
		}
	})
	return age, ok
}
