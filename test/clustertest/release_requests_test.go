package clustertest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"sync"
	"time"
)

const (
	operatorToken = "the-admin-token-of-belongings"
	clientState   = "a secret of the subscriber"
)

// pageSettings make a node serve the page, so that it creates a cookie key.
var pageSettings = []string{"ROLLCALL_PAGE=true", "ROLLCALL_PAGE_URL=https://presence.example.com", "ROLLCALL_PAGE_CLIENT_ID=page"}

// namedUsers lets a token have a name in place of its user's GUID.
const namedUsers = "ROLLCALL_USER_CLAIM=oid"

// allowBelongings gives the nodes an admin token, which revocations need, and lets them call a
// receiver of webhooks. A release ignores variables that it does not know.
func (c *cluster) allowBelongings() (err error) {
	ip, certificate := c.net.subnet+".254", filepath.Join(c.dir, "receiver.pem")
	c.env = append(c.env, "ROLLCALL_NOTIFY_HOST="+ip, "SSL_CERT_FILE="+certificate)
	if err := c.admitOperator(); err != nil {
		return err
	}
	c.receiver, err = newReceiver(ip, certificate)
	return err
}

// belongings makes the requests about one tenant's stored data.
type belongings struct {
	cluster *cluster
	tenant  string
}

func (b *belongings) person(i int) string { return b.cluster.issuer.userToken(b.tenant, i) }

func (b *belongings) app() string {
	return b.cluster.issuer.sign(b.tenant, appNumber, object{"idtyp": "app", "roles": []string{
		"Presence.Changes.Read.All", "Presence.Policy.ReadWrite.All", "Presence.ReadWrite.All", "Presence.Connectors.ReadWrite.All", "Directory.ReadWrite.All",
	}})
}

func (b *belongings) policyPath() string { return "/admin/v1/tenants/" + b.tenant + "/policy" }

func (n *node) url(path string) string { return "http://" + n.address(clientPort) + path }

// change is a line of the feed.
type change struct {
	Token string
	Item  map[string]any
	Error any
}

// feed returns the changes since a token.
func (b *belongings) feed(ctx context.Context, n *node, after string) (lines []change, err error) {
	text, err := b.cluster.ask(ctx, n.url("/v1/changes?after="+url.QueryEscape(after)), &request{token: b.app()})
	if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(text) {
		var c change
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		if err := json.Unmarshal(line, &c); err != nil || c.Error != nil {
			return nil, fmt.Errorf("%s: the feed after %s: %s: %w", n.name, after, line, err)
		}
		lines = append(lines, c)
	}
	return lines, nil
}

// send makes a request as one of the people.
func (b *belongings) send(ctx context.Context, n *node, who int, method, path, body string) error {
	if _, err := b.cluster.ask(ctx, n.url(path), &request{method: method, json: body, token: b.person(who)}); err != nil {
		return fmt.Errorf("%s: %s %s %s: %w", n.name, method, path, body, err)
	}
	return nil
}

func (b *belongings) publish(ctx context.Context, n *node, who int, body string) error {
	return b.send(ctx, n, who, http.MethodPost, "/v1/publish", body)
}

// fromPhone makes a request on a new connection of a person's phone.
func (b *belongings) fromPhone(ctx context.Context, n *node, who int, frame object) error {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	s, err := dialStream(ctx, b.cluster.http, n.url(""))
	if err != nil {
		return err
	}
	defer s.close()
	greeting := hello(b.person(who), "phone")
	greeting["device"] = "Mobile"
	if err := errors.Join(s.send(ctx, greeting), s.send(ctx, frame)); err != nil {
		return err
	}
	_, err = s.await(ctx, "done")
	return err
}

func (b *belongings) erase(ctx context.Context, n *node, who int) error {
	return b.cluster.askJSON(ctx, n.url("/v1/users/"+userMRI(who)), &request{method: http.MethodDelete, token: b.app()}, new(any))
}

// revocation revokes a person's tokens with PUT, or lifts the revocation with DELETE. Every node must confirm it.
func (b *belongings) revocation(ctx context.Context, n *node, method string, who int) error {
	query := url.Values{"user": {b.tenant + "/" + userMRI(who)}}
	if method == http.MethodPut {
		query.Set("reason", "has left")
	}
	var report struct{ Missing []any }
	err := b.cluster.askJSON(ctx, n.admin("/admin/v1/revocations?"+query.Encode()), &request{method: method, token: operatorToken}, &report)
	if err == nil && len(report.Missing) > 0 {
		err = fmt.Errorf("%s: %s of a revocation has not reached %v", n.name, method, report.Missing)
	}
	return err
}

// subscribe makes a subscription of a person to the user colleague, and returns its id.
func (b *belongings) subscribe(ctx context.Context, n *node, who int) (string, error) {
	body := fmt.Sprintf(`{"changeType":"updated","resource":"communications/presences/%s","notificationUrl":%q,"clientState":%q,"expirationDateTime":%q}`,
		userGUID(colleague), b.cluster.receiver.URL, clientState, time.Now().Add(30*time.Minute).UTC().Format(time.RFC3339))
	var made struct{ ID string }
	err := b.cluster.askJSON(ctx, n.url("/v1.0/subscriptions"), &request{json: body, token: b.person(who)}, &made)
	return made.ID, err
}

// ownPresence holds some fields of a user's own presence.
type ownPresence struct {
	Availability, Activity, Version string
	Note                            struct{ Content string }
}

func (b *belongings) shown(ctx context.Context, n *node, who int) (ownPresence, error) {
	var answer struct{ Items [1]ownPresence }
	err := b.cluster.askJSON(ctx, n.url("/v1/presence?user="+url.QueryEscape(userMRI(who))), &request{token: b.person(who)}, &answer)
	return answer.Items[0], err
}

func (b *belongings) get(ctx context.Context, url, token string) (answer any, err error) {
	err = b.cluster.askJSON(ctx, url, &request{token: token}, &answer)
	return answer, err
}

// accepts reports whether the node accepts a token or a key for reading a person.
func (b *belongings) accepts(ctx context.Context, n *node, secret string, who int) (bool, error) {
	_, err := b.get(ctx, n.url("/v1/presence?user="+userMRI(who)), secret)
	if statusOf(err) == http.StatusUnauthorized {
		return false, nil
	}
	return err == nil, err
}

// concurrently calls f with 0 to count-1 and joins the errors.
func concurrently(count int, f func(i int) error) error {
	errs := make([]error, count)
	var wg sync.WaitGroup
	for i := range count {
		wg.Go(func() { errs[i] = f(i) })
	}
	wg.Wait()
	return errors.Join(errs...)
}
