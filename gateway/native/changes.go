package native

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/gateway/usage"
	"rollcall/internal/parse"
	"rollcall/persistence/changefeed"

	"rollcall/internal/jsonout"
	"rollcall/messages"
	"rollcall/persistence/feed"
	"rollcall/presence"
	"rollcall/presence/shard"
)

const (
	// changesBeat is the heartbeat interval of a live stream of changes or rooms.
	changesBeat = 5 * time.Second
	// maxSilence tells a reader after how many seconds without a line to reconnect. It covers two heartbeats, and leaves
	// the reader time to be current again within 15 s.
	maxSilence = "12"
	// changesTimeout is the timeout for each write to a reader.
	changesTimeout = 10 * time.Second
)

const feedType = "application/x-ndjson"

// serveChanges writes the change feed of a tenant, or of all, one change per line. With follow=true it keeps the response
// open and sends new changes as they happen.
func (a *API) serveChanges(w http.ResponseWriter, r *http.Request) {
	lines := a.newLines(w, r)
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
	lines.follow(&f)
	a.serveLines(lines, r, id, func(ctx context.Context) error { return a.feed.Follow(ctx, f) })
}

// serveLines calls write, which writes lines, as a connection that ends with its token and with the node. It then ends the
// response with the cause.
func (a *API) serveLines(lines *lines, r *http.Request, id *auth.Identity, write func(context.Context) error) {
	slot, greeted, ok := a.admit(lines.w, r)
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
	switch err := write(ctx); {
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
		front.WriteError(lines.w, a.feedError(err))
	}
}

// reading implements leased for a change feed. It cancels the feed when the reader's token expires.
type reading context.CancelCauseFunc

func (reading) late()                  {}
func (reading) expiring(time.Duration) {}
func (r reading) expired()             { r(auth.ErrExpired) }

func (a *API) follow(r *http.Request) (id *auth.Identity, f changefeed.Follow, err error) {
	id, err = a.front.AuthenticateAcross(r)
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
	if id.InAllTenants() {
		return nil, messages.ErrBadRequest.With("a list of users needs their tenant in the header " + front.TenantHeader)
	}
	list, err := a.asked(w, r, id)
	if err != nil {
		return nil, err
	}
	names := list.NamesByUser(id)
	wanted := make(map[presence.UserID]string, len(list.Users))
	for _, u := range list.Users {
		if u.Tenant != id.Tenant {
			return nil, messages.ErrForbidden.With(fmt.Sprintf("user %s belongs to another tenant and is not in this tenant's feed: watch the user instead", u))
		}
		wanted[u] = names[u]
	}
	if unknown := front.UnknownList(r.Context(), a.front.Actors, id, list.Texts...); len(unknown) > 0 {
		w.Header().Set(front.UnknownUsersHeader, front.HeaderValue(unknown))
	}
	return wanted, nil
}

func (a *API) feedError(err error) error {
	switch {
	case errors.Is(err, feed.ErrResync):
		return front.ErrResync
	case errors.Is(err, feed.ErrToken):
		return messages.ErrBadID.With("after is not a token of this tenant's feed")
	case errors.Is(err, changefeed.ErrTooManyNodes):
		return front.ErrFeedPart
	}
	return a.front.Actor(err)
}

// changesQuiet is the shortest interval between checkpoint or heartbeat lines for a reader who follows only some users.
// Without it, every change of another user would cause a line.
const changesQuiet = 2 * time.Second

// lines writes the response body of a change feed, one JSON object per line.
type lines struct {
	meter       *usage.Meter
	w           http.ResponseWriter
	rc          *http.ResponseController
	now         func() time.Time
	users       map[presence.UserID]string            // the requested users and the names the reader used for them; nil means all users
	nameOf      func(presence.UserID) (string, error) // returns the stored name of a user, or of a tenant
	allTenants  bool                                  // each line names its tenant
	checkpoints bool                                  // send the feed's position even when there is no change to send

	begun    bool
	reached  *changefeed.Position // the feed's current position; nil until it is known
	token    string               // the position token that was sent last
	sentAt   time.Time
	upToDate bool  // an empty line has been sent since the last change
	err      error // the last write error
}

func (a *API) newLines(w http.ResponseWriter, r *http.Request) *lines {
	return &lines{
		w: w, meter: usage.From(r.Context()), rc: http.NewResponseController(w), now: a.front.Now,
		nameOf: a.front.Actors.Data.Names.Of,
	}
}

// follow sets the callbacks of f so that the feed is written to l.
func (l *lines) follow(f *changefeed.Follow) {
	f.Each, l.allTenants = l.write, f.Tenant == presence.TenantID{}
	if l.checkpoints {
		f.CaughtUp = func(p changefeed.Position) { l.reached = &p }
	}
	if l.users != nil {
		f.Beat -= changesQuiet // the heartbeat interval may start at a line that write has suppressed
		f.Wanted = new(shard.Set)
		for u := range l.users {
			f.Wanted.Add(u.Shard())
		}
	}
}

// begin writes the response header, unless it has been written already.
func (l *lines) begin() {
	if l.begun {
		return
	}
	l.begun = true
	l.w.Header().Set("Content-Type", feedType)
	l.w.Header().Set("Cache-Control", "no-store")
	l.w.Header().Set(front.MaxSilenceHeader, maxSilence)
	l.w.WriteHeader(http.StatusOK)
}

// write sends changes, or an empty line as a heartbeat if there are none. It blocks until the reader accepts the data,
// so a slow reader delays only its own feed.
func (l *lines) write(changes []changefeed.Change) error {
	l.begin()
	buffer := jsonout.NewBuffer()
	defer buffer.Release()
	b, err := l.appendChanges(buffer.Bytes, changes)
	if err != nil {
		return err
	}
	buffer.Bytes = b
	now := l.now()
	due := l.users == nil || now.Sub(l.sentAt).Abs() >= changesQuiet
	switch {
	case len(b) > 0:
		l.upToDate = false
	case len(changes) == 0 && (due || !l.upToDate):
		b, l.upToDate = append(l.appendCheckpoint(b), '\n'), true
	case due:
		b, l.upToDate = l.appendCheckpoint(b), false
	default:
		return nil
	}
	l.sentAt = now
	l.send(b)
	return l.err
}

// appendChanges adds a line for each change that the reader wants.
func (l *lines) appendChanges(b []byte, changes []changefeed.Change) ([]byte, error) {
	for _, c := range changes {
		name, wanted := l.users[c.User]
		if l.users != nil && !wanted {
			continue
		}
		line, err := l.lineOf(&c, name)
		if err != nil {
			return nil, err
		}
		l.token = line.Token
		l.meter.Add(usage.Deliveries, 1)
		b = append(line.appendJSON(b), '\n')
	}
	if l.checkpoints && len(changes) > 0 {
		last := changes[len(changes)-1].Position
		l.reached = &last
	}
	return b, nil
}

// changeLine is the line of one change.
type changeLine struct {
	Token      string            `json:"token"`
	Late       bool              `json:"late,omitempty"`
	Tenant     string            `json:"tenant,omitempty"`
	TenantName string            `json:"tenantName,omitempty"`
	Item       messages.ItemJSON `json:"item"`
}

func (line *changeLine) appendJSON(b []byte) []byte {
	b = jsonout.String(b, `{"token":`, line.Token)
	b = jsonout.Flag(b, `,"late":`, line.Late)
	b = jsonout.Optional(b, `,"tenant":`, line.Tenant)
	b = jsonout.Optional(b, `,"tenantName":`, line.TenantName)
	b = line.Item.AppendMembers(append(b, `,"item":{`...))
	return append(b, "}}"...)
}

// lineOf returns the line of c. name is the reader's own name for the user, if it has used one.
func (l *lines) lineOf(c *changefeed.Change, name string) (line changeLine, err error) {
	line = changeLine{Token: c.Position.String(), Late: c.Late, Item: messages.Item(c.User.MRI, c.Version, c.State.Public())}
	if line.Item.UserName = name; name == "" {
		line.Item.UserName, err = l.nameOf(c.User)
	}
	if l.allTenants && err == nil {
		line.Tenant = c.User.Tenant.String()
		line.TenantName, err = l.nameOf(presence.UserID{Tenant: c.User.Tenant})
	}
	return line, err
}

// appendCheckpoint appends a line that holds only the feed's position, if the reader asked for checkpoints and has not
// received this position yet.
func (l *lines) appendCheckpoint(b []byte) []byte {
	if l.reached == nil || l.reached.String() == l.token {
		return b
	}
	l.token = l.reached.String()
	line := plain(struct {
		Token string `json:"token"`
	}{l.token})
	return append(append(b, line...), '\n')
}

func (l *lines) send(b []byte) {
	if l.err = l.rc.SetWriteDeadline(time.Now().Add(changesTimeout)); l.err != nil {
		return
	}
	if _, l.err = l.w.Write(b); l.err == nil {
		l.err = l.rc.Flush()
	}
}

// last sends err as the final line of the feed.
func (l *lines) last(err error) {
	b, _ := json.Marshal(struct {
		Error front.ErrorBody `json:"error"`
	}{front.Body(front.Refusal(err))}) // cannot fail: it holds only strings and a number
	l.send(append(b, '\n'))
}
