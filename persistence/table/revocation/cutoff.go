package revocation

import (
	"math"
	"strings"

	"rollcall/messages"
	"rollcall/presence"
)

// Credential is a kind of thing that a subject gets at some time, and that gives access from then on.
type Credential int

const (
	// Token is a token or an API key. Its time is that of its issue. Revocations and withdrawals end it.
	Token Credential = iota
	// Subscription is a webhook subscription. Its time is that of its creation or last renewal. It ends if a token that is
	// now refused may have made it, and with the suspension or erasure of its tenant.
	Subscription
	// Session is a session of the page. Its time is Began. Lockouts and erasures end it.
	Session
	// Background is the session of a device in the background. Its time is that of its beginning. It ends like a Subscription,
	// but outlasts a withdrawal, since it shows its device nothing.
	Background
)

// Subject is the holder of a credential.
type Subject struct {
	User        presence.UserID   // for an application's token, it has only the tenant
	Aliases     []presence.UserID // other ids under which the user may have been locked out
	Application string            // the client application, or the id of an API key; may be empty
}

// never is the time of a cutoff that ends all credentials, also future ones.
const never = math.MaxInt64

// Cutoff is the time from which a subject's credentials are valid. The zero Cutoff ends none.
type Cutoff struct {
	From       int64                // in Unix milliseconds
	Revocation *messages.Revocation // the cause; nil if that is another kind of row
}

// Ends reports whether a credential of the given Unix millisecond has ended.
func (c Cutoff) Ends(at int64) bool { return c.From != 0 && at < c.From }

// EndsAll reports whether no credential is valid, however new it is.
func (c Cutoff) EndsAll() bool { return c.From == never }

// endBefore moves the cutoff to from, unless it is later already or from is 0.
func (c *Cutoff) endBefore(from int64, cause *messages.Revocation) {
	if from != 0 && (c.From == 0 || from > c.From) {
		*c = Cutoff{From: from, Revocation: cause}
	}
}

// endThrough is like endBefore, but also ends the credentials of that very millisecond.
func (c *Cutoff) endThrough(last int64, cause *messages.Revocation) {
	if last != 0 {
		c.endBefore(last+1, cause)
	}
}

// ValidFrom returns the time from which a subject's credentials of one kind are valid. That is the latest time that any
// row gives for any of the subject's ids. It does not block.
func (v *Revocations) ValidFrom(kind Credential, s Subject) Cutoff {
	var c Cutoff
	tenant, application := s.User.Tenant, strings.ToLower(s.Application)
	for _, u := range append([]presence.UserID{s.User}, s.Aliases...) {
		if kind == Session {
			c.endThrough(v.SignOuts.until(u), nil)
			continue
		}
		v.apply(&c, kind, v.get(tenant, u.MRI, ""))
		for _, r := range (*v.byAddress.Load())[u] {
			v.apply(&c, kind, r)
		}
		// A withdrawal spares the user's API keys, which carry no grant and are not renewed.
		if kind != Background && !messages.IsAPIKeyID(s.Application) {
			c.endBefore(v.withdrawnBefore(u), nil)
		}
	}

	switch kind {
	case Token:
		v.apply(&c, kind, v.get(tenant, "", application))
	case Subscription, Background:
		v.apply(&c, kind, v.get(tenant, "", application))
		v.apply(&c, kind, v.Suspension(tenant))
		// This node may have missed the suspension of an erased tenant that has been resumed since.
		c.endThrough(v.table.TenantErasedAt(tenant).Millis(), nil)
	case Session:
		c.endThrough(v.SignOuts.until(applicationID(tenant, application)), nil)
		c.endThrough(v.table.ErasedAt(s.User).Millis(), nil)
	}
	return c
}

// apply adds what a revocation ends to a cutoff. r may be nil.
func (v *Revocations) apply(c *Cutoff, kind Credential, r *messages.Revocation) {
	switch {
	case r == nil || !r.InForce(v.now()):
	case r.IssuedBefore == 0:
		c.endBefore(never, r)
	case kind != Token:
		// The earlier tokens have worked until the revocation came into force.
		c.endThrough(max(r.From, r.Made().UnixMilli()), r)
	default:
		c.endBefore(r.IssuedBefore, r)
	}
}
