package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// ExplainOptions is a question for API.Explain. The zero value asks about the token's user, now.
type ExplainOptions struct {
	User     string    // others need an administrator's token
	Viewer   string    // adds what this user sees, and why
	At       time.Time // a moment within the history
	If       []string  // assumptions that change nothing, such as "blocked" or "policy awayAfter=20m"
	TimeZone string    // of the times in texts, such as "Europe/Berlin"; empty is UTC
}

// Explanation says why a user is shown so. Its texts are plain English for people to read.
type Explanation struct {
	Summary  string    // the answer in one sentence
	Now      time.Time // by the node's clock
	At       time.Time // the moment that is explained
	Since    time.Time // zero when not known
	Presence Presence
	Rule     string // that won: noSession, preferred, call, focus, meeting, session or idle
	Sources  []ExplainedSource
	Next     *Transition    // if nothing is published; of a past moment, the change that followed
	Viewer   *ExplainedView // if one was asked for

	History   []Transition  // all of it, oldest first, whatever At is
	Retention time.Duration // of History; zero where the tenant keeps none

	Node     string // whose data this is
	Stale    bool   // the answer may be old; Warnings say why
	Warnings []string
}

// ExplainedSource is what one source has said, and what came of it. Times that do not apply are zero.
type ExplainedSource struct {
	Key        string
	Kind       string // device, app, calendar, call, preferred, location or note
	Name       string
	Said       string
	SaidAt     time.Time
	Until      time.Time
	LastActive time.Time
	Node       string // through which it spoke
	Outcome    string // won, lost, shown, upcoming or ended
	Reason     string
}

// ExplainedView is what one viewer sees of the user.
type ExplainedView struct {
	User     string
	View     string // Full, Hidden or Unknown
	Rule     string // self, sameTenant, federated, block, privacy, federation or viewerFederation
	Reason   string
	Presence Presence
}

// Transition is a change of presence with its cause.
type Transition struct {
	At           time.Time
	Availability presence.Availability
	Activity     presence.Activity
	Cause        string
	Kind         string // start, publish, lost, fade, expiry, calendar, policy, block, erase or merge
	Node         string
	Gap          bool // changes before this one are missing
}

// Explain says why a user is shown so, now or at a moment of their history.
func (a *API) Explain(ctx context.Context, o ExplainOptions) (Explanation, error) {
	query := url.Values{"if": o.If}
	for name, value := range map[string]string{"user": o.User, "viewer": o.Viewer, "tz": o.TimeZone} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if !o.At.IsZero() {
		query.Set("at", o.At.UTC().Format(time.RFC3339Nano))
	}
	var got explanationJSON
	if err := a.call(ctx, request{method: http.MethodGet, path: "/v1/explain?" + query.Encode()}, &got); err != nil {
		return Explanation{}, fmt.Errorf("explain: %w", err)
	}
	return got.read()
}

// explanationJSON hides the fields whose form on the wire differs.
type explanationJSON struct {
	Explanation
	UserName string
	Presence messages.ItemJSON
	Next     *transitionJSON
	Viewer   *struct {
		ExplainedView
		Presence messages.ItemJSON
	}
	History struct {
		Retention string
		Entries   []transitionJSON
	}
}

func (j *explanationJSON) read() (e Explanation, err error) {
	e = j.Explanation
	e.Retention, _ = presence.ParseDuration(j.History.Retention) // which refuses zero
	for _, entry := range j.History.Entries {
		e.History = append(e.History, entry.read())
	}
	if j.Next != nil {
		e.Next = new(j.Next.read())
	}
	j.Presence.UserName = j.UserName
	if e.Presence, err = presenceOf(&j.Presence); err == nil && j.Viewer != nil {
		e.Viewer = &j.Viewer.ExplainedView
		e.Viewer.Presence, err = presenceOf(&j.Viewer.Presence)
	}
	return e, err
}

type transitionJSON struct {
	Transition
	Availability, Activity string
}

// read takes a state that this version does not know for PresenceUnknown.
func (j *transitionJSON) read() Transition {
	t := j.Transition
	t.Availability, _ = presence.ParseAvailability(j.Availability)
	t.Activity, _ = presence.ParseActivity(j.Activity)
	return t
}
