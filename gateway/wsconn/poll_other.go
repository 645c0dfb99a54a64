//go:build !linux

package wsconn

import (
	"net"
	"syscall"
	"time"
)

func pollable(net.Conn) syscall.RawConn { return nil }

// writeNow writes nothing, so that every flush goes through the drain goroutine.
func writeNow(int32, []byte) (int, error) { return 0, nil }

// There is no poller on this platform: each connection has its own reading goroutine.
type (
	pollers struct{}
	polled  struct{}
)

func (*pollers) add(*Conn) bool { return false }

func (*pollers) remove(*Conn) {}

func (s *socket) readSocket(on func(chunk []byte) bool) error { return s.readBlocking(on) }

func sinceAck(net.Conn) time.Duration { return 0 }

// Mute does nothing on this platform.
func (*Conn) Mute(...int) {}

// Unmute does nothing on this platform.
func (*Conn) Unmute() {}

func (*Conn) endMute() {}
