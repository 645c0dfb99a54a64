package native

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"rollcall/changefeed"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/gateway/usage"
	"rollcall/internal/parse"
	"rollcall/internal/unread"
	"rollcall/internal/unseen"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

// The heartbeat interval of a live change feed, and the timeout for each write to its reader.
const (
	changesBeat    = 25 * time.Second
	changesTimeout = 10 * time.Second
)

const feedType = "application/x-ndjson"

// serveChanges writes a tenant's change feed, one change per line. With follow=true it keeps the response open and
// sends new changes as they happen.
func (a *API) serveChanges(w http.ResponseWriter, r *http.Request) {
	lines := &lines{w: w, meter: usage.From(r.Context()), rc: http.NewResponseController(w), now: a.front.Now}
	id, f, err := a.follow(r)
	if err == nil {
		lines.checkpoints, err = boolParameter(r.URL.Query(), "checkpoints")
	}
	if err == nil {
		lines.users, err = a.feedUsers(w, r, id)
	}
	if err != nil {
		front.WriteError(w, err)
		return
	}
	if r.Method == http.MethodHead {
		w.Header().Set("Content-Type", feedType)
		return
	}
	slot, greeted, ok := a.admit(w, r)
	if !ok {
		return
	}
	greeted() // a feed has no hello frame to wait for
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	defer context.AfterFunc(a.ctx, func() { cancel(nil) })()
	reader := &feedReader{id, cancel}
	defer a.leave(reader)
	defer slot.Release()
	a.register(reader, r)
	var right lease
	right.begin(reading(cancel), a.front.Wheel, id.Expires)
	right.live(id)
	defer right.end()
	lines.meter.Open() // closed when the request ends
	lines.follow(&f)
	err = a.feed.Follow(ctx, f)
	switch {
	case lines.err != nil:
	case ctx.Err() != nil && !errors.Is(context.Cause(ctx), ctx.Err()): // the token expired or was revoked, or an operator closed the feed
		lines.begin()
		lines.last(context.Cause(ctx))
	case ctx.Err() != nil:
	case err == nil:
		lines.begin()
		lines.send(lines.appendCheckpoint(nil))
	case lines.begun:
		lines.last(a.feedError(err))
	default:
		front.WriteError(w, a.feedError(err))
	}
}

// reading implements leased for a change feed. It cancels the feed when the reader's token expires.
type reading context.CancelCauseFunc

func (reading) late()                  {}
func (reading) expiring(time.Duration) {}
func (r reading) expired()             { r(auth.ErrExpired) }

func (a *API) follow(r *http.Request) (id *auth.Identity, f changefeed.Follow, err error) {
	id, err = a.front.Authenticate(r)
	if err == nil {
		err = front.Require(id, auth.ChangesRead)
	}
	if err != nil {
		return nil, f, err
	}
	q := r.URL.Query()
	if err := front.Query(q, "after", "follow", "user", "checkpoints"); err != nil {
		return nil, f, err
	}
	f = changefeed.Follow{Tenant: id.Tenant, Beat: changesBeat}
	if f.Live, err = boolParameter(q, "follow"); err != nil {
		return nil, f, err
	}
	switch after := strings.TrimSpace(q.Get("after")); after {
	case "":
		f.After = changefeed.FromNow
	case "start":
		f.After = changefeed.FromStart
	default:
		if f.After, err = changefeed.ParsePosition(after); err != nil {
			return nil, f, a.feedError(err)
		}
	}
	return id, f, nil
}

func boolParameter(q url.Values, name string) (bool, error) {
	text := q.Get(name)
	on, err := parse.Bool(text)
	if err != nil && text != "" {
		return false, messages.ErrBadRequest.With(name + ": must be true or false")
	}
	return on, nil
}

// feedUsers returns the users whose changes a request asks for, with their names. A nil map means all users of the
// tenant.
func (a *API) feedUsers(w http.ResponseWriter, r *http.Request, id *auth.Identity) (map[presence.UserID]string, error) {
	if r.Method != http.MethodPost && !r.URL.Query().Has("user") {
		return nil, nil
	}
	users, list, err := a.asked(w, r, id)
	if err != nil {
		return nil, err
	}
	names := front.UserNames(id, list)
	wanted := make(map[presence.UserID]string, len(users))
	for _, u := range users {
		if u.Tenant != id.Tenant {
			return nil, messages.ErrForbidden.With(fmt.Sprintf("user %s belongs to another tenant and is not in this tenant's feed: watch the user instead", u))
		}
		wanted[u] = names[u]
	}
	if unknown := unseen.List(r.Context(), a.front.Actors, id, list...); len(unknown) > 0 {
		w.Header().Set(unread.UnknownHeader, unread.HeaderValue(unknown))
	}
	return wanted, nil
}

func (a *API) feedError(err error) error {
	switch {
	case errors.Is(err, persistence.ErrResync):
		return front.ErrResync
	case errors.Is(err, persistence.ErrToken):
		return messages.ErrBadID.With("after is not a token of this tenant's feed")
	case errors.Is(err, changefeed.ErrTooManyNodes):
		return front.ErrFeedPart
	}
	return a.front.Actor(err)
}
