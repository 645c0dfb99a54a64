package run

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// ErrSamePeople says that the nodes have given a device's place to somebody else.
var ErrSamePeople = errors.New("another test uses the same people: give each machine its own --part, or each test its own --seed")

// conflict notices another run with the same people.
type conflict struct {
	stop context.CancelCauseFunc

	mu         sync.Mutex // after a client's
	superseded int        // connections
	noticed    time.Time  // zero: there is no other run
	returning  []*client  // that take their place back
}

const (
	// maxReturning is more than one, since a node's word to another may get lost, and far from a storm.
	maxReturning = 2 * fewSuperseded
	// returnTime is how long a run stays for that, at least.
	returnTime = 500 * time.Millisecond
)

// fewSuperseded connections may be the run's own doing: a node can turn to an attempt
// that was given up after the one that followed it.
const fewSuperseded = 5

// found is whether a connection has ended because of another run; c.mu is held. A node
// tells only the older connection, so some devices take their place back: that stops the
// other run as well.
func (x *conflict) found(c *client, code string) bool {
	if c.run.cfg.Fleet != nil || code != "closed_4409" && code != "closed_superseded" {
		return false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.superseded++; x.superseded <= fewSuperseded && c.reconnected && x.noticed.IsZero() {
		return false
	}
	if x.noticed.IsZero() {
		x.noticed = time.Now()
		x.stop(ErrSamePeople)
	}
	if len(x.returning) == maxReturning {
		c.disconnect(absent)
		return true
	}
	x.returning, c.session = append(x.returning, c), ""
	c.disconnect(backingOff)
	c.run.wheel.Schedule(&c.timer, time.Now())
	return true
}

// told is whether another run, if there is one, has had its chance to notice this one.
func (x *conflict) told() bool {
	x.mu.Lock()
	noticed, returning := x.noticed, x.returning
	x.mu.Unlock()
	return time.Since(noticed) > returnTime && !slices.ContainsFunc(returning, func(c *client) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.stage != absent && c.stage != ready
	})
}
