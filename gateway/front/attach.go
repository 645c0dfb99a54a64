package front

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"rollcall/actors"
	"rollcall/gateway/auth"
	"rollcall/limit"
	"rollcall/messages"
	"rollcall/presence"
)

// EndpointOwner is whose endpoints an identity uses. Applications with ids that cannot be in a
// name have one Viewer, but must not get each other's lists and connections.
func EndpointOwner(id *auth.Identity) presence.UserID {
	owner := Viewer(id)
	if !id.Application {
		return owner
	}
	if _, err := presence.AppMRI(id.App); err != nil {
		owner.MRI += fmt.Sprintf(".%x", sha256.Sum256([]byte(id.App)))
	}
	return owner
}

// evictionRate is bounded because each endpoint may leave a list on the disk for a day.
var evictionRate = limit.Rate{Count: 1, Per: time.Second, Burst: 300}

// Attach connects a client to its endpoint. Where the user has as many endpoints as allowed, a
// new one takes the place of one without a connection.
func (f *Front) Attach(ctx context.Context, a actors.Attach) (*actors.Link, error) {
	for {
		link, err := f.Actors.Attach(ctx, a)
		if !errors.Is(err, messages.ErrEndpoints) {
			return link, err
		}
		if ok, wait := f.takeEviction(a.Key.User); !ok {
			return nil, messages.ErrEndpoints.With("the user makes new endpoints too fast: wait, or use an endpoint id again").After(wait)
		}
		if !f.Actors.Evict(ctx, a.Key.User) {
			return nil, err
		}
	}
}

func (f *Front) takeEviction(u presence.UserID) (ok bool, wait time.Duration) {
	now := f.Now()
	f.callers.with(u, now, func(c *caller) { ok, wait = c.evictions.Take(now, evictionRate) })
	return ok, wait
}
