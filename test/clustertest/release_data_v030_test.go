package clustertest

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"rollcall/internal/testkit"
)

// This file has the belongings that release 0.3.0 added: the directory, API keys, cookie keys, favourites, plans,
// calendar links, keyed calendars, working hours and the agreement to be shown.

// The people who have them.
const (
	planner = subscribed + 1 + iota
	groupMember
	deactivated
	photographed
	attendee // of a meeting in a keyed calendar
)

// pageSettings make a node serve the page, so that it creates a cookie key. The releases before 0.3.0 ignore them.
var pageSettings = []string{"ROLLCALL_PAGE=true", "ROLLCALL_PAGE_URL=https://presence.example.com", "ROLLCALL_PAGE_CLIENT_ID=page"}

// thirdBelongings have a tenant of their own, because its policy hides whoever has not agreed.
type thirdBelongings struct {
	belongings
	secrets map[string]string // of API keys, by name
	login   pendingLogin
	said    map[string]any // by kind
}

// pendingLogin is a sign-in that has begun. Its cookie is sealed with a cookie key.
type pendingLogin struct {
	state   string
	cookies []*http.Cookie
}

// The bodies of requests.
const (
	agreement    = `{"agreed":true}`
	workingHours = `{"timeZone":"Europe/Berlin","periods":[{"days":["monday"],"start":"09:00","end":"17:00"}]}`
	calendarLink = `{"url":"https://calendar.example.com/a.ics"}`
	personalKey  = `{"name":"Lamp"}`
	atDesk       = `{"source":"app","key":"desk","availability":"Available","duration":"PT4H"}`
	photo        = "R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAIBRAA7" // a GIF of one pixel, in base64
)

func futurePlan() string {
	at := func(d time.Duration) string { return time.Now().Add(d).UTC().Format(time.RFC3339) }
	return fmt.Sprintf(`{"start":%q,"end":%q,"availability":"Busy","note":"Audit"}`, at(24*time.Hour), at(25*time.Hour))
}

// meeting returns a calendar with one meeting, which is either now or tomorrow.
func meeting(key string, now bool) string {
	start := time.Now().Add(-time.Minute).UTC()
	if !now {
		start = start.Add(24 * time.Hour)
	}
	return fmt.Sprintf(`{"source":"calendar","key":%q,"entries":[{"kind":"meeting","start":%q,"end":%q}]}`,
		key, start.Format(time.RFC3339), start.Add(3*time.Hour).Format(time.RFC3339))
}

// thirdKind is a kind of stored data. The result of find must contain want, in the format %v.
type thirdKind struct {
	store func(*thirdBelongings, context.Context, *node) error
	find  func(*thirdBelongings, context.Context, *node) (any, error)
	want  string
}

var thirdKinds = map[string]thirdKind{
	"person": {
		func(b *thirdBelongings, ctx context.Context, n *node) error { return b.list(ctx, n, planner) },
		plannerReads("/v1/people"), fmt.Sprint("Person ", planner),
	},
	"group":              {(*thirdBelongings).makeGroup, plannerReads("/v1/people/" + userMRI(groupMember)), "members:1 name:Auditors"},
	"deactivated person": {(*thirdBelongings).deactivate, (*thirdBelongings).findDeactivated, "admitted:false"},
	"photo":              {(*thirdBelongings).addPhoto, (*thirdBelongings).findPhoto, photo},
	"API keys":           {(*thirdBelongings).makeKeys, (*thirdBelongings).tryKeys, "accepted:map[kept:true personal:true revoked:false]"},
	"cookie key":         {(*thirdBelongings).beginLogin, (*thirdBelongings).opensCookie, "true"},
	"calendar link":      {plannerSends(http.MethodPost, "/v1/me/calendar-links", calendarLink), (*thirdBelongings).findLinks, "calendar.example.com/a.ics"},
	"plan":               {plannerSends(http.MethodPut, "/v1/me/plans/audit", futurePlan()), plannerReads("/v1/me/plans"), "Audit"},
	"consent":            {plannerSends(http.MethodPut, "/v1/me/settings", agreement), plannerReads("/v1/me/settings"), "agreed:true"},
	"opt-in":             {(*thirdBelongings).demandConsent, (*thirdBelongings).findPolicy, "optIn:true"},
	"favourite":          {plannerSends(http.MethodPut, "/v1/me/favourites/"+userMRI(1), ""), plannerReads("/v1/me/favourites"), userMRI(1)},
	"working hours":      {plannerSends(http.MethodPut, "/v1/me/working-hours", workingHours), plannerReads("/v1/me/working-hours"), "Europe/Berlin"},
	"keyed calendar":     {(*thirdBelongings).publishCalendars, (*thirdBelongings).findActivity, "InAMeeting"},
}

func plannerSends(method, path, body string) func(*thirdBelongings, context.Context, *node) error {
	return func(b *thirdBelongings, ctx context.Context, n *node) error {
		return b.send(ctx, n, planner, method, path, body)
	}
}

func plannerReads(path string) func(*thirdBelongings, context.Context, *node) (any, error) {
	return func(b *thirdBelongings, ctx context.Context, n *node) (any, error) {
		return b.get(ctx, n.url(path), b.person(planner))
	}
}

func newThirdBelongings(c *cluster, number int) *thirdBelongings {
	return &thirdBelongings{belongings: belongings{cluster: c, tenant: fmt.Sprintf("44444444-3333-4333-8444-%012x", number)}}
}

// rememberThird stores all kinds through a node that has pageSettings, and reads them back.
func rememberThird(ctx context.Context, c *cluster, n *node, number int) (*thirdBelongings, error) {
	b := newThirdBelongings(c, number)
	if err := b.store(ctx, n, sorted(thirdKinds)); err != nil {
		return nil, err
	}
	return b, testkit.Poll(maxWait, func() error {
		var missed []string
		b.said, missed = b.found(ctx, n)
		return few(missed)
	})
}

func (b *thirdBelongings) store(ctx context.Context, n *node, kinds []string) error {
	if err := b.turnOnDirectory(ctx, n); err != nil {
		return err
	}
	for _, name := range kinds {
		if err := thirdKinds[name].store(b, ctx, n); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// found returns a node's answer for each kind, and a line for each kind that it lacks.
func (b *thirdBelongings) found(ctx context.Context, n *node) (said map[string]any, missed []string) {
	said = map[string]any{}
	for _, name := range sorted(thirdKinds) {
		kind := thirdKinds[name]
		answer, err := kind.find(b, ctx, n)
		if said[name] = answer; err != nil {
			missed = append(missed, fmt.Sprintf("%s: %v", name, err))
		} else if !strings.Contains(fmt.Sprint(answer), kind.want) {
			missed = append(missed, fmt.Sprintf("%s: %q is not in %v", name, kind.want, answer))
		}
	}
	return said, missed
}

// keptAt returns an error unless a node has all kinds as they were stored.
func (b *thirdBelongings) keptAt(ctx context.Context, n *node) error {
	said, missed := b.found(ctx, n)
	if len(missed) > 0 {
		return errors.New(strings.Join(missed, "\n"))
	}
	return few(lacking(b.said, said, ""))
}

func (b *belongings) get(ctx context.Context, url, token string) (answer any, err error) {
	err = b.cluster.askJSON(ctx, url, &request{token: token}, &answer)
	return answer, err
}

// appWith returns the token of an application with one role.
func (b *belongings) appWith(role string) string {
	return b.cluster.issuer.sign(b.tenant, appNumber, map[string]any{"idtyp": "app", "roles": []string{role}})
}

// operate sends a request about the tenant to the admin API. The path must have a query.
func (b *belongings) operate(ctx context.Context, n *node, method, path, body string, answer any) error {
	return b.cluster.askJSON(ctx, n.admin("/admin/v1/"+path+"&tenant="+b.tenant), &request{method: method, json: body, token: operatorToken}, answer)
}

func (b *belongings) turnOnDirectory(ctx context.Context, n *node) error {
	return b.operate(ctx, n, http.MethodPut, "directory?enabled=true", "", new(any))
}

// importPeople imports lines with an id and a name.
func (b *belongings) importPeople(ctx context.Context, n *node, lines string) error {
	return b.operate(ctx, n, http.MethodPost, "directory/import?groups=none", "objectId,displayName\n"+lines, new(any))
}

// list turns the tenant's directory on and imports the given people.
func (b *belongings) list(ctx context.Context, n *node, people ...int) error {
	var lines string
	for _, who := range people {
		lines += fmt.Sprintf("%s,Person %d\n", userGUID(who), who)
	}
	return errors.Join(b.turnOnDirectory(ctx, n), b.importPeople(ctx, n, lines))
}

// provision creates a resource through SCIM, and returns its id.
func (b *belongings) provision(ctx context.Context, n *node, resources, body string) (string, error) {
	var made struct{ ID string }
	err := b.cluster.askJSON(ctx, n.url("/scim/v2/"+resources), &request{json: body, token: b.appWith("Directory.ReadWrite.All")}, &made)
	return made.ID, err
}

func (b *belongings) provisionPerson(ctx context.Context, n *node, who int, attributes string) (string, error) {
	return b.provision(ctx, n, "Users", fmt.Sprintf(`{"externalId":%q,"userName":"person%d@example.com",%s}`, userGUID(who), who, attributes))
}

func (b *thirdBelongings) makeGroup(ctx context.Context, n *node) error {
	id, err := b.provisionPerson(ctx, n, groupMember, `"active":true`)
	if err == nil {
		_, err = b.provision(ctx, n, "Groups", fmt.Sprintf(`{"displayName":"Auditors","members":[{"value":%q}]}`, id))
	}
	return err
}

func (b *thirdBelongings) deactivate(ctx context.Context, n *node) error {
	_, err := b.provisionPerson(ctx, n, deactivated, `"active":false`)
	return err
}

// findDeactivated returns the person's entry, and whether the node accepts the person's token.
func (b *thirdBelongings) findDeactivated(ctx context.Context, n *node) (any, error) {
	var entry any
	errEntry := b.operate(ctx, n, http.MethodGet, "directory/people?user="+userGUID(deactivated), "", &entry)
	admitted, err := b.accepts(ctx, n, b.person(deactivated), deactivated)
	return map[string]any{"entry": entry, "admitted": admitted}, errors.Join(errEntry, err)
}

func (b *thirdBelongings) addPhoto(ctx context.Context, n *node) error {
	_, err := b.provisionPerson(ctx, n, photographed, `"photos":[{"value":"data:image/gif;base64,`+photo+`"}]`)
	return err
}

func (b *thirdBelongings) findPhoto(ctx context.Context, n *node) (any, error) {
	data, err := b.cluster.ask(ctx, n.url("/v1/people/"+userMRI(photographed)+"/photo"), &request{token: b.person(planner)})
	return base64.StdEncoding.EncodeToString(data), err
}

// makeKeys creates an operator's key, a personal key, and a key that it revokes.
func (b *thirdBelongings) makeKeys(ctx context.Context, n *node) error {
	var kept, revoked, personal struct{ Secret string }
	err := errors.Join(
		b.operate(ctx, n, http.MethodPost, "keys?name=kept&scope=read", "", &kept),
		b.operate(ctx, n, http.MethodPost, "keys?name=revoked&scope=read", "", &revoked),
		b.operate(ctx, n, http.MethodDelete, "keys?key=revoked", "", new(any)),
		b.cluster.askJSON(ctx, n.url("/v1/me/keys"), &request{json: personalKey, token: b.person(planner)}, &personal))
	b.secrets = map[string]string{"kept": kept.Secret, "revoked": revoked.Secret, "personal": personal.Secret}
	return err
}

// tryKeys returns which keys the node accepts, and the list of personal ones.
func (b *thirdBelongings) tryKeys(ctx context.Context, n *node) (any, error) {
	listed, err := b.get(ctx, n.url("/v1/me/keys"), b.person(planner))
	accepted := map[string]any{}
	for name, secret := range b.secrets {
		ok, failed := b.accepts(ctx, n, secret, planner)
		accepted[name], err = ok, errors.Join(err, failed)
	}
	return map[string]any{"accepted": accepted, "listed": listed}, err
}

// accepts reports whether the node accepts a token or a key for reading a person.
func (b *belongings) accepts(ctx context.Context, n *node, secret string, who int) (bool, error) {
	_, err := b.get(ctx, n.url("/v1/presence?user="+userMRI(who)), secret)
	if statusOf(err) == http.StatusUnauthorized {
		return false, nil
	}
	return err == nil, err
}

// findLinks returns the links as their owner sees them, and as a connector does.
func (b *thirdBelongings) findLinks(ctx context.Context, n *node) (any, error) {
	own, errOwn := b.get(ctx, n.url("/v1/me/calendar-links"), b.person(planner))
	var all struct{ Parts []struct{ Links any } } // a part's tag need not survive
	err := b.cluster.askJSON(ctx, n.url("/v1/calendar-links"), &request{token: b.appWith("Presence.CalendarLinks.Read.All")}, &all)
	links := []any{own}
	for _, part := range all.Parts {
		links = append(links, part.Links)
	}
	return links, errors.Join(errOwn, err)
}

func (b *thirdBelongings) demandConsent(ctx context.Context, n *node) error {
	_, err := b.cluster.ask(ctx, n.url(b.policyPath()), &request{method: http.MethodPut, json: `{"optIn":true,"mutualHiding":true}`, token: b.app()})
	return err
}

func (b *thirdBelongings) findPolicy(ctx context.Context, n *node) (any, error) {
	return b.get(ctx, n.url(b.policyPath()), b.app())
}

// publishCalendars ends with a calendar without a key, which would replace the meeting if keys were ignored.
func (b *thirdBelongings) publishCalendars(ctx context.Context, n *node) error {
	return errors.Join(b.send(ctx, n, attendee, http.MethodPut, "/v1/me/settings", agreement), b.publish(ctx, n, attendee, atDesk),
		b.publish(ctx, n, attendee, meeting("work", true)), b.publish(ctx, n, attendee, meeting("", false)))
}

func (b *thirdBelongings) findActivity(ctx context.Context, n *node) (any, error) {
	p, err := b.shown(ctx, n, attendee)
	return p.Activity, err
}

// browse gets a page of a node with the cookies of the sign-in. It follows no redirect.
func (b *thirdBelongings) browse(ctx context.Context, n *node, path string) (*http.Response, string, error) {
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

func (b *thirdBelongings) beginLogin(ctx context.Context, n *node) error {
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

// opensCookie reports whether the node can open the sign-in's cookie. Only then does it show the provider's error.
func (b *thirdBelongings) opensCookie(ctx context.Context, n *node) (any, error) {
	const cause = "the-providers-own-words"
	query := url.Values{"state": {b.login.state}, "error": {"access_denied"}, "error_description": {cause}}
	_, text, err := b.browse(ctx, n, "/session/callback?"+query.Encode()) //nolint:bodyclose // browse closes it
	return strings.Contains(text, cause), err
}
