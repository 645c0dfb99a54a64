package client

import (
	"context"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// DevicePresence is a user's presence with what a backend needs to decide whether to send a push.
type DevicePresence struct {
	Presence
	// DevicesKnown is false if the user's node has not answered or runs release 1.1.0, or if the user has not opted in.
	// Chosen and Devices then say nothing.
	DevicesKnown bool
	Chosen       *Chosen     // nil if no chosen status is in force
	Devices      []DeviceUse // one for each kind of device that has a session
}

// Chosen is the preferred or planned status that is in force, also without a device. Offline means that the user appears offline.
type Chosen struct {
	Availability presence.Availability
	Activity     presence.Activity
	Until        time.Time
}

// DeviceUse describes a user's devices of one kind. If some of them are connected, it describes only those.
type DeviceUse struct {
	Device       presence.Device
	Connected    bool // false in the grace period, asleep, in the background, and for an application's session
	Availability presence.Availability
	LastActive   time.Time // zero if last seen is off
}

// ReadDevices is like [API.Read], but adds each user's chosen status and devices. It needs an application's token with
// Presence.Devices.Read.All, and reads only users of its tenant.
func (a *API) ReadDevices(ctx context.Context, users ...string) ([]DevicePresence, error) {
	items, err := a.readItems(ctx, "/v1/presence?devices=true", users)
	if err != nil {
		return nil, err
	}
	all := make([]DevicePresence, len(items))
	for i := range items {
		all[i] = devicesOf(&items[i].DevicesJSON)
		if all[i].Presence, err = items[i].presence(); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// devicesOf converts the fields of an item. Values that only a newer node knows become the unknown ones.
func devicesOf(j *messages.DevicesJSON) DevicePresence {
	p := DevicePresence{DevicesKnown: j.Devices != nil}
	if c := j.Chosen; c != nil {
		p.Chosen = &Chosen{Until: fromMillis(millis(c.Until))}
		p.Chosen.Availability, _ = presence.ParseAvailability(c.Availability)
		p.Chosen.Activity, _ = presence.ParseActivity(c.Activity)
	}
	for _, d := range j.Devices {
		use := DeviceUse{Connected: d.Connected, LastActive: fromMillis(millis(d.LastActive))}
		use.Device, _ = presence.ParseDevice(d.Device)
		use.Availability, _ = presence.ParseAvailability(d.Availability)
		p.Devices = append(p.Devices, use)
	}
	return p
}
