package gateway

import (
	"cmp"
	"context"
	"slices"
	"time"

	"rollcall/actors"
	"rollcall/presence"
)

// DevicesReport is the answer of GET /admin/v1/devices: what one user's devices were told.
type DevicesReport struct {
	User     string         `json:"user"`
	Devices  []DeviceReport `json:"devices"`
	Missing  []MissingNode  `json:"missing"`
	Warnings []string       `json:"warnings,omitempty"`
}

// DeviceReport is one of them.
type DeviceReport struct {
	DeviceName
	Disconnected time.Time     `json:"disconnected,omitzero"`
	Watching     int           `json:"watching"`
	Queue        int           `json:"queue"`
	LagMS        int64         `json:"lagMs"`
	Watches      []WatchReport `json:"watches"` // up to the limit: those that wait, then the newest
}

// WatchReport is the last state of one user that a device was told, or that waits for it.
type WatchReport struct {
	User string `json:"user"`
	ChangeReport
	ProgressReport
}

// maxWatchRows bounds the watches of all devices in one node's answer.
const maxWatchRows = 4000

type devicesQuestion struct {
	User, About presence.UserID
	Device      string
	Limit       int
}

func (n *Node) devices(q *adminQuery) (*DevicesReport, error) {
	d := devicesQuestion{q.user("user"), q.user("about"), q.text("device"), q.limit()}
	if err := q.check("user"); err != nil {
		return nil, err
	}
	q.audit("devices asked for")
	answers, missing := survey[[]DeviceReport](q.request.Context(), n, "devices", d)
	r := &DevicesReport{User: d.User.String(), Devices: []DeviceReport{}, Missing: missing, Warnings: q.unseenWarnings()}
	for _, a := range answers {
		r.Devices = append(r.Devices, a.Answer...)
	}
	slices.SortFunc(r.Devices, func(a, b DeviceReport) int { return cmp.Compare(a.Endpoint, b.Endpoint) })
	return r, nil
}

func (n *Node) localDevices(ctx context.Context, q devicesQuestion) (devices []DeviceReport, err error) {
	list, err := n.actors.DeviceStatuses(ctx, func(k actors.EndpointKey) bool { return k.User == q.User })
	list = slices.DeleteFunc(list, func(s actors.EndpointStatus) bool { return !isDevice(q.Device, s.Key, s.Device) })
	ctx, cancel := context.WithTimeout(ctx, surveyWait/2) // an owner that is away must not cost the whole answer
	defer cancel()
	for _, s := range list {
		watches := slices.DeleteFunc(s.Watches, func(w actors.WatchStatus) bool { return q.About != presence.UserID{} && w.User != q.About })
		watches = firstRows(watches, min(q.Limit, maxWatchRows/len(list)), func(a, b actors.WatchStatus) int {
			return cmp.Or(compareStatuses(a.Status, b.Status), cmp.Compare(b.Version, a.Version), a.User.Compare(b.User))
		})
		for i := range watches {
			watches[i].Progress = n.withReceiver(s.Key, watches[i].Progress)
		}
		devices = append(devices, DeviceReport{
			DeviceName: n.deviceName(s.Key, s.Device, ""), Disconnected: s.Lost.UTC(),
			Watching: s.Watching, Queue: s.Queue, LagMS: s.Lag.Milliseconds(), Watches: n.watchReports(ctx, q.User, watches),
		})
	}
	return devices, err
}

// watchReports asks the owners for the states that are acknowledged: a gateway keeps only their versions.
func (n *Node) watchReports(ctx context.Context, viewer presence.UserID, watches []actors.WatchStatus) []WatchReport {
	users := make([]presence.UserID, len(watches))
	for i, w := range watches {
		users[i] = w.User
	}
	present, err := n.actors.ReadMany(ctx, viewer, users)
	reports := make([]WatchReport, len(watches))
	for i, w := range watches {
		switch {
		case err != nil || w.Status != actors.Acknowledged:
		case present[i].Version > w.Version:
			w.Status, w.Why = actors.Lagging, "it has this version, not the last one: ask about the delivery of that"
			w.Lag = max(n.now().Sub(time.UnixMilli(present[i].Version.Millis())), 0)
		case present[i].State.Availability == presence.PresenceUnknown:
			w.Why = "a policy hides the user, or the user's node does not answer"
		default:
			w.State = new(present[i].State.Public())
		}
		reports[i] = WatchReport{w.User.String(), changeReport(w.Version, w.State), progressReport(w.Progress)}
	}
	return reports
}
