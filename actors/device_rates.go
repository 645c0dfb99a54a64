package actors

import (
	"slices"
	"time"

	"rollcall/limit"
	"rollcall/messages"
	"rollcall/presence"
)

// rates are a user's publish limiters: one for all, one for each device or
// application, of which a user has few.
type rates struct {
	all     limit.Bucket
	devices []deviceRate
}

type deviceRate struct {
	name   string
	bucket limit.Bucket
}

// maxRateLimited bounds the limiters kept per user; the one that came first goes.
const maxRateLimited = 32

// admit applies the publish rates of the tenant. A publish that keeps a session alive or
// ends it is not counted: its own timer, or its beginning, bounds it.
func (d *devices) admit(ms []presence.Mutation, device string, now time.Time) error {
	counts := false
	for i := range ms {
		counts = counts || !d.free(&ms[i], device)
	}
	if !counts {
		return nil
	}
	if d.rates == nil {
		d.rates = &rates{}
	}
	q := &d.user.rules().Quotas
	if ok, wait := d.rates.of(device).Take(now, perMinute(q.DevicePublish)); !ok {
		return messages.ErrPublishRate.After(wait)
	}
	if ok, wait := d.rates.all.Take(now, perMinute(q.UserPublish)); !ok {
		return messages.ErrPublishRate.After(wait)
	}
	return nil
}

func (d *devices) free(m *presence.Mutation, device string) bool {
	switch m.Op {
	case presence.Lease, presence.Touch:
		return true
	case presence.Clear:
		e, _ := d.user.record.Get(m.Key)
		return m.Key == presence.SessionKey(device) && e.Value != nil
	}
	return false
}

func perMinute(r presence.Rate) limit.Rate {
	return limit.Rate{Count: r.PerMinute, Per: time.Minute, Burst: r.Burst}
}

func (r *rates) of(device string) *limit.Bucket {
	for i := range r.devices {
		if r.devices[i].name == device {
			return &r.devices[i].bucket
		}
	}
	if len(r.devices) == maxRateLimited {
		r.devices = slices.Delete(r.devices, 0, 1)
	}
	r.devices = append(r.devices, deviceRate{name: device})
	return &r.devices[len(r.devices)-1].bucket
}
