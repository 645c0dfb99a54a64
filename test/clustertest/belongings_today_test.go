package clustertest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// This file has the belongings that no release can read: API keys, cookie keys, the directory, favourites, plans,
// calendar links, working hours and the agreement to be shown.

// planner is the person who has them.
const planner = subscribed + 1

// pageSettings make today's program serve the page, so that it creates a cookie key. The releases ignore them.
var pageSettings = []string{"ROLLCALL_PAGE=true", "ROLLCALL_PAGE_URL=https://presence.example.com", "ROLLCALL_PAGE_CLIENT_ID=page"}

// newBelongings are the belongings of one tenant that only today's program serves.
type newBelongings struct {
	belongings
	keys  map[string]int // the status with which a node refuses each secret; 0 if it accepts it
	login pendingLogin
	said  map[string]any
}

// pendingLogin is a sign-in that has begun. Its cookie is sealed with a cookie key.
type pendingLogin struct {
	state   string
	cookies []*http.Cookie
}

// The bodies with which a person agrees to be shown and sets working hours.
const (
	agreement    = `{"agreed":true}`
	workingHours = `{"timeZone":"Europe/Berlin","periods":[{"days":["monday"],"start":"09:00","end":"17:00"}]}`
)

func futurePlan() string {
	at := func(d time.Duration) string { return time.Now().Add(d).UTC().Format(time.RFC3339) }
	return fmt.Sprintf(`{"start":%q,"end":%q,"availability":"Busy","note":"Audit"}`, at(24*time.Hour), at(25*time.Hour))
}

// rememberNew stores new belongings through a node that has pageSettings, and reads them back.
func rememberNew(ctx context.Context, c *cluster, n *node) (b *newBelongings, err error) {
	b = &newBelongings{belongings: belongings{cluster: c, tenant: "44444444-2222-4333-8444-0000000000ff"}}
	err = errors.Join(
		b.send(ctx, n, planner, http.MethodPut, "/v1/me/favourites/"+userMRI(1), ""),
		b.send(ctx, n, planner, http.MethodPut, "/v1/me/plans/audit", futurePlan()),
		b.send(ctx, n, planner, http.MethodPut, "/v1/me/working-hours", workingHours),
		b.send(ctx, n, planner, http.MethodPut, "/v1/me/settings", agreement),
		b.send(ctx, n, planner, http.MethodPost, "/v1/me/calendar-links", `{"url":"https://calendar.example.com/a.ics"}`),
		b.list(ctx, n, planner), b.makeKeys(ctx, n), b.beginLogin(ctx, n))
	if err == nil {
		b.said, err = b.foundNew(ctx, n)
	}
	for _, want := range []string{userMRI(1), "Audit", "Europe/Berlin", "agreed:true", "Lamp", "Person", "calendar.example.com"} {
		if err == nil && !strings.Contains(fmt.Sprint(b.said), want) {
			err = fmt.Errorf("%q was stored, and is not in %v", want, b.said)
		}
	}
	return b, err
}

// operate sends a request about the tenant to the admin API. The path must have a query.
func (b *belongings) operate(ctx context.Context, n *node, method, path, body string, answer any) error {
	return b.cluster.askJSON(ctx, n.admin("/admin/v1/"+path+"&tenant="+b.tenant), &request{method: method, json: body, token: operatorToken}, answer)
}

// list turns the tenant's directory on and imports the given people.
func (b *belongings) list(ctx context.Context, n *node, people ...int) error {
	file := "objectId,displayName\n"
	for _, who := range people {
		file += fmt.Sprintf("%s,Person %d\n", userGUID(who), who)
	}
	return errors.Join(b.operate(ctx, n, http.MethodPut, "directory?enabled=true", "", new(any)),
		b.operate(ctx, n, http.MethodPost, "directory/import?groups=none", file, new(any)))
}

// makeKeys creates an operator's key, a personal key, and a key that it revokes.
func (b *newBelongings) makeKeys(ctx context.Context, n *node) error {
	var kept, revoked, personal struct{ Secret string }
	err := errors.Join(
		b.operate(ctx, n, http.MethodPost, "keys?name=kept&scope=read", "", &kept),
		b.operate(ctx, n, http.MethodPost, "keys?name=revoked&scope=read", "", &revoked),
		b.operate(ctx, n, http.MethodDelete, "keys?key=revoked", "", new(any)),
		b.cluster.askJSON(ctx, n.url("/v1/me/keys"), &request{json: `{"name":"Lamp"}`, token: b.person(planner)}, &personal))
	b.keys = map[string]int{kept.Secret: 0, personal.Secret: 0, revoked.Secret: http.StatusUnauthorized}
	return err
}

// browse gets a page of a node with the cookies of the sign-in. It follows no redirect.
func (b *newBelongings) browse(ctx context.Context, n *node, path string) (*http.Response, string, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, n.url(path), nil)
	if err != nil {
		return nil, "", err
	}
	for _, c := range b.login.cookies {
		r.AddCookie(c)
	}
	answer, err := b.cluster.http.Transport.RoundTrip(r)
	if err != nil {
		return nil, "", err
	}
	text, err := io.ReadAll(answer.Body)
	return answer, string(text), errors.Join(err, answer.Body.Close())
}

func (b *newBelongings) beginLogin(ctx context.Context, n *node) error {
	answer, text, err := b.browse(ctx, n, "/session/sign-in") //nolint:bodyclose // browse closes it
	if err != nil {
		return err
	}
	provider, err := answer.Location()
	if err != nil {
		return fmt.Errorf("the sign-in did not begin: %w: %s", err, text)
	}
	b.login = pendingLogin{provider.Query().Get("state"), answer.Cookies()}
	return nil
}

// opensCookie returns an error unless the node can open the sign-in's cookie. Only then does it show the provider's error.
func (b *newBelongings) opensCookie(ctx context.Context, n *node) error {
	const cause = "the-providers-own-words"
	query := url.Values{"state": {b.login.state}, "error": {"access_denied"}, "error_description": {cause}}
	_, text, err := b.browse(ctx, n, "/session/callback?"+query.Encode()) //nolint:bodyclose // browse closes it
	if err == nil && !strings.Contains(text, cause) {
		err = fmt.Errorf("%s cannot open the cookie: %s", n.name, text)
	}
	return err
}

// foundNew returns what the planner reads at a node, by path.
func (b *newBelongings) foundNew(ctx context.Context, n *node) (map[string]any, error) {
	all := map[string]any{}
	for _, path := range []string{"/v1/me/favourites", "/v1/me/plans", "/v1/me/working-hours", "/v1/me/settings", "/v1/me/keys", "/v1/me/calendar-links", "/v1/people"} {
		var answer any
		if err := b.cluster.askJSON(ctx, n.url(path), &request{token: b.person(planner)}, &answer); err != nil {
			return nil, err
		}
		all[path] = answer
	}
	return all, nil
}

// keptAt returns an error unless a node of today's program has all new belongings.
func (b *newBelongings) keptAt(ctx context.Context, n *node) error {
	said, err := b.foundNew(ctx, n)
	errs := []error{err, few(lacking(b.said, said, "")), b.opensCookie(ctx, n)}
	for secret, want := range b.keys {
		_, err := b.cluster.ask(ctx, n.url("/v1/presence?user="+userMRI(planner)), &request{token: secret})
		if statusOf(err) != want || want == 0 && err != nil {
			errs = append(errs, errors.Join(fmt.Errorf("the key %.16s: want the refusal %d", secret, want), err))
		}
	}
	return errors.Join(errs...)
}
