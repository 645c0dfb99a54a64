package presence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Bounds of a subscription, in bytes.
const (
	MaxCallbackURL = 2048 // of the address that is told
	MaxClientState = 512  // 128 characters
	MaxCertificate = 8 << 10
	maxResource    = 64 << 10
)

// Subscription says where the changes of a list are told by HTTP calls. It ends with the
// element that it is in.
type Subscription struct {
	Resource      string // whose changes, as it was asked for
	URL           string // that is told of changes
	Lifecycle     string // URL that is told of the subscription itself; may be empty
	ClientState   string // goes with every call
	Application   string // client id of the token that made it
	Certificate   string // X.509 in DER; not empty: states go along, encrypted for its key
	CertificateID string
	Known         []Known // what the receiver needs no call for, by target; empty: nothing

	// LowerCaseMaker is set if the maker's name is an e-mail address with capitals. It is the MRI of that
	// address in lower case, by which the revocation of another spelling finds the subscription.
	LowerCaseMaker string
}

// Known is a state that a receiver has, or has seen when it subscribed.
type Known struct {
	Version      Version // 0: it may not see the user
	Availability Availability
	Activity     Activity
}

// subscriptionMark begins the id under which a subscription is kept. Clients' ids have
// no @, so no client can connect as one.
const subscriptionMark = "@"

// SubscriptionKey names the list of a subscription with an id.
func SubscriptionKey(id string) Key { return WatchKey(subscriptionMark + id) }

// SubscriptionID is what SubscriptionKey was given; false for every other key.
func (k Key) SubscriptionID() (string, bool) {
	kind, id := k.Split()
	id, ok := strings.CutPrefix(id, subscriptionMark)
	return id, ok && kind == KindWatch
}

func checkSubscription(s *Subscription, targets int) error {
	for _, f := range []struct {
		name  string
		value string
		most  int
	}{
		{"resource", s.Resource, maxResource},
		{"URL", s.URL, MaxCallbackURL},
		{"lifecycle URL", s.Lifecycle, MaxCallbackURL},
		{"client state", s.ClientState, MaxClientState},
		{"application", s.Application, MaxSessionID},
		{"maker", s.LowerCaseMaker, MaxSessionID},
		{"certificate", s.Certificate, MaxCertificate},
		{"certificate id", s.CertificateID, MaxClientState},
	} {
		if len(f.value) > f.most {
			return fmt.Errorf("%s of a subscription has %d bytes, at most %d: %w", f.name, len(f.value), f.most, ErrValue)
		}
	}
	if len(s.Known) != 0 && len(s.Known) != targets {
		return fmt.Errorf("subscription to %d users with %d states: %w", targets, len(s.Known), ErrValue)
	}
	return nil
}

// compareSubscriptions is 0 only for equal content; having one is greater.
func compareSubscriptions(a, b *Subscription) int {
	if a == nil || b == nil {
		return compareBool(a != nil, b != nil)
	}
	return cmp.Or(
		cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.URL, b.URL), cmp.Compare(a.Lifecycle, b.Lifecycle),
		cmp.Compare(a.ClientState, b.ClientState), cmp.Compare(a.Application, b.Application),
		cmp.Compare(a.Certificate, b.Certificate), cmp.Compare(a.CertificateID, b.CertificateID), cmp.Compare(a.LowerCaseMaker, b.LowerCaseMaker),
		slices.CompareFunc(a.Known, b.Known, func(a, b Known) int {
			return cmp.Or(cmp.Compare(a.Version, b.Version), cmp.Compare(a.Availability, b.Availability), cmp.Compare(a.Activity, b.Activity))
		}),
	)
}
