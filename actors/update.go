package actors

import (
	"sync/atomic"
	"time"

	"rollcall/messages"
	"rollcall/presence"
	"rollcall/tracing"
)

// Update is one publisher's state on its way to clients. One is shared by all
// endpoints that get it; each form of it is kept by the first that needs it.
type Update struct {
	Publisher presence.UserID
	Version   presence.Version
	State     presence.State
	cause
	due     int64         // received, plus the time for which pacing has held it back; 0: not known
	span    *tracing.Span // of its delivery by this gateway
	arrived time.Time     // at this gateway; zero for a snapshot
	of      *watchedUser
	renders [4]render
	wire    render
}

// render is nil until it is needed.
type render struct{ b atomic.Pointer[[]byte] }

func (r *render) made() []byte {
	if b := r.b.Load(); b != nil {
		return *b
	}
	return nil
}

func (r *render) keep(b []byte) []byte {
	r.b.Store(&b)
	return b
}

// JSON is the update as an item of the JSON subprotocol for a viewer of the
// given tenant.
func (u *Update) JSON(viewer presence.TenantID) []byte {
	home := viewer == u.Publisher.Tenant
	r := &u.renders[index(home, 0)]
	if b := r.made(); b != nil {
		return b
	}
	return r.keep(messages.EncodeItemJSON(u.name(home), u.Version, u.State))
}

// Proto is the update as an encoded messages.PresenceItem for a viewer of the given
// tenant.
func (u *Update) Proto(viewer presence.TenantID) []byte {
	home := viewer == u.Publisher.Tenant
	r := &u.renders[index(home, 1)]
	if b := r.made(); b != nil {
		return b
	}
	return r.keep(messages.EncodeItem(u.name(home), u.Version, u.State))
}

// encoded is the state as it crosses between nodes.
func (u *Update) encoded() ([]byte, error) {
	if b := u.wire.made(); b != nil {
		return b, nil
	}
	b, err := messages.FromState(u.State).MarshalVT()
	if err != nil {
		return nil, err
	}
	return u.wire.keep(b), nil
}

func index(home bool, form int) int {
	if home {
		return form
	}
	return form + 2
}

// name is how the publisher is called towards a viewer: by MRI at home, with
// its tenant elsewhere.
func (u *Update) name(home bool) string {
	if home {
		return u.Publisher.MRI
	}
	return u.Publisher.String()
}

// size is about what the update takes in a batch.
func (u *Update) size() int {
	return 140 + len(u.Publisher.MRI) + len(u.State.Note.Content) + len(u.State.OutOfOfficeMessage) + len(u.State.Location.PlaceID)
}
