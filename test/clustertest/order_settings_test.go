package clustertest

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// settingKinds are the elements of a user that are stored under reserved keys.
var settingKinds = []*valueKind{
	{name: "HTTP consent", valueView: switchView("agreed", "not agreed", readConsent), write: writeConsent, clearName: "withdraw"},
	{name: "HTTP favourite", valueView: switchView("favourite", "no favourite", hasFavourite), write: writeFavourite},
	{name: "HTTP plan", valueView: valueView{values: 5, shows: showsText, read: readPlan}, write: writePlan},
	{name: "HTTP working hours", valueView: valueView{values: 5, shows: workBegins, read: readWorkingHours}, write: writeWorkingHours},
	{name: "HTTP keyed calendar", valueView: absenceView, prepare: signIn, write: publishes("calendar", "work", absence)},
	{name: "HTTP leave", valueView: absenceView, prepare: signIn, write: publishes("leave", "trip", leaveFields)},
	{name: "operator's leave", valueView: absenceView, prepare: signIn, write: writeOperatorsLeave},
}

func leaveFields(value int) object {
	day := time.Now().Truncate(24 * time.Hour) // so that the same value again changes nothing
	return object{"start": day.Add(-time.Hour), "end": day.Add(25 * time.Hour), "note": valueText(value)}
}

func writeOperatorsLeave(ctx context.Context, w *orderWriter, value int) error {
	day := func(ahead int) string { return time.Now().UTC().AddDate(0, 0, ahead).Format(time.DateOnly) }
	path := "/admin/v1/leave?tenant=" + w.tenant + "&user=" + userGUID(w.user)
	const firstDay = "2020-01-01" // is in the leave's key, so it must not change at midnight
	if value == cleared {
		return w.callWith(ctx, request{method: http.MethodDelete, token: operatorToken}, w.at.admin(path+"&firstDay="+firstDay), nil, nil)
	}
	body := object{"firstDay": firstDay, "lastDay": day(2), "note": valueText(value)}
	return w.callWith(ctx, request{method: http.MethodPut, token: operatorToken}, w.at.admin(path), body, nil)
}

func writeConsent(ctx context.Context, w *orderWriter, value int) error {
	return w.call(ctx, http.MethodPut, w.at.url("/v1/me/settings"), object{"agreed": value != cleared}, nil)
}

func readConsent(ctx context.Context, w *orderWriter, n *node) (bool, error) {
	var answer struct{ Agreed bool }
	err := w.call(ctx, http.MethodGet, n.url("/v1/me/settings"), nil, &answer)
	return answer.Agreed, err
}

func writeFavourite(ctx context.Context, w *orderWriter, value int) error {
	return w.call(ctx, putOrDelete(value), w.at.url("/v1/me/favourites/"+bystander(0)), nil, nil)
}

func hasFavourite(ctx context.Context, w *orderWriter, n *node) (bool, error) {
	var answer struct{ Users []string }
	err := w.call(ctx, http.MethodGet, n.url("/v1/me/favourites"), nil, &answer)
	return len(answer.Users) > 0, err
}

func writePlan(ctx context.Context, w *orderWriter, value int) error {
	var body any
	if start := w.shared.began.Add(24 * time.Hour).Truncate(time.Second); value != cleared {
		body = object{"start": start, "end": start.Add(time.Hour), "note": valueText(value)}
	}
	return w.call(ctx, putOrDelete(value), w.at.url("/v1/me/plans/audit"), body, nil)
}

func readPlan(ctx context.Context, w *orderWriter, n *node) (string, error) {
	var answer struct{ Plans [1]struct{ Note string } }
	err := w.call(ctx, http.MethodGet, n.url("/v1/me/plans"), nil, &answer)
	return answer.Plans[0].Note, err
}

func workBegins(_ *orderWriter, value int) string {
	if value == cleared {
		return ""
	}
	return fmt.Sprintf("%02d:00", value)
}

func writeWorkingHours(ctx context.Context, w *orderWriter, value int) error {
	periods := []object{}
	if value != cleared {
		periods = append(periods, object{"days": []string{"monday"}, "start": workBegins(w, value), "end": "17:00"})
	}
	return w.call(ctx, http.MethodPut, w.at.url("/v1/me/working-hours"), object{"timeZone": "Europe/Berlin", "periods": periods}, nil)
}

func readWorkingHours(ctx context.Context, w *orderWriter, n *node) (string, error) {
	var answer struct{ Periods [1]struct{ Start string } }
	err := w.call(ctx, http.MethodGet, n.url("/v1/me/working-hours"), nil, &answer)
	return answer.Periods[0].Start, err
}
