package run

import (
	"slices"
	"time"

	"rollcall/load/measure"
)

// A bystander is a device that has finished its login and is not affected by a fault. It stops being one while the
// scenario takes its network or its node away. It remains one if a healthy node closes its connection.

// recordBystander records a delivery's latency if no login or fault has affected either device. c.mu must be held.
func (c *client) recordBystander(user int32, due, now time.Time) {
	r := c.run
	if at := r.moment(due); !c.quiet() && c.isBystander(at) && r.primary(user).isBystander(at) && !slices.Contains(r.cfg.People.Hot, user) {
		r.recorder.Record(measure.Bystanders, c.index, now.Sub(due))
	}
}

func (c *client) isBystander(at moment) bool {
	from := moment(c.bystanderFrom.Load())
	return from != 0 && from <= at
}

// primary returns the device that publishes a user's changes.
func (r *Run) primary(user int32) *client { return &r.clients[r.cfg.People.First[user]] }

// excuse records that the scenario has taken the device offline on purpose, so it is no longer a bystander. c.mu must
// be held.
func (c *client) excuse() {
	c.bystanderFrom.Store(0)
	c.onlineVersion.Store(0)
	c.displacedBy = 0
}

// displace reports whether the device is connected to a node with an injected fault. If so, the device stops being a
// bystander. c.mu must be held.
func (c *client) displace() bool {
	active := c.run.faults.active
	if c.transport == nil || c.virtual() || int(c.target) >= len(active) {
		return false
	}
	fault := int16(active[c.target].Load())
	if fault == 0 {
		return false
	}
	if c.displacedBy == 0 {
		c.displacedBy = fault
	}
	c.bystanderFrom.Store(0)
	return true
}

// rejoin counts a ready device as unaffected by faults again, unless its node has one. c.mu must be held.
func (c *client) rejoin(now time.Time) {
	if c.stage != ready || c.displace() {
		return
	}
	from := c.run.moment(now)
	if c.displacedBy != 0 {
		from++ // exclude the publish that the device repeats on its return
	}
	c.bystanderFrom.CompareAndSwap(0, int64(from))
	c.recordAbsence(now)
	c.displacedBy = 0
}

// recordAbsence updates how long the fault that displaced this device has kept clients offline. c.mu must be held.
func (c *client) recordAbsence(now time.Time) {
	if c.displacedBy == 0 {
		return
	}
	f := &c.run.faults
	f.mu.Lock()
	defer f.mu.Unlock()
	m := &f.marks[c.displacedBy-1]
	m.Clients = max(m.Clients, unix(now)-m.At)
}

// checkOffline counts a user who is wrongly shown as Offline while connected. It counts each user only once.
func (r *Run) checkOffline(user int32, version uint64) {
	if !r.cfg.People.Plays(user) {
		return
	}
	c := r.primary(user)
	if online := c.onlineVersion.Load(); online != 0 && version > online && !c.shownOffline.Swap(true) {
		r.recorder.Add(measure.FalseOffline, 1)
	}
}

// eachClient calls the function for every device, with the device's mu held.
func (r *Run) eachClient(do func(*client)) {
	for d := range r.clients {
		c := &r.clients[d]
		c.mu.Lock()
		do(c)
		c.mu.Unlock()
	}
}
