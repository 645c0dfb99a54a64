package graph

import (
	"context"
	"net/http"
	"slices"

	"rollcall/actors"
	"rollcall/presence"
)

// renewSubscription changes the expiry, the notificationUrl or the certificate of a subscription.
func (a *API) renewSubscription(c *call) (answer, error) {
	selected, err := c.selection(subscriptionProperties)
	if err != nil {
		return answer{}, err
	}
	in, emptied, err := c.decodeRenewal()
	if err != nil {
		return answer{}, err
	}
	r, err := c.renewal(&in)
	if err != nil {
		return answer{}, err
	}
	u, e, err := a.own(c)
	if err != nil {
		return answer{}, err
	}
	stored := e.Value.(presence.Watch).Subscription
	if err := c.checkUnchanged(&in, stored); err != nil {
		return answer{}, err
	}
	c.ignoreEmptied(emptied, stored)
	if in.URL != "" && in.URL != stored.URL {
		// Validating the receiver may outlast the server's read timeout, which cancels the request's context.
		c.Context, r.URL = context.WithoutCancel(c.Context), in.URL
		if err := a.validate(c, u, &presence.Subscription{URL: r.URL}); err != nil {
			return answer{}, err
		}
	}
	if e, err = a.renew(c, u, e, r); err != nil {
		return answer{}, err
	}
	return c.subscribed(u, e, http.StatusOK, selected), nil
}

// omitted is stored in a field before decoding, to detect that the body lacks the field. It is not valid UTF-8, so no
// JSON string decodes to it.
const omitted = "\xff"

// decodeRenewal decodes the body of a PATCH. emptied lists the fields that the body sets to "" or null.
func (c *call) decodeRenewal() (in subscribing, emptied []string, err error) {
	in = subscribing{URL: omitted, ClientState: new(omitted), Lifecycle: new(omitted), Certificate: new(omitted)}
	err = c.decode(&in)
	for _, f := range []struct {
		name string
		text *string
	}{
		{"notificationUrl", &in.URL}, {"clientState", in.ClientState},
		{"lifecycleNotificationUrl", in.Lifecycle}, {"encryptionCertificate", in.Certificate},
	} {
		switch value(f.text) {
		case "":
			emptied = append(emptied, f.name)
		case omitted:
			*f.text = ""
		}
	}
	return in, emptied, err
}

// ignoreEmptied reports the emptied fields that have a stored value as ignored, since a PATCH cannot remove a value.
func (c *call) ignoreEmptied(emptied []string, s *presence.Subscription) {
	stored := map[string]string{
		"notificationUrl": s.URL, "clientState": s.ClientState, "lifecycleNotificationUrl": s.Lifecycle, "encryptionCertificate": s.Certificate,
	}
	c.ignore(slices.DeleteFunc(emptied, func(name string) bool { return stored[name] == "" })...)
}

// renewal validates the new expiry and the new certificate of a PATCH.
func (c *call) renewal(in *subscribing) (r actors.Renewal, err error) {
	if in.Expires == "" && in.URL == "" && value(in.Certificate) == "" {
		return r, bad("expirationDateTime", "is required, unless notificationUrl or encryptionCertificate is given")
	}
	if err := c.checkDelivery(in); err != nil {
		return r, err
	}
	if in.Expires != "" {
		if r.Until, err = c.until(in.Expires); err != nil {
			return r, err
		}
	}
	if value(in.Certificate) != "" {
		r.Certificate, r.CertificateID, err = certificate(in)
	}
	return r, err
}

// checkUnchanged checks a PATCH for new values in immutable fields; an empty value counts as absent. Such fields are
// reported as ignored, because clients often renew with a rebuilt subscription, and an error would let it expire. Only
// a different set of users is an error, since the client would never be notified about them.
func (c *call) checkUnchanged(in *subscribing, s *presence.Subscription) error {
	differs := func(given *string, stored string) bool { return value(given) != "" && *given != stored }
	if differs(&in.Resource, s.Resource) && !c.sameUsers(in.Resource, s.Resource) {
		return bad("resource", "cannot be changed: delete the subscription and create a new one")
	}
	newCertificate := value(in.Certificate) != ""
	for _, f := range []struct {
		name    string
		changed bool
	}{
		{"changeType", in.ChangeType != "" && checkChangeType(in.ChangeType) != nil},
		{"clientState", differs(in.ClientState, s.ClientState)},
		{"lifecycleNotificationUrl", differs(in.Lifecycle, s.Lifecycle)},
		{"includeResourceData", in.Data != nil && *in.Data != (newCertificate || s.Certificate != "")},
		{"encryptionCertificateId", !newCertificate && differs(in.CertificateID, s.CertificateID)},
	} {
		if f.changed {
			c.ignore(f.name)
		}
	}
	return nil
}

// sameUsers reports whether two resources name the same users.
func (c *call) sameUsers(a, b string) bool {
	first, errA := c.watched(a)
	second, errB := c.watched(b)
	return errA == nil && errB == nil && slices.Equal(first, second)
}

// renew changes a subscription, which must come from a.own. The user's actor cannot check ownership itself: it treats
// an empty application id as matching any, and some tokens have no client id.
func (a *API) renew(c *call, u presence.UserID, own presence.Element, r actors.Renewal) (presence.Element, error) {
	r.ID, _ = own.Key.SubscriptionID()
	r.Application = c.caller.App
	e, err := a.front.Actors.Renew(c, u, r)
	return e, a.front.Actor(err)
}

// reauthorize succeeds without changing the subscription, because the current permissions always apply.
func (a *API) reauthorize(c *call) (answer, error) { return a.changeOwn(c, actors.Renewal{}) }

func (a *API) unsubscribe(c *call) (answer, error) { return a.changeOwn(c, actors.Renewal{End: true}) }

func (a *API) changeOwn(c *call, r actors.Renewal) (answer, error) {
	u, e, err := a.own(c)
	if err == nil {
		_, err = a.renew(c, u, e, r)
	}
	return answer{status: http.StatusNoContent}, err
}
