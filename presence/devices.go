package presence

import (
	"cmp"
	"iter"
	"slices"
	"time"
)

// Devices is what a backend needs to decide whether to send a push. Unlike a [State], it sees through appearing offline.
type Devices struct {
	Chosen Chosen      // zero if no chosen status is in force
	Kinds  []DeviceUse // one for each kind of device that has a session, in the order of the kinds
}

// Chosen is the preferred or planned status that is in force, whether or not the user has a session.
type Chosen struct {
	Availability Availability
	Activity     Activity
	Until        int64 // Unix milliseconds; 0 means never
}

// DeviceUse describes a user's devices of one kind. If some of them are connected, it describes only those.
type DeviceUse struct {
	Device       Device
	Connected    bool
	Availability Availability // the highest-ranked one, after fading
	LastActive   int64        // the latest reported activity in Unix milliseconds; 0 if last seen is off
}

// Devices returns the chosen status at now, and a summary of the user's sessions. Only the record's owner knows which of
// them have ended, so it yields each session together with whether its device is connected.
func (r *Record) Devices(now time.Time, rules Rules, sessions iter.Seq2[Session, bool]) Devices {
	v := view{settings: r.Settings(), rules: cmp.Or(rules, DefaultRules), ms: now.UnixMilli()}
	v.preferred, _ = r.Get(PreferredKey)
	var d Devices
	if p, e := v.chosen(); e != nil {
		d.Chosen = Chosen{p.Availability, p.Activity, e.Expires}
	}
	unseen := rules.Unseen || r.Has(LastSeenKey)
	for s, connected := range sessions {
		use := DeviceUse{Device: s.Device, Connected: connected, Availability: v.sessionView(&s, 0).availability}
		if !unseen {
			use.LastActive = s.known()
		}
		d.add(use)
	}
	return d
}

func (d *Devices) add(use DeviceUse) {
	i, known := slices.BinarySearchFunc(d.Kinds, use.Device, func(u DeviceUse, kind Device) int { return cmp.Compare(u.Device, kind) })
	if !known {
		d.Kinds = slices.Insert(d.Kinds, i, use)
		return
	}
	switch kind := &d.Kinds[i]; {
	case use.Connected == kind.Connected:
		kind.LastActive = max(kind.LastActive, use.LastActive)
		if (pair{availability: use.Availability}).compare(pair{availability: kind.Availability}) > 0 {
			kind.Availability = use.Availability
		}
	case use.Connected:
		// A tab that was closed a moment ago must not make a forgotten one look used.
		*kind = use
	}
}
