package actortest

import (
	"testing/synctest"
	"time"
)

// quietState is what a Device records as an endpoint.QuietConn. The Device's Mu guards it.
type quietState struct {
	lastPong time.Duration
	muted    bool
}

// SayQuiet sends a ping that says whether the client is quiet, and waits for the pong. It needs virtual time.
func (d *Device) SayQuiet(quiet bool) {
	d.Speak()
	d.Link.Ping(0, quiet)
	synctest.Wait()
}

func (d *Device) Pong(pingAfter time.Duration) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.lastPong = pingAfter
}

// LastPong returns the pingAfter of the last pong.
func (d *Device) LastPong() time.Duration {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	return d.lastPong
}

func (d *Device) Mute()   { d.setMuted(true) }
func (d *Device) Unmute() { d.setMuted(false) }

func (d *Device) setMuted(muted bool) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.muted = muted
}

func (d *Device) Muted() bool {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	return d.muted
}
