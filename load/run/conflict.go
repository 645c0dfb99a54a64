package run

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// ErrSamePeople says that the nodes have given a device's place to somebody else.
var ErrSamePeople = errors.New("another test uses the same people: give each machine its own --part, or each test its own --seed")

// conflict notices another run with the same people.
type conflict struct {
	stop       context.CancelCauseFunc
	superseded atomic.Int32           // connections
	first      atomic.Pointer[client] // that showed it; nil: there is none
}

// fewSuperseded connections may be the run's own doing: a node can turn to an attempt
// that was given up after the one that followed it.
const fewSuperseded = 5

// found is whether a connection has ended because of another run; c.mu is held. A node
// tells only the older connection, so one device takes its place back: that stops the
// other run as well.
func (x *conflict) found(c *client, code string) bool {
	if c.run.cfg.Fleet != nil || code != "closed_4409" && code != "closed_superseded" {
		return false
	}
	if x.superseded.Add(1) <= fewSuperseded && c.reconnected {
		return false
	}
	if x.first.CompareAndSwap(nil, c) {
		c.disconnect(backingOff)
		c.session = ""
		c.run.wheel.Schedule(&c.timer, time.Now())
		x.stop(ErrSamePeople)
	} else {
		c.disconnect(absent)
	}
	return true
}

// told is whether the device that takes its place back has done so.
func (x *conflict) told() bool {
	c := x.first.Load()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stage == absent || c.stage == ready && !c.publishSent
}
