//go:build !linux

package link

import "net"

type socket struct{ net.Conn }

func newSocket(conn net.Conn) *socket { return &socket{conn} }

// tryWrite takes nothing, so every write goes through the goroutine of bufferedSocket.
func (*socket) tryWrite([]byte) int { return 0 }

// resendSoon does nothing where there is no such setting.
func resendSoon(net.Conn) error { return nil }
