//go:build !linux

package node

import "syscall"

// peerControl does nothing where there is no such setting: keep-alive finds a
// peer that is gone.
func peerControl(_, _ string, _ syscall.RawConn) error { return nil }
