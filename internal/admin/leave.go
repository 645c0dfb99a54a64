package admin

import (
	"net/http"
	"slices"
	"strings"

	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/messages"
	"rollcall/presence"
)

// This file has the routes with which an operator enters a colleague's absence.

// operatorLeave begins the keys of such leave. Operators see and cancel no other, since people's plans are their own.
const operatorLeave = "operator-"

// LeaveReport is the response to GET, PUT and DELETE /admin/v1/leave.
type LeaveReport struct {
	Leave    []front.Leave `json:"leave"`              // what operators have entered for the user, and has not ended
	Warnings []string      `json:"warnings,omitempty"` // says so if the user may be misspelled
}

// leaveRequest is the body of PUT /admin/v1/leave, with the fields of the source leave.
type leaveRequest struct {
	FirstDay string `json:"firstDay"`
	LastDay  string `json:"lastDay"`
	Start    string `json:"start"`
	End      string `json:"end"`
	Note     string `json:"note"`
}

// listLeave serves GET /admin/v1/leave.
func (a *API) listLeave(q *query) (*LeaveReport, error) {
	u := q.user("user")
	if err := q.check("user"); err != nil {
		return nil, err
	}
	return a.leaveOf(q, u)
}

func (a *API) leaveOf(q *query, u presence.UserID) (*LeaveReport, error) {
	if !u.Tracked() {
		return nil, errNoPresence
	}
	record, err := a.actors.Settings(q.request.Context(), u)
	if err != nil {
		return nil, a.front.Actor(err)
	}
	return &LeaveReport{Leave: slices.DeleteFunc(front.LeaveOf(record, a.now()), func(l front.Leave) bool { return !strings.HasPrefix(l.Key, operatorLeave) })}, nil
}

// enterLeave serves PUT /admin/v1/leave. Leave with the same first day is replaced.
func (a *API) enterLeave(w http.ResponseWriter, r *http.Request) {
	var body leaveRequest
	var report *LeaveReport
	err := front.DecodeJSON(w, r, &body)
	if err == nil {
		report, err = a.writeLeave(a.newQuery(r), "leave entered", &front.Source{
			FirstDay: body.FirstDay, LastDay: body.LastDay, Start: body.Start, End: body.End, Note: body.Note,
		})
	}
	writeReport(w, a.front, report, err)
}

// cancelLeave serves DELETE /admin/v1/leave.
func (a *API) cancelLeave(q *query) (*LeaveReport, error) {
	return a.writeLeave(q, "leave cancelled", &front.Source{FirstDay: q.text("firstDay"), Clear: true})
}

func (a *API) writeLeave(q *query, what string, s *front.Source) (*LeaveReport, error) {
	u := q.user("user")
	if err := q.check("user"); err != nil {
		return nil, err
	}
	first, err := presence.ParseDate(presence.PlainID(s.FirstDay))
	if err != nil || first == 0 {
		return nil, messages.ErrBadRequest.With("firstDay: want a day such as 2030-07-01")
	}
	people, warnings := a.front.Directory.Of(u.Tenant), []string(nil)
	if people.Gone(u) && !s.Clear {
		return nil, messages.ErrBadRequest.With("user: this person has left, or has another name by now")
	} else if !people.Active(u) {
		warnings = q.unseenWarnings() // before the publish makes the user known
	}
	s.Source, s.Key, s.User = "leave", operatorLeave+first.String(), u.MRI
	operator := &auth.Identity{Tenant: u.Tenant, Application: true, App: "operator", Scopes: auth.PresenceReadWriteAll}
	_, publish, err := a.front.Publication(operator, s, front.Origin{})
	if err == nil {
		_, err = a.actors.Publish(q.request.Context(), u, publish)
	}
	if q.audit(what, "user", u.String(), "outcome", outcomeOf(err)); err != nil {
		return nil, a.front.Actor(err)
	}
	report, err := a.leaveOf(q, u)
	if err == nil {
		report.Warnings = warnings
	}
	return report, err
}
