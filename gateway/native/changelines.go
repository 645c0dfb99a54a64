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

// changesQuiet is how long changes of other users cause no line for the reader of a list.
const changesQuiet = 5 * time.Second

// lines is the body of a change feed under way.
type lines struct {
	meter       *usage.Meter
	w           http.ResponseWriter
	rc          *http.ResponseController
	now         func() time.Time
	users       map[presence.UserID]string // with the names that the reader has used; nil: all
	checkpoints bool                       // positions are sent without a change, too

	begun    bool
	reached  *changefeed.Position // nil: not known yet
	token    string               // that was sent last
	sentAt   time.Time
	upToDate bool  // an empty line has followed the last change
	err      error // of writing
}

// follow makes the lines the receiver of a feed.
func (l *lines) follow(f *changefeed.Follow) {
	f.Each = l.write
	if l.checkpoints {
		f.CaughtUp = func(p changefeed.Position) { l.reached = &p }
	}
	if l.users != nil {
		f.Beat -= changesQuiet // it may count from a line that was left out
	}
}

// begin sets the head, once.
func (l *lines) begin() {
	if l.begun {
		return
	}
	l.begun = true
	l.w.Header().Set("Content-Type", feedType)
	l.w.Header().Set("Cache-Control", "no-store")
	l.w.WriteHeader(http.StatusOK)
}

// write sends changes, or an empty line as a sign of life, and waits until the
// reader has room: a slow one waits for itself alone.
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

// appendCheckpoint adds a line with the position alone, if the reader wants it and lacks it.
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

// last ends a feed that cannot go on.
func (l *lines) last(err error) {
	b, _ := json.Marshal(struct {
		Error front.ErrorBody `json:"error"`
	}{front.Body(front.Refusal(err))}) // strings and a number
	l.send(append(b, '\n'))
}
