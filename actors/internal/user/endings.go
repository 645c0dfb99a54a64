package user

import (
	"slices"
	"strings"
	"time"

	"rollcall/actors/internal/write"
	"rollcall/cluster/topology"
	"rollcall/internal/base/endcause"
	"rollcall/messages"
	"rollcall/presence"
)

// endings remembers why devices are absent, until the end of their sessions is in the history. Its entries are shared
// with messages and are never changed. Most users have no absent device, so the empty list takes only a pointer.
type endings struct{ list *[]*messages.Ending }

func (x *endings) all() []*messages.Ending {
	if x.list == nil {
		return nil
	}
	return *x.list
}

func (x *endings) find(endpoint string) *messages.Ending {
	for _, e := range x.all() {
		if e.Endpoint == endpoint {
			return e
		}
	}
	return nil
}

// add records e, unless the device is already absent: what happens to it afterwards is not the cause of its end.
func (x *endings) add(e *messages.Ending) {
	if list := x.all(); x.find(e.Endpoint) == nil {
		x.list = new(append(list[max(len(list)+1-maxDevices, 0):], e))
	}
}

// remove drops the entries for whose endpoint unwanted returns true.
func (x *endings) remove(unwanted func(endpoint string) bool) {
	if x.list == nil {
		return
	}
	if *x.list = slices.DeleteFunc(*x.list, func(e *messages.Ending) bool { return unwanted(e.Endpoint) }); len(*x.list) == 0 {
		x.list = nil
	}
}

// note takes the cause from a publish of the device's endpoint. A publish without a cause that renews or sets the
// session means that the device is back.
func (x *endings) note(m *write.Message, now time.Time) {
	extends := func(c presence.Mutation) bool {
		return (c.Op == presence.Lease || c.Op == presence.Put) && c.Key == presence.SessionKey(m.Device)
	}
	switch {
	case m.Ending != endcause.Unknown:
		x.add(newEnding(m.Device, m.Ending, m.Gateway, now))
	case x.list != nil && slices.ContainsFunc(m.Mutations, extends):
		x.remove(func(endpoint string) bool { return endpoint == m.Device })
	}
}

func newEnding(endpoint string, cause endcause.Cause, gateway string, now time.Time) *messages.Ending {
	return &messages.Ending{Endpoint: strings.Clone(endpoint), Cause: uint32(cause), Node: topology.NodeOf(gateway), At: now.UnixMilli()}
}

// noteExpired finds the cause of an expired lease that no gateway has reported to this owner. The session's stamp then
// tells whether the process at which it was published is gone. A member's incarnation is its start time.
func (d *devices) noteExpired(session presence.Element) {
	_, endpoint := session.Key.Split()
	if d.find(endpoint) != nil {
		return
	}
	gateway, member := d.record.env.Node.Table().Member(topology.IDOf(session.Stamp.Node))
	if !member || int64(gateway.Incarnation) > session.Stamp.Version.Millis() {
		d.endings.add(&messages.Ending{Endpoint: endpoint, Cause: uint32(endcause.NodeLost)})
	}
}

// forgetEndings drops the causes of the sessions whose end is committed.
func (d *devices) forgetEndings() {
	if d.record.pending != nil {
		return
	}
	d.endings.remove(func(endpoint string) bool {
		e, _ := d.record.Get(presence.SessionKey(endpoint))
		return e.Value == nil
	})
}
