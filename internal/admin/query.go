package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"rollcall/gateway/auth"
	"rollcall/gateway/auth/devissuer"
	"rollcall/gateway/front"
	"rollcall/internal/parse"
	"rollcall/internal/unread"
	"rollcall/internal/unseen"
	"rollcall/messages"
	"rollcall/presence"
)

// Bounds of the rows in an answer to an operator.
const (
	defaultRows = 100
	maxRows     = 1000
)

// query reads the parameters of an operator's request and keeps the first mistake. It is strict,
// since a filter that is ignored would close other connections than were meant.
type query struct {
	api     *API
	request *http.Request
	values  url.Values
	known   map[string]bool
	users   []typedUser // that the parameters name
	app     namedApplication
	err     error
}

// typedUser is a user with the text by which an operator has named it.
type typedUser struct {
	id   presence.UserID
	text string
}

// withQuery serves a route whose answer is JSON.
func withQuery[A any](a *API, answer func(*query) (A, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		q := &query{api: a, request: r, known: map[string]bool{}}
		var err error
		if q.values, err = url.ParseQuery(r.URL.RawQuery); err != nil {
			q.fail("query", err.Error())
		}
		if hasFields := unread.HasFields(r); hasFields && isRead(r) {
			unread.Report(w, unread.Body)
		} else if hasFields {
			q.fail(unread.Body, bodyNotRead)
		}
		report, err := answer(q)
		if err != nil {
			front.WriteError(w, a.front.Actor(err))
			return
		}
		front.WriteJSON(w, http.StatusOK, report)
	}
}

const bodyNotRead = "this route reads no body: put its parameters into the query"

// isRead reports whether an operator's request changes nothing.
func isRead(r *http.Request) bool {
	return r.Method == http.MethodGet || r.Method == http.MethodHead || r.URL.Path == "/admin/v1/token"
}

// accepts checks an operator's request for parts other than those named, in the form of unread.Parts.
// A write with such a part is refused, because it could do something else than was meant. The answer
// to a read names them.
func accepts(next http.HandlerFunc, parts ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		names, err := unread.Parts(r, parts...)
		switch {
		case err != nil:
			err = fmt.Errorf("query: %w", err)
		case len(names) == 0 || isRead(r):
			unread.Report(w, names...)
			next(w, r)
			return
		case names[0] == unread.Body:
			err = errors.New(bodyNotRead)
		case slices.Contains(parts, names[0]):
			err = errors.New(names[0] + ": want one value")
		default:
			err = fmt.Errorf("%q: no such parameter, want %s", names[0], cmp.Or(strings.Join(parts, ", "), "none"))
		}
		front.WriteError(w, messages.ErrBadRequest.With(err.Error()))
	}
}

func (q *query) fail(name, why string) {
	if q.err == nil {
		q.err = messages.ErrBadRequest.With(name + ": " + why)
	}
}

// check is called when all parameters are read.
func (q *query) check(required ...string) error {
	for name := range q.values {
		if !q.known[name] {
			q.fail(fmt.Sprintf("%.64q", name), "no such parameter, want "+strings.Join(slices.Sorted(maps.Keys(q.known)), ", "))
		}
	}
	if len(required) > 0 && !slices.ContainsFunc(required, q.values.Has) {
		q.fail(strings.Join(required, " or "), "is required")
	}
	return q.err
}

// audit logs a request with its caller.
func (q *query) audit(what string, more ...any) {
	q.api.log.Info("audit: "+what, append([]any{"query", q.values.Encode(), "by", q.request.RemoteAddr}, more...)...)
}

func (q *query) text(name string) string {
	q.known[name] = true
	text := strings.ToValidUTF8(strings.TrimSpace(q.values.Get(name)), "")
	if q.values.Has(name) && (text == "" || len(q.values[name]) > 1) {
		q.fail(name, "want one value that is not empty")
	}
	return text
}

// parameter is zero where the request has none of that name.
func parameter[T any](q *query, name string, read func(string) (T, error)) (value T) {
	if text := q.text(name); text != "" {
		var err error
		if value, err = read(text); err != nil {
			q.fail(name, front.Refusal(messages.ErrBadRequest.With(err.Error())).Text)
		}
	}
	return value
}

func (q *query) number(name string, most int) int {
	return parameter(q, name, func(text string) (int, error) {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > most {
			return 0, fmt.Errorf("want a number from 1 to %d", most)
		}
		return n, nil
	})
}

func (q *query) limit() int {
	if n := q.number("limit", maxRows); n != 0 {
		return n
	}
	return defaultRows
}

func (q *query) duration(name string) time.Duration {
	return parameter(q, name, func(text string) (time.Duration, error) {
		if d, err := parse.PositiveDuration(text); err == nil {
			return d, nil
		}
		return 0, fmt.Errorf("want a duration as 90s or 2h, not %.64q", text)
	})
}

// moment reads a time; past is that of parse.Reference.
func (q *query) moment(name string, now time.Time, past bool) time.Time {
	return parameter(q, name, func(text string) (time.Time, error) {
		if t, err := (parse.Reference{Now: now, Past: past}).Time(text); err == nil && t.Unix() > 0 {
			return t, nil
		}
		return time.Time{}, fmt.Errorf("want now, or a time as 10m ago, in 2h or 2026-03-01T17:00:00+01:00, not %.64q", text)
	})
}

func (q *query) user(name string) presence.UserID {
	parameter(q, "tenant", q.api.names.tenant) // so that its mistake is not reported as the user's
	tenant := q.text("tenant")
	return parameter(q, name, func(text string) (presence.UserID, error) {
		u, err := q.api.names.user(text, tenant)
		q.users = append(q.users, typedUser{u, text})
		return u, err
	})
}

// unseenWarnings has a sentence for each user or application in the parameters that the cluster has not seen.
func (q *query) unseenWarnings() []string {
	ctx := q.request.Context()
	return append(q.api.unseenWarnings(ctx, q.users...), q.api.unseenApplication(ctx, q.app)...)
}

func (a *API) unseenWarnings(ctx context.Context, users ...typedUser) (warnings []string) {
	for _, u := range users {
		if u.id.Tracked() && len(unseen.Among(ctx, a.actors, u.id.Tenant, u.id)) > 0 {
			warnings = append(warnings, unseen.Warning(u.text))
		}
	}
	return warnings
}

// firstRows sorts a list and cuts it to a limit. The result is not nil.
func firstRows[T any](list []T, limit int, compare func(a, b T) int) []T {
	slices.SortFunc(list, compare)
	return append([]T{}, list[:min(len(list), max(limit, 0))]...)
}

// namedApplication is an application in an operator's request. Its tenant is zero if the request names none.
type namedApplication struct {
	Tenant presence.TenantID
	ID     string
}

// application reads the parameters application and tenant.
func (q *query) application() namedApplication {
	tenant := parameter(q, "tenant", q.api.names.tenant)
	q.app.ID, q.app.Tenant = parse.Application(q.text("application"), tenant)
	if q.app.ID == "" && q.values.Has("application") {
		q.fail("application", "want an application's id")
	}
	return q.app
}

// unseenApplication warns of an application whose tokens no node has accepted. A node that does not
// answer may have, so then there is no warning.
func (a *API) unseenApplication(ctx context.Context, app namedApplication) []string {
	if app.ID == "" || a.front.Applications.Has(app.Tenant, app.ID) {
		return nil
	}
	answers, missing := survey[bool](ctx, a.surveyor, "application", app)
	if len(missing) > 0 || slices.ContainsFunc(answers, func(x nodeAnswer[bool]) bool { return x.Answer }) {
		return nil
	}
	return []string{fmt.Sprintf("No node has accepted a token of the application %.255q since it started: check the spelling.", app.ID)}
}

func (l *localNode) localApplication(_ context.Context, app namedApplication) (bool, error) {
	return l.front.Applications.Has(app.Tenant, app.ID), nil
}

// resolver turns the names that operators type into tenant and user ids.
type resolver struct {
	verifier *auth.Verifier
	demo     bool // the development issuer's users can be named
}

// tenant reads a tenant's GUID or name; empty is the only one there is.
func (r resolver) tenant(name string) (presence.TenantID, error) {
	t, ok := r.verifier.FindTenant(strings.TrimSpace(name))
	switch {
	case ok:
		return t, nil
	case name != "":
		return t, messages.ErrBadID.With(fmt.Sprintf("%.64q is not the name of one tenant: give its GUID", name))
	case r.demo:
		return devissuer.HomeTenant, nil
	}
	return t, messages.ErrBadID.With("the node serves several tenants: name the tenant too")
}

// user reads a user as operators type it: a GUID, an MRI or the name in the user's tokens, with
// or without the tenant's GUID and a slash in front.
func (r resolver) user(user, tenant string) (presence.UserID, error) {
	home, noTenant := r.tenant(tenant)
	if noTenant != nil && tenant != "" {
		return presence.UserID{}, noTenant
	}
	if p, ok := devissuer.Find(presence.PlainID(user)); ok && r.demo && (tenant == "" || p.Tenant == home) {
		return presence.OrgUser(p.Tenant, p.ID)
	}
	u, name, err := parse.User(user, home, true)
	switch {
	case err != nil && noTenant != nil:
		return u, noTenant
	case err == nil && name != "" && !r.verifier.HasNames(u.Tenant):
		return u, messages.ErrBadID.With(fmt.Sprintf("the issuer's tokens have GUIDs, not names as %.64q: give the user's GUID", name))
	}
	return u, err
}
