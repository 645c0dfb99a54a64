package wsconn

import (
	"golang.org/x/sys/unix"

	"rollcall/internal/system"
)

// muting is the state of a socket's low-water mark.
type muting uint8

const (
	unmuted  muting = iota
	muted           // the kernel reports no input below wakingBytes
	unmuting        // the next turn reads what has waited, and lowers the mark
)

// wakingBytes is more than a pong and an acknowledgement in JSON take, each in a TLS record of its own.
const wakingBytes = 96

// Mute makes small amounts of input wait in the socket without waking the process, until Unmute is called. More input, or the
// end of the connection, is read at once.
func (c *Conn) Mute() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.poller == nil || c.ended || c.sealed.Load() {
		return
	}
	c.muting = muted
	c.setLowWater(wakingBytes)
}

// Unmute has the input read that Mute has held back.
func (c *Conn) Unmute() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.muting == muted {
		c.muting = unmuting
		c.wake()
	}
}

// endMute lowers the mark of a connection that no worker reads any more.
func (c *Conn) endMute() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.muting != unmuted {
		c.lowerMark()
	}
}

// lowerMark makes the kernel report any input, also that which is waiting. The caller holds mu.
func (c *Conn) lowerMark() {
	c.muting = unmuted
	c.setLowWater(1)
}

func (c *Conn) setLowWater(bytes int) {
	_ = system.SetSocketOption(uintptr(c.fd), unix.SOL_SOCKET, unix.SO_RCVLOWAT, bytes) // without the mark, input only wakes the process
}
