//go:build !linux

package peers

import "net"

type socket struct{ net.Conn }

func newSocket(conn net.Conn) *socket { return &socket{conn} }

// tryWrite takes nothing, so every write goes through the goroutine of bufferedSocket.
func (*socket) tryWrite([]byte) int { return 0 }
