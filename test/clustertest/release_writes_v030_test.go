package clustertest

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// thirdSwitches are the writes that release 0.3.0 has added.
var thirdSwitches = map[string]valueSwitch{
	"favourite": {
		func(w *crossWriter, n *node, on bool) error {
			return w.send(w.ctx, n, w.who, pick(on, http.MethodPut, http.MethodDelete), "/v1/me/favourites/"+userMRI(0), "")
		},
		answerHas("/v1/me/favourites", userMRI(0)),
	},
	"plan": {
		func(w *crossWriter, n *node, on bool) error {
			return w.send(w.ctx, n, w.who, pick(on, http.MethodPut, http.MethodDelete), "/v1/me/plans/audit", pick(on, futurePlan(), ""))
		},
		answerHas("/v1/me/plans", "Audit"),
	},
	"working hours": {
		func(w *crossWriter, n *node, on bool) error {
			return w.send(w.ctx, n, w.who, http.MethodPut, "/v1/me/working-hours", strings.Replace(workingHours, "monday", pick(on, "monday", "friday"), 1))
		},
		answerHas("/v1/me/working-hours", "monday"),
	},
	"consent": {
		func(w *crossWriter, n *node, on bool) error {
			return w.send(w.ctx, n, w.who, http.MethodPut, "/v1/me/settings", fmt.Sprintf(`{"agreed":%t}`, on))
		},
		answerHas("/v1/me/settings", `"agreed":true`),
	},
	"keyed calendar": {
		func(w *crossWriter, n *node, on bool) error {
			return errors.Join(w.publish(w.ctx, n, w.who, atDesk), w.publish(w.ctx, n, w.who, meeting("work", on)))
		},
		func(w *crossWriter, n *node) (bool, error) {
			return answerHas("/v1/presence?user="+userMRI(w.who), "InAMeeting")(w, n)
		},
	},
	"calendar link": {makeOrDelete("/v1/me/calendar-links", calendarLink), answerHas("/v1/me/calendar-links", "calendar.example.com")},
	"personal key":  {makeOrDelete("/v1/me/keys", personalKey), (*crossWriter).acceptsKey},
	"directory":     {(*crossWriter).rename, answerHas("/v1/people", "Renamed")},
}

// answerHas reads a value as on if the answer to a GET contains the text.
func answerHas(path, text string) func(*crossWriter, *node) (bool, error) {
	return func(w *crossWriter, n *node) (bool, error) {
		answer, err := w.cluster.ask(w.ctx, n.url(path), &request{token: w.person(w.who)})
		return strings.Contains(string(answer), text), err
	}
}

// makeOrDelete turns a value on with a POST, and off by deleting what that has made.
func makeOrDelete(path, body string) func(*crossWriter, *node, bool) error {
	return func(w *crossWriter, n *node, on bool) error {
		if on {
			return w.cluster.askJSON(w.ctx, n.url(path), &request{json: body, token: w.person(w.who)}, &w.made)
		}
		return w.send(w.ctx, n, w.who, http.MethodDelete, path+"/"+w.made.ID, "")
	}
}

func (w *crossWriter) acceptsKey(n *node) (bool, error) {
	return w.accepts(w.ctx, n, w.made.Secret, w.who)
}

func (w *crossWriter) rename(n *node, on bool) error {
	return errors.Join(w.turnOnDirectory(w.ctx, n),
		w.importPeople(w.ctx, n, fmt.Sprintf("%s,%s\n", userGUID(w.who), pick(on, "Renamed", "Person"))))
}
