package wsconn

import (
	"golang.org/x/sys/unix"

	"rollcall/internal/system"
)

const (
	smallFrameHeader = 6  // of a peer's frame with a payload of up to 125 bytes
	recordOverhead   = 22 // what TLS 1.3 adds to a write
)

// Mute makes input wait in the socket without waking the process, until Unmute is called. As much input waits as frames with
// payloads of the given sizes take. More input, or the end of the connection, is read at once and ends the mute.
func (c *Conn) Mute(payloads ...int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.poller == nil || c.ended || c.sealed.Load() {
		return
	}
	waiting := 0
	for _, size := range payloads {
		waiting += smallFrameHeader + size
		if c.cipher != nil {
			waiting += recordOverhead
		}
	}
	c.muted = true
	c.setLowWater(waiting + 1)
}

// Unmute has the input read that Mute has held back. The turn that reads it lowers the mark, so the kernel need not report it.
func (c *Conn) Unmute() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.muted {
		c.wake()
	}
}

// endMute lowers the mark of a connection that no worker reads any more.
func (c *Conn) endMute() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lowerMark()
}

// lowerMark makes the kernel report any input, also that which is waiting. The caller holds mu.
func (c *Conn) lowerMark() {
	if c.muted {
		c.muted = false
		c.setLowWater(1)
	}
}

func (c *Conn) setLowWater(bytes int) {
	_ = system.SetSocketOption(uintptr(c.fd), unix.SOL_SOCKET, unix.SO_RCVLOWAT, bytes) // without the mark, input only wakes the process
}
