package native

import (
	"encoding/json"
	"net/http"
	"time"

	"rollcall/changefeed"
	"rollcall/gateway/front"
	"rollcall/gateway/usage"
	"rollcall/messages"
	"rollcall/presence"
)

// changesQuiet is the shortest interval between checkpoint or heartbeat lines for a reader who follows only some users.
// Without it, every change of another user would cause a line.
const changesQuiet = 5 * time.Second

// lines writes the response body of a change feed, one JSON object per line.
type lines struct {
	meter       *usage.Meter
	w           http.ResponseWriter
	rc          *http.ResponseController
	now         func() time.Time
	users       map[presence.UserID]string // the requested users and the names the reader used for them; nil means all users
	checkpoints bool                       // send the feed's position even when there is no change to send

	begun    bool
	reached  *changefeed.Position // the feed's current position; nil until it is known
	token    string               // the position token that was sent last
	sentAt   time.Time
	upToDate bool  // an empty line has been sent since the last change
	err      error // the last write error
}

// follow sets the callbacks of f so that the feed is written to l.
func (l *lines) follow(f *changefeed.Follow) {
	f.Each = l.write
	if l.checkpoints {
		f.CaughtUp = func(p changefeed.Position) { l.reached = &p }
	}
	if l.users != nil {
		f.Beat -= changesQuiet // the heartbeat interval may start at a line that write has suppressed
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
	l.w.WriteHeader(http.StatusOK)
}

// write sends changes, or an empty line as a heartbeat if there are none. It blocks until the reader accepts the data,
// so a slow reader delays only its own feed.
func (l *lines) write(changes []changefeed.Change) error {
	l.begin()
	b, now := l.appendChanges(nil, changes), l.now()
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
func (l *lines) appendChanges(b []byte, changes []changefeed.Change) []byte {
	for _, c := range changes {
		name, wanted := l.users[c.User]
		if l.users != nil && !wanted {
			continue
		}
		item := messages.Item(c.User.MRI, c.Version, c.State.Public())
		item.UserName = name
		l.token = c.Position.String()
		l.meter.Add(usage.Deliveries, 1)
		line := plain(struct {
			Token string            `json:"token"`
			Late  bool              `json:"late,omitempty"`
			Item  messages.ItemJSON `json:"item"`
		}{l.token, c.Late, item})
		b = append(append(b, line...), '\n')
	}
	if l.checkpoints && len(changes) > 0 {
		last := changes[len(changes)-1].Position
		l.reached = &last
	}
	return b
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
