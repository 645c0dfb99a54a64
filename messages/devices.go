package messages

import (
	"strconv"

	"rollcall/internal/jsonout"
	"rollcall/presence"
)

// FromDevices converts d to a message. It returns nil for nil.
func FromDevices(d *presence.Devices) *Devices {
	if d == nil {
		return nil
	}
	m := &Devices{
		ChosenAvailability: uint32(d.Chosen.Availability), ChosenActivity: uint32(d.Chosen.Activity), ChosenUntil: d.Chosen.Until,
	}
	for _, k := range d.Kinds {
		m.Kinds = append(m.Kinds, &DeviceUse{
			Device: uint32(k.Device), Connected: k.Connected, Availability: uint32(k.Availability), LastActive: k.LastActive,
		})
	}
	return m
}

// ToDevices is the inverse of [FromDevices].
func ToDevices(m *Devices) *presence.Devices {
	if m == nil {
		return nil
	}
	d := &presence.Devices{Chosen: presence.Chosen{
		Availability: presence.Availability(m.ChosenAvailability), Activity: presence.Activity(m.ChosenActivity), Until: m.ChosenUntil,
	}}
	for _, k := range m.Kinds {
		d.Kinds = append(d.Kinds, presence.DeviceUse{
			Device: presence.Device(k.GetDevice()), Connected: k.GetConnected(),
			Availability: presence.Availability(k.GetAvailability()), LastActive: k.GetLastActive(),
		})
	}
	return d
}

// DevicesJSON has the fields that a read of devices adds to an item.
type DevicesJSON struct {
	Chosen  *ChosenJSON     `json:"chosen,omitempty"`
	Devices []DeviceUseJSON `json:"devices,omitzero"` // nil if nothing is known, and empty if the user has none
}

// ChosenJSON is the JSON form of [presence.Chosen].
type ChosenJSON struct {
	Availability string `json:"availability"`
	Activity     string `json:"activity"`
	Until        string `json:"until,omitempty"`
}

// DeviceUseJSON is the JSON form of [presence.DeviceUse].
type DeviceUseJSON struct {
	Device       string `json:"device"`
	Availability string `json:"availability"`
	Connected    bool   `json:"connected"`
	LastActive   string `json:"lastActive,omitempty"`
}

// DevicesItem converts d, which may be nil, to its JSON form.
func DevicesItem(d *presence.Devices) (j DevicesJSON) {
	if d == nil {
		return j
	}
	if c := d.Chosen; c != (presence.Chosen{}) {
		j.Chosen = &ChosenJSON{c.Availability.String(), c.Activity.OrPlain(c.Availability).String(), TimeJSON(c.Until)}
	}
	j.Devices = make([]DeviceUseJSON, len(d.Kinds))
	for i, k := range d.Kinds {
		j.Devices[i] = DeviceUseJSON{k.Device.String(), k.Availability.String(), k.Connected, TimeJSON(k.LastActive)}
	}
	return j
}

// AppendDevices appends the JSON encoding of the fields, each after a comma.
func (j *DevicesJSON) AppendDevices(b []byte) []byte {
	if c := j.Chosen; c != nil {
		b = jsonout.String(b, `,"chosen":{"availability":`, c.Availability)
		b = jsonout.String(b, `,"activity":`, c.Activity)
		b = jsonout.Optional(b, `,"until":`, c.Until)
		b = append(b, '}')
	}
	if j.Devices == nil {
		return b
	}
	b = append(b, `,"devices":[`...)
	for i, k := range j.Devices {
		if i > 0 {
			b = append(b, ',')
		}
		b = jsonout.String(b, `{"device":`, k.Device)
		b = jsonout.String(b, `,"availability":`, k.Availability)
		b = strconv.AppendBool(append(b, `,"connected":`...), k.Connected)
		b = jsonout.Optional(b, `,"lastActive":`, k.LastActive)
		b = append(b, '}')
	}
	return append(b, ']')
}
