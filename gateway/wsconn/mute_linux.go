package wsconn

import (
	"sync"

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
	if c.poller == nil || c.busy || c.sealed.Load() {
		// Only the turn of an idle connection would lower the mark again.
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
	if c.muted && !c.busy {
		c.poller.unmuted.push(c, &c.poller.workers.running)
	}
}

// connsPerReader is the number of unmuted connections that may wait for one goroutine.
const connsPerReader = 256

// unmutedConns reads the connections that are unmuted together. Unlike the workers it takes only as many processors as it must,
// which leaves the others to input that cannot wait.
type unmutedConns struct {
	mu      sync.Mutex
	waiting []*Conn
	readers int
}

func (u *unmutedConns) push(c *Conn, running *sync.WaitGroup) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.waiting = append(u.waiting, c)
	if len(u.waiting) > u.readers*connsPerReader {
		u.readers++
		running.Go(u.read)
	}
}

func (u *unmutedConns) read() {
	for c := u.pop(); c != nil; c = u.pop() {
		if c.claimMuted() {
			c.turn()
		}
	}
}

// pop returns the next connection, or nil if the reader should end.
func (u *unmutedConns) pop() *Conn {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.waiting) == 0 {
		u.readers--
		return nil
	}
	c := u.waiting[0]
	u.waiting[0] = nil
	u.waiting = u.waiting[1:]
	return c
}

// claimMuted reports whether the caller must run the connection's turn. It must not if a worker has had other input meanwhile.
func (c *Conn) claimMuted() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.busy || !c.muted {
		return false
	}
	c.busy = true
	c.again = false
	return true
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
