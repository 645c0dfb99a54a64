package clustertest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"rollcall/presence"
	"rollcall/test/testkit"
)

// crossTime is the time within which the next gateway must show an acknowledged write.
const crossTime = 10 * time.Second

// crosswrite sends every kind of write to every owner, through one gateway after the other. Each write
// undoes the one before. In a cluster of two releases, it shows that gateways of either release
// can write to owners of the other, and that neither release's timestamps shut out the other's.
func (p *scene) crosswrite() error {
	p.rounds++
	nodes, kinds := p.cluster.answering(), sorted(switches)
	return concurrently(len(nodes)*len(kinds), func(i int) error {
		owner, kind := nodes[i%len(nodes)], kinds[i/len(nodes)]
		w, err := newCrossWriter(p.t.Context(), p.cluster, owner, p.rounds<<8|i)
		if err == nil {
			err = w.toggle(switches[kind], nodes)
		}
		if err != nil {
			return fmt.Errorf("%s, owned by %s: %w", kind, owner.name, err)
		}
		return nil
	})
}

// crossWriter is the only user of a tenant. One node owns both the user and the tenant's policy.
type crossWriter struct {
	belongings
	ctx          context.Context
	who          int
	subscription string                      // the id of the latest one
	made         struct{ ID, Secret string } // the latest key or link
}

func newCrossWriter(ctx context.Context, c *cluster, owner *node, number int) (*crossWriter, error) {
	v, err := owner.view()
	if err != nil {
		return nil, err
	}
	table, err := v.table()
	if err != nil {
		return nil, err
	}
	owns := func(u presence.UserID) bool {
		m, ok := table.Owner(u.Shard())
		return ok && m.ID == v.Self
	}
	for who := 1 << 10; who < 1<<12; who++ {
		text := fmt.Sprintf("55555555-2222-4333-8444-%08x%04x", number, who)
		id, err := presence.ParseTenant(text)
		if err != nil {
			return nil, err
		}
		if owns(presence.UserID{Tenant: id}) && owns(presence.UserID{Tenant: id, MRI: userMRI(who)}) {
			return &crossWriter{belongings: belongings{cluster: c, tenant: text}, ctx: ctx, who: who}, nil
		}
	}
	return nil, fmt.Errorf("%s owns nobody", owner.name)
}

// toggle turns a value on and off in turn. Of an odd number of gateways, each does both.
func (w *crossWriter) toggle(s valueSwitch, gateways []*node) error {
	for i := range 2 * len(gateways) {
		on, through, next := i%2 == 0, gateways[i%len(gateways)], gateways[(i+1)%len(gateways)]
		if err := s.set(w, through, on); err != nil {
			return fmt.Errorf("write %d, through %s: %w", i+1, through.name, err)
		}
		err := testkit.Poll(crossTime, func() error {
			got, err := s.get(w, next)
			if err == nil && got != on {
				err = fmt.Errorf("got %t, want %t", got, on)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("write %d was acknowledged by %s and read at %s: %w", i+1, through.name, next.name, err)
		}
	}
	return nil
}

// valueSwitch is a kind of write, reduced to a value that is on or off. It is off at first.
type valueSwitch struct {
	set func(w *crossWriter, n *node, on bool) error
	get func(w *crossWriter, n *node) (bool, error)
}

// switches are the kinds of write, by name.
var switches = map[string]valueSwitch{
	"note": {
		func(w *crossWriter, n *node, on bool) error {
			return w.publish(w.ctx, n, w.who, pick(on, `{"source":"note","note":"on"}`, `{"source":"note","clear":true}`))
		},
		(*crossWriter).hasNote,
	},
	"erasure": {
		func(w *crossWriter, n *node, on bool) error {
			if on {
				return w.publish(w.ctx, n, w.who, `{"source":"note","note":"on"}`)
			}
			return w.erase(w.ctx, n, w.who)
		},
		(*crossWriter).hasNote,
	},
	"session by Graph": {
		func(w *crossWriter, n *node, on bool) error {
			return w.send(w.ctx, n, w.who, http.MethodPost, "/v1.0/me/presence/setPresence",
				`{"sessionId":"desk",`+pick(on, `"availability":"Busy","activity":"InACall"}`, `"availability":"Away","activity":"Away"}`))
		},
		func(w *crossWriter, n *node) (bool, error) {
			p, err := w.shown(w.ctx, n, w.who)
			return p.Availability == "Busy", err
		},
	},
	"block": {
		func(w *crossWriter, n *node, on bool) error {
			return w.send(w.ctx, n, w.who, pick(on, http.MethodPut, http.MethodDelete), "/v1/me/blocks/"+userMRI(0), "")
		},
		func(w *crossWriter, n *node) (bool, error) {
			text, err := w.cluster.ask(w.ctx, n.url("/v1/me/blocks"), &request{token: w.person(w.who)})
			return strings.Contains(string(text), userMRI(0)), err
		},
	},
	"setting": {
		func(w *crossWriter, n *node, on bool) error {
			return w.send(w.ctx, n, w.who, http.MethodPut, "/v1/me/settings", fmt.Sprintf(`{"lastSeen":%t}`, !on))
		},
		func(w *crossWriter, n *node) (bool, error) {
			var settings struct{ LastSeen bool }
			err := w.cluster.askJSON(w.ctx, n.url("/v1/me/settings"), &request{token: w.person(w.who)}, &settings)
			return !settings.LastSeen, err
		},
	},
	"revocation": {
		func(w *crossWriter, n *node, on bool) error {
			return w.revocation(w.ctx, n, pick(on, http.MethodPut, http.MethodDelete), w.who)
		},
		(*crossWriter).lockedOut,
	},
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
	"calendar link":    {makeOrDelete("/v1/me/calendar-links", calendarLink), answerHas("/v1/me/calendar-links", "calendar.example.com")},
	"personal key":     {makeOrDelete("/v1/me/keys", personalKey), (*crossWriter).acceptsKey},
	"directory":        {(*crossWriter).rename, answerHas("/v1/people", "Renamed")},
	"leave":            publishing(`{"source":"leave","key":"trip","end":"P7D","note":"Ask Bob"}`, `{"source":"leave","key":"trip","clear":true}`, "Ask Bob"),
	"call":             publishing(`{"source":"call","key":"talk","parties":2,"duration":"PT1H"}`, `{"source":"call","key":"talk","clear":true}`, "InACall"),
	"location":         publishing(location("manual", "remote"), `{"source":"location","key":"manual","clear":true}`, "room manual"),
	"preferred status": publishing(`{"source":"preferred","availability":"Away","withoutDevice":true}`, `{"source":"preferred","clear":true}`, "Away"),
	"mirrored activity": publishing(`{"source":"app","key":"teams","availability":"Busy","activity":"InAMeeting"}`,
		`{"source":"app","key":"teams","clear":true}`, "InAMeeting"),
	"deactivation": {(*crossWriter).setInactive, (*crossWriter).lockedOut},
	"suspension":   {(*crossWriter).setSuspended, (*crossWriter).lockedOut},
	"profile":      {(*crossWriter).setProfile, answerHas("/v1/people", "Asia/Tokyo")},
	"company":      {(*crossWriter).setCompany, (*crossWriter).hasCompany},
	"watch list":   {(*crossWriter).setWatchList, (*crossWriter).hasWatchList},
	"subscription": {(*crossWriter).setSubscription, (*crossWriter).hasSubscription},
	"policy":       {(*crossWriter).setPrivacy, (*crossWriter).hasPrivacy},
	"background": {(*crossWriter).setBackground, func(w *crossWriter, n *node) (bool, error) {
		return answerHas("/v1/presence?user="+userMRI(w.who), `"Away"`)(w, n)
	}},
}

func pick(on bool, ifOn, ifOff string) string {
	if on {
		return ifOn
	}
	return ifOff
}

// current returns n if it runs today's program, and otherwise a node that does.
func (w *crossWriter) current(n *node) *node {
	for _, other := range append([]*node{n}, w.cluster.answering()...) {
		if w.cluster.releases[other.name] == today {
			return other
		}
	}
	return n
}

// setBackground sends a phone to the background, which only today's gateways can, or signs it out.
func (w *crossWriter) setBackground(n *node, on bool) error {
	if on {
		return w.fromPhone(w.ctx, w.current(n), w.who, toBackground)
	}
	return w.fromPhone(w.ctx, n, w.who, object{"type": "bye", "id": 1})
}

func (w *crossWriter) hasNote(n *node) (bool, error) {
	p, err := w.shown(w.ctx, n, w.who)
	return p.Note.Content != "", err
}

func (w *crossWriter) setWatchList(n *node, on bool) error {
	ctx, cancel := context.WithTimeout(w.ctx, maxWait)
	defer cancel()
	s, err := openStream(ctx, w.cluster.http, n.url(""), w.person(w.who), onceWriterEndpoint)
	if err != nil {
		return err
	}
	defer s.close()
	return s.replace(ctx, []string{pick(on, userMRI(0), userMRI(1))})
}

func (w *crossWriter) hasWatchList(n *node) (bool, error) {
	ctx, cancel := context.WithTimeout(w.ctx, listTime)
	defer cancel()
	list, err := watchedBy(ctx, w.cluster.http, n.url(""), w.person(w.who), onceWriterEndpoint)
	if err == nil && len(list) != 1 {
		err = fmt.Errorf("the list is %q, want one user", list)
	}
	return slices.Contains(list, userMRI(0)), err
}

// renewal is the life of a renewed subscription, which is well above that of a new one.
const renewal = 55 * time.Minute

// setSubscription makes and renews a subscription, or deletes it.
func (w *crossWriter) setSubscription(n *node, on bool) (err error) {
	if !on {
		return w.send(w.ctx, n, w.who, http.MethodDelete, "/v1.0/subscriptions/"+w.subscription, "")
	}
	if w.subscription, err = w.subscribe(w.ctx, n, w.who); err != nil {
		return err
	}
	body := fmt.Sprintf(`{"expirationDateTime":%q}`, time.Now().Add(renewal).UTC().Format(time.RFC3339))
	return w.send(w.ctx, n, w.who, http.MethodPatch, "/v1.0/subscriptions/"+w.subscription, body)
}

func (w *crossWriter) hasSubscription(n *node) (bool, error) {
	var got struct{ ExpirationDateTime time.Time }
	err := w.cluster.askJSON(w.ctx, n.url("/v1.0/subscriptions/"+w.subscription), &request{token: w.person(w.who)}, &got)
	if statusOf(err) == http.StatusNotFound {
		return false, nil
	}
	if err == nil && time.Until(got.ExpirationDateTime) < renewal-5*time.Minute {
		err = fmt.Errorf("the subscription was not renewed: it ends at %s", got.ExpirationDateTime)
	}
	return true, err
}

type privacyPolicy struct {
	Version     string
	PrivacyMode bool
}

func (w *crossWriter) policy(n *node) (p privacyPolicy, err error) {
	err = w.cluster.askJSON(w.ctx, n.url(w.policyPath()), &request{token: w.app()}, &p)
	return p, err
}

// setPrivacy writes the policy with If-Match. A second write with the same ETag must be refused.
func (w *crossWriter) setPrivacy(n *node, on bool) error {
	was, err := w.policy(n)
	if err != nil {
		return err
	}
	put := func(on bool) error {
		_, err := w.cluster.ask(w.ctx, n.url(w.policyPath()), &request{
			method: http.MethodPut, json: fmt.Sprintf(`{"privacyMode":%t}`, on), token: w.app(), ifMatch: strconv.Quote(was.Version),
		})
		return err
	}
	if err := put(on); err != nil {
		return err
	}
	if err := put(!on); statusOf(err) != http.StatusPreconditionFailed {
		return errors.Join(errors.New("a write with an outdated If-Match was not refused with 412"), err)
	}
	return nil
}

// rewritePolicy reads a new tenant's policy at one release and writes it back at the other, as a program behind a balancer does.
func (p *scene) rewritePolicy(current, older *node) error {
	p.rounds++
	ctx := p.t.Context()
	w, err := newCrossWriter(ctx, p.cluster, current, p.rounds<<8)
	if err != nil {
		return err
	}
	rewrite := func(from, to *node) error {
		read, err := p.cluster.ask(ctx, from.url(w.policyPath()), &request{token: w.app()})
		if err == nil {
			_, err = fetch(ctx, p.cluster.http, to.url(w.policyPath()), &request{method: http.MethodPut, json: string(read), token: w.app()})
		}
		return err
	}
	if err := rewrite(older, current); err == nil || !strings.Contains(err.Error(), "older_member") {
		return errors.Join(errors.New("a policy that the older node shows as open was not refused with older_member"), err)
	}
	return rewrite(current, older)
}

func (w *crossWriter) hasPrivacy(n *node) (bool, error) {
	p, err := w.policy(n)
	return p.PrivacyMode, err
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

// holder returns a holder for the writer's tenant at a node.
func (w *crossWriter) holder(n *node) *holder {
	return &holder{belongings: w.belongings, ctx: w.ctx, node: n}
}

func (w *crossWriter) rename(n *node, on bool) error {
	h := w.holder(n)
	h.importPeople("objectId,displayName", userGUID(w.who)+","+pick(on, "Renamed", "Person"))
	return h.err
}

// setInactive deactivates the writer by an import, or activates the writer again.
func (w *crossWriter) setInactive(n *node, on bool) error {
	h := w.holder(n)
	h.importPeople("objectId,displayName,accountEnabled", fmt.Sprintf("%s,Person,%t", userGUID(w.who), !on))
	return h.err
}

func (w *crossWriter) setSuspended(n *node, on bool) error {
	h := w.holder(n)
	h.asApp(http.MethodPost, "/v1/tenant/"+pick(on, "suspend", "resume"), "")
	return h.err
}

func (w *crossWriter) setProfile(n *node, on bool) error {
	h := w.holder(n)
	h.importPeople("objectId,displayName", userGUID(w.who)+",Person")
	h.call(http.MethodPut, n.url("/v1/me/profile"), w.person(w.who), pick(on, wholeProfile, `{"phone":"","timeZone":"","photo":""}`))
	return h.err
}

func (w *crossWriter) setCompany(n *node, on bool) error {
	h := w.holder(n)
	h.operate(http.MethodPatch, "company?", pick(on, wholeCompany, `{"name":"Other"}`))
	return h.err
}

func (w *crossWriter) hasCompany(n *node) (bool, error) {
	h := w.holder(n)
	answer := h.operate(http.MethodGet, "company?", "")
	return strings.Contains(answer, "Acme"), h.err
}

func (w *crossWriter) lockedOut(n *node) (bool, error) {
	admitted, err := w.accepts(w.ctx, n, w.person(w.who), w.who)
	return !admitted, err
}

// publishing is a write of one of two sources, of which the first makes the writer's presence contain a text.
func publishing(ifOn, ifOff, text string) valueSwitch {
	return valueSwitch{
		func(w *crossWriter, n *node, on bool) error {
			return errors.Join(w.publish(w.ctx, n, w.who, atDesk), w.publish(w.ctx, n, w.who, pick(on, ifOn, ifOff)))
		},
		func(w *crossWriter, n *node) (bool, error) {
			return answerHas("/v1/presence?user="+userMRI(w.who), text)(w, n)
		},
	}
}
