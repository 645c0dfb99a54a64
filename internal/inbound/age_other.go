//go:build !linux

package inbound

import (
	"syscall"
	"time"
)

func sinceData(syscall.RawConn) (time.Duration, bool) { return 0, false }
