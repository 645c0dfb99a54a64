package run

import (
	"context"
	"slices"
	"time"

	sdk "rollcall/client"
	"rollcall/load/measure"
	"rollcall/load/scenario"
	"rollcall/presence"
)

// This file makes the backend's reads, and judges their answers.

// read reads q's user and the following ones.
func (a *application) read(api *sdk.API, c *customer, q *pendingRequest) error {
	r := a.run
	n := min(int32(r.cfg.Scenario.Backend.Users), c.to-c.from)
	users, names := make([]int32, n), make([]string, n)
	before, devices := make(truths, n), make([][]standing, n)
	withDevices := q.action == scenario.ReadDevices
	for i := range n {
		users[i] = c.from + (q.user-c.from+i)%(c.to-c.from)
		names[i] = r.cfg.Identity.Users()[users[i]].MRI
		before[i] = r.ledger.Truth(users[i])
		if withDevices {
			devices[i] = r.standings(users[i])
		}
	}
	items, err := readItems(r.ctx, api, names, withDevices)
	for i := range items {
		it := &items[i]
		version, state := uint64(it.Version), stateOf(&it.Presence)
		switch {
		case it.Availability == presence.PresenceUnknown:
			// The user's owner has not answered in time, and the read says so.
			r.recorder.Deny(measure.Denied, "read_unknown")
		case before[i].Behind(version, state):
			r.recorder.Deny(measure.WrongReads, "read_outdated")
		case before[i].Contradicts(version, state):
			r.recorder.Deny(measure.WrongReads, "read_wrong_state")
		case withDevices && r.cfg.People.Plays(users[i]) && !showsDevices(it, devices[i], r.standings(users[i])):
			r.recorder.Deny(measure.WrongReads, "read_wrong_devices")
		}
	}
	return err
}

func readItems(ctx context.Context, api *sdk.API, users []string, devices bool) (items []sdk.DevicePresence, err error) {
	if devices {
		return api.ReadDevices(ctx, users...)
	}
	plain, err := api.Read(ctx, users...)
	for i := range plain {
		items = append(items, sdk.DevicePresence{Presence: plain[i]})
	}
	return items, err
}

func stateOf(p *sdk.Presence) shownState {
	return shownState{Availability: p.Availability, Activity: p.Activity}
}

// deviceState is what is certain of a device.
type deviceState uint8

const (
	// changing means that a read may show the device in any way, or not at all.
	changing deviceState = iota
	// inBackground means that it must be shown as Away, and not as connected.
	inBackground
	// socketOpen means that it must be shown. Its node may hang, and the cluster then rightly doubts that it is connected.
	socketOpen
	// answered means that its node has just sent it something, so it must be shown as connected.
	answered
)

// answeredWithin is less than the time after which a cluster gives up a node that hangs.
const answeredWithin = time.Second

// standing is a device at one moment.
type standing struct {
	kind  presence.Device
	state deviceState
	since moment // its last welcome
}

// standings returns those of all the user's devices.
func (r *Run) standings(user int32) (all []standing) {
	from, to := r.cfg.People.Of(user)
	for d := from; d < to; d++ {
		c := &r.clients[d]
		c.mu.Lock()
		all = append(all, standing{kinds[c.device().Kind], c.certainState(time.Now()), c.welcomedAt})
		c.mu.Unlock()
	}
	return all
}

// certainState requires c.mu to be held.
func (c *client) certainState(now time.Time) deviceState {
	socket, isSocket := c.transport.(*socketTransport)
	hasState := c.publishes() || c.phone != nil
	settled := isSocket && c.stage == ready && c.slow == prompt && c.inUse() && c.since(c.welcomedAt, now) > calm
	switch {
	case c.phone != nil && c.phone.state == background:
		return inBackground
	case !hasState || !settled:
		return changing
	case now.Sub(socket.state.Heard()) < answeredWithin:
		return answered
	}
	return socketOpen
}

// agreesWith reports whether a read may show the device in that way.
func (s standing) agreesWith(d sdk.DeviceUse) bool {
	switch s.state {
	case inBackground:
		return d.Device == s.kind && !d.Connected && d.Availability == presence.Away
	case answered:
		return d.Device == s.kind && d.Connected
	case changing, socketOpen:
	}
	return d.Device == s.kind
}

// showsDevices reports whether an item has each device that was the same before the read and after it, and none that the user lacks.
func showsDevices(it *sdk.DevicePresence, before, after []standing) bool {
	for i, s := range before {
		if s.state != changing && s == after[i] && !slices.ContainsFunc(it.Devices, s.agreesWith) {
			return false
		}
	}
	for _, d := range it.Devices {
		if !slices.ContainsFunc(before, func(s standing) bool { return s.kind == d.Device }) {
			return false
		}
	}
	return it.DevicesKnown
}
