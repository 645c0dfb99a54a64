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

// ExplainOptions are the parameters of [API.Explain]. The zero value explains the current presence of the token's user.
type ExplainOptions struct {
	User     string    // the user to explain; any user but the token's own needs an administrator's token
	Viewer   string    // if set, also explain what this user sees
	At       time.Time // if set, explain this past moment, which must be within the history
	If       []string  // hypothetical conditions, such as "blocked" or "policy awayAfter=20m"; nothing is stored
	TimeZone string    // zone for the times in texts, such as "Europe/Berlin"; empty means UTC
}

// Explanation describes why a user has a certain presence. Its texts are in English and meant for people.
type Explanation struct {
	Summary  string    // the answer in one sentence
	Now      time.Time // the node's current time
	At       time.Time // the moment that is explained
	Since    time.Time // when this presence began; zero if unknown
	Presence Presence
	Rule     string // the deciding rule: noSession, preferred, call, focus, meeting, session or idle
	Sources  []ExplainedSource
	Next     *Transition    // the next change if nothing is published; for a past moment, the change that followed
	Viewer   *ExplainedView // nil unless ExplainOptions.Viewer was set

	History   []Transition  // the whole history, oldest first, regardless of At
	Retention time.Duration // how long the history is kept; zero if the tenant keeps none

	Node     string // the node whose data was used
	Stale    bool   // the answer may be outdated; Warnings has the reasons
	Warnings []string
}

// ExplainedSource describes one source and its effect on the presence. Times that do not apply are zero.
type ExplainedSource struct {
	Key        string
	Kind       string // device, app, calendar, call, preferred, location or note
	Name       string
	By         string // the name of the API key with which the source was published; empty for other callers
	Said       string
	SaidAt     time.Time
	Until      time.Time
	LastActive time.Time
	Node       string // the node that the device is connected to
	Outcome    string // won, lost, shown, upcoming or ended
	Reason     string
}

// ExplainedView describes how one viewer sees the user.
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

// Explain explains why a user has a certain presence, now or at a moment in their history.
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

// explanationJSON is the wire form of an Explanation. It shadows the fields whose JSON types differ.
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
	e.Retention, _ = presence.ParseDuration(j.History.Retention) // a zero retention fails to parse, and the result is then 0 anyway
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

// read converts j to a Transition. Unknown availabilities and activities become PresenceUnknown.
func (j *transitionJSON) read() Transition {
	t := j.Transition
	t.Availability, _ = presence.ParseAvailability(j.Availability)
	t.Activity, _ = presence.ParseActivity(j.Activity)
	return t
}
