package gateway

import (
	"cmp"
	"context"
	"slices"
	"time"

	"rollcall/actors"
	"rollcall/messages"
	"rollcall/presence"
)

// DeliveryReport is the answer of GET /admin/v1/delivery: how far one change has got.
type DeliveryReport struct {
	User string `json:"user"`
	ChangeReport
	Counts   map[actors.DeliveryStatus]int `json:"counts"`
	Devices  []DeviceDelivery              `json:"devices"` // up to the limit; those that lag come first
	Missing  []MissingNode                 `json:"missing"`
	Warnings []string                      `json:"warnings,omitempty"`
}

// ChangeReport is one version of a user's presence.
type ChangeReport struct {
	Version      string    `json:"version,omitempty"`
	At           time.Time `json:"at,omitzero"`
	Availability string    `json:"availability,omitempty"` // empty: the state of that version is not kept
	Activity     string    `json:"activity,omitempty"`
}

// ProgressReport is how far a change has got on its way to one device.
type ProgressReport struct {
	Status actors.DeliveryStatus `json:"status"`
	Why    string                `json:"why,omitempty"`
	LagMS  int64                 `json:"lagMs"`
}

// DeviceDelivery is one device of a watcher.
type DeviceDelivery struct {
	DeviceName
	ProgressReport
}

func changeReport(v presence.Version, s *presence.State) (r ChangeReport) {
	if v.Millis() != 0 {
		r.Version, r.At = v.String(), time.UnixMilli(v.Millis()).UTC()
	}
	if s != nil {
		r.Availability, r.Activity = s.Availability.String(), s.Activity.OrPlain(s.Availability).String()
	}
	return r
}

func progressReport(p actors.Progress) ProgressReport {
	return ProgressReport{p.Status, p.Why, p.Lag.Milliseconds()}
}

// withReceiver adds the last failure of a subscription's receiver to the reason for its lag.
func (n *Node) withReceiver(key actors.EndpointKey, p actors.Progress) actors.Progress {
	if p.Status != actors.Lagging {
		return p
	}
	if failure := n.webhooks.Failure(key); failure != "" {
		p.Why += "; " + failure
	}
	return p
}

func compareStatuses(a, b actors.DeliveryStatus) int {
	order := []actors.DeliveryStatus{actors.Lagging, actors.Uncertain, actors.Untold, actors.Acknowledged}
	return cmp.Compare(slices.Index(order, a), slices.Index(order, b))
}

func compareDeliveries(a, b DeviceDelivery) int {
	return cmp.Or(compareStatuses(a.Status, b.Status), cmp.Compare(a.User, b.User), cmp.Compare(a.Endpoint, b.Endpoint))
}

type deliveryQuestion struct {
	User, Viewer presence.UserID
	Version      presence.Version
	Limit        int
}

func (n *Node) delivery(q *adminQuery) (*DeliveryReport, error) {
	d := deliveryQuestion{q.user("user"), q.user("viewer"), parameter(q, "version", presence.ParseVersion), q.limit()}
	if err := q.check("user"); err != nil {
		return nil, err
	}
	q.audit("delivery asked for")
	last, err := n.actors.Read(q.request.Context(), d.User, d.User)
	if err != nil {
		return nil, err
	}
	state := new(last.State.Public())
	switch d.Version = cmp.Or(d.Version, last.Version); {
	case d.Version > last.Version:
		return nil, messages.ErrBadRequest.With("version: the user's last change is " + last.Version.String())
	case d.Version < last.Version:
		state = nil
	}
	answers, missing := survey[DeliveryReport](q.request.Context(), n, "delivery", d)
	r := &DeliveryReport{User: d.User.String(), ChangeReport: changeReport(d.Version, state), Missing: missing, Warnings: q.unseenWarnings()}
	r.Counts = map[actors.DeliveryStatus]int{actors.Acknowledged: 0, actors.Lagging: 0, actors.Untold: 0, actors.Uncertain: 0}
	for _, a := range answers {
		for status, count := range a.Answer.Counts {
			r.Counts[status] += count
		}
		r.Devices = append(r.Devices, a.Answer.Devices...)
	}
	r.Devices = firstRows(r.Devices, d.Limit, compareDeliveries)
	return r, nil
}

func (n *Node) localDelivery(ctx context.Context, q deliveryQuestion) (r DeliveryReport, err error) {
	list, err := n.actors.Deliveries(ctx, q.User, q.Version, q.Viewer)
	if len(list) == 0 {
		return r, err
	}
	names := n.connectedNames()
	r.Counts = map[actors.DeliveryStatus]int{}
	for _, d := range list {
		r.Counts[d.Status]++
		d.Progress = n.withReceiver(d.Key, d.Progress)
		r.Devices = append(r.Devices, DeviceDelivery{n.deviceName(d.Key, d.Device, names[d.Key.User]), progressReport(d.Progress)})
	}
	r.Devices = firstRows(r.Devices, q.Limit, compareDeliveries)
	return r, nil
}
